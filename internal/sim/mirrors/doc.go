// Package mirrors simulates two clusters with a cluster mirror between them, from a seed. It has only tests.
//
// Real are the controller core, the metadata images, the partitions with their logs and producer tables, the mirror's tasks
// and the rounds of the metadata sync. Modelled are the group coordinators, and the requests, each of which may be delayed,
// repeated or lost.
//
//	go test ./internal/sim/mirrors -seeds=5000
//	go test ./internal/sim/mirrors -seed=81 -v
//
// Every seed mirrors a topic under faults, promotes it or fails over, fails back, and promotes again. check_test.go has
// the invariants of package mirror, and groups_test.go those of group offsets. pipeline_test.go runs an exactly-once job
// over four such partitions, under one sync.
package mirrors
