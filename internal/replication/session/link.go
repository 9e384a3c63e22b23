package session

import "tidemark/internal/base/model"

// Link is the connection that a session is used through.
type Link interface {
	// Done is closed when the connection is.
	Done() <-chan struct{}
	// Retransmits counts attempts to send something again that the other host
	// hasn't acknowledged; 0 if that isn't known. It is a system call.
	Retransmits() int
	// Delivering reports whether a response is on its way and makes progress. It is a system call.
	Delivering() bool
}

// Via notes the connection and the broker epoch of a follower's request.
func (s *Session) Via(l Link, epoch model.BrokerEpoch) {
	s.brokerEpoch.Store(int64(epoch))
	if old := s.link.Load(); old == nil || *old != l {
		another := l
		s.link.Store(&another)
	}
}

// Superseded reports whether the session's connection has closed, and its follower has since registered with the current
// epoch. The cache keeps the sessions of a killed broker. Safe for concurrent use.
func (s *Session) Superseded(current model.BrokerEpoch) bool {
	open, _, known := s.Link(false)
	epoch := model.BrokerEpoch(s.brokerEpoch.Load())
	return known && !open && epoch != model.NoBrokerEpoch && epoch < current
}

// Link tells whether the connection of the last request is open and, if closely,
// how often its host failed to answer. known is false if no request came through one.
// Safe for concurrent use.
func (s *Session) Link(closely bool) (open bool, retransmits int, known bool) {
	l := s.link.Load()
	if l == nil {
		return false, 0, false
	}
	select {
	case <-(*l).Done():
		return false, 0, true
	default:
	}
	if closely {
		retransmits = (*l).Retransmits()
	}
	return true, retransmits, true
}

// HoldsRequest reports whether a request is parked. Safe for concurrent use.
func (s *Session) HoldsRequest() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.parked != nil
}

// Delivering reports whether a response is still crossing the connection of the last request. Safe for concurrent use.
func (s *Session) Delivering() bool {
	l := s.link.Load()
	return l != nil && (*l).Delivering()
}
