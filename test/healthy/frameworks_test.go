package healthy

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/diagnosis/incident"
	"tidemark/internal/explain"
	"tidemark/test/level"
	"tidemark/test/virtual"
)

// frameworks imitate the requests of documented patterns, with each framework's default intervals.
var frameworks = map[string]func(app){
	"retry-topic": springRetryTopic, "request-reply": springRequestReply, "repartition": streamsRepartition,
	"micro-batches": sparkMicroBatches, "scale-to-zero": kedaScaleToZero,
}

func TestFrameworksFireNoFinding(t *testing.T) {
	level.Integration(t)
	virtual.Run(t, virtual.Options{}, func(t *testing.T) {
		c := virtual.NewCluster(t, virtual.Layout{Nodes: 3})
		c.Start()
		for name, pattern := range frameworks {
			go pattern(app{Cluster: c, name: name, ctx: t.Context(), admin: kadm.NewClient(c.Client(kgo.ClientID(name)))})
		}
		for end := time.Now().Add(5 * time.Minute); time.Now().Before(end); {
			c.Pass(5 * time.Second)
			var answer explain.Answer
			c.Must(c.Nodes[0].Get(t.Context(), "/v1/explain", &answer))
			for _, f := range answer.Findings {
				t.Errorf("%s: %s %s", time.Now().Format(time.TimeOnly), f.Severity, describe(f))
			}
		}
		var history incident.Report
		c.Must(c.Nodes[0].Get(t.Context(), "/v1/incidents?since=1h", &history))
		for _, in := range history.Incidents {
			t.Errorf("incident: %s", describe(in.Cause))
		}
	})
}

// springRetryTopic is Spring Kafka's @RetryableTopic. A failed record goes to a retry topic, whose listener leaves it
// uncommitted until it is due, and then to a dead-letter topic that nothing reads.
func springRetryTopic(a app) {
	const backoff = 10 * time.Second
	retries, dead := a.named(a.name+"-retry"), a.named(a.name+"-dlt")
	retries.createTopic(3, 3)
	dead.createTopic(3, 3)
	a.stream(3)
	listen := func(from, to app, delay time.Duration, fails func(*kgo.Record) bool) {
		cl, forward := from.member(kgo.DisableAutoCommit()), to.client()
		a.repeat(0, func(int) {
			for _, r := range cl.PollFetches(a.ctx).Records() {
				a.Pass(time.Until(r.Timestamp.Add(delay)))
				if fails(r) {
					a.send(forward, []*kgo.Record{{Key: r.Key, Value: r.Value}})
				}
				a.check(cl.CommitRecords(a.ctx, r))
			}
		})
	}
	go listen(retries, dead, backoff, func(r *kgo.Record) bool { return r.Offset%2 == 0 })
	listen(a, retries, 0, func(r *kgo.Record) bool { return r.Offset%20 == 0 })
}

// springRequestReply is Spring Kafka's ReplyingKafkaTemplate. Each instance reads all replies in a group of its own.
func springRequestReply(a app) {
	replies := a.named(a.name + "-replies")
	replies.createTopic(3, 3)
	a.stream(3)
	for instance := range 3 {
		go a.poll(replies.client(kgo.ConsumerGroup(fmt.Sprint(replies.name, "-", instance)), kgo.ConsumeTopics(replies.name),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())))
	}
	server, responder := a.member(), replies.client()
	a.repeat(0, func(i int) { a.send(responder, records(i, server.PollFetches(a.ctx).NumRecords())) })
}

// streamsRepartition is a Kafka Streams aggregation. Every 30 s it flushes its changelog, commits, and deletes the records
// that it has read from its repartition topic.
func streamsRepartition(a app) {
	changelog := a.named(a.name + "-changelog")
	changelog.createTopic(3, 3, "cleanup.policy=compact")
	a.createTopic(3, 3, "retention.ms=-1")
	go a.produce(10, time.Second)
	cl, store := a.member(kgo.DisableAutoCommit()), changelog.client()
	a.repeat(0, func(int) {
		a.during(30*time.Second, func(task app) { task.repeat(0, func(int) { cl.PollFetches(task.ctx) }) })
		a.send(store, records(0, 10))
		a.check(cl.CommitUncommittedOffsets(a.ctx))
		committed, err := a.admin.FetchOffsets(a.ctx, a.name)
		a.check(err)
		_, err = a.admin.DeleteRecords(a.ctx, committed.Offsets())
		a.check(err)
	})
}

// sparkMicroBatches is Spark Structured Streaming. Its driver lists the end offsets at each trigger, and its executors
// read up to them without a group.
func sparkMicroBatches(a app) {
	a.stream(3)
	var from kadm.Offsets
	a.repeat(10*time.Second, func(int) {
		ends, err := a.admin.ListEndOffsets(a.ctx, a.name)
		a.check(err)
		if from != nil {
			executor := a.client(kgo.ConsumePartitions(from.KOffsets()))
			a.during(2*time.Second, func(task app) { task.repeat(0, func(int) { executor.PollFetches(task.ctx) }) })
			executor.Close()
		}
		from = ends.Offsets()
	})
}

// kedaScaleToZero is KEDA's Kafka scaler. It polls the lag every 30 s, and runs a consumer only while there is work.
func kedaScaleToZero(a app) {
	a.createTopic(3, 3)
	go a.produce(100, 100*time.Second)
	a.during(20*time.Second, app.consume)
	a.repeat(30*time.Second, func(int) {
		lags, err := a.admin.Lag(a.ctx, a.name)
		if a.check(err); lags[a.name].Lag.Total() > 0 {
			a.during(30*time.Second, app.consume)
		}
	})
}
