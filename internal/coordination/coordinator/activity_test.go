package coordinator

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"tidemark/internal/base/model"
	"tidemark/internal/coordination/corehost/hosttest"
	"tidemark/internal/coordination/group"
	"tidemark/internal/kraft/metadata"
)

func TestFirstGroupsAreWholeAndSorted(t *testing.T) {
	for limit, want := range map[int]string{0: "", 1: "c", 2: "aa", 4: "aac", 5: "aabbb", 6: "aabbbc"} {
		groups := [][]group.Position{{{Group: "c"}}, {{Group: "a"}, {Group: "a"}}, {{Group: "b"}, {Group: "b"}, {Group: "b"}}}
		got := ""
		for _, p := range slices.Concat(firstGroups(groups, limit)...) {
			got += p.Group
		}
		if got != want {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
}

func TestAbandonedGroupsAreOmittedFirst(t *testing.T) {
	for limit, want := range map[int]string{1: "d", 2: "dc", 3: "dcb", 4: "dcba"} {
		groups := [][]group.Position{{{Group: "a"}}, {{Group: "b", SelfAssigned: true}}, {{Group: "c", Owner: &group.Client{}}},
			{{Group: "d", KnownStalled: true}}}
		got := ""
		for _, p := range slices.Concat(firstGroups(groups, limit)...) {
			got += p.Group
		}
		if got != want {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
}

// The stall timer of a group restarts whenever a survey omits it.
func TestEverySurveyCoversTheSameGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		topics := &f.image().Topics.ByName
		topics.Set(group.OffsetsTopic, &metadata.Topic{Name: group.OffsetsTopic, Partitions: []*metadata.Partition{{}, {}, {}}})
		topics.Set("t", &metadata.Topic{Name: "t", Partitions: slices.Repeat([]*metadata.Partition{{}}, 6)})
		var logs []*hosttest.Log
		for partition := range int32(3) {
			logs = append(logs, hosttest.New(1))
			f.Lead(partition, 1, logs[partition])
		}
		synctest.Wait()
		// These IDs belong to the partitions 0, 1 and 2. Whether e fits depends on the order in which they are read.
		for id, partitions := range map[string]int32{"c": 5, "d": 6, "e": 5} {
			commit := group.Commit{Group: id, Generation: -1, Retention: -1}
			for p := range partitions {
				commit.Offsets = append(commit.Offsets, group.CommitOffset{Partition: model.TopicPartition{Topic: "t", Partition: p}})
			}
			f.Commit(commit, func(group.Committed) {})
		}
		synctest.Wait()
		for _, log := range logs {
			log.Commit()
		}
		synctest.Wait()
		for range 50 {
			positions, omitted := f.Positions(10, nil)
			covered := map[string]int{}
			for _, p := range positions {
				covered[p.Group]++
			}
			if got := fmt.Sprint(covered, omitted); got != "map[c:5 e:5] 6" {
				t.Fatalf("covered and omitted offsets: %s", got)
			}
		}
	})
}
