// Package inventory reads a bucket without any cluster's metadata: which partitions it holds, whether their
// segments are intact, and where a recovered log starts and ends.
//
// It never deletes. Its only write is the segment with which Close ends a partition's history.
//
// # Invariants
//
//  1. A partition's history is that of its intact segment with the highest leader epoch. Other segments count only
//     as far as their epochs agree with it.
//  2. [Start, End) has no gap. Segments before a gap are not in Recoverable, so the new cluster never expires them.
//  3. The same objects give the same result, and the closing segment has a derived ID, so a recovery can be repeated.
//  4. A store that fails is an error. Only invalid content is a Problem.
//  5. Equal leader epochs do not prove equal records. Segments that overlap are compared before they are joined.
//
// # Two histories
//
// If the history with the lower leader epoch was uploaded later, a recovery requires --allow-loss, because a restore from a
// copy of the disks looks the same. The comparison of invariant 5 covers the last 1 MiB of each overlap. Consecutive segments
// that do not overlap cannot be compared, and are reported as unproven joins. The new cluster expires the segments of the
// history that it did not recover.
//
// After a recovery, new records reuse the lost offsets in a much higher leader epoch, so that consumers detect the truncation.
// The object tidemark-cluster counts the takeovers, so that a second recovery uses higher epochs than the first.
package inventory
