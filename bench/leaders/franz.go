package leaders

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var franzSettings = map[string]func(time.Duration) kgo.Opt{
	"DialTimeout": kgo.DialTimeout, "MetadataMinAge": kgo.MetadataMinAge, "RequestTimeoutOverhead": kgo.RequestTimeoutOverhead,
	"ProduceRequestTimeout": func(d time.Duration) kgo.Opt { return kgo.ProduceRequestTimeout(d) },
	"FetchMaxWait":          func(d time.Duration) kgo.Opt { return kgo.FetchMaxWait(d) },
	"RetryBackoffFn":        func(d time.Duration) kgo.Opt { return kgo.RetryBackoffFn(func(int) time.Duration { return d }) },
}

type franzProgram struct {
	options []kgo.Opt
	debug   bool

	mu  sync.Mutex
	out *bufio.Writer
}

// RunFranz is the franz-go client program. It returns only with an error.
func RunFranz(bootstrap string, tasks []string) error {
	p := &franzProgram{options: []kgo.Opt{kgo.SeedBrokers(strings.Split(bootstrap, ",")...)}, out: bufio.NewWriterSize(os.Stdout, 1<<16)}
	for _, arg := range tasks {
		switch task := strings.Split(arg, ":"); task[0] {
		case "debug":
			p.debug = true
		case "set":
			option := franzSettings[task[1]]
			if option == nil {
				return fmt.Errorf("unsupported setting %s", task[1])
			}
			p.options = append(p.options, option(must(time.ParseDuration(task[2]))))
		case "produce":
			client := p.newClient(task[1])
			go p.pace(task, func(r *kgo.Record) { client.Produce(context.Background(), r, p.reportResult) })
		case "transact":
			go p.transact(task)
		case "consume":
			go p.consume(task[1], task[2], task[3], task[4])
		}
	}
	for {
		time.Sleep(100 * time.Millisecond)
		p.report("flushed", "-", "0", 0)
		p.mu.Lock()
		err := p.out.Flush()
		p.mu.Unlock()
		if err != nil {
			return err
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

func (p *franzProgram) report(what, name, sequence string, offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintln(p.out, time.Now().UnixMicro(), what, name, sequence, offset)
}

func (p *franzProgram) reportResult(r *kgo.Record, err error) {
	if err != nil {
		log.Println(r.Topic, err)
		p.report("failed", r.Topic, string(r.Value), 0)
		return
	}
	p.report("acked", r.Topic, string(r.Value), 0)
}

type metadataHook struct {
	program *franzProgram
	name    string
}

func (h metadataHook) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == kmsg.Metadata.Int16() && err == nil {
		h.program.report("metadata", h.name, "0", 0)
	}
}

func (p *franzProgram) newClient(name string, options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.ClientID(name), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithHooks(metadataHook{p, name}))
	if p.debug {
		prefix := func() string { return time.Now().Format(clockFormat) + " " + name + " " }
		options = append(options, kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelDebug, prefix)))
	}
	return must(kgo.NewClient(slices.Concat(p.options, options)...))
}

func (p *franzProgram) pace(task []string, send func(*kgo.Record)) {
	topic, partitions, rate := task[1], must(strconv.Atoi(task[2])), must(strconv.Atoi(task[3]))
	tick := time.Tick(time.Second / time.Duration(rate))
	for sequence := 0; ; sequence++ {
		value := strconv.Itoa(sequence)
		p.report("sent", topic, value, 0)
		send(&kgo.Record{Topic: topic, Partition: int32(sequence % partitions), Value: []byte(value)})
		<-tick
	}
}

func (p *franzProgram) transact(task []string) {
	client := p.newClient(task[1], kgo.TransactionalID(task[1]))
	p.pace(task, func(r *kgo.Record) {
		err := commitRecord(client, r)
		p.reportResult(r, err)
		if err != nil {
			go client.Close()
			client = p.newClient(task[1], kgo.TransactionalID(task[1]))
		}
	})
}

func commitRecord(client *kgo.Client, r *kgo.Record) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(context.Background(), r).FirstErr(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second) // or the client would retry forever
	defer cancel()
	return client.EndTransaction(ctx, kgo.TryCommit)
}

func (p *franzProgram) consume(topic, group, protocol, isolation string) {
	options := []kgo.Opt{kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group)}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	if isolation == "read_committed" {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	client := p.newClient(group, options...)
	for {
		fetches := client.PollFetches(context.Background())
		fetches.EachError(func(_ string, _ int32, err error) { log.Println(group, err) })
		fetches.EachRecord(func(r *kgo.Record) { p.report("delivered", group, string(r.Value), r.Offset) })
	}
}
