package status

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/base/model"
	"tidemark/internal/coordination/group"
	"tidemark/internal/diagnosis/explain"
	"tidemark/internal/diagnosis/history"
	"tidemark/internal/kraft/metadata"
)

func wantJSON(t *testing.T, what string, v any, want string) {
	t.Helper()
	if got, _ := json.Marshal(v); string(got) != want {
		t.Errorf("%s: got %s, want %s", what, got, want)
	}
}

func TestInfrequentScrapesGetSurveyedLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const steps = 30
		c, tp := &Collector{}, model.TopicPartition{Topic: "t"}
		groups := []group.Summary{{Offsets: []group.CommittedOffset{{Partition: tp, Offset: 10}}}}
		groups[0].Group = "g"
		want := func(what string, lag int64) {
			t.Helper()
			if got, _ := c.surveyedLags.Load().of("g", tp); got != lag {
				t.Errorf("%s: lag %d, want %d", what, got, lag)
			}
		}
		c.keepLags(groups, history.HighWatermarks{tp: 15}, steps, time.Now())
		want("never scraped", -1)
		c.findings.get(t.Context(), func() []explain.Finding { return []explain.Finding{} })
		<-time.After(time.Hour)
		c.keepLags(groups, history.HighWatermarks{tp: 15}, steps, time.Now())
		<-time.After((steps + 1) * history.SurveyInterval)
		want("until the next survey", 5)
		<-time.After(surveyDelayMax)
		want("the survey hangs", -1)
	})
}

func TestGroupLagIsUnknownWithoutAHighWatermark(t *testing.T) {
	var committed []group.CommittedOffset
	ends := map[model.TopicPartition]model.Offset{}
	for i, p := range []struct {
		topic string
		end   model.Offset
	}{{"a", 15}, {"b", model.NoOffset}, {"a", 8}, {"b", 20}} {
		tp := model.TopicPartition{Topic: p.topic, Partition: int32(i)}
		committed, ends[tp] = append(committed, group.CommittedOffset{Partition: tp, Offset: 10}), p.end
	}
	topics := metadata.NewTopics(&metadata.Topic{Name: "a", ID: model.TopicID{1}, Partitions: make([]*metadata.Partition, 3)},
		&metadata.Topic{Name: "b", ID: model.TopicID{2}, Partitions: make([]*metadata.Partition, 2)})
	wantJSON(t, "lags", topicLags(committed, ends, topics), `[{"topic":"a","lag":5,"partial":true},{"topic":"b","lag":-1}]`)
}

func TestCheckedOffsetsFollowTheAvailableMemory(t *testing.T) {
	for bytes, want := range map[int64]int{256 << 20: 41_943, 1 << 30: 167_772, 4 << 30: 500_000, 0: 500_000} {
		if got := positionsMax(bytes); got != want {
			t.Errorf("%d bytes: got %d, want %d", bytes, got, want)
		}
	}
}
