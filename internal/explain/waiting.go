package explain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"tidemark/internal/diagnosis/report"
	"tidemark/internal/health"
	"tidemark/internal/model"
)

// The rules find out what requests and replicas wait for: a broker's link, disk or process, or a timer. This file decides why.
// The resource carries more, a setting holds it back, or it has become slower.

// waiting is the findings that share one cause.
type waiting struct {
	findings []int
	brokers  []model.BrokerID // that are waited for
}

// findCauses gives each finding about waiting its Cause.
func findCauses(q *inquiry) {
	var all waiting
	for i := range q.findings {
		f := &q.findings[i]
		if f.Cause == (Cause{}) && f.Severity != Note && q.isOnFullLink(*f) {
			f.Cause.Resource = OnLink
		}
		switch {
		case f.Cause == (Cause{}):
			f.Cause = codeRows[f.Code].cause
		case f.Cause.Kind == "" && f.Severity != Note:
			if held := q.heldFollowers(f); len(held) > 0 && !q.isSlowLink(f) {
				f.Cause.Resource, f.waitsForNodes, f.held = OnTimer, held, true
			}
			f.began = q.secondsAgo(q.onsetOf(f.waitedFor()))
			all.findings = append(all.findings, i)
			for _, id := range f.waitedFor() {
				all.brokers = addOnce(all.brokers, id)
			}
		}
	}
	rest := q.takeDemand(all)
	if alike := q.alike(rest); len(alike.findings) > 0 {
		q.explainTogether(alike)
	}
	for _, i := range rest {
		if f := &q.findings[i]; f.Cause.Kind == "" {
			q.explainWaiting(f)
		}
	}
	q.findings = slices.DeleteFunc(q.findings, func(f draft) bool { return f.merged })
}

// isOnFullLink reports whether more demand accounts for lost packets or probes, a lagging follower or a slow controller.
func (q *inquiry) isOnFullLink(f draft) bool {
	f.Cause.Resource = OnLink
	if q.isUnexplainedLag(&f) || f.Code == CodeControllerSlow {
		return len(q.heldOverloads(&f)) > 0 && len(q.overloadsBehind(&f, f.waitedFor())) > 0
	}
	if !f.stillFlows {
		return false
	}
	return q.rebuildBehind(&f) != model.NoBroker || q.onsetOf(f.waitedFor()) > 0 && len(q.overloadsBehind(&f, f.waitedFor())) > 0
}

// waitedFor lists the brokers whose resource is waited for.
func (f *draft) waitedFor() []model.BrokerID {
	if len(f.waitsForNodes) > 0 {
		return f.waitsForNodes
	}
	return f.Culprit.Nodes
}

// takeDemand makes one finding for the clients' overload and one for each rebuild, and returns those that neither explains.
func (q *inquiry) takeDemand(all waiting) (rest []int) {
	var overloads []overload
	var explained []int
	rebuilds := map[model.BrokerID][]int{}
	for _, i := range all.findings {
		found := q.overloadsBehind(&q.findings[i], all.brokers)
		id := q.rebuildBehind(&q.findings[i])
		if id == model.NoBroker {
			id = q.rebuildThatOverloads(found)
		}
		if id != model.NoBroker && !slices.ContainsFunc(found, q.isByClients) {
			rebuilds[id] = append(rebuilds[id], i)
		} else if len(found) > 0 {
			overloads, explained = append(overloads, found...), append(explained, i)
		}
	}
	if len(overloads) > 0 {
		q.addCommonCause(q.overloadFinding(overloads), explained)
	}
	for _, id := range slices.Sorted(maps.Keys(rebuilds)) {
		q.addRebuild(id, rebuilds[id])
	}
	return slices.DeleteFunc(all.findings, func(i int) bool { return q.findings[i].SymptomOf != "" })
}

// overloadsBehind compares the brokers that a finding waits for. It also compares a leader whose followers are all slow,
// because its own link would make them look so.
func (q *inquiry) overloadsBehind(f *draft, affected []model.BrokerID) (out []overload) {
	if f.held { // more load would only shorten the wait
		return nil
	}
	resource, onset := f.Cause.Resource, q.onsetOf(f.waitedFor())
	if change, _, found := q.changeOnPath(f); found && q.isLocated(f) && change.isOfNode(f.Culprit.Nodes[0]) {
		return nil // a second cause, which only this broker has
	}
	if q.hasSlowerEnd(f) {
		return nil
	}
	if held := q.heldOverloads(f); len(held) > 0 {
		return held
	}
	delaysClients := f.Code.has(harmsClients) || f.harm.writesWaitMs > 0 || len(f.harm.symptoms) > 0
	if f.ETASeconds != nil && !delaysClients { // a follower that catches up uses all that it can get
		return nil
	}
	candidates := slices.Clone(f.waitedFor())
	if resource == OnLink || resource == OnTimer {
		resource = OnLink
		for _, n := range q.reports() {
			if slices.ContainsFunc(f.waitedFor(), func(id model.BrokerID) bool { return allFollowersAsSlowAs(n, id) }) {
				candidates = addOnce(candidates, n.ID)
			}
		}
	}
	for _, id := range candidates {
		t, measured := q.throughputOf(id, onset, affected)
		// A leader carries more than its followers, but their disks write the same.
		sameWrites, guessed := resource == OnDisk && t.Peers > 0, f.Code == CodeRequestsSlow
		wasOffline := slices.ContainsFunc(q.symptoms, func(s *symptom) bool { return s.replica == id && q.isRebuilding(s) })
		otherwiseExplained := !t.Proven() && (sameWrites || wasOffline || guessed || len(q.settingsOnPath(f)) > 0)
		if measured && !q.isSlowerThanPeers(id, resource) && t.Overloaded() && !otherwiseExplained {
			out = append(out, q.newOverload(id, resource, t, onset))
		}
	}
	return out
}

// heldFollowers lists the followers in a finding whose fetches the leaders hold until enough records have arrived. The wait looks
// like a slow broker at either end.
func (q *inquiry) heldFollowers(f *draft) (held []model.BrokerID) {
	for _, n := range q.reports() {
		for _, w := range n.Waits {
			concerned := slices.Contains(f.waitedFor(), w.Last) || slices.Contains(f.waitedFor(), n.ID)
			if concerned && w.Phase == "fetch" && q.slowWait(n, w) && q.timerExplains(n, w) {
				held = addOnce(held, w.Last)
			}
		}
	}
	return held
}

// isSlowLink reports whether probes confirm a finding about the network. No timer delays those.
func (q *inquiry) isSlowLink(f *draft) bool {
	return f.Code == CodeClientNetwork || f.Code == CodeNetwork && slices.Contains(q.measuredSlow(f.waitedFor()), OnLink)
}

// timerExplains reports whether the follower's fetch can be held for as long as a wait, given the leader's produce rate.
func (q *inquiry) timerExplains(leader *report.Node, w report.Wait) bool {
	const defaultWaitMs, margin = 500, 4 // the follower may replicate only a part of the leader's traffic
	chosen := q.chosen(w.Last)
	minBytes, _ := strconv.ParseFloat(chosen["replica.fetch.min.bytes"], 64)
	waitMs, _ := strconv.ParseFloat(chosen["replica.fetch.wait.max.ms"], 64)
	produced := 0.0
	for _, t := range leader.Traffic {
		produced += t.BytesPerSecond * w.MeanMs / 1000
	}
	return minBytes > 1 && margin*minBytes >= produced && w.MeanMs <= 1.5*cmp.Or(waitMs, defaultWaitMs)
}

// allFollowersAsSlowAs reports whether a leader waits long for a follower, and about as long for all its others.
func allFollowersAsSlowAs(leader *report.Node, id model.BrokerID) bool {
	if leader.Health == nil {
		return false
	}
	followers := leader.Health.Followers
	i := slices.IndexFunc(followers, func(f health.Follower) bool { return f.Broker == id })
	if i < 0 || followers[i].Delay < fromMs(latencyFloorMs) {
		return false
	}
	return !slices.ContainsFunc(followers, func(f health.Follower) bool { return 3*f.Delay < followers[i].Delay })
}

// alike returns the findings about the one resource that is waited for on most brokers, if there is one.
func (q *inquiry) alike(findings []int) waiting {
	for _, resource := range []Resource{OnTimer, OnDisk, OnLink, OnProcess} {
		var same waiting
		for _, i := range findings {
			f := &q.findings[i]
			if f.Cause.Resource != resource || q.isLocated(f) {
				continue
			}
			same.findings = append(same.findings, i)
			for _, id := range f.waitedFor() {
				same.brokers = addOnce(same.brokers, id)
			}
		}
		if resource == OnLink && len(same.findings) > 0 && q.allBrokersDistant() {
			same.brokers = q.activeBrokers()
			return same
		}
		inAll := func(id model.BrokerID) bool { // one broker's bad link is on the path to each of the others
			return !slices.ContainsFunc(same.findings, func(i int) bool {
				f := &q.findings[i]
				return !slices.Contains(f.waitedFor(), id) && !slices.Contains(f.Culprit.Nodes, id)
			})
		}
		oneAtFault := resource != OnTimer && slices.ContainsFunc(same.brokers, inAll)
		if len(same.findings) > 1 && q.mostBrokers(same.brokers) && !oneAtFault {
			slices.Sort(same.brokers)
			return same
		}
	}
	return waiting{}
}

// allBrokersDistant reports whether every link between brokers has a long round trip. The follower that is last is then arbitrary.
func (q *inquiry) allBrokersDistant() bool {
	links := slices.DeleteFunc(slices.Clone(q.allLinks), func(l report.Link) bool { return l.Role != report.AsBroker })
	near := func(l report.Link) bool { return l.RTTMs < slowProbeMs }
	return len(q.unobserved()) == 0 && len(q.activeBrokers()) > 2 && len(links) > 0 && !slices.ContainsFunc(links, near)
}

// isLocated reports whether witnesses have found the culprit to differ from the other brokers.
func (q *inquiry) isLocated(f *draft) bool {
	return !f.held && len(f.Culprit.Nodes) == 1 && q.located[f.Culprit.Nodes[0]]
}

func (q *inquiry) mostBrokers(ids []model.BrokerID) bool { return 2*len(ids) > len(q.activeBrokers()) }

// explainTogether reports what most brokers suffer alike as one finding that blames none of them.
func (q *inquiry) explainTogether(w waiting) {
	first := &q.findings[slices.MinFunc(w.findings, func(a, b int) int { return cmp.Compare(q.findings[a].rank(), q.findings[b].rank()) })]
	resource := first.Cause.Resource
	f := draft{Code: first.Code, Culprit: named(OfCluster, "unknown"), Cause: Cause{Resource: resource}, waitsForNodes: w.brokers,
		Sentence: fmt.Sprintf("Replication waits for %s of %s alike", resourceNames[resource], nodeList("broker", w.brokers)),
		Never:    first.Never,
		Advice:   "No single broker is at fault. Check what they share: storage, the network, hosts and recent changes."}
	f.copyEvidence(first)
	for _, i := range w.findings {
		f.harm.absorb(&q.findings[i].harm)
		f.held = f.held || q.findings[i].held
	}
	if f.harm.writesWaitMs > 0 {
		f.Sentence = fmt.Sprintf("Writes with acks=all wait %s for %s of %s alike", millis(f.harm.writesWaitMs), resourceNames[resource],
			nodeList("broker", w.brokers))
	}
	q.explainWaiting(&f)
	q.addCommonCause(f, w.findings)
}

var resourceNames = map[Resource]string{OnTimer: "the next fetch", OnDisk: "the disks", OnLink: "the network", OnProcess: "the processes"}

// explainWaiting decides between a setting and a slow resource, where the load has not risen.
func (q *inquiry) explainWaiting(f *draft) {
	brokers := f.waitedFor()
	onset := q.onsetOf(brokers)
	f.began = q.secondsAgo(onset)
	slow := q.measuredSlow(brokers)
	// A follower that is busy with anything else fetches late too.
	if f.Cause.Resource == OnTimer && !f.held && len(slow) > 0 {
		f.Cause.Resource = slow[0]
		culprits := slices.DeleteFunc(slices.Clone(brokers), func(id model.BrokerID) bool {
			return !slices.Contains(q.measuredSlow([]model.BrokerID{id}), slow[0])
		})
		f.amend(fmt.Sprintf("the %s of %s is slow", slow[0], nodeList("broker", culprits)))
	}
	isSlow := slices.Contains(slow, f.Cause.Resource) || q.isLocated(f)
	settings := q.settingsOnPath(f)
	change, changed, wasChanged := q.changeOnPath(f)
	switch {
	case wasChanged && (!q.isLocated(f) || change.isOfNode(f.Culprit.Nodes[0])):
		f.waitsForNodes, f.Culprit, f.Cause.Kind, f.Never = brokers, named(OfSetting, changed), BySetting, true
		q.adviseRevert(f, change)
	case len(settings) > 0 && !isSlow && f.Code != CodeRequestsSlow: // for which the resource is only a guess
		f.waitsForNodes, f.Culprit, f.Cause.Kind, f.Never = brokers, named(OfSetting, settings[0].name), BySetting, true
		f.Advice, f.Command = "Restore the defaults of these settings. For one in a broker's configuration file, that needs a restart.", ""
	case isSlow || f.Cause.Resource != OnTimer && f.Code != CodeRequestsSlow:
		f.Cause.Kind = LessCapacity
		q.offerIsolation(f)
	default:
		f.Cause.Kind = UnknownCause
	}
	if len(settings) > 0 {
		f.nameSettings(settings)
	}
	q.addRuledOut(f, brokers, slow, onset)
}

// secondsAgo returns the zero time for 0, which is an unknown onset.
func (q *inquiry) secondsAgo(seconds int) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return q.At.Add(-time.Duration(seconds) * time.Second)
}

// isSlowDisk also considers the total time of the recent writes, because their mean hides a few long stalls.
func isSlowDisk(d report.DiskActivity) bool {
	const stalledMs, healthyMeanMs = 1000, 5
	stalls := d.WriteMs >= healthyMeanMs && d.WriteMs*float64(d.Writes) >= stalledMs
	return stalls || health.SlowWrites(fromMs(d.WriteMs), 0) > health.Normal || health.SlowSyncs(fromMs(d.SyncMs), 0) > health.Normal
}

// measuredSlow lists the resources of these brokers that are slow by their own measurements.
func (q *inquiry) measuredSlow(brokers []model.BrokerID) (slow []Resource) {
	for _, id := range brokers {
		n := q.Nodes[id]
		if n == nil {
			continue
		}
		if slices.ContainsFunc(n.Disks, isSlowDisk) {
			slow = addOnce(slow, OnDisk)
		}
		if n.CPUWait >= cpuWaitLong || health.Paused(n.Pauses.Share, 0, nil) > health.Normal {
			slow = addOnce(slow, OnProcess)
		}
	}
	if slices.ContainsFunc(q.allLinks, func(l report.Link) bool {
		concerned := slices.Contains(brokers, l.From) || slices.Contains(brokers, l.To)
		return concerned && (l.ResponseMs >= slowProbeMs || hasLongRoundTrip(l) || isLossy(&l))
	}) {
		slow = append(slow, OnLink)
	}
	return slow
}

// addRuledOut records the comparison of the load, and for an unknown cause what else was measured and found normal.
func (q *inquiry) addRuledOut(f *draft, brokers []model.BrokerID, slow []Resource, onset int) {
	var ruledOut []string
	if len(brokers) > 0 {
		if t, measured := q.throughputOf(brokers[0], onset, brokers); measured {
			f.Evidence["load"] = fmt.Sprintf("broker %d carries %s", brokers[0], perSecond(t.Now))
			if t.BeforeKnown {
				f.Evidence["load"] = fmt.Sprintf("broker %d carries %s, and carried %s before", brokers[0], perSecond(t.Now),
					perSecond(t.Before))
			}
			if t.Proven() {
				ruledOut = append(ruledOut, "more load")
			}
		}
	}
	reported := !slices.ContainsFunc(brokers, func(id model.BrokerID) bool { return q.Nodes[id] == nil || q.Nodes[id].Load == nil })
	if f.Cause.Kind != UnknownCause || !reported {
		return
	}
	for _, resource := range []Resource{OnDisk, OnLink, OnProcess} {
		if !slices.Contains(slow, resource) {
			ruledOut = append(ruledOut, "a slow "+string(resource))
		}
	}
	if len(q.suspectsOf(f)) == 0 {
		ruledOut = append(ruledOut, "a recent change")
	}
	f.Evidence["ruledOut"] = wordList(ruledOut)
}

// addCommonCause puts a finding ahead of those that it explains. Each of their codes stays, once, because alerts depend on them.
func (q *inquiry) addCommonCause(cause draft, symptoms []int) {
	cause.Severity, cause.harm = Warning, harm{}
	if !cause.began.IsZero() {
		cause.Since = &cause.began
	}
	seen := []Code{cause.Code}
	for _, i := range symptoms {
		f := &q.findings[i]
		cause.harm.absorb(&f.harm)
		cause.absorbSymptomTexts(f)
		cause.About.Partitions = max(cause.About.Partitions, f.About.Partitions)
		cause.AffectsClients = cause.AffectsClients || f.showsClientImpact()
		if f.Severity == Critical {
			cause.Severity = Critical
		}
		f.Culprit, f.Cause, f.SymptomOf, f.suspected = cause.Culprit, cause.Cause, cause.Code, true
		f.Advice, f.Command = symptomAdvice(cause.Code), ""
		f.merged = slices.Contains(seen, f.Code)
		seen = append(seen, f.Code)
	}
	if cause.Code == CodeOverload && cause.harm.writesWaitMs > 0 {
		cause.amend("writes with acks=all wait " + millis(cause.harm.writesWaitMs))
	}
	q.findings = append(q.findings, cause)
}

// joinSideEffects makes symptoms of the other faults that a node with a slow or full resource shows: its controller commits
// slowly, its link drops the clients' packets too, and the groups that it serves miss heartbeats and commits.
func joinSideEffects(q *inquiry) {
	for i := range q.findings {
		cause := &q.findings[i]
		established := cause.Severity != Note && cause.SymptomOf == "" && cause.Cause.Kind != UnknownCause
		if !established || !slices.Contains([]Resource{OnLink, OnDisk, OnProcess}, cause.Cause.Resource) {
			continue
		}
		for k := range q.findings {
			f := &q.findings[k]
			dropped := f.Code == CodeClientNetwork && cause.Code == CodeOverload && cause.Cause.Resource == OnLink
			onNode := (f.Code == CodeControllerSlow || dropped) && containsAny(cause.waitedFor(), f.Culprit.Nodes)
			isOlder := !f.began.IsZero() && cause.began.Sub(f.began) > roseSeconds*time.Second
			ofGroup := cause.Code == CodeOverload && (f.Severity != Note || f.AffectsClients) && !isOlder &&
				containsAny(cause.waitedFor(), f.servedBy)
			if f.SymptomOf != "" || !onNode && !ofGroup {
				continue
			}
			f.SymptomOf, f.Advice, f.Command = cause.Code, symptomAdvice(cause.Code), ""
			cause.AffectsClients = cause.AffectsClients || ofGroup
			cause.About.Partitions = max(cause.About.Partitions, f.About.Partitions)
			if f.Severity == Critical {
				cause.Severity = Critical
			}
		}
	}
}

func symptomAdvice(cause Code) string { return fmt.Sprintf("This is a symptom of %s.", cause) }

// absorb adds another finding's harm. Their partitions may overlap, so the larger impact counts.
func (h *harm) absorb(other *harm) {
	if other.severity() == Critical && h.severity() != Critical || other.severity() == h.severity() && other.partitions > h.partitions {
		h.impact = other.impact
	}
	for _, s := range other.symptoms {
		h.symptoms = addOnce(h.symptoms, s)
	}
	h.topics = slices.Compact(slices.Sorted(slices.Values(slices.Concat(h.topics, other.topics))))
	h.writesWaitMs = max(h.writesWaitMs, other.writesWaitMs)
}

// offerIsolation advises the policy for a broker that has become slower. For an overloaded one it would make things worse.
func (q *inquiry) offerIsolation(f *draft) {
	if q.slow == nil || q.Nodes[q.slow.Broker].Health.Isolate || f.demoted || f.hasCommand() {
		return
	}
	if slices.Contains(f.Culprit.Nodes, q.slow.Broker) {
		f.Advice += " To have the controller demote a slow broker and remove it from the ISR:"
		f.Command = fmt.Sprintf("tidemark config set %s --cluster %s=%s", q.bootstrap(), health.PolicyConfig, health.PolicyIsolate)
	}
}
