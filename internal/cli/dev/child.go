package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"tidemark/internal/cli/command"
)

// child is one running node of a development cluster.
type child struct {
	cmd     *exec.Cmd
	started time.Time
	done    chan struct{}
	err     error // valid after done
}

func (n *devNode) start(env command.Env) error {
	log, err := os.OpenFile(n.log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(env.Self, "server", n.properties)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = plainEnviron(env.Environ)
	// Its own process group: Ctrl-C reaches only the parent, which then stops the nodes gracefully.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	stopWithParent(cmd.SysProcAttr)
	c := &child{cmd: cmd, started: time.Now(), done: make(chan struct{})}
	ready := make(chan error, 1)
	go func() {
		// The death signal is tied to the thread that starts the process.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		if err := cmd.Start(); err != nil {
			ready <- err
			return
		}
		ready <- nil
		c.err = cmd.Wait()
		close(c.done)
	}()
	if err := <-ready; err != nil {
		return fmt.Errorf("node %d: %w", n.id, err)
	}
	n.proc = c
	return nil
}

// readyMax is how long the lines that one may copy wait for the nodes: a large
// recovery takes longer, and is no reason to show nothing.
const readyMax = 10 * time.Second

// awaitReady returns when the node serves, has ended, somebody asks to stop, or
// readyMax has passed since its start.
func (n *devNode) awaitReady(ctx context.Context, env command.Env, host string) {
	c := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}} // without HTTP_PROXY
	for n.proc.age() < readyMax && len(env.Signals) == 0 {
		if resp, err := c.Get("http://" + address(host, n.http) + "/readyz"); err == nil {
			_ = resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				return
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-n.proc.done:
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// plainEnviron drops what would change a node's configuration from outside.
func plainEnviron(environ []string) []string {
	var out []string
	for _, kv := range environ {
		if !strings.HasPrefix(kv, "KAFKA_") && !strings.HasPrefix(kv, "CLUSTER_ID=") {
			out = append(out, kv)
		}
	}
	return out
}

func (c *child) pid() int           { return c.cmd.Process.Pid }
func (c *child) age() time.Duration { return time.Since(c.started) }
func (c *child) wait() error        { <-c.done; return c.err }

const stopMax = 30 * time.Second

// stopDev asks every node to stop, and kills those that don't within stopMax.
func stopDev(w io.Writer, nodes []*devNode) error {
	var wg sync.WaitGroup
	errs := make([]error, len(nodes))
	for i, n := range nodes {
		if n.proc == nil {
			continue
		}
		wg.Go(func() { errs[i] = n.proc.stop() })
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			fmt.Fprintf(w, "node %d: %v\n", nodes[i].id, err)
		}
	}
	return errors.Join(errs...)
}

func (c *child) stop() error {
	select {
	case <-c.done:
		return nil // ended before: reported then
	default:
	}
	if err := c.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	_ = c.cmd.Process.Signal(syscall.SIGCONT) // it may be paused
	select {
	case <-c.done:
		if s, ok := c.cmd.ProcessState.Sys().(syscall.WaitStatus); ok && s.Signal() == syscall.SIGTERM {
			return nil // it had only begun to start, and nothing to save
		}
		return c.err
	case <-time.After(stopMax):
		_ = c.cmd.Process.Kill()
		<-c.done
		return errors.New("did not stop within 30 s and was killed")
	}
}
