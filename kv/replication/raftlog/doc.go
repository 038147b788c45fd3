// Package raftlog stores the Raft logs of all replicas of a node in one write-ahead log (package
// wal), and gives each to Raft as a raft.Storage. It does not interpret the entries.
//
// Changes are added to a batch of the caller, so that one sync serves many groups. The newest
// entries of each log stay in memory, because Raft reads each at least once more. A log also tracks
// its size in bytes, from which package replica decides when to flush and truncate.
//
// A Store keeps the state of each group and the position of each entry in memory, which takes 24
// bytes for each retained entry. OpenStore rebuilds them by reading all files.
//
// # Format
//
// A record is a kind u8, the group and three numbers as uvarints, and then data. Unused numbers are 0.
//
//	kind  numbers                           data
//	'c'   ID of the last erased replica     replica ID and initial members, or nothing if there is no
//	                                        replica: uvarint ID, then four lists of uvarints (voters,
//	                                        learners, outgoing, next learners), then auto leave u8
//	'h'   hard state: term, vote, commit
//	'i'   index and term of a snapshot that is being installed, or zeros
//	't'   index and term of the last truncated entry, index of the last entry
//	'e'   index, term, Raft's entry type    the entry's data; it replaces the entries from its index on
//	'm'   the same                          a copy of an entry, which leaves the later entries alone
//
// Of each of the first four kinds, a group's newest record counts.
//
// # Releasing files
//
// Files are released oldest first, and only when no group needs them. An idle group would hold its
// file for ever, so Clean first copies the remaining entries to the end of the log, and writes the
// state of all groups again. A replay can therefore meet a group's entries before its state, and its
// old entries after its new ones. OpenStore verifies at the end that every log is complete.
package raftlog
