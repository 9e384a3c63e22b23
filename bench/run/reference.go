package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"tidemark/bench/driver"
	"tidemark/bench/proc"
)

// referenceScenario measures a broker of production size. docs/reference/benchmarks.md lists what it emulates.
const referenceScenario = "reference"

// The reference broker at 100%.
const (
	referenceTopics      = 200
	referencePartitions  = 50 // per topic and per group
	referenceGroups      = 6000
	referenceACLs        = 50_000
	referenceConnections = 10_000
	referenceConsumers   = 3000
	referencePerSecond   = 1000

	referenceLimit = 20 * time.Minute // for each step
)

type referenceOptions struct{ percent, entries int }

func (r *referenceOptions) flags(f *flag.FlagSet) {
	f.IntVar(&r.percent, "reference-percent", 100, "size of the reference broker; 100 is 10,000 replicas, and needs 25 GB in -dir")
	f.IntVar(&r.entries, "reference-entries", 8192, "index entries in each of its active segments; 8192 is 512 MiB of 64 KiB batches")
}

func (r referenceOptions) scaled(n int) int { return n * r.percent / 100 }

func (o *options) checkReference() error {
	switch r := o.reference; {
	case len(o.scenarios) > 1 || o.tls:
		return errors.New("reference changes the listeners and fills the cluster; run it alone, and without -tls")
	case r.percent < 1 || r.percent > 200 || r.entries < 1 || r.entries > 500_000:
		return errors.New("want -reference-percent from 1 to 200, and -reference-entries from 1 to 500000")
	}
	o.dir = cmp.Or(o.dir, o.disk)
	return nil
}

// referenceSystem adds an authorizer, a SASL listener and a memory limit to a system.
type referenceSystem struct {
	brokerSystem
	saslPorts []int
	heap      string // as for the JVM, such as 1G
}

func (r referenceSystem) saslAddress(n *node) string {
	return fmt.Sprint("127.0.0.1:", r.saslPorts[n.id-1])
}

func (r referenceSystem) settings(n *node) []string {
	listeners := fmt.Sprintf("PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d,CROWD://%s", n.client, n.control, r.saslAddress(n))
	return append([]string{"listeners=" + listeners, "advertised.listeners=" + listeners,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CROWD:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
		fmt.Sprintf("listener.name.crowd.plain.sasl.jaas.config="+
			"org.apache.kafka.common.security.plain.PlainLoginModule required user_%s=%q;",
			driver.CrowdUser, driver.CrowdPassword),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"log.index.interval.bytes=1", "offsets.topic.num.partitions=50", "leader.imbalance.check.interval.seconds=5",
	}, r.brokerSystem.settings(n)...)
}

func (r referenceSystem) command(n *node) ([]string, string, []string) {
	env, name, args := r.brokerSystem.command(n)
	return append(env, "GOMEMLIMIT="+strings.ToUpper(r.heap)+"iB"), name, args
}

// referenceRun is the scenario's state.
type referenceRun struct {
	*turn
	topics []driver.Topic
	n      *node // the measured broker
	crowd  *driver.Crowd
}

func referenceBroker(ctx context.Context, t *turn) (all metrics, err error) {
	r, size := &referenceRun{turn: t}, t.opt.reference
	if err := r.populate(ctx); err != nil {
		return nil, fmt.Errorf("filling the cluster: %w", err)
	}
	active, err := t.activeController(ctx)
	if err != nil {
		return nil, err
	}
	r.n = t.c.nodes[active%clusterSize]
	r.crowd = driver.StartCrowd(ctx, t.c.sys.(referenceSystem).saslAddress(r.n), size.scaled(referenceConnections),
		size.scaled(referenceConsumers), r.topics)
	defer r.crowd.Close()
	for _, step := range []struct {
		name string
		run  func(context.Context) (metrics, error)
	}{{"steady", r.steady}, {"restart", r.restart}, {"kill -9", r.kill}, {"replaced disk", r.replaceDisk}} {
		var m metrics
		err := r.awaitLeaderships(ctx)
		var produced *driver.Result
		if err == nil {
			produced, err = t.c.brokers.ProduceToAllDuring(ctx, r.topics, size.scaled(referencePerSecond), valueBytes, func() (err error) {
				m, err = step.run(ctx)
				return err
			})
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", step.name, err)
		}
		m = append(m, metric{"produce p99, ms", millis(produced.Latency.Quantile(0.99))})
		fmt.Fprintf(os.Stderr, "%s, %s: %v\n", t.system.name(), step.name, m)
		for _, x := range m {
			all = append(all, metric{step.name + ": " + x.Name, x.Value})
		}
	}
	return all, nil
}

func (r *referenceRun) populate(ctx context.Context) error {
	size, brokers := r.opt.reference, r.c.brokers
	for i := range size.scaled(referenceTopics) {
		tp := topic(fmt.Sprint("reference", i), referencePartitions, clusterSize)
		tp.First = int32(i%clusterSize + 1)
		r.topics = append(r.topics, tp)
	}
	template, err := writeReferenceLog(filepath.Join(r.dir, "template"), size.entries)
	if err != nil {
		return err
	}
	if err := brokers.CreateAll(ctx, r.topics, referenceLimit); err != nil {
		return err
	}
	if err := r.c.stopAll(); err != nil {
		return err
	}
	for _, n := range r.c.nodes {
		if err := template.install(n.dir, r.topics); err != nil {
			return err
		}
	}
	if err := r.c.revive(ctx); err != nil {
		return err
	}
	if err := brokers.AllInSync(ctx, r.topics, referenceLimit); err != nil {
		return err
	}
	if err := brokers.CreateReadACLs(ctx, r.topics, size.scaled(referenceACLs)); err != nil {
		return err
	}
	return brokers.CommitGroups(ctx, r.topics, size.scaled(referenceGroups), int64(template.end))
}

// awaitLeaderships lets each step begin with the broker's share of the leaders.
func (r *referenceRun) awaitLeaderships(ctx context.Context) error {
	for deadline := time.Now().Add(referenceLimit); time.Now().Before(deadline); {
		led, err := r.c.brokers.LeadershipsOf(ctx, r.topics, int32(r.n.id))
		if share := len(r.topics) * referencePartitions / clusterSize; err == nil && led.Size() >= share && led.Size() <= share+1 {
			return nil
		}
		if err := pause(ctx, time.Second); err != nil {
			return err
		}
	}
	return fmt.Errorf("broker %d does not lead a third of the partitions after %v", r.n.id, referenceLimit)
}

func (r *referenceRun) steady(ctx context.Context) (metrics, error) {
	const writeToAll = referenceTopics * referencePartitions / referencePerSecond * time.Second
	if err := errors.Join(r.crowd.Await(ctx, referenceLimit), pause(ctx, max(r.opt.warmup, writeToAll))); err != nil {
		return nil, err
	}
	pid := r.n.p.Pid()
	before := proc.CPU(pid)
	if err := pause(ctx, r.opt.measure); err != nil {
		return nil, err
	}
	m := append(r.memory(), metric{"CPU, cores", (proc.CPU(pid) - before).Seconds() / r.opt.measure.Seconds()})
	if r.isKafka() {
		return m, nil
	}
	scrape, scrapeErr := r.n.timeGet(ctx, "/metrics")
	explain, explainErr := r.n.timeGet(ctx, "/v1/explain")
	return append(m, metric{"scrape, ms", millis(scrape)}, metric{"explain, ms", millis(explain)}), errors.Join(scrapeErr, explainErr)
}

func (r *referenceRun) memory() metrics {
	anonymous := proc.Anonymous(r.n.p.Pid())
	resident, _ := proc.Memory(r.n.p.Pid())
	return metrics{{"anonymous memory, MB", float64(anonymous) / 1e6}, {"mapped files, MB", float64(resident-anonymous) / 1e6}}
}

func (n *node) timeGet(ctx context.Context, path string) (time.Duration, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d%s", n.http, path), nil)
	if err != nil {
		return 0, err
	}
	begin := time.Now()
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s: %.200s", path, resp.Status, body)
	}
	return time.Since(begin), err
}

func (r *referenceRun) restart(ctx context.Context) (metrics, error) {
	earlier, err := r.incompleteHandovers()
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	if err := r.n.p.Stop(referenceLimit); err != nil {
		return nil, err
	}
	m := metrics{{"graceful shutdown, s", time.Since(begin).Seconds()}}
	if !r.isKafka() {
		incomplete, err := r.incompleteHandovers()
		if err != nil {
			return nil, err
		}
		m = append(m, metric{"incomplete handovers, log lines", float64(incomplete - earlier)})
	}
	started, err := r.rejoin(ctx)
	return append(m, started...), err
}

// incompleteHandovers counts the warnings of all nodes: the old leader, the successor or both log one.
func (r *referenceRun) incompleteHandovers() (count int, err error) {
	for _, n := range r.c.nodes {
		log, err := os.ReadFile(n.log)
		if err != nil {
			return 0, err
		}
		count += bytes.Count(log, []byte("The handover of leader epoch"))
	}
	return count, nil
}

func (r *referenceRun) kill(ctx context.Context) (metrics, error) {
	r.n.p.Kill()
	return r.rejoin(ctx)
}

func (r *referenceRun) replaceDisk(ctx context.Context) (metrics, error) {
	if err := errors.Join(r.n.p.Stop(referenceLimit), r.n.wipeReplicas()); err != nil {
		return nil, err
	}
	return r.rejoin(ctx)
}

// rejoin starts the stopped broker once it has left all ISRs, and measures its return.
func (r *referenceRun) rejoin(ctx context.Context) (metrics, error) {
	others := r.c.without(r.n)
	if err := others.AwaitISRWithout(ctx, r.topics, int32(r.n.id), referenceLimit); err != nil {
		return nil, err
	}
	if err := r.c.start(r.n); err != nil {
		return nil, err
	}
	if err := others.AllInSync(ctx, r.topics, referenceLimit); err != nil {
		return nil, err
	}
	p := r.n.p
	m := metrics{{"from exec to in sync, s", time.Since(p.Started).Seconds()}, {"CPU until then, s", proc.CPU(p.Pid()).Seconds()},
		{"read until then, MB", float64(proc.BytesRead(p.Pid())) / 1e6}}
	err := r.crowd.Await(ctx, referenceLimit)
	m = append(m, metric{"until all clients are back too, s", time.Since(p.Started).Seconds()})
	return append(m, r.memory()...), err
}
