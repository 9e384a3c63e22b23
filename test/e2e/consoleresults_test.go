package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/cluster"
)

// The scenarios are in web/test/results.test.ts.
func TestConsoleResultsInABrowser(t *testing.T) {
	run := playwright(t)
	c := cluster.New(t, cluster.Options{Nodes: 1, Settings: consoleEnabled})
	tidemark := func(stdin, args string) {
		cluster.Run(t, stdin, append(strings.Fields(args), "--bootstrap-server", c.Bootstrap())...)
	}
	for _, topic := range []string{"orders", "headers", "typed", "grown", "expiring", "shrinking"} {
		cluster.CreateTopic(t, c.Bootstrap(), topic, 1, 1, nil)
	}
	tidemark("", "topics create table --config cleanup.policy=compact --config max.message.bytes=1000")
	tidemark("first\nsecond\nkept\n", "produce expiring")
	tidemark(strings.Repeat("x\n", 1200), "produce shrinking")
	tidemark("read\n", "produce grown")
	tidemark("", "groups reset-offsets stopped --topic grown --to latest --yes")

	records := []*kgo.Record{
		{Topic: "headers", Headers: []kgo.RecordHeader{{Key: "text", Value: []byte(strings.Repeat("t", 400) + "end")},
			{Key: "binary", Value: append(make([]byte, 60), 0xff)}}},
		{Topic: "headers", Headers: slices.Repeat([]kgo.RecordHeader{{Key: "h", Value: []byte(strings.Repeat("x", 1000))}}, 100)},
	}
	for i := range 120 {
		records = append(records, &kgo.Record{Topic: "orders", Key: []byte(strings.Repeat("key", 20)),
			Value: fmt.Appendf(nil, "%s order-%d", []string{"even", "odd"}[i%2], i)})
	}
	cl := cluster.Client(t, c.Bootstrap())
	defer cl.Close()
	produceAll(t, cl, records...)

	ca := cluster.NewAuthority(t)
	mutual := cluster.New(t, cluster.Options{Nodes: 1, Settings: slices.Concat(consoleEnabled, ca.Mutual(ca.Issue("node", time.Hour)),
		[]string{standardAuthorizer, "super.users=User:node;User:dave", "ssl.principal.mapping.rules=RULE:.*CN=([^,]*).*/$1/"})})
	run("results.test", "CONSOLE_URL="+c.Node(1).URL("/"), "MUTUAL_TLS_URL="+mutual.Node(1).URL("/"), "PICTURES="+*pictures,
		"CERTIFICATE="+ca.Issue("dave", time.Hour), "UNTRUSTED_CERTIFICATE="+cluster.NewAuthority(t).Issue("dave", time.Hour))
}
