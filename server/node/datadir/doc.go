// Package datadir manages a node's data directory: its lock, its format version, and the identity
// of the node that it belongs to.
//
//	FASTI    "fasti <format>\n": the version of the layout
//	LOCK     held with flock while a process uses the directory
//	BALLAST  space in reserve for a full disk (package disk)
//	PROBE    synced by a node of a cluster to measure the disk (package disk)
//	SCRUB    the number of a data file, after which the background check resumes (package heal)
//	NODE     the Identity, as JSON
//	tls.*    the cluster's certificate and its key, made from the secret at each start and rotation
//	etcd/    metadata, on the nodes that store it
//	raft/    the replication groups' logs
//	data/    rows
//	spool/   temporary files of statements
//	recover.tmp/, recover.ready/  the new content during a recovery (replace.go)
//
// In format 1, every node had the folder etcd. Format 2 reads all files of format 1 as they are, but
// writes records that the releases of format 1 cannot read. Up to format 2, raft was a Pebble store.
// Package raftlog converts it after the format has been raised, so that no older release can change
// the store between an interrupted conversion and the next attempt.
package datadir
