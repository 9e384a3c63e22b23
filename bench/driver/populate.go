package driver

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CreateReadACLs creates n ACLs, spread over the topics. The first of each topic allows CrowdUser to read it.
func (b Brokers) CreateReadACLs(ctx context.Context, topics []Topic, n int) error {
	acls := make([]kmsg.CreateACLsRequestCreation, n)
	for i := range acls {
		user := CrowdUser
		if i >= len(topics) {
			user = fmt.Sprint("app-", i)
		}
		acls[i] = kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: topics[i%len(topics)].Name,
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:" + user, Host: "*",
			Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow}
	}
	for chunk := range slices.Chunk(acls, 1000) {
		resp, err := b.do(ctx, &kmsg.CreateACLsRequest{Version: 2, Creations: chunk})
		if err != nil {
			return err
		}
		for _, r := range resp.(*kmsg.CreateACLsResponse).Results {
			if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
				return fmt.Errorf("creating ACLs: %w", err)
			}
		}
	}
	return nil
}

// CommitGroups creates groups without members. Each commits an offset for every partition of one topic.
func (b Brokers) CommitGroups(ctx context.Context, topics []Topic, groups int, offset int64) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(b...), dialOption())
	if err != nil {
		return err
	}
	defer client.Close()
	for i := range groups {
		t, offsets := topics[i%len(topics)], kadm.Offsets{}
		for p := range int32(t.Partitions) {
			offsets.AddOffset(t.Name, p, offset, -1)
		}
		if err := poll(ctx, createLimit, 100*time.Millisecond, func() error {
			return kadm.NewClient(client).CommitAllOffsets(ctx, fmt.Sprint("group-", i), offsets)
		}); err != nil {
			return err
		}
	}
	return nil
}

// ProduceToAllDuring is ProduceDuring for all partitions of equally sized topics, in turn.
func (b Brokers) ProduceToAllDuring(ctx context.Context, topics []Topic, perSecond, valueBytes int, work func() error) (*Result, error) {
	sent := 0
	next := func() *kgo.Record {
		sent++
		t := topics[sent%len(topics)]
		return &kgo.Record{Topic: t.Name, Partition: int32(sent / len(topics) % t.Partitions)}
	}
	return b.produceDuring(ctx, kgo.RecordPartitioner(kgo.ManualPartitioner()), next, len(topics), perSecond, valueBytes, work)
}
