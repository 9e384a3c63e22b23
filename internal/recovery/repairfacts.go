package recovery

import (
	"slices"

	"tidemark/internal/metadata"
	"tidemark/internal/model"
)

// State is what a repair does or waits for. It is the reason of the journal event replica-quarantined.
type State string

// The states. The empty one has nothing to report.
const (
	NoLeader       State = "no-leader"
	LastInISR      State = "last-in-isr"
	OnlyReplica    State = "only-in-sync-replica"
	OldMetadata    State = "metadata-version"
	OtherRepair    State = "another-repair"
	NeededInISR    State = "needed-in-isr"
	TooFewCopies   State = "too-few-copies"
	NoSpace        State = "no-space"
	BackingOff     State = "backing-off"
	CheckingSource State = "checking-source"
	NoSource       State = "no-repair-source"
	LeavingISR     State = "leaving-isr"
	Refetching     State = "refetching"
	Stalled        State = "refetch-stalled"
)

var stateDescriptions = map[State]string{
	NoLeader:       "the partition has no leader to fetch from",
	LastInISR:      "no other replica is eligible to lead",
	OnlyReplica:    "no other replica is in sync",
	OldMetadata:    "metadata.version is below 3.7-IV2",
	OtherRepair:    "another replica of the partition is being repaired",
	NeededInISR:    "the ISR would be below its minimum without this replica",
	TooFewCopies:   "too few other replicas are in sync to refetch the whole log",
	NoSpace:        "the missing records do not fit on the disk",
	BackingOff:     "recent repairs of this replica failed or did not last",
	CheckingSource: "checking that the leader can serve the records",
	NoSource:       "no available leader is known to have all records that a repair would fetch",
	LeavingISR:     "asking the controller to exclude this replica from the ISR for a repair",
	Refetching:     "the log is truncated and being fetched again",
	Stalled:        "neither the leader nor the replica's former segments supply the next record",
}

// Describe returns a clause for the journal and for findings.
func (s State) Describe() string { return stateDescriptions[s] }

// Verdict is the outcome of a request.
type Verdict uint8

// The verdicts.
const (
	Rejected Verdict = iota
	Pending
	Accepted
)

// Controller is what the active controller checks before it accepts model.DamagedDir.
type Controller uint8

// The controllers.
const (
	ChecksNothing Controller = iota // Apache Kafka, which also lets the replica rejoin the ISR
	ChecksSource                    // release 0.5: the leader lists no defect among the truncated records
	// Arbitrates also checks the minimum ISR and OtherRepairing. If these fail, it only moves the leadership.
	Arbitrates
)

// Facts are the inputs of Repair.Next.
type Facts struct {
	Self       model.BrokerID
	Image      *metadata.Image
	Topic      model.TopicID
	Partition  *metadata.Partition
	MinISR     int
	Controller Controller
	Withdrawal Verdict // of the latest Withdraw step; also Pending while another directory is being reported

	Defects    Defects
	Fits       bool // the records of an inherited defect fit on the disk
	LogEnd     model.Offset
	Compaction model.Compaction
	CaughtUp   bool // with the leader's high watermark, since the truncation
	SetAside   bool // segments from before a repair are kept
}

// levelDirs is the metadata.version from which a replica can withdraw, 3.7-IV2.
const levelDirs = 17

func (f *Facts) leads() bool { return f.Partition.Leader == f.Self }

func (f *Facts) shownWithdrawn() bool { return f.Partition.Dir(f.Self) == model.DamagedDir }

func (f *Facts) othersInSync() []model.BrokerID {
	return slices.DeleteFunc(slices.Clone(f.Partition.ISR), func(id model.BrokerID) bool { return id == f.Self })
}

// spared also applies outside the ISR: a replica that the ISR needs must rejoin it instead of refetching.
func (f *Facts) spared() bool {
	return f.Image.Meets(f.Partition.Minimum(f.MinISR, f.Image.RackRule(f.Topic).InForce()), f.othersInSync())
}

// impossible returns why the replica can neither refetch nor yield its leadership, if so.
func (f *Facts) impossible(d Defect) State {
	switch {
	case f.Partition.Leader == model.NoBroker && f.shownWithdrawn() && slices.Equal(f.Partition.ISR, []model.BrokerID{f.Self}):
		return LastInISR // the others left while Apache Kafka's controller was accepting the withdrawal
	case f.Partition.Leader == model.NoBroker:
		return NoLeader
	case len(f.othersInSync()) == 0:
		return OnlyReplica
	case f.Image.MetadataVersion() < levelDirs:
		return OldMetadata
	case d.Kind.Inherited && d.Peers == PeersUnknown:
		return CheckingSource
	case d.Kind.Inherited && d.Peers != PeerHas:
		return NoSource
	}
	return ""
}

// unaffordable returns why a refetch would cost more than the defect does, if so.
func (f *Facts) unaffordable(d Defect) State {
	switch {
	case OtherRepairing(f.Image, f.Partition, f.Self):
		return OtherRepair
	case len(f.othersInSync()) < d.Kind.MinOthers:
		return TooFewCopies
	case !f.spared():
		return NeededInISR
	case d.Kind.Inherited && !f.Fits:
		return NoSpace
	}
	return ""
}

// OtherRepairing reports whether it is another replica's turn. A fenced broker loses its turn, because it may never return.
func OtherRepairing(img *metadata.Image, p *metadata.Partition, self model.BrokerID) bool {
	return slices.ContainsFunc(p.Replicas, func(id model.BrokerID) bool {
		b := img.Brokers[id]
		return id != self && p.Dir(id) == model.DamagedDir && b != nil && !b.Fenced
	})
}
