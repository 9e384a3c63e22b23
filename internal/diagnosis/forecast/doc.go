// Package forecast predicts the impact of stopping or losing brokers, racks or disks. It runs a private
// instance of the controller core on the current metadata, so it makes the same decisions as the active
// controller would (see Future).
//
// It contains no leader election rules, and replication must not depend on its results.
//
// # Invariants
//
//  1. Results are deterministic, and ordered by topic and partition.
//  2. Missing information is reported and never assumed to be favourable: an unreachable
//     leader makes the result unknown, not safe.
//  3. The codes are stable: the CLI, the API and scripts use them.
package forecast
