// Package metasync copies what a cluster mirror needs besides records: topics, partitions, configs, group offsets and
// ACLs. It also finishes a planned promotion, and runs the requests that need the source's credentials: the access
// check (check.go) and the comparison of logs (verify.go). The readiness check (readiness.go) runs both in the rounds and on request.
//
// The active broker with the lowest ID runs one worker for each mirror. A worker is a client of both clusters, through
// package ops, and acts in this cluster with the broker's own principal.
//
// # Invariants
//
//  1. Each round starts from the two clusters' current state. A crash loses nothing, and two brokers that both
//     consider themselves responsible do no harm.
//  2. Nothing is copied from a cluster, or a topic, other than the pinned one, or for a partition that has stopped.
//  3. A copied offset never exceeds the high watermark that the leader reported while it still followed the source. If
//     the log has become shorter since, the coordinators limit it to the fork (mirror.Stage).
//  4. A group with members in this cluster is never changed, and progress that it made here is not undone.
//  5. No topic or group is ever deleted, and an ACL only if the mirror owns it (aclhistory.go).
//  6. A promotion is sent only after a round that began when all its partitions were drained, and that had no error
//     in its topics and their groups.
//  7. Otherwise, an offset advances only to a cut that every copying partition has reached (cut.go), or to the log start.
package metasync
