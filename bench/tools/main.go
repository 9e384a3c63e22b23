// Command tools measures the CPU time of tidemark produce and consume beside kcat's, at two sizes.
// It runs against a broker of its own:
//
//	go run ./bench/tools -tidemark bin/tidemark
package main

import (
	"bufio"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"tidemark/bench/proc"
)

// steps are shell commands, in which $T is the binary, $B the broker and $TOPIC a topic that only the first step fills.
var steps = []struct{ name, command string }{
	{"produce lines", `$T produce $TOPIC --bootstrap-server $B < lines`},
	{"  kcat -P", `kcat -P -b $B -t $TOPIC-copy < lines`},
	{"consume", `$T consume $TOPIC --from-beginning --exit --bootstrap-server $B > /dev/null`},
	{"consume --filter", `$T consume $TOPIC --from-beginning --exit --filter 'value~fault' --bootstrap-server $B > matches`},
	{"  kcat -C | grep", `kcat -C -e -q -b $B -t $TOPIC | grep -i fault > grepped; cmp matches grepped`},
	{"consume -o json", `$T consume $TOPIC --from-beginning --exit -o json --bootstrap-server $B > export`},
	{"produce --json", `$T produce $TOPIC-copy --json --bootstrap-server $B < export`},
	{"  kcat -C -J", `kcat -C -e -q -J -b $B -t $TOPIC > export`},
	{"produce --json, from kcat", `$T produce $TOPIC-copy --json --bootstrap-server $B < export`},
}

func main() {
	binary := flag.String("tidemark", "bin/tidemark", "the binary to measure")
	megabytes := flag.Int("mb", 200, "the larger size in MB; the smaller is a tenth")
	recordBytes := flag.Int("record", 1000, "the size of a record in bytes")
	flag.Parse()
	if err := run(*binary, *megabytes, *recordBytes); err != nil {
		log.Fatal(err)
	}
}

func run(binary string, megabytes, recordBytes int) error {
	binary, err := filepath.Abs(binary)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "tidemark-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	broker, address, err := startBroker(binary, dir)
	if err != nil {
		return err
	}
	defer broker.Kill()
	for _, size := range []int{megabytes / 10, megabytes} {
		if err := writeLines(filepath.Join(dir, "lines"), size*1e6/recordBytes, recordBytes); err != nil {
			return err
		}
		fmt.Printf("%d MB in records of %d bytes\n", size, recordBytes)
		for _, step := range steps {
			cmd := exec.Command("sh", "-ec", step.command)
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "T="+binary, "B="+address, fmt.Sprint("TOPIC=bench-", size))
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %w\n%s", step.command, err, out)
			}
			fmt.Printf("  %-28s %6.2f CPU-s\n", step.name, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
		}
	}
	return nil
}

func startBroker(binary, dir string) (_ *proc.Process, address string, err error) {
	ports, err := proc.FreePorts(3)
	if err != nil {
		return nil, "", err
	}
	address = fmt.Sprint("127.0.0.1:", ports[0])
	file := filepath.Join(dir, "server.properties")
	settings := fmt.Sprintf(`node.id=1
process.roles=broker,controller
listeners=PLAINTEXT://%s,CONTROLLER://127.0.0.1:%d
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:%[2]d
tidemark.http.listener=127.0.0.1:%d
auto.create.topics.enable=true
log.dirs=%s
`, address, ports[1], ports[2], filepath.Join(dir, "data"))
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		return nil, "", err
	}
	format := exec.Command(binary, "storage", "format", "--config", file, "--cluster-id", "dG9vbHMtYmVuY2htYXJrcw")
	if out, err := format.CombinedOutput(); err != nil {
		return nil, "", fmt.Errorf("formatting: %w\n%s", err, out)
	}
	broker, err := proc.Start(filepath.Join(dir, "broker.log"), nil, binary, "server", file)
	if err != nil {
		return nil, "", err
	}
	for exec.Command(binary, "topics", "list", "--bootstrap-server", address).Run() != nil {
		if !broker.Running() {
			return nil, "", fmt.Errorf("the broker has exited:\n%s", broker.Tail(20))
		}
		time.Sleep(100 * time.Millisecond)
	}
	return broker, address, nil
}

// writeLines writes JSON objects, of which one in a thousand has the word that the filter looks for.
func writeLines(path string, count, size int) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	w, random := bufio.NewWriter(f), rand.New(rand.NewPCG(1, 1))
	words := strings.Fields("Order shipped from warehouse after payment for customer in Berlin failed twice")
	for i := range count {
		state := "ok"
		if i%1000 == 0 {
			state = "Fault"
		}
		line := fmt.Appendf(nil, `{"id":%d,"state":%q`, i, state)
		for field := 0; len(line) < size-20; field++ {
			line = fmt.Appendf(line, `,"f%d":"%s %s %d"`, field, words[random.IntN(len(words))], words[random.IntN(len(words))],
				random.IntN(1e6))
		}
		_, _ = w.Write(append(line, "}\n"...)) // Flush returns the error
	}
	return w.Flush()
}
