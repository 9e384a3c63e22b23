package history

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"tidemark/internal/diagnosis/report"
)

// Clients follows since when each client has been active, and since when a quota has held it back. Safe for concurrent use.
type Clients struct {
	mu     sync.Mutex
	active map[report.Flow]activity
	held   map[quotaOwner]heldPeriod
}

type activity struct{ since, last time.Time }

// quotaOwner has "" for the part that a quota does not distinguish.
type quotaOwner struct{ quota, user, clientID string }

func ownerOf(c report.ThrottledClient) quotaOwner {
	return quotaOwner{c.Quota, clipName(c.User), clipName(c.ClientID)}
}

type heldPeriod struct {
	activity
	free time.Duration
}

const (
	// activeGap ends a client's activity. Throttling is remembered for a Span, so that regular bursts are one period.
	activeGap = time.Minute
	// clientsMax bounds each map.
	clientsMax = 20_000
)

// Add records the clients of a Step in which the broker had traffic.
func (h *Clients) Add(flows map[report.Flow]float64, throttled []report.ThrottledClient, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.active == nil {
		h.active, h.held = map[report.Flow]activity{}, map[quotaOwner]heldPeriod{}
	}
	maps.DeleteFunc(h.active, func(_ report.Flow, a activity) bool { return now.Sub(a.last) > activeGap })
	maps.DeleteFunc(h.held, func(_ quotaOwner, p heldPeriod) bool { return now.Sub(p.last) > Span })
	for flow := range flows {
		if a, known := h.active[flow]; known || len(h.active) < clientsMax {
			h.active[flow] = activity{cmp.Or(a.since, now), now}
		}
	}
	for _, c := range throttled {
		owner := ownerOf(c)
		p, known := h.held[owner]
		if c.Share < report.BlockingShare || !known && len(h.held) == clientsMax {
			continue
		}
		if !known {
			p.since, p.free = now, h.activeForLocked(owner, now)
		}
		p.last = now
		h.held[owner] = p
	}
}

// meteredFlows has the quotas that apply to only one kind of traffic.
var meteredFlows = map[string]report.FlowKind{"producer_byte_rate": report.Produced, "consumer_byte_rate": report.Consumed}

func (h *Clients) activeForLocked(owner quotaOwner, now time.Time) (longest time.Duration) {
	kind := meteredFlows[owner.quota]
	for flow, a := range h.active {
		_, user, _ := strings.Cut(flow.Principal, ":")
		sameClient := (owner.user == "" || owner.user == user) && (owner.clientID == "" || owner.clientID == flow.ClientID)
		if sameClient && (kind == "" || kind == flow.Kind) {
			longest = max(longest, now.Sub(a.since))
		}
	}
	return longest
}

// Throttling returns the history of a throttled client. It is zero until a Step has seen the client held back.
func (h *Clients) Throttling(c report.ThrottledClient, now time.Time) *report.ThrottleHistory {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.held[ownerOf(c)]
	return &report.ThrottleHistory{HeldSeconds: int(now.Sub(cmp.Or(p.since, now)).Seconds()), FreeSeconds: int(p.free.Seconds())}
}

// Fetchers returns report.Observations.Fetchers.
func (h *Clients) Fetchers() (families []uint32) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for flow := range h.active {
		if flow.Kind == report.Consumed {
			families = append(families, report.ClientFamily(flow.ClientID))
		}
	}
	slices.Sort(families)
	families = slices.Compact(families)
	return families[:min(len(families), report.MaxFetchers)]
}
