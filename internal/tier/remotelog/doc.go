// Package remotelog runs tiered storage on a broker: it follows __remote_log_metadata, uploads and expires the segments
// of the partitions that the broker leads, and reads remote segments. Manager implements partition.RemoteLog.
//
// The rules are in package tier and the objects' format is in package layout. Replicas delete their own local segments.
//
// # Invariants
//
//  1. A segment is recorded as finished only after every batch's CRC was verified and the store accepted those bytes.
//  2. A replica learns its remote end only from committed records that this broker has read back from the topic, and only
//     for segments that it has itself read from the cluster's store and compared with its log.
//  3. Until a metadata partition is loaded, its partitions upload and delete nothing, and reads fail with a retriable error.
//  4. Objects are deleted only in state DELETE_SEGMENT_STARTED, and only right after the marker named this cluster and its store.
//  5. A read returns validated batches without a skipped offset, or an error. An invalid download leaves the cache.
//  6. Changed and Apply never block, and Close does not wait for the store.
//  7. A failed task is retried forever, and appears in Status meanwhile.
//  8. An idle partition has no goroutine, timer or request but the audit's listing. Caches, uploads, deletions and downloads are bounded.
//  9. The snapshot is disposable: it is used only if its checksum holds and its last batch is still in the topic.
//  10. A topic's segments are deleted only if a broker has replayed its deletion. Those of an unknown topic, or of
//     a cancelled recovery, are kept and reported.
//
// # Concurrency
//
// Every broker reads all metadata partitions, with one goroutine for each of their leaders. Each replica has five tasks,
// so that a slow store delays none of the others: track, confirm, upload, expire and copyBack.
// A task has a goroutine only while it runs.
// Manager.mu and a shard's lock are never held together, nor during I/O.
//
// # Snapshot format
//
//	STATE_DIR/remote-log-metadata/PARTITION.snapshot
//	u8 version (1), topic ID, i64 next offset, i64 base offset and u32 checksum of the last batch, tier.Catalog, u32 CRC-32
//
// # Store checks
//
// The cluster records the ID of the store that a majority of its brokers uses. A broker that finds a different store, as after
// a typo or a failed mount, neither uploads nor deletes segments. Nothing is uploaded while a broker without tiered storage is
// registered. The first record of an uncached segment takes three round trips to the store.
//
//   - A replica confirms a segment with three small GETs after its upload, and after a restart while it is still local.
//   - A broker checks the store's ID before and after an upload, and before it deletes in either tier. That takes one GET for
//     each uploaded segment, plus about one a second at most.
//   - The leader records the store's offsets with one PUT after an upload or an election, and before a deletion, so that
//     removed segments can be found without a cluster.
//   - An audit takes two GETs, and one LIST for each 1,000 objects or at least for each topic, at up to 40 a second.
//
// Above 100,000 segments, a broker audits less often: with 300,000, in every third interval. If a log object is smaller than
// its segment, as when Apache Kafka compressed it, the broker reads its manifest once after each startup, at most 1,000 per
// audit. The audit notices a shortened index or manifest only if the broker has seen that object's full size since startup.
// After a second writer has stopped, remote retention resumes in three audits.
//
// A cluster that is restored from a copy of its disks reuses offsets and leader epochs. Brokers therefore compare records
// wherever a remote segment overlaps their log, and report a difference as TIER_HISTORY_CONFLICT. A replica without an overlap,
// such as a new one, can compare only the epochs, and logs unproven join.
//
// # Disabling
//
// Uploads and local deletion stop, each replica downloads the retained records that it lacks, and then the leaders delete the
// objects.
//
//   - Kafka's configs: remote.storage.enable=false with remote.log.delete.on.disable=true disables tiering like tiered disable
//     --delete-remote. DescribeConfigs returns false immediately, but the topic stays tiered until every replica has its
//     records.
//   - Downloads stay within remote.log.manager.fetch.max.bytes.per.second, and leave 5 % of the disk free, or 16 GiB if that
//     is less. A new replica waits until its leader has finished.
//   - An offline replica: The objects are kept until this replica has downloaded its records too, because an older release
//     could rejoin the ISR without them. After --force, the replica fetches the log again before it rejoins, even if the topic
//     is tiered again by then.
//   - A partition is offline, or its leader changes, just as tiering is disabled: The partition keeps all its records, as with
//     --copy-back, so its replicas need the disk space. Only the broker that leads at that moment advances the log start
//     offset.
//   - Enabling it again: Deletions of remote segments may still be pending. Only uploads after the topic's tier.Cutoff replace
//     local segments, so the leader uploads its log again if a purge had begun. Older objects expire with the topic's retention.
//     Older nodes record no cutoff, so a replica whose whole log is local also pauses local retention for a minute
//     (tier.PurgeWatch), as it does after setting remote.log.delete.on.disable=true and after a startup with that config.
//   - The cluster has an Apache Kafka node: No replica downloads records, and --copy-back is rejected. Each replica keeps only
//     its own local records, and the plan names the largest loss in the ISR.
package remotelog
