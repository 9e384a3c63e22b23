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
package remotelog
