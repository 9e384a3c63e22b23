package explain

import (
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

var update = flag.Bool("update", false, "rewrite the pinned findings of the tests that run, and the table of codes in the reference")

// pinnedFile has a line for each distinct answer of a test: the test's name, the codes, and a checksum of the whole JSON.
// It shows that a restructuring changes no output. A test without a line is not pinned.
const pinnedFile = "testdata/pinned.txt"

// The answers in pinnedFile, and those of this run, by test.
var pinned, answered = map[string][]string{}, map[string][]string{}

func TestMain(m *testing.M) {
	time.Local = time.UTC // the JSON has local times
	text, err := os.ReadFile(pinnedFile)
	if err != nil {
		panic(err)
	}
	for line := range strings.Lines(string(text)) {
		name, answer, _ := strings.Cut(strings.TrimSpace(line), " ")
		pinned[name] = append(pinned[name], answer)
	}
	if m.Run() != 0 || !*update {
		return
	}
	maps.Copy(pinned, answered)
	var lines []string
	for name, answers := range pinned {
		for _, answer := range answers {
			lines = append(lines, name+" "+answer+"\n")
		}
	}
	slices.Sort(lines)
	if err := os.WriteFile(pinnedFile, []byte(strings.Join(lines, "")), 0o644); err != nil {
		panic(err)
	}
}

// explained is Explain, and compares the answer with the pinned ones.
func explained(t *testing.T, e *Evidence, s Scope) Answer {
	t.Helper()
	a := Explain(e, s)
	checkPinned(t, a)
	checkRewordedReports(t, e, s, a)
	return a
}

func checkPinned(t *testing.T, a Answer) {
	t.Helper()
	findings := slices.Clone(a.Findings)
	for i := range findings {
		findings[i].About, findings[i].Harm, findings[i].Cause = nil, nil, nil // the checksums are of the fields that 0.4 has
		findings[i].Baselines = nil
	}
	text, err := json.Marshal([]any{a.Sentence, a.Healthy, findings, a.Unknown})
	if err != nil {
		t.Fatal(err)
	}
	answer := ""
	for _, f := range a.Findings {
		answer += string(f.Code) + " "
	}
	answer += fmt.Sprintf("%08x", crc32.ChecksumIEEE(text))
	answered[t.Name()] = addOnce(answered[t.Name()], answer)
	if want := pinned[t.Name()]; want != nil && !slices.Contains(want, answer) && !*update {
		t.Errorf("%q is not among the pinned answers %q; if the change is intended, run the test with -update:\n%s", answer, want, text)
	}
}
