// Package raftlog stores the Raft logs of all replicas of a node in one store, and gives each to
// Raft as a raft.Storage. It does not interpret the entries.
//
// Changes are added to a batch of the caller, so that one sync serves many groups. The newest
// entries of each log stay in memory, because Raft reads each at least once more. A log also tracks
// its size in bytes, from which package replica decides when to flush and truncate.
//
// # Format
//
// All groups share one store, which has a write-ahead log. Keys begin with the group ID, u32 BE.
// Integers in values are u64 LE.
//
//	'c'                   replica ID and initial members: uvarint ID, then four lists of uvarints
//	                      (voters, learners, outgoing, next learners), then auto leave u8
//	'e' │ index u64 BE    log entry: term, Raft's entry type u8, data
//	'h'                   hard state: term, vote, commit
//	'i'                   index and term of a snapshot that is being installed
//	'r'                   tombstone: ID of the last replica that was erased
//	't'                   index and term of the last truncated entry
package raftlog
