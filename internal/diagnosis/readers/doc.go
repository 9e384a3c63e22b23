// Package readers counts the bytes that a broker sends to consumers, by client and by the reason for a
// cross-rack read.
//
// A Fetch request has no group ID. Package status matches groups by client ID and address, and passes them
// to Learn.
//
// # Invariants
//
//  1. Clients choose their names, so at most clientsMax are kept, truncated to nameMax bytes.
//     Further clients count as Others until an entry has been idle for an hour.
//  2. Counting takes no lock and allocates nothing: a connection keeps its Client.
//  3. A series returned by Sums never decreases, even when a client is evicted or changes
//     its group.
package readers
