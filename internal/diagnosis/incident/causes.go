package incident

import (
	"cmp"
	"slices"
	"time"

	"tidemark/internal/diagnosis/explain"
	"tidemark/internal/security/mask"
)

const (
	causesMax = 6
	// settleFor is how long a cause's finding follows the latest evaluation. Early ones lack the impact, and late ones
	// show the recovery.
	settleFor = 10 * time.Second
	// measuredWithin is how long the first measurements of a fault can point to another one.
	measuredWithin = 20 * time.Second
)

// Cause is a code with a culprit that has been part of an incident.
type Cause struct {
	Finding   explain.Finding `json:"finding"` // from the worst moment
	Secrets   []mask.Secret   `json:"secrets,omitempty"`
	Key       uint64          `json:"key,string"` // see keyOf
	First     time.Time       `json:"first"`
	Last      time.Time       `json:"last"`
	Sightings int             `json:"sightings"`
	// PartialSince is set if only partial evaluations have seen it. It is the start of their latest unbroken series.
	PartialSince time.Time `json:"partialSince,omitzero"`
}

func (r *Record) causeOf(f *explain.Finding) *Cause { return r.causeByKey(keyOf(f)) }

func (r *Record) causeByKey(key uint64) *Cause {
	if i := slices.IndexFunc(r.Causes, func(c Cause) bool { return c.Key == key }); i >= 0 {
		return &r.Causes[i]
	}
	return nil
}

func (r *Record) anyCause(match func(*explain.Finding) bool) bool {
	return slices.ContainsFunc(r.Causes, func(c Cause) bool { return match(&c.Finding) })
}

func (r *Record) hasCode(code explain.Code) bool {
	return r.anyCause(func(f *explain.Finding) bool { return f.Code == code })
}

// addCause counts a sighting at LastSeen, and reports whether the incident has gained a cause. previous is the time of
// the evaluation before o.
func (r *Record) addCause(f *explain.Finding, o *Observation, previous time.Time) bool {
	if slices.Contains(neverIntermittent, f.Code) {
		r.Flaps, r.Quiet = 0, 0
	}
	c := r.causeOf(f)
	isNew := c == nil
	if isNew {
		r.Causes = append(r.Causes, Cause{Key: keyOf(f), First: r.LastSeen})
		c = &r.Causes[len(r.Causes)-1]
	}
	switch {
	case !o.Partial:
		c.PartialSince = time.Time{}
	case isNew || !c.PartialSince.IsZero() && c.Last.Before(previous):
		c.PartialSince = r.LastSeen
	}
	c.Sightings, c.Last = c.Sightings+1, r.LastSeen
	worse := compareImpact(f, &c.Finding)
	if isNew || isPast(f) && !isPause(f) || worse > 0 || worse == 0 && r.LastSeen.Sub(c.First) <= settleFor {
		c.Finding, c.Secrets = stored(f, o.Secrets())
	} else if addsReason(f, &c.Finding) {
		explained := *f
		explained.Severity, explained.AffectsClients = c.Finding.Severity, c.Finding.AffectsClients
		c.Finding, c.Secrets = stored(&explained, o.Secrets())
	}
	c.Finding.Starves = f.Starves
	if f.SymptomOf == explain.CodeRackOffline { // one broker of a rack is noticed first
		c.Finding.SymptomOf = f.SymptomOf
	}
	r.sortCauses()
	return isNew && r.causeOf(f) != nil
}

// addsReason reports whether the reason for a stored finding has become known.
func addsReason(f, old *explain.Finding) bool {
	lasts := (isDown(f) || f.Code == explain.CodeGroupStalled) && f.Never && !old.Never
	return lasts || depthOf(old) == unexplained && depthOf(f) == root
}

// compareImpact is positive if a shows more of a problem than b.
func compareImpact(a, b *explain.Finding) int {
	measures := func(f *explain.Finding) []int {
		list := []int{severityRank(f.Severity), 0, 0, len(f.Harm), 0}
		if f.AffectsClients {
			list[1] = 1
		}
		if f.Cause != nil && f.Cause.Kind != explain.UnknownCause {
			list[2] = 1
		}
		if f.About != nil {
			list[4] = f.About.Partitions
		}
		return list
	}
	return slices.Compare(measures(a), measures(b))
}

// dropEarlyBlame removes a brief finding about one slow broker that gave way to one about most brokers, unless it is more severe.
// When a resource slows down everywhere, the first measurements can single out a broker, and can name another resource.
func (r *Record) dropEarlyBlame() {
	i := slices.IndexFunc(r.Causes, func(c Cause) bool {
		return c.Finding.Culprit.Kind == explain.OfCluster && c.Finding.Cause != nil && c.Finding.Cause.Kind == explain.LessCapacity
	})
	if i < 0 {
		return
	}
	shared := r.Causes[i]
	r.Causes = slices.DeleteFunc(r.Causes, func(c Cause) bool {
		f := c.Finding
		if f.Cause == nil {
			return false
		}
		// A follower that has stopped fetching for long was observed, not inferred.
		slow := f.Cause.Kind == explain.LessCapacity && f.Cause.Resource != explain.OnTimer || f.Cause.Kind == explain.UnknownCause
		early := c.Last.Before(shared.First) && shared.First.Sub(c.First) <= measuredWithin
		return f.Culprit.Kind == explain.OfBroker && slow && early && compareSeverity(c, shared) <= 0
	})
}

// sortCauses keeps the findings in time order, except that the first of those that explain the most is at the front, where
// every release looks for the incident's cause. Beyond causesMax, it drops the least severe of the others, the latest first.
func (r *Record) sortCauses() {
	r.dropEarlyBlame()
	slices.SortStableFunc(r.Causes, func(a, b Cause) int { return a.First.Compare(b.First) })
	cause := slices.MaxFunc(r.Causes, func(a, b Cause) int { return cmp.Compare(r.depthOf(a), r.depthOf(b)) })
	others := slices.DeleteFunc(r.Causes, func(c Cause) bool { return c.Key == cause.Key })
	for len(others) >= causesMax {
		least := 0
		for i, c := range others {
			if compareSeverity(c, others[least]) <= 0 {
				least = i
			}
		}
		others = slices.Delete(others, least, least+1)
	}
	r.Causes = slices.Insert(others, 0, cause)
}

// depthOf is at most consequence for a finding that another one of the incident explains.
func (r *Record) depthOf(c Cause) depth {
	f := &c.Finding
	explains := func(other Cause) bool {
		// A broker behind a broken link looks paused until new connections to it time out.
		cutOff := f.Code == explain.CodeBrokerPaused && other.Finding.Code == explain.CodeBrokerUnreachable &&
			other.Finding.Culprit == f.Culprit && other.First.Sub(c.First) <= measuredWithin
		return cutOff || isCatchUpAfter(f, &other.Finding) && other.First.Before(c.First)
	}
	if slices.ContainsFunc(r.Causes, explains) {
		return min(depthOf(f), consequence)
	}
	return depthOf(f)
}

func compareSeverity(a, b Cause) int {
	return severityRank(a.Finding.Severity) - severityRank(b.Finding.Severity)
}

// recurringCause is the first cause of the last two episodes.
func (r *Record) recurringCause() *Cause {
	since := r.Resumed.Add(-2*r.Quiet - holdMin)
	recurs := func(c Cause) bool {
		return !c.Last.Before(since) && !slices.Contains(neverIntermittent, c.Finding.Code)
	}
	return &r.Causes[max(0, slices.IndexFunc(r.Causes, recurs))]
}

func (r *Record) worstSeverity() explain.Severity {
	return slices.MaxFunc(r.Causes, compareSeverity).Finding.Severity
}
