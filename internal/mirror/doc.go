// Package mirror has the state and the rules of cluster mirrors, which copy topics of another cluster with the same
// offsets and batch bytes.
//
// The state is JSON in config records (state.go). The controller changes it on a Request from an operator or a Report
// from a leader. A Copier decides what the leader of one partition requests from the source and what it may append.
// Package mirrorfetch performs that. Package switchover orders the steps of a switch or a revert.
//
// The transitions are in controller/mirror*.go, and appends, truncation and the read-only rule in partition/mirror.go. Rules that
// need the source, the leaders or the coordinators are in metasync/admit.go, on the broker that forwards a request.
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
//
// # State
//
// All state is JSON in config records, so there is no new record type. Config requests cannot change it.
//
//   - tidemark.mirrors.NAME (all brokers): Settings, and the source's cluster ID
//   - tidemark.mirror (topic): Mirror, state, source topic ID and promotion epoch
//   - tidemark.mirror.fence (topic): In the source of a switch: its ID, and whether the fence is closed
//   - tidemark.mirror.partition.N (topic): Only when needed: a permit to truncate, the truncated range, lost offsets, doubts
//     about the source, the fork
//
// The records of ACL ownership (acls.go) and of uncopied topics are cluster-wide configs too, which the metadata sync writes as
// a client.
//
// The topic's state is a topic config because it is then created and deleted with the topic, and a change touches only that
// topic's replicas. The position is the log itself. Lag and errors are in the leader's memory.
//
// A leader sends reports to the controller, and learns the result only from the metadata. It derives each report from its log
// and the metadata, so the next leader continues after a crash. What the log would not show afterwards, such as lost offsets,
// is recorded before the leader appends anything further.
//
// # Leader epochs
//
// The log keeps the source's epochs, and the local leader epoch stays above them and above the source's current one. The
// controller raises it with a PartitionRecord, 10,000 at a time.
//
// A mirror leader adds no epoch to its cache. It responds to followers and consumers as if its own epoch began at the log end,
// because either may know a later epoch of the source than it has copied. ListOffsets returns the epoch of the last record.
//
// recovery.Best needs no change: the logs of a mirror's replicas are prefixes of one history, except around a truncation.
// If an election brings back a truncated tail, the next validation finds it. Follower.InDoubt is true
// more often, and only discards records below the leader's log start offset.
//
// # Validation
//
// Before it appends, a leader proves that its log is a prefix of the source's. It starts again after any failure and whenever
// either leader epoch changes.
//
//  1. Metadata: the cluster ID and the topic ID are the pinned ones, and the leader epoch has not decreased. It is refreshed
//     every 30 seconds, to leave a deposed leader.
//  2. OffsetForLeaderEpoch, evaluated with replica.DecideTruncation. One path serves all versions of the source; each fetch is
//     fenced by the source's leader epoch.
//  3. The last batch is fetched again and compared (compare.go), because a restored source reuses its epochs. If the source's
//     log was seen to end earlier, the controller records that offset, and the comparison starts there.
//
// # Resets
//
// Truncating the log, or restarting it at another offset, lowers the high watermark or invalidates the followers' positions. So
// it takes these steps:
//
//  1. The controller records lost offsets, and that a truncated compacted partition is stale. The leader then saves the records
//     to lost-found, and stops if it cannot.
//  2. It requests a new leader epoch, and truncates while it starts that epoch. If another replica is elected, that one decides
//     anew. The same batch records the saved range. A follower whose log ends in that range and in its last epoch discards it.
//     Any other keeps a copy, and reports a loss of committed records.
//  3. It appends nothing until every ISR member has fetched in the new epoch.
//
// A replica that was offline finds the truncation by epochs. That is why a truncation requires a later epoch at the source, and
// why the controller rejects a failback unless the promotion epoch is above every local one. A rebuild has the same epochs as
// before, so it waits for all replicas.
//
// # Takeover
//
// The batch that sets promoting also raises every partition to the promotion epoch. The leader starts that epoch at its log end
// and appends the markers of producer.Table.TakeOverMarkers. They reset colliding producers through ordinary replication and
// replay, so no replica needs to know about the promotion.
//
// The leader reports the fork once the markers are committed and every ISR member has fetched. Until then, a follower with more
// of the source's records could still be elected. Producers are admitted when the metadata has the fork. No local record
// precedes that, so any leader can repeat the takeover.
//
// A planned promotion waits for open transactions, with one exception: the producer has no record left in the log, and the
// source's last stable offset equals its high watermark. The takeover then aborts the transaction, which hides no retained
// record. As in Kafka, a log start offset that passes an open transaction does not end it. Apache Kafka raises its last stable
// offset to the log start offset, so a Kafka source with an empty log may still have the transaction open.
//
// Transaction coordinators do not survey mirror topics. After a failback, they end a transaction without its marker on that
// topic.
//
// # Group offsets
//
// The sync keeps an applied and a pending cut (metasync/cut.go) in memory. A new worker leaves the stored offsets as they are
// until it has reached its first cut.
//
// The group coordinator stores a mark (offsets.go) with each offset in a mirror topic: its origin, and the group's latest
// offset in the source or, after a promotion, the offset to which a revert returns. The mark is tagged field 10149 of the
// offset's record, which release 0.4 and Apache Kafka ignore. Once the metadata has the fork, the coordinator applies it to
// every read, and rewrites the marked offsets. It rejects the sync's commits from the promotion on. The takeover therefore
// waits for no coordinator. The share coordinator does the same (share/sharestate/fork.go) for state whose leader epoch is
// below the promotion epoch. It keeps the start offset at the promotion in the same tag of its snapshots, for a revert.
//
// # Fence
//
// A leader checks the fence when it admits a batch, and reports its log end only while no append is in progress, everything is
// committed and no transaction is open. An offset commit is checked before it is written and again before it is acknowledged.
// So once every live broker reports the closed fence, the log ends and the stable offsets include everything acknowledged.
//
// A revert is the only truncation after which the log continues in a lower epoch. Its permit stays until all replicas are in
// the ISR, so a replica that is elected with the drill's records discards them too. It also outlasts a failover: the leader
// then resets its log before the takeover.
//
// # Mirror topics
//
// Batches are copied unchanged, regardless of max.message.bytes, timestamp limits and compression.type. The topic runs its own
// retention, compaction and tiering, and also deletes the records below the source's log start offset. A partition with only
// old message formats is not uploaded until it is promoted. Compacted topics are never tiered. A mirror that would copy a
// cluster's topics back to it is rejected.
//
// The metadata log is not encrypted, so a mirror stores only the name of its credentials. Keeping deleted segments is off by
// default, because records may be deleted for legal reasons. With --keep-records, a topic that becomes compacted in the source
// gets unlimited retention instead.
//
// During the first copy and on a new leader, TIME-LAG is estimated from record timestamps. The standby assigns producer IDs
// above 2^40, so that they differ from the source's. In a failback, a transaction whose commit marker was not copied counts as
// aborted in both clusters, and all its records are saved to lost-found.
//
// # Limits of the validation
//
//   - If the source has no record left to compare, the partition stops only if the source's log end offset or leader epoch has
//     decreased. Otherwise the earlier records are reported as unproven.
//   - Records that the source deleted before they were copied are reported and skipped. With --keep-records and an open
//     transaction, the partition stops.
//   - Records that are older than the mirror's first one are reported, and copied only if the topic is deleted in the standby.
//   - A compacted partition that lagged by more than delete.retention.ms is stale, because it may have missed tombstones. With
//     an open transaction, it stops. A truncated one is stale too, because a truncated record may have replaced its key's
//     earlier value. A stale partition can still fail over.
//   - Like any consumer, the first copy can miss a tombstone or a marker if the source's leader moves to a replica that has
//     compacted much further.
//   - Kafka before 2.8 has no topic IDs, so a restored source looks like a recreated topic. So does a truncation of old message
//     formats, which have no leader epochs.
//
// # Running clients
//
// After a failover, idempotent producers continue with a new epoch. A librdkafka producer can fail fatally if a batch was in
// flight when the source died. Transactional producers continue once the application aborts its transaction. A Java producer
// then has transaction.max.timeout.ms as its timeout. A transactional producer needs a restart if its transactional ID was used
// in the standby before. Java's also does if its commit was in flight, or if the standby may have assigned the same producer
// ID.
package mirror
