// Package node builds one running node out of the other packages, in order,
// and takes it down again; and it formats the directories that a node starts on.
//
// Most of it is wiring. It also has the rules that concern one node as a whole: whether it may start,
// format or adopt its directories, recover a quorum or release its storage, and how it divides its
// memory and file descriptors. The rules for partitions, groups and the cluster are in the cores.
package node
