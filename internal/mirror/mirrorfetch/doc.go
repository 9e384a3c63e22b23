// Package mirrorfetch copies the partitions of mirror topics that this broker leads from their source clusters, and
// performs their takeover when they are promoted. Package mirror has the rules.
//
// It fetches as a consumer, and shares nothing with package fetcher, whose failures concern the ISR.
//
// # Ownership
//
// A Task joins one partition and its mirror.Copier, and has no goroutine. Each mirror with unpromoted tasks has a link
// with two goroutines: one requests the source's metadata, and one reports to the controller, so that a failover never
// waits for the source. The link has one session, with one goroutine and one connection, per source broker.
//
// Memory bounds the responses of all sources, including those to the metadata sync. Its lock is a leaf.
//
// Lock order: Mirrors.mu -> link.mu -> Task.mu -> the partition's mu. None is held during I/O.
package mirrorfetch
