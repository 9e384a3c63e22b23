package group

import (
	"time"

	"tidemark/internal/mirror"
	"tidemark/internal/model"
)

// ExpireBy makes offsets expire by trustedNow instead of the time of Tick (package trustedtime).
func (c *Core) ExpireBy(trustedNow func() time.Time) { c.trustedNow = trustedNow }

// checkRetention removes offsets whose retention is over, and groups of which
// nothing is left (KIP-211).
func (c *Core) checkRetention(now time.Time) {
	c.resolveMirrorOffsets(now)
	for _, id := range c.names() {
		c.expireOffsets(c.groups[id], now)
		c.recountID(id)
	}
}

func (c *Core) expireOffsets(g *group, now time.Time) {
	if g.share != nil {
		return // share groups do not expire
	}
	if g.state != Empty && g.state != Stable {
		return // who knows what the next generation consumes
	}
	topics, known := g.subscribed()
	if g.state == Stable && !known {
		return
	}
	trusted := now
	if c.trustedNow != nil {
		trusted = c.trustedNow()
	}
	var gone []model.TopicPartition
	for _, tp := range partitions(g.offsets) {
		if topics[tp.Topic] || g.offsetChanging(tp) {
			continue
		}
		if g.offsetExpired(g.offsets[tp], trusted, c.cfg.OffsetsRetention) {
			gone = append(gone, tp)
		}
	}
	nothingLeft := g.size() == 0 && len(gone) == len(g.offsets) && !g.busy()
	if nothingLeft && g.consumer != nil {
		c.convertEmpty(g, now, func(code Code, now time.Time) {
			if code == OK {
				c.expireOffsets(g, now)
			}
		})
		return
	}
	c.counters.OffsetExpirations += int64(len(gone))
	if nothingLeft {
		c.writeTombstones(g, gone, afterGroupDeletion{group: g.id})
		return
	}
	c.removeOffsets(g, gone)
}

// offsetExpired: retention counts from the time the group became empty, or from
// the commit for topics that a living group does not consume and for groups
// that never had members.
func (g *group) offsetExpired(o Offset, now time.Time, retention time.Duration) bool {
	if o.Mark().Origin == mirror.Copied { // the source may be unreachable for longer than the retention
		return false
	}
	if o.ExpireTime >= 0 {
		return now.UnixMilli() >= o.ExpireTime
	}
	since := o.CommitTime
	if g.state == Empty && g.protocolType != "" && g.stateTime >= 0 {
		since = g.stateTime
	}
	// The last member's departure began the epoch. A member that returns with a regex has no topics until that is resolved.
	if cg := g.consumer; cg != nil && (len(cg.members) == 0 || len(cg.resolved) < len(cg.regexes)) {
		since = max(since, g.epochTime)
	}
	if o.mark != nil { // the group may have had its last members here long before the promotion
		since = max(since, o.CommitTime)
	}
	return now.UnixMilli()-since >= retention.Milliseconds()
}
