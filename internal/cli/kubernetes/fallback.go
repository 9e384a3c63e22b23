package kubernetes

import (
	"slices"
	"strings"

	"tidemark/internal/cli/command"
)

// ChartArgs returns the arguments in TIDEMARK_CHART_COMMAND if args are exactly those in
// TIDEMARK_CHART_FALLBACK, and args otherwise.
//
// The chart cannot tell an image's release from its tag, and the image has no shell to try a command with.
// So it runs a fallback that release 0.4 has too. A fallback ends with "--", which keeps an operator's own
// can-stop in the same container from taking a lock.
func ChartArgs(environ, args []string) []string {
	fallback := strings.Fields(command.LookupEnv(environ, "TIDEMARK_CHART_FALLBACK"))
	preferred := strings.Fields(command.LookupEnv(environ, "TIDEMARK_CHART_COMMAND"))
	if len(fallback) == 0 || len(preferred) == 0 || !slices.Equal(args, fallback) {
		return args
	}
	return preferred
}
