package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"tidemark/bench/driver"
	"tidemark/bench/proc"
)

const (
	reconnectScenario = "reconnect"
	reconnectRTT      = 50 * time.Millisecond
)

// reconnect measures how one broker admits a distant crowd, and the latency of a connected producer meanwhile.
func reconnect(ctx context.Context, t *turn) (m metrics, err error) {
	addr, pid := t.c.sys.(referenceSystem).sasl[0].dial, t.c.nodes[0].p.Pid()
	if err := t.c.brokers.CreateCrowdUser(ctx, addr); err != nil {
		return nil, err
	}
	if l, ok := t.opt.link.(packetLink); ok {
		restore, err := l.tolerateBursts()
		if err != nil {
			return nil, err
		}
		defer restore()
	}
	t.opt.link.setRTT(reconnectRTT)
	tp, clients := topic("connected", 1, clusterSize), t.opt.reference.scaled(referenceConnections)
	return t.withTopic(ctx, tp, func() (metrics, error) {
		produced, err := t.c.brokers.ProduceDuring(ctx, tp.Name, 100, valueBytes, func() error {
			crowd := driver.StartCrowd(ctx, addr, clients, 0, []driver.Topic{tp})
			defer crowd.Close()
			begin, cpu, ownCPU := time.Now(), proc.CPU(pid), proc.CPU(os.Getpid())
			if crowd.Await(ctx, t.opt.timeout) == nil { // a timeout is a result too
				m = metrics{{"until all are authenticated, s", time.Since(begin).Seconds()}}
			}
			authenticated, slow := crowd.Counts()
			retried := 0
			for reason, n := range crowd.Retries() {
				fmt.Fprintf(os.Stderr, "%d clients retried after %s\n", n, reason)
				retried += n
			}
			m = append(m, metric{"authenticated", float64(authenticated)}, metric{"retried, %", 100 * float64(retried) / float64(clients)},
				metric{fmt.Sprintf("slower than %.0f s, %%", driver.JavaSetupTimeout.Seconds()), 100 * float64(slow) / float64(clients)},
				metric{"broker's CPU, s", (proc.CPU(pid) - cpu).Seconds()},
				metric{"CPU of clients and link, s", (proc.CPU(os.Getpid()) - ownCPU).Seconds()})
			return nil
		})
		if err != nil {
			return nil, err
		}
		return append(m, produceLatency(produced)...), nil
	})
}

func produceLatency(r *driver.Result) metrics {
	return metrics{{produceP99Name, millis(r.Latency.Quantile(0.99))}, {stallName, millis(r.Latency.Max())}}
}
