// Package procedures checks sequences of operating procedures on real clusters, from the applications' side.
//
// A sequence (sequence.go, generate.go) names procedures of the catalog (catalog.go), each with an optional mistake
// (mistakes.go). An operator runs the manual's commands and follows their advice (operator.go) while applications
// (applications.go) record what was acknowledged and consumed (ledger.go). After every step, one oracle (oracle.go)
// compares that with what clients can read (observe.go). Further topics, groups and users come and go between the steps
// (tenants.go), and the tools have only their documented permissions (permissions.go).
//
// The package uses only the command line and the Kafka protocol, so it can check any release from 0.4 on.
package procedures
