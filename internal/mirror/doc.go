// Package mirror has the state and the rules of cluster mirrors, which copy topics of another cluster with the same
// offsets and batch bytes.
//
// The state is JSON in config records (state.go). The controller changes it on a Request from an operator or a Report
// from a leader. A Copier decides what the leader of one partition requests from the source and what it may append.
// Package mirrorfetch performs that. docs/internals/mirrors.md has the design.
//
// # Invariants
//
//  1. Below the high watermark, every batch is byte for byte one that the source committed, until the local cleaner
//     rewrites it.
//  2. A partition has one writer, the mirror or producers. The switch is a leader epoch change, and a response from
//     before it is discarded.
//  3. Leader epochs in the log never decrease, and are below the local leader epoch while mirroring.
//  4. Local replication, the ISR and min.insync.replicas apply unchanged. Lag is measured at the high watermark.
//  5. Nothing that happens at the source deletes mirrored records, except a log start advance and a permitted truncation.
//  6. A promotion loses nothing that the source had when it was drained. After a failover, no source transaction is open,
//     and no earlier group offset exceeds the fork (offsets.go).
//  7. Every operation resumes after a crash or a controller failover, and can be repeated.
//  8. An unreachable or faulty source affects only its mirror.
package mirror
