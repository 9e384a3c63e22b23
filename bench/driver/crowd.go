package driver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	crowdFetchWait = 2 * time.Second
	crowdTimeout   = 30 * time.Second
)

// Crowd is many authenticated connections to one broker. Each reconnects within a second of a failure.
type Crowd struct {
	size          int64
	consumers     int
	retried       atomic.Int64
	authenticated atomic.Int64
	fetchedBytes  atomic.Int64
	lastErr       atomic.Pointer[error]
	stop          context.CancelFunc
	clients       sync.WaitGroup

	probe     sync.Mutex
	listening time.Time // when a probe last connected
}

// StartCrowd opens the connections. The first consumers of them each read the end of one partition; the others are idle.
func StartCrowd(ctx context.Context, addr string, connections, consumers int, topics []Topic) *Crowd {
	c := &Crowd{size: int64(connections), consumers: consumers}
	ctx, c.stop = context.WithCancel(ctx)
	for i := range connections {
		use := func(conn *Conn) error {
			_ = conn.c.SetDeadline(time.Time{})
			_, err := conn.r.ReadByte() // returns when the broker closes the connection
			return err
		}
		if t := topics[i%len(topics)]; i < consumers {
			use = func(conn *Conn) error { return c.consume(conn, t.Name, int32(i/len(topics)%t.Partitions)) }
		}
		c.clients.Go(func() {
			for attempt := 0; ; attempt++ {
				select {
				case <-ctx.Done():
					return
				case <-time.After(rand.N(time.Second)):
					if attempt == 1 {
						c.retried.Add(1)
					}
					c.lastErr.Store(new(c.connect(ctx, addr, use)))
				}
			}
		})
	}
	return c
}

func (c *Crowd) connect(ctx context.Context, addr string, use func(*Conn) error) error {
	nc, err := dial(ctx, addr)
	if errors.Is(err, syscall.ECONNREFUSED) {
		c.awaitListener(ctx, addr)
	}
	if err != nil {
		return err
	}
	conn := &Conn{c: nc, r: bufio.NewReaderSize(nc, 512)}
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Close)()
	if err := conn.authenticate(); err != nil {
		return err
	}
	c.authenticated.Add(1)
	defer c.authenticated.Add(-1)
	return use(conn)
}

// awaitListener probes a stopped broker for all clients, whose own attempts would take one of the brokers' cores.
func (c *Crowd) awaitListener(ctx context.Context, addr string) {
	rejected := time.Now()
	c.probe.Lock()
	defer c.probe.Unlock()
	if c.listening.After(rejected) {
		return
	}
	_ = poll(ctx, crowdTimeout, 100*time.Millisecond, func() error {
		nc, err := dial(ctx, addr)
		if err != nil {
			return err
		}
		c.listening = time.Now()
		return nc.Close()
	})
}

// consume fetches from the broker's replica, whether it leads or follows, and continues at each response's high watermark.
func (c *Crowd) consume(conn *Conn, topic string, partition int32) error {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MinBytes, req.MaxWaitMillis = fetchVersion, 1, int32(crowdFetchWait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic,
		Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}}}
	position := &req.Topics[0].Partitions[0]
	position.Partition, position.FetchOffset, position.PartitionMaxBytes = partition, agedLogStart, 16<<10
	for {
		resp, err := conn.Do(req, crowdTimeout)
		if err != nil {
			return err
		}
		for _, t := range resp.(*kmsg.FetchResponse).Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil { // the replica is not back yet
					c.lastErr.Store(&err)
					time.Sleep(crowdFetchWait)
				}
				c.fetchedBytes.Add(int64(len(p.RecordBatches)))
				position.FetchOffset = max(position.FetchOffset, p.HighWatermark)
			}
		}
	}
}

// Await waits until all connections are authenticated, and consumers have received further records.
func (c *Crowd) Await(ctx context.Context, limit time.Duration) error {
	before := c.fetchedBytes.Load()
	err := poll(ctx, limit, 10*time.Millisecond, func() error {
		if n, bytes := c.authenticated.Load(), c.fetchedBytes.Load()-before; n < c.size || c.consumers > 0 && bytes == 0 {
			return fmt.Errorf("%d of %d connections are authenticated, and have fetched %d bytes", n, c.size, bytes)
		}
		return nil
	})
	if last := c.lastErr.Load(); err != nil && last != nil {
		return fmt.Errorf("%w; last error: %v", err, *last)
	}
	return err
}

// Counts returns how many clients are authenticated, and how many have connected more than once.
func (c *Crowd) Counts() (authenticated, retried int64) {
	return c.authenticated.Load(), c.retried.Load()
}

// Close closes all connections.
func (c *Crowd) Close() {
	c.stop()
	c.clients.Wait()
}
