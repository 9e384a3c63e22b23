package driver

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"sync"
)

// keyExchange lets one client of a Crowd compute at a time. Thousands of runnable clients would starve the goroutines of
// the emulated link, which then drops most packets.
var keyExchange sync.Mutex

// dialAfter connects when wait returns. Real clients have their own CPUs, so a TLS client computes its ClientHello
// before the wait, and does not verify the certificate chain. The broker's work is the same.
func dialAfter(ctx context.Context, addr string, wait func()) (net.Conn, error) {
	open := func() (net.Conn, error) {
		wait()
		return (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", addr) // Java's first probe comes after two hours
	}
	if secure == nil {
		return open()
	}
	s := &crowdSocket{ctx: ctx, open: open, handshaking: true}
	conn := tls.Client(s, &tls.Config{InsecureSkipVerify: true})
	keyExchange.Lock()
	err := conn.Handshake()
	keyExchange.Unlock()
	s.handshaking = false
	if s.Conn == nil {
		return nil, err
	}
	s.unwatch()
	if err != nil {
		_ = s.Close()
		return nil, err
	}
	return conn, nil
}

// crowdSocket connects at its first write. During the handshake, it releases keyExchange while it waits.
type crowdSocket struct {
	net.Conn
	in          *bufio.Reader   // holds the broker's whole response, so that a client queues once for it
	ctx         context.Context // interrupts the handshake
	unwatch     func() bool
	open        func() (net.Conn, error)
	handshaking bool
}

func (s *crowdSocket) Write(b []byte) (n int, err error) {
	if s.Conn == nil {
		keyExchange.Unlock()
		defer keyExchange.Lock()
		if s.Conn, err = s.open(); err != nil {
			return 0, err
		}
		s.in = bufio.NewReader(s.Conn)
		s.unwatch = context.AfterFunc(s.ctx, func() { _ = s.Close() })
	}
	return s.Conn.Write(b)
}

func (s *crowdSocket) Read(b []byte) (int, error) {
	if s.handshaking && s.in.Buffered() == 0 {
		keyExchange.Unlock()
		defer keyExchange.Lock()
	}
	return s.in.Read(b)
}
