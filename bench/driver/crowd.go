package driver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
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
	// JavaSetupTimeout is the default of socket.connection.setup.timeout.ms, after which the Java client abandons its
	// first attempt to connect and authenticate. A Crowd only counts such connections.
	JavaSetupTimeout = 10 * time.Second
)

// Crowd is many authenticated connections to one broker. Each reconnects within a second of a failure.
type Crowd struct {
	size          int64
	consumers     int
	slow          atomic.Int64
	authenticated atomic.Int64
	fetchedBytes  atomic.Int64
	lastErr       atomic.Pointer[error]
	stop          context.CancelFunc
	clients       sync.WaitGroup

	mu struct {
		sync.Mutex
		retries map[string]int // clients, by why their first connection ended
	}

	probe     sync.Mutex
	listening time.Time // when a probe last connected
}

// StartCrowd opens the connections within a second of its return.
// The first consumers of them each read the end of one partition; the others are idle.
func StartCrowd(ctx context.Context, addr string, connections, consumers int, topics []Topic) *Crowd {
	c := &Crowd{size: int64(connections), consumers: consumers}
	c.mu.retries = map[string]int{}
	ctx, c.stop = context.WithCancel(ctx)
	backOff := func() {
		select {
		case <-ctx.Done():
		case <-time.After(rand.N(time.Second)):
		}
	}
	var prepared sync.WaitGroup
	prepared.Add(connections)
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
			err := c.connect(ctx, addr, func() { prepared.Done(); prepared.Wait(); backOff() }, use)
			c.recordRetry(err)
			for ctx.Err() == nil {
				c.lastErr.Store(new(err))
				err = c.connect(ctx, addr, backOff, use)
			}
		})
	}
	prepared.Wait()
	return c
}

var socketAddresses = regexp.MustCompile(`\w+ tcp \S+: `)

func (c *Crowd) recordRetry(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.retries[socketAddresses.ReplaceAllString(fmt.Sprint(err), "")]++
}

func (c *Crowd) connect(ctx context.Context, addr string, wait func(), use func(*Conn) error) error {
	var began time.Time
	nc, err := dialAfter(ctx, addr, func() { wait(); began = time.Now() })
	if errors.Is(err, syscall.ECONNREFUSED) {
		c.awaitListener(ctx, addr)
	}
	if err != nil {
		return fmt.Errorf("connecting: %w", err)
	}
	conn := &Conn{c: nc, r: bufio.NewReaderSize(nc, 512)}
	defer conn.Close()
	defer context.AfterFunc(ctx, conn.Close)()
	if err := conn.authenticate(); err != nil {
		return err
	}
	if time.Since(began) > JavaSetupTimeout {
		c.slow.Add(1)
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

// Counts returns how many clients are authenticated, and how many connections needed more than JavaSetupTimeout for it.
func (c *Crowd) Counts() (authenticated, slow int64) {
	return c.authenticated.Load(), c.slow.Load()
}

// Retries counts the clients whose first connection has ended, by its error.
func (c *Crowd) Retries() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.mu.retries)
}

// Close closes all connections.
func (c *Crowd) Close() {
	c.stop()
	c.clients.Wait()
}
