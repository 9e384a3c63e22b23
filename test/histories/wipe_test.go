package histories

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/cluster"
	"tidemark/test/virtual"
	"tidemark/test/wait"
)

// What only nodes 1 and 3 have committed would be lost if node 2 were elected with the vote of an empty node 3.
func TestWipedControllerDoesNotVoteAsItsOldSelf(t *testing.T) {
	virtual.Run(t, virtual.Options{}, func(t *testing.T) {
		c := virtual.NewCluster(t, virtual.Layout{Nodes: 3, StaticQuorum: true})
		complete, behind, wiped := c.Nodes[0], c.Nodes[1], c.Nodes[2]
		cl := c.Client()
		create := func(topic string, on *virtual.Node) {
			request := kmsg.NewCreateTopicsRequest()
			request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{on.ID}}}}}
			c.Await("creating "+topic, func(ctx context.Context) error {
				response, err := request.RequestWith(ctx, cl)
				if err != nil {
					return err
				}
				return except(kerr.ErrorForCode(response.Topics[0].ErrorCode), kerr.TopicAlreadyExists)
			})
		}
		stateOf := func(n *virtual.Node) (s cluster.State) {
			c.Await("reading the state", func(ctx context.Context) error { return n.Get(ctx, "/v1/state", &s) })
			return s
		}
		c.Start()
		behind.Kill()
		create("late", complete)
		wiped.Kill()
		complete.Kill()
		wiped.ReplaceDisk()
		behind.Start()
		wiped.Start()
		wait.Stays(t, 30*time.Second, func() error {
			for _, n := range []*virtual.Node{behind, wiped} {
				if s := stateOf(n).Controller; s.Leader > 0 {
					return fmt.Errorf("%v reports that %d leads at epoch %d, without the only complete log", n, s.Leader, s.Epoch)
				}
			}
			return errors.Join(behind.Exit(), wiped.Exit())
		})
		c.Start()
		_, err := stateOf(behind).Partition("late", 0)
		c.Must(err)
		complete.Kill()
		create("last", behind) // needs the vote of the new disk
	})
}
