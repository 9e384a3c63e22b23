// Package tier holds the rules of tiered storage (KIP-405): the records of __remote_log_metadata, the index of a
// partition's remote segments, their lineage, and the decisions to upload and to delete.
//
// It performs no I/O. Package layout stores the objects, and package remotelog runs the rules on a broker.
// All end offsets are exclusive, except in the encoded records.
//
// # Invariants
//
//  1. Only a segment in state CopyFinished is readable. States only advance; any other transition is dropped.
//  2. A segment serves a log only up to the offset where their leader epochs agree, so an abandoned history is never read.
//  3. RemoteEnd never passes an offset that no readable segment of the lineage holds.
//  4. Expire deletes a segment only if no replica can need it: the whole ISR has a log start offset beyond it, other
//     segments hold its records, its lineage is abandoned and past the retention, or tiering is disabled with deletion.
//  5. The log start offset never decreases, never passes the high watermark, and crosses a hole only with evidence that
//     it had crossed it before.
//  6. Each offset counts once towards retention.bytes, however many segments and tiers hold it.
//  7. A purge deletes only segments up to the topic's Cutoff, and no such segment replaces another copy of its records.
//
// # Record format
//
// A value is three unsigned varints (frame version 1, type, version 0) and a flexible message. Every structure ends
// with its tagged fields. A segment ID is {{topic name, topic ID, partition}, UUID}.
//
//	type 0  segment ID, start, inclusive end, broker, largest timestamp, event time, [{epoch, start}], size,
//	        nullable custom bytes, state; tag 0: the transaction index is empty
//	type 1  segment ID, broker, event time, nullable custom bytes, state
//
// Nothing here is safe for concurrent use, but a returned Segment is never changed.
package tier
