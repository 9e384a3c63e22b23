package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/acl"
	"tidemark/test/level"
	"tidemark/test/wait"
)

// scramSteps are ApiVersions, SaslHandshake and two SaslAuthenticate requests.
const scramSteps, roundTrip = 4, 50 * time.Millisecond

type stepwise struct{ steps int }

func (a *stepwise) Handles([]byte, time.Time) (bool, error) { return a.steps < scramSteps, nil }

func (a *stepwise) Respond([]byte, time.Time) Step {
	step := Step{Response: make([]byte, 4)}
	if a.steps++; a.steps == scramSteps {
		step.Principal = &acl.Principal{Type: "User", Name: "app"}
	}
	return step
}

// crowd is a SASL listener with clients in virtual time.
type crowd struct{ *Server }

func withCrowd(t *testing.T, cfg Config, fn func(*testing.T, crowd)) {
	synctest.Test(t, func(t *testing.T) {
		cfg.Login, cfg.Logger = func() Authenticator { return &stepwise{} }, slog.New(slog.DiscardHandler)
		s := newServer(cfg, handlerFunc{handle: echo})
		defer s.Shutdown(context.Background())
		fn(t, crowd{s})
	})
}

func (c crowd) connect(ip string) net.Conn {
	client, server := net.Pipe()
	nc := from{server, ip}
	c.serveConn(nc, c.cfg.Gate.enter("", ipOf(nc.RemoteAddr()), c.stop) != nil)
	return client
}

func exchange(nc net.Conn, requests int) bool {
	for range requests {
		if _, err := nc.Write(frame(1, nil)); err != nil {
			return false
		}
		if _, err := io.ReadFull(nc, make([]byte, 8)); err != nil {
			return false
		}
		<-time.After(roundTrip)
	}
	return true
}

func (c crowd) authenticate(ip string) bool {
	nc := c.connect(ip)
	defer nc.Close()
	if c.cfg.Security != nil {
		return exchange(tls.Client(nc, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}), scramSteps)
	}
	return exchange(nc, scramSteps)
}

// reconnect starts the clients within a second. Each retries until it is authenticated, for up to a minute.
func (c crowd) reconnect(clients, addresses int) (retries int64, took time.Duration) {
	var wg sync.WaitGroup
	var failed atomic.Int64
	began := time.Now()
	for i := range clients {
		wg.Go(func() {
			ip := fmt.Sprintf("10.0.%d.%d", i%addresses/256, i%addresses%256)
			for !c.authenticate(ip) && time.Since(began) < time.Minute {
				failed.Add(1)
				<-time.After(2 * roundTrip)
			}
		})
		<-time.After(time.Second / time.Duration(clients))
	}
	wg.Wait()
	return failed.Load(), time.Since(began)
}

func TestTenThousandClientsReconnect(t *testing.T) {
	level.Integration(t)
	withCrowd(t, Config{}, func(t *testing.T, c crowd) {
		if retries, took := c.reconnect(10_000, 1); retries > 0 || took > 2*time.Second || c.Entries().Known != 10_000 {
			t.Errorf("%d authenticated in %v, with %d retries", c.Entries().Known, took, retries)
		}
	})
}

// The slots complete 20 handshakes a second, and 200 clients arrive in one.
func TestHandshakesLevelOffAtTheLimit(t *testing.T) {
	for _, addresses := range []int{1, 5, 200} {
		withCrowd(t, Config{}, func(t *testing.T, c crowd) {
			c.auth.limit = 3
			if _, took := c.reconnect(200, addresses); took > 13*time.Second || c.Entries().Known != 200 {
				t.Errorf("%d addresses: %d authenticated in %v", addresses, c.Entries().Known, took)
			}
		})
	}
}

func TestUnfinishedHandshakesLockNobodyOut(t *testing.T) {
	for name, tc := range map[string]struct {
		steps int
		after time.Duration
		ip    string
	}{
		"silent sockets of the same address": {0, 0, "10.0.0.1"},
		"stalled ones of the same address":   {1, handshakeStall, "10.0.0.1"},
		"active ones of another address":     {1, 0, "10.0.0.2"},
	} {
		withCrowd(t, Config{}, func(t *testing.T, c crowd) {
			c.auth.limit = 10
			for range 100 {
				exchange(c.connect("10.0.0.1"), tc.steps)
			}
			<-time.After(tc.after)
			synctest.Wait()
			if open := c.Connections(); open != 10 || !c.authenticate(tc.ip) {
				t.Errorf("%s: %d were open, and %d authenticated", name, open, c.Entries().Known)
			}
		})
	}
}

func TestIdleSocketsLeaveConnectionSlots(t *testing.T) {
	withCrowd(t, Config{}, func(t *testing.T, c crowd) {
		c.cfg.Gate.most = 1050 + spareSlots
		for range 1200 {
			c.connect("10.0.0.1")
			synctest.Wait()
		}
		if open := c.Connections(); open != 1050 || !c.authenticate("10.0.0.1") {
			t.Errorf("%d were open, and %d authenticated", open, c.Entries().Known)
		}
	})
}

// The queue is longer than the handshake timeout.
func TestTLSHandshakesTakeTurns(t *testing.T) {
	var running atomic.Int32
	sec := security(t)
	sec.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		if running.Add(1) > 1 {
			t.Error("two handshakes share a slot")
		}
		<-time.After(time.Second) // stands for the signature
		running.Add(-1)
		return nil, nil
	}
	withCrowd(t, Config{Security: sec}, func(t *testing.T, c crowd) {
		c.tls.running = make(chan struct{}, 1)
		for i := range c.tls.lanes {
			c.tls.lanes[i] = make(chan struct{}, 1)
		}
		var promptly atomic.Int32
		for i := range 5 { // one of them may share the crowd's lane
			time.AfterFunc(2*time.Second, func() {
				if began := time.Now(); c.authenticate(fmt.Sprint("10.1.0.", i)) && time.Since(began) < 4*time.Second {
					promptly.Add(1)
				}
			})
		}
		if retries, _ := c.reconnect(int(handshakeMax/time.Second)+15, 1); retries > 0 || promptly.Load() == 0 {
			t.Errorf("%d retries; %d clients of other addresses did not wait for the crowd", retries, promptly.Load())
		}
		<-time.After(time.Minute)
	})
}

// impatient stops sending when it would wait for the server.
type impatient struct{ *net.TCPConn }

func (c impatient) Read([]byte) (int, error) { _ = c.CloseWrite(); return 0, io.EOF }

func TestAbandonedHandshakeIsNotComputed(t *testing.T) {
	var computed atomic.Int32
	sec := security(t)
	sec.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { computed.Add(1); return nil, nil }
	s, _ := start(t, Config{Security: sec}, handlerFunc{handle: echo})
	for range cap(s.tls.running) {
		s.tls.running <- struct{}{}
	}
	nc := dial(t, s)
	_ = tls.Client(impatient{nc.(*net.TCPConn)}, &tls.Config{InsecureSkipVerify: true}).Handshake()
	wait.Until(t, time.Minute, "the handshake to wait", func() bool {
		conns := s.snapshot()
		return len(conns) == 1 && conns[0].stalledAt.Load() == neverStalled
	})
	<-s.tls.running
	_, _ = io.ReadAll(nc)
	if encrypted(t, dial(t, s), 0); computed.Load() != 1 {
		t.Errorf("%d handshakes were computed for one client", computed.Load())
	}
}
