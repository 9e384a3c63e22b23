package incident

import (
	"slices"
	"time"

	"tidemark/internal/diagnosis/explain"
)

const (
	// relatedWithin is how long after its end an incident resumes with another view of its fault.
	relatedWithin = time.Minute
	// togetherWithin is the time within which the same fault of several nodes counts as one, such as the loss of a rack.
	togetherWithin = 30 * time.Second
	// pauseEcho is how long explain mentions a pause.
	pauseEcho = 10 * time.Second
	// From crowded current incidents, findings with the same code share one. Beyond currentMax, none is opened.
	crowded, currentMax = 8, 20
)

// sighting is a finding with the index of its incident.
type sighting struct {
	finding *explain.Finding
	record  int
}

// matcher assigns the findings of one evaluation.
type matcher struct {
	*History
	now      time.Time
	assigned map[int][]*explain.Finding // by index in Records
	partial  bool                       // as in Observation
	confirms bool                       // an earlier evaluation awaits its confirmation
}

// rules say whether a finding belongs to an incident that is not closed. Each is tried on all findings before the next,
// so that a weak relation does not take an incident from the finding that continues it.
var rules = []func(*matcher, int, *explain.Finding) bool{
	(*matcher).sameCause, (*matcher).recovers, (*matcher).sameFault, (*matcher).relatedCause, (*matcher).replacesCause,
}

// assign returns the sightings in the order of the findings. It opens the incidents that they need.
func (h *History) assign(o *Observation) []sighting {
	var all []sighting
	for i := range o.Findings {
		if f := &o.Findings[i]; isProblem(f) && !h.knowsEvent(f, o.At) {
			all = append(all, sighting{f, -1})
		}
	}
	m := matcher{h, o.At, map[int][]*explain.Finding{}, o.Partial, h.awaitsConfirmation()}
	for _, rule := range rules {
		for i := range all {
			m.try(&all[i], rule)
		}
	}
	for _, d := range []depth{root, consequence, unexplained} { // a consequence needs the incident of its cause
		for i := range all {
			if s := &all[i]; depthOf(s.finding) == d {
				m.joinOrOpen(s, o)
			}
		}
	}
	return slices.DeleteFunc(all, func(s sighting) bool { return s.record < 0 })
}

// try prefers the newest incident.
func (m *matcher) try(s *sighting, rule func(*matcher, int, *explain.Finding) bool) {
	for i := len(m.Records) - 1; i >= 0 && s.record < 0; i-- {
		r := &m.Records[i]
		// A node that is cut off finds its peers offline, which is no return of their faults.
		over := r.Closed != 0 || m.partial && !r.End.IsZero() && !r.EndUnobserved && !r.Partial
		refuted := len(r.Causes) > 0 && !slices.ContainsFunc(r.Causes, func(c Cause) bool { return !m.refutes(c) })
		if !over && !refuted && !r.excludes(s.finding) && !m.isNextOutage(i, s.finding) && rule(m, i, s.finding) {
			s.record, m.assigned[i] = i, append(m.assigned[i], s.finding)
		}
	}
}

// excludes keeps a slow broker out of the incident of one that was down, which ends with the recovery. It also keeps a
// shutdown out of the incident of an unrelated fault, which the stopped broker would then take over.
func (r *Record) excludes(f *explain.Finding) bool {
	if len(r.Causes) == 0 {
		return false
	}
	best := &r.Causes[0].Finding
	if f.Code == explain.CodeBrokerStopping {
		return depthOf(best) == root && !isDown(best) && !sharesCulprit(best, f)
	}
	slow := depthOf(f) == root && (isStall(f) || f.Cause != nil)
	return slow && isDown(best)
}

// isNextOutage keeps the faults of other nodes out of an incident whose own nodes have returned.
func (m *matcher) isNextOutage(i int, f *explain.Finding) bool {
	r := &m.Records[i]
	if len(r.Causes) == 0 || !isOutage(&r.Causes[0].Finding) || !isOutage(f) && depthOf(f) != root {
		return false
	}
	return !r.concerns(f) && !m.heals(i, f) && !slices.ContainsFunc(m.assigned[i], isOutage)
}

// concerns reports whether a finding is about the culprit of the incident's cause, or about a node that failed with it.
func (r *Record) concerns(f *explain.Finding) bool {
	// One end of a broken path is only a witness.
	failed := func(c *explain.Finding) bool {
		return isOutage(c) && c.Culprit.Kind != explain.OfNetwork && sharesCulprit(c, f)
	}
	return r.anyCause(failed) || sharesCulprit(&r.Causes[0].Finding, f)
}

func (m *matcher) joinOrOpen(s *sighting, o *Observation) {
	m.try(s, (*matcher).accompanies)
	if s.record >= 0 || len(m.assigned) >= currentMax {
		return
	}
	if needsConfirmation(s.finding) && !m.confirms {
		m.unconfirmed = m.Round
		return
	}
	s.record = m.open(o)
	m.assigned[s.record] = []*explain.Finding{s.finding}
}

// knowsEvent reports whether a finding repeats a past event that the history has, or that is too old for it.
func (h *History) knowsEvent(f *explain.Finding, now time.Time) bool {
	switch {
	case isPause(f):
		return slices.ContainsFunc(h.Records, func(r Record) bool {
			current := r.End.IsZero() || now.Sub(r.End).Abs() < pauseEcho
			return current && r.anyCause(func(c *explain.Finding) bool { return sharesCulprit(c, f) && isStall(c) })
		})
	case isPast(f):
		return now.Sub(*f.Since) > backdateMax || slices.ContainsFunc(h.Records, func(r Record) bool {
			return r.anyCause(func(c *explain.Finding) bool { return c.Code == f.Code && c.Since != nil && !c.Since.Before(*f.Since) })
		})
	}
	return false
}

func isStall(f *explain.Finding) bool {
	return f.Code == explain.CodeBrokerPaused || f.Code == explain.CodeBrokerDegraded
}

// sameCause matches the code and the culprit. Only the incident's cause reopens it, and much later only if it is a root cause.
func (m *matcher) sameCause(i int, f *explain.Finding) bool {
	r := &m.Records[i]
	c := r.causeOf(f)
	if c == &r.Causes[0] {
		return m.recent(c.Last) || r.End.IsZero() || depthOf(f) == root
	}
	return c != nil && r.End.IsZero() && (m.recent(c.Last) || c.Last.Equal(r.LastSeen))
}

// recovers keeps the state of a returning node in its outage, whichever other findings the incident has at that moment.
func (m *matcher) recovers(i int, f *explain.Finding) bool {
	r := &m.Records[i]
	if m.heals(i, f) {
		return true
	}
	follows := slices.Contains(consequences, f.Code) || f.Code == explain.CodeBrokerSuperseded
	unrecovered := func(c Cause) bool { return sharesCulprit(&c.Finding, f) && m.recent(c.Last) }
	return follows && r.End.IsZero() && isOutage(&r.Causes[0].Finding) && r.concerns(f) && slices.ContainsFunc(r.Causes, unrecovered)
}

// heals matches replicas that wait for a link at the end of a network outage, because its connections recover one by one.
func (m *matcher) heals(i int, f *explain.Finding) bool {
	r := &m.Records[i]
	cutOff := func(c Cause) bool {
		// RACK_OFFLINE does not show why the rack is offline. The findings of its brokers do.
		isCause := c.Key == r.Causes[0].Key || c.Finding.SymptomOf == explain.CodeRackOffline
		return isCause && isLinkOutage(&c.Finding) && m.recent(c.Last)
	}
	waitsForLink := f.Code == explain.CodeReplicasBehind && f.Cause != nil && f.Cause.Resource == explain.OnLink
	wasCut := slices.ContainsFunc(r.Causes, cutOff) && !slices.ContainsFunc(m.assigned[i], isOutage)
	return waitsForLink && f.Culprit.Kind == explain.OfCluster && wasCut && r.End.IsZero()
}

// sameFault reopens an incident with another view of its cause.
func (m *matcher) sameFault(i int, f *explain.Finding) bool {
	r := &m.Records[i]
	cause := &r.Causes[0].Finding
	switch {
	case isLinkOutage(cause) && isSilence(f) && f.Cause == nil && cause.Culprit == f.Culprit:
		return true // each outage of a link can begin with another code
	case r.End.IsZero() || !m.recent(r.End):
		return false
	case isOutage(cause) && depthOf(f) == unexplained: // the next fault of that broker begins like this too
		return false
	case depthOf(cause) != root || depthOf(f) != root:
		// A full resource delivers in bursts, and its symptoms name any broker. All delays of writes are the same harm, so
		// that does not identify the fault of one broker.
		anyBroker := cause.Code == explain.CodeOverload || cause.Culprit.Kind != explain.OfBroker
		return r.concerns(f) || anyBroker && cause.Cause != nil && f.Cause != nil && sharesHarm(cause, f)
	case cause.Code == explain.CodeOverload: // its backlog is another contributor
		return f.Code == cause.Code
	case isThrottle(cause):
		return isThrottle(f)
	}
	sameResource := cause.Cause != nil && f.Cause != nil && cause.Cause.Resource == f.Cause.Resource
	return sharesCulprit(cause, f) && (sameResource || isStall(cause) && isStall(f) || isFailedStart(cause) && isFailedStart(f))
}

func (m *matcher) recent(t time.Time) bool { return m.now.Sub(t).Abs() <= relatedWithin }

// succeeds reports whether an ongoing incident has no finding now, and one of its latest ones leads to f. That a broker was
// down is no guess, so it neither replaces the fault of another culprit nor is replaced by one.
func (m *matcher) succeeds(i int, f *explain.Finding, leads func(*explain.Finding) bool) bool {
	r := &m.Records[i]
	cause := &r.Causes[0].Finding
	if isDown(cause) != isDown(f) && depthOf(cause) == root && depthOf(f) == root && !sharesCulprit(cause, f) {
		return false
	}
	return len(m.assigned[i]) == 0 && r.End.IsZero() && slices.ContainsFunc(r.Causes, func(c Cause) bool {
		return r.LastSeen.Sub(c.Last) <= relatedWithin && leads(&c.Finding)
	})
}

func isDown(f *explain.Finding) bool { return f.Code == explain.CodeBrokerDown }

// relatedCause continues an incident with a finding that has its culprit, its harm, or its code on other nodes.
func (m *matcher) relatedCause(i int, f *explain.Finding) bool {
	return m.succeeds(i, f, func(c *explain.Finding) bool {
		return sharesCulprit(c, f) || sharesHarm(c, f) || c.Code == f.Code && ofNodes(f)
	})
}

// replacesCause continues an incident whose causes have vanished at the moment when the finding appeared.
func (m *matcher) replacesCause(i int, f *explain.Finding) bool {
	return m.succeeds(i, f, func(c *explain.Finding) bool {
		return c.Code == f.Code || ofNodes(c) && ofNodes(f)
	})
}

// accompanies adds a finding to an incident that has another one now (invariant 2).
func (m *matcher) accompanies(i int, f *explain.Finding) bool {
	r := &m.Records[i]
	together := m.now.Sub(r.Noticed).Abs() <= togetherWithin
	return slices.ContainsFunc(m.assigned[i], func(other *explain.Finding) bool {
		if f.SymptomOf == other.Code || other.SymptomOf == f.Code || isCatchUpAfter(f, other) {
			return true
		}
		if isFailedStart(f) && isFailedStart(other) && sharesCulprit(other, f) {
			return true
		}
		if isThrottle(f) && isThrottle(other) || isSilence(f) && isSilence(other) && sharesCulprit(other, f) {
			return true
		}
		if other.Code == f.Code {
			many := len(m.assigned) >= crowded || len(r.Causes) == causesMax // it may have been one of the causes
			alike := ofNodes(f) || f.Code == explain.CodeGroupFallsBehind    // groups that fall behind together have one cause
			return many || alike && (together || delays(other) && delays(f))
		}
		if depthOf(f) == root && depthOf(other) == root && !isPause(f) {
			return waitsForNode(f) && waitsForNode(other) && (together || sharesCulprit(other, f) || delays(f) && delays(other))
		}
		return sharesCulprit(other, f) || sharesHarm(other, f) || together && ofNodes(other) && ofNodes(f) && !isPause(f)
	})
}

func sharesCulprit(a, b *explain.Finding) bool {
	if a.Culprit == b.Culprit {
		return a.Culprit.Kind != explain.OfCluster
	}
	return a.About != nil && b.About != nil && explain.ContainsAny(a.About.Nodes, b.About.Nodes)
}

func sharesHarm(a, b *explain.Finding) bool {
	return slices.ContainsFunc(a.Harm, func(h explain.Harm) bool { return hasHarm(b.Harm, h) })
}

func delays(f *explain.Finding) bool { return hasHarm(f.Harm, explain.Harm{Kind: explain.HarmDelay}) }

func hasHarm(list []explain.Harm, h explain.Harm) bool {
	return slices.ContainsFunc(list, func(o explain.Harm) bool { return o.Kind == h.Kind && o.Subject == h.Subject })
}
