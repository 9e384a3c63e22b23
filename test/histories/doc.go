// Package histories runs seeded faults and operations on whole nodes in virtual time, and checks four rules:
//
//  1. The applications of packages procedures and chaos lose, skip and repeat nothing.
//  2. When the faults end and the mistakes are corrected, the cluster recovers by itself, with identical replicas.
//  3. No protection fires without a fault that explains it.
//  4. A committed record is lost only if no disk has it, and a confirmed deletion stays. See fate for the exceptions.
//
// A seed fixes the cluster and the schedule, but not how goroutines interleave. See "Histories" in docs/internals/testing.md.
package histories
