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
//
// # Rounds
//
// Each round copies new topics and group offsets. Every sixth also copies configs, including the source's broker defaults, and
// ACLs. The topics and groups of a backup drill are never selected. The source's replication factor is capped at the number of
// brokers.
//
// The readiness check keeps its last result for a failover. It survives a broker restart, except for the list of unreadable
// groups. The brokers cannot find a hidden topic whose replicas are all offline. The check names up to 100 missing users. The
// comparison of logs covers batches up to 16 MiB.
//
// # ACLs
//
//   - A topic's DENY ACLs are created before the topic.
//   - A DENY of WRITE for User:* is not copied, so that an operator can stop the source's producers with it.
//   - An ACL that is removed in the source is removed here too, even if it was created in both clusters.
//   - Once a topic is promoted, the mirror removes no ACL. It also skips new ACLs on promoted topics, and new DENY ACLs on
//     groups and transactional IDs. A moved application can therefore be locked out of the source.
//
// # Group offsets
//
// A new group is placed at the log start offset until its offsets can be copied, so that it skips nothing. A rewind in the
// source is copied. Copied offsets do not expire while the source has the group. If a group has members here, a switch waits
// for them to leave, and a promotion waits for up to a minute. Both also wait for a selected group that the mirror can list but
// not describe. The CLI's --wait allows 15 s for offsets that an open transaction delays.
//
// The start offsets and share.* configs of share groups follow the same rules. If share groups are disabled here, a promotion
// waits until they are enabled or excluded.
//
//   - A partition without a start offset starts at the earliest offset if another partition of the topic has one. Otherwise
//     share.auto.offset.reset applies.
//   - Delivery counts, dead-letter settings, broker defaults and configs outside the standby's bounds are not copied.
//   - failover --latest-offsets covers at most 2,000 share partitions, and none if the broker has restarted since it last
//     reached the source.
package metasync
