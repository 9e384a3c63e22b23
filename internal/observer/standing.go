package observer

import (
	"time"

	"tidemark/internal/model"
	"tidemark/internal/peer"
)

// standing is a broker's evidence that the controller has not replaced it as a leader. The zero value is no evidence.
//
// The controller's session starts when it receives a heartbeat, so it lasts at least a session timeout from when the broker
// sent it. The arrival of the response proves nothing, because the broker may have been paused in between.
//
// After a lapse, a response is not enough either. The controller may have fenced the broker, moved its leaderships, and
// unfenced it for this very heartbeat. Only the metadata up to the response shows that.
type standing struct {
	until     time.Time
	catchUpTo model.Offset // the controller's metadata offset at the end of the latest lapse
}

// renewed takes a heartbeat response that arrived now. until is a session timeout after the heartbeat was sent.
func (s standing) renewed(res peer.HeartbeatResult, until, now time.Time) standing {
	switch {
	case res.Fenced:
		return standing{}
	case now.Before(s.until):
		return standing{until, s.catchUpTo}
	}
	return standing{until, res.MetadataOffset}
}

func (s standing) holds(now time.Time, applied model.Offset) bool {
	return now.Before(s.until) && applied >= s.catchUpTo
}

// MayBeReplaced reports whether the controller may have moved this broker's leaderships for a lost session, without the
// broker's metadata showing it yet. It does not block.
func (l *Lifecycle) MayBeReplaced() bool {
	return !l.standing.Load().holds(time.Now(), l.cfg.MetadataOffset())
}
