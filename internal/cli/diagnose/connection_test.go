package diagnose

import (
	"reflect"
	"testing"

	"tidemark/internal/explain"
	"tidemark/internal/legible"
	"tidemark/test/shellwords"
)

func TestConnectionFlagsLeaveQuotedNamesIntact(t *testing.T) {
	for _, name := range append(shellwords.Awkward(), "a; --bootstrap-server b") {
		step := "tidemark a --bootstrap-server " + legible.ShellWord(name) + " -- " + legible.ShellWord(name)
		a := explain.Answer{Findings: []explain.Finding{{Command: step + "; " + step}}}
		useConnection(&a, "--bootstrap-server h:1")
		call := []string{"a", "--bootstrap-server", "h:1", "--", name}
		if got := shellwords.Run(t, "bash", a.Findings[0].Command); !reflect.DeepEqual(got, [][]string{call, call}) {
			t.Errorf("%s passes %q", a.Findings[0].Command, got)
		}
	}
}
