package procedures

import (
	"context"
	"crypto/sha256"
	"flag"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"tidemark/test/cluster"
	"tidemark/test/level"
)

var (
	seed      = flag.Uint64("seed", 0, "the first seed; 0 picks a new one")
	minutes   = flag.Float64("minutes", 10, "how long to begin further sequences")
	sequences = flag.String("sequence", "", "sequences for TestSequences, separated by commas")
	shrinking = flag.Bool("shrink", false, "shrink a failing sequence")
	flags     options
)

func init() {
	flag.DurationVar(&patience, "patience", patience, "the limit of each wait")
	flag.BoolVar(&flags.trace, "commands", false, "print the commands while they run")
	flag.Func("ignore", "continue after the violations that match this regular expression", func(pattern string) (err error) {
		flags.ignore, err = regexp.Compile(pattern)
		return err
	})
}

// interrupted ends a run early, so that its nodes do not outlive the test.
var interrupted, _ = signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)

func supported(t *testing.T) catalog { return allProcedures.supportedBy(cluster.Binary(t)) }

// verify runs a sequence in a subtest.
func verify(t *testing.T, name string, s sequence) (passed bool) {
	t.Run(name, func(t *testing.T) {
		t.Log(s)
		if strings.Contains(s.String(), "downgrade") {
			cluster.BuildRelease(t, cluster.FourthRelease) // skips in a shallow clone
		}
		outcome := execute(interrupted, t, s, flags)
		if len(outcome.violations) == 0 {
			passed = true
			return
		}
		s.steps = s.steps[:outcome.steps]
		if *shrinking {
			t.Logf("shrinking after step %d: %v", outcome.steps, outcome.violations)
			dirs := []string{outcome.dir}
			s, outcome = shrink(s, outcome, func(candidate sequence) result {
				r := execute(interrupted, t, candidate, flags)
				t.Logf("%s: %d violations", candidate, len(r.violations))
				dirs = append(dirs, r.dir)
				return r
			})
			for _, dir := range dirs {
				if dir != outcome.dir {
					_ = os.RemoveAll(dir)
				}
			}
		}
		t.Logf("the commands, in %s:\n%s", outcome.dir, strings.Join(outcome.script, "\n"))
		for _, v := range outcome.violations {
			t.Error("VIOLATION ", v)
		}
		t.Logf("to repeat: make procedures SEED=%d SEQUENCE='%s'", s.seed, s)
	})
	if interrupted.Err() != nil {
		t.FailNow()
	}
	return passed
}

// seeds yields at least one seed, and the following ones until the time is up.
func seeds() iter.Seq[uint64] {
	next, began := *seed, time.Now()
	if next == 0 {
		next = 1 + rand.Uint64N(1e9)
	}
	return func(yield func(uint64) bool) {
		for yield(next) && time.Since(began).Minutes() < *minutes {
			next++
		}
	}
}

func TestSeeds(t *testing.T) {
	level.Long(t)
	c := supported(t)
	for seed := range seeds() {
		verify(t, fmt.Sprint(seed), c.random(seed))
	}
}

// TestPairs continues where the last run with the same binary has ended. With -minutes, as in make procedures, it
// fails until every pair has passed. That takes hours, so the long level runs a sample.
func TestPairs(t *testing.T) {
	level.Long(t)
	c := supported(t)
	open := c.pairs()
	total := len(open)
	path := progressFile(t)
	progress, _ := os.ReadFile(path) // missing at the first run
	for pair := range strings.Lines(string(progress)) {
		delete(open, strings.TrimSpace(pair))
	}
	done := total - len(open)
	for seed := range seeds() {
		if len(open) == 0 {
			break
		}
		s := c.tour(open, seed)
		// A later step can expose an earlier pair's fault, so a tour counts only as a whole.
		passed := verify(t, fmt.Sprint(seed), s)
		for _, pair := range s.pairs() {
			if passed && open[pair] != nil {
				progress = fmt.Appendln(progress, pair)
				done++
			}
			delete(open, pair)
		}
		if err := os.WriteFile(path, progress, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d of %d pairs have passed with this binary; they are listed in %s", done, total, path)
	sample := true
	flag.Visit(func(f *flag.Flag) { sample = sample && f.Name != "minutes" })
	if done < total && !sample {
		t.Errorf("%d pairs have not passed; to continue, run make procedures PAIRS=1 again", total-done)
	}
}

func progressFile(t *testing.T) string {
	binary, err := os.ReadFile(cluster.Binary(t))
	if err != nil {
		t.Fatal(err)
	}
	const dir = "../../.cache/procedures"
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, fmt.Sprintf("pairs-%.6x", sha256.Sum256(binary)))
}
