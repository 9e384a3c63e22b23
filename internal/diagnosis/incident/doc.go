// Package incident turns a series of diagnoses into a history of incidents. It is pure: package status evaluates the
// cluster, passes each result to History.Observe, copies the history between nodes and stores it.
//
// It finds no causes. It only decides which findings belong together (match.go), and keeps them in time order (causes.go).
//
// # Invariants
//
//  1. An incident keeps its ID while its culprit or code changes. Once it has ended, only the same fault of the same culprit
//     reopens it. The leader and follower throttles count as one culprit.
//  2. Findings that are seen together are separate incidents, unless one is a consequence, they are the same fault of several
//     nodes, or they delay the same requests.
//  3. An end is observed, or marked as unobserved. A period without an evaluation is reported as such, unless it
//     precedes the creation of the cluster.
//  4. The history is bounded by count and bytes. Evaluations are ordered by their round, so no clock deletes anything.
//  5. Merge is idempotent, and unites the incidents that two nodes have opened for one problem.
//  6. A stored finding has the names that it reveals, so that it can be masked after its topics and groups are gone.
//
// # Format
//
// The archive has the closed incidents, and the current file everything else. Each line is {"crc":N,"data":DATA}, where N is
// the CRC-32 (IEEE) of the bytes of DATA. The first DATA is a header, and each other one a Record.
package incident
