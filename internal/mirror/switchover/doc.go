// Package switchover changes which of two clusters is the writer of mirrored topics. It is a client of both, with the operator's
// principal, so a mirror's own credentials never allow it to stop production.
//
// A switch takes these steps. The controllers store and validate each one, so a new process continues where another was killed.
//
//	standby  BeginSwitch     records the switch's ID
//	source   SetFence        rejects new transactions
//	source   SetFence        closed: rejects records and offset commits, and aborts open transactions
//	standby  Drain           with the source's final log ends; the metadata sync then copies the offsets and promotes
//	source   Failback        replaces the fence with the reverse mirror
//	standby  EndSwitch
//
// # Invariants
//
//  1. The standby gets log ends only after every live broker of the source has reported the closed fence and no open transaction.
//  2. A fence is lifted only after the standby's controller has confirmed that this switch will never promote, or by ForceUnfence.
//  3. A switch reverses only topics that are still fenced, so it discards no record.
//  4. A revert sends nothing to the source but reads.
//  5. A switch does not begin while a selected topic or group is known to stay behind (leftbehind.go).
//  6. A finished switch reports the topics and groups that appeared too late for that check (stayed.go).
//
// If the check of invariant 5 cannot run, the switch warns and continues. A report under invariant 6 leaves the exit code at 0.
//
// The reverse mirror has the same patterns, --acls, --keep-deleted and --replication-factor source, but not the standby's
// --config. Each cluster keeps its settings for the next switch. If the standby has a shorter retention, the reverse mirror
// gets --keep-records, so that the former source keeps its older records.
package switchover
