package server

import (
	"net"

	"tidemark/internal/acl"
)

// PrincipalOf returns the principal of the open connection from a client address. Kafka's protocol
// has no request that tells a client its own principal.
func (s *Server) PrincipalOf(client net.Addr) (acl.Principal, bool) {
	for _, c := range s.snapshot() {
		if c.RemoteAddr().String() == client.String() {
			return c.Principal(), true
		}
	}
	return acl.Principal{}, false
}

// ClientAddresses lists the remote addresses of the open connections.
func (s *Server) ClientAddresses() (out []net.Addr) {
	for _, c := range s.snapshot() {
		out = append(out, c.RemoteAddr())
	}
	return out
}
