package node

import (
	"context"
	"sync/atomic"
	"time"

	"tidemark/internal/metadata"
	"tidemark/internal/quorum"
	"tidemark/internal/server"
)

// userRevoked returns the test for the deletion of a SCRAM credential. One from the bootstrap metadata counts only once the
// log has had it: a new controller that replays the log from before the user's creation must keep its leader's connection.
func (u scramUsers) userRevoked(key metadata.ScramKey, inLog bool) func() bool {
	var seen atomic.Bool
	seen.Store(inLog)
	return func() bool {
		if u.image().ScramCredentials[key] != nil {
			seen.Store(true)
			return false
		}
		return seen.Load()
	}
}

// tokenRevoked returns the test for the deletion of a delegation token. A session must not outlast a shortened token
// either, so its client has to authenticate again.
func (u scramUsers) tokenRevoked(id string, expiry time.Time) func() bool {
	return func() bool {
		t := u.image().Tokens[id]
		return t == nil || tokenExpiry(t).Before(expiry)
	}
}

func tokenExpiry(t *metadata.DelegationTokenRecord) time.Time {
	return time.UnixMilli(min(t.ExpirationTimestamp, t.MaxTimestamp))
}

// closeRevoked closes the connections of deleted credentials. d is nil if the changes are unknown.
func closeRevoked(servers []*server.Server, d *metadata.Delta) {
	if d == nil || d.ScramChanged() || d.TokensChanged() {
		for _, s := range servers {
			s.CloseRevoked()
		}
	}
}

// closeRevokedOnController follows a controller's metadata until its quorum node stops.
func closeRevokedOnController(ctx context.Context, q *quorum.Node, servers []*server.Server) {
	for last := (*metadata.Image)(nil); ; {
		applied, err := q.Applied(ctx, last, time.Hour)
		if err != nil {
			return
		}
		d := applied.Delta
		if d != nil && d.Base() != last { // it describes only the last of several batches
			d = nil
		}
		closeRevoked(servers, d)
		last = applied.Image
	}
}
