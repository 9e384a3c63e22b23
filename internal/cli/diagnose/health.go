package diagnose

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tidemark/internal/cli/client"
	"tidemark/internal/cli/command"
	"tidemark/internal/cli/flags"
	"tidemark/internal/cli/output"
	"tidemark/internal/legible"
	"tidemark/internal/units"
)

// Health is the output of health -o json.
type Health struct {
	Healthy bool          `json:"healthy"`
	Address string        `json:"address"`
	Reason  string        `json:"reason,omitempty"`
	Checks  []healthCheck `json:"checks"`
}

type healthCheck struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

type healthFlags struct {
	address client.HTTPAddress
	config  string
	output  string
	wait    seconds
}

// seconds is a flag that takes a number of seconds or a duration.
type seconds int64

// Set implements pflag.Value.
func (s *seconds) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 64)
	if err != nil {
		d, err := units.ParseDuration(text)
		if err != nil || d < 0 {
			return errors.New("expected a duration such as 30s")
		}
		n = int64(math.Ceil(d.Seconds()))
	}
	*s = seconds(n)
	return nil
}

// String implements pflag.Value.
func (s *seconds) String() string { return strconv.FormatInt(int64(*s), 10) }

// Type implements pflag.Value.
func (*seconds) Type() string { return "int" }

// NewHealth returns the health command.
func NewHealth(env command.Env) *cobra.Command {
	var f healthFlags
	c := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is ready to serve clients",
		Long: `Check whether a node is running and ready to serve clients, for container and
service health checks. The exit code is 0 if the node is ready. Otherwise it is
1 and the reason is printed. If several nodes share a host, select one with
--http.`,
		Example: `  tidemark health
  tidemark health --wait 30s -o json`,
		Args: flags.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return runHealth(cmd.Context(), env, f) },
	}
	client.AddHTTP(c, &f.address)
	addNodeConfig(c, &f.config)
	output.Flag(c, &f.output)
	c.Flags().Var(&f.wait, "wait", "wait this `duration` for the node to become ready, such as 30s; a number is seconds")
	return c
}

// errUnhealthy only sets the exit code; the reason is already printed.
var errUnhealthy = errors.New("the node is not ready")

func runHealth(ctx context.Context, env command.Env, f healthFlags) error {
	if f.wait < 0 {
		return command.Usagef("--wait %d: expected a number of seconds", f.wait)
	}
	ctx, cancel := command.StopOnSignal(ctx, env)
	defer cancel()
	deadline := time.Now().Add(time.Duration(min(f.wait, math.MaxInt32)) * time.Second)
	node, err := probeOf(env, f.config, f.address)
	if err != nil {
		return err
	}
	h := queryHealth(ctx, node)
	for ; !h.Healthy && time.Now().Before(deadline) && ctx.Err() == nil; h = queryHealth(ctx, node) {
		select {
		case <-ctx.Done():
		case <-time.After(min(healthPause, time.Until(deadline))):
		}
	}
	switch {
	case f.output == "json":
		err = output.JSON(env.Out, h)
	case h.Healthy:
		_, err = fmt.Fprintf(env.Out, "the node at %s is ready\n", h.Address)
	default:
		_, err = fmt.Fprintf(env.Out, "the node at %s is not ready: %s\n", h.Address, legible.Line(h.Reason))
	}
	if err == nil && !h.Healthy {
		return command.Reported(errUnhealthy)
	}
	return err
}

const (
	healthPause   = 200 * time.Millisecond
	healthTimeout = 5 * time.Second
)

// queryHealth requests /readyz once.
func queryHealth(ctx context.Context, node probe) Health {
	h := Health{Address: client.Redacted(node.address.String()), Checks: []healthCheck{}}
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	resp, err := node.readyz(ctx)
	if err != nil {
		h.Reason = "no response: " + err.Error()
		return h
	}
	defer resp.Body.Close()
	var failed []string
	ready := false // without credentials, a ready node does not list its checks
	for lines := bufio.NewScanner(io.LimitReader(resp.Body, 1<<20)); lines.Scan(); {
		ready = lines.Text() == "ready"
		mark, text, ok := strings.Cut(lines.Text(), " ")
		if !ok || mark != "[+]" && mark != "[-]" {
			continue
		}
		c := healthCheck{OK: mark == "[+]"}
		c.Name, c.Reason, _ = strings.Cut(text, ": ")
		h.Checks = append(h.Checks, c)
		if !c.OK {
			failed = append(failed, "failed check: "+text)
		}
	}
	h.Healthy = resp.StatusCode == http.StatusOK && (len(h.Checks) > 0 || ready)
	switch {
	case h.Healthy:
	case resp.StatusCode == http.StatusUnauthorized:
		h.Reason = "the admin API " + client.AuthHint(h.Address)
	case resp.StatusCode == http.StatusBadRequest && resp.TLS == nil:
		h.Reason = "the server returned " + resp.Status + "; if it requires TLS, use --http https://HOST:PORT"
	case len(failed) > 0:
		h.Reason = strings.Join(failed, "; ")
	default:
		h.Reason = "the server returned " + resp.Status + "; check that this is the address of a node's admin API"
	}
	return h
}
