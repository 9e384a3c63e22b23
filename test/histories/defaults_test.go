package histories

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/virtual"
)

// withDefaults is a script on combined nodes that have nothing set but their addresses and log.dirs.
func withDefaults(t *testing.T, nodes int) *script {
	h := newHistory(t, plan{Layout: virtual.Layout{Nodes: nodes, Latency: time.Millisecond}})
	return &script{history: h, a: h.Nodes[0]}
}

// writeCreating lets a producer create the topic.
func (s *script) writeCreating(value string) {
	cl := s.Client(kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(-1), kgo.RetryBackoffFn(func(int) time.Duration {
		return 10 * time.Millisecond
	}), kgo.MetadataMinAge(10*time.Millisecond))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.T.Context(), virtual.Patience)
	defer cancel()
	s.Must(cl.ProduceSync(ctx, &kgo.Record{Topic: scriptTopic, Value: []byte(value)}).FirstErr())
}

func (s *script) replicas() (all, inSync []int32) {
	for _, p := range s.partitions() {
		if p.Topic == scriptTopic {
			return p.Replicas, p.ISR
		}
	}
	return nil, nil
}

func (s *script) awaitReplicas(want int) {
	s.Await("the replicas", func(context.Context) error {
		if all, inSync := s.replicas(); len(all) != want || len(inSync) != want {
			return fmt.Errorf("replicas %v, ISR %v", all, inSync)
		}
		return nil
	})
}

func TestDefaultsSurviveTheLossOfADisk(t *testing.T) {
	for lost := range 3 {
		t.Run(fmt.Sprint("node ", lost+1), func(t *testing.T) {
			virtual.Run(t, virtual.Options{}, func(t *testing.T) {
				s := withDefaults(t, 3)
				// Node 3 votes, but registers as a broker two seconds after the others.
				registration := s.Network.Hold(s.Nodes[2].Host, func(r virtual.Request) bool {
					return r.Body.Key() == kmsg.BrokerRegistration.Int16()
				})
				time.AfterFunc(2*time.Second, registration.Release)
				for _, n := range s.Nodes {
					n.Start()
				}
				s.writeCreating("while starting")
				if all, _ := s.replicas(); len(all) != 3 {
					t.Fatalf("the first record was acknowledged with the replicas %v", all)
				}
				s.AwaitHealthy()
				s.write(kgo.AllISRAcks(), "later")
				s.Nodes[lost].Kill()
				s.Nodes[lost].ReplaceDisk()
				s.Nodes[lost].Start()
				s.awaitReplicas(3)
				s.wantRecords("while starting", "later")
			})
		})
	}
}

func TestDefaultsSurviveAPowerCut(t *testing.T) {
	virtual.Run(t, virtual.Options{}, func(t *testing.T) {
		s := withDefaults(t, 3)
		s.Start()
		s.writeCreating("first")
		s.write(kgo.AllISRAcks(), "last")
		for _, n := range s.Nodes {
			n.CutPower(0)
		}
		s.Start()
		s.wantRecords("first", "last")
	})
}

func TestDefaultsWorkInSmallClusters(t *testing.T) {
	for _, nodes := range []int{1, 2} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			virtual.Run(t, virtual.Options{}, func(t *testing.T) {
				s := withDefaults(t, nodes)
				s.Start()
				s.writeCreating("first")
				s.awaitReplicas(nodes)
				s.wantRecords("first")
			})
		})
	}
}

func TestTopicGainsReplicasWhenBrokersJoin(t *testing.T) {
	virtual.Run(t, virtual.Options{}, func(t *testing.T) {
		s := newScript(t)
		for _, n := range append(slices.Clone(s.Controllers), s.a) {
			n.Start()
		}
		s.writeCreating("alone")
		s.awaitReplicas(1)

		copying := s.hold(s.b, func(r virtual.Request) bool { return r.Body.Key() == kmsg.Fetch.Int16() && r.To.Addr() == s.a.Host })
		s.Await("the copy", func(context.Context) error {
			if all, _ := s.replicas(); len(all) != 2 {
				return fmt.Errorf("replicas %v", all)
			}
			return nil
		})
		s.writeCreating("during the copy")
		copying.Release()
		s.awaitReplicas(2)
		s.c.Start()
		s.spare.Start()
		s.awaitReplicas(3)

		s.a.Kill()
		s.a.ReplaceDisk()
		s.a.Start()
		s.awaitReplicas(3)
		s.wantRecords("alone", "during the copy")
	})
}
