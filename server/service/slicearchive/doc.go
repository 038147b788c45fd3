// Package slicearchive writes the rows of slices to a directory or a bucket as Parquet, before retention
// or drop_chunks removes them. It is the cleanup.Archiver of a node. Package shelf describes the files.
// It also reads them for read_parquet (read.go).
//
// # Each row exactly once
//
// A piece is the files with the rows of some neighbouring slices at one snapshot. It is pending from
// before its first file until its slices are gone:
//
//  1. Prepare records the piece, writes its files, reads each back, and records that it is complete.
//     Writers go on meanwhile.
//  2. Confirm runs under the table's lock. It checks that the slices have no commit after the snapshot,
//     and flags the piece as dropping. It touches the place only to write a small piece again whose
//     slices are written all the time (catchup.go).
//  3. The caller marks the slices as expired in the metadata. That is the commit point. A piece has no more
//     slices than one transaction of the metadata store can mark.
//  4. Settle forgets the piece, whose files are then final. Only afterwards does the metadata forget the
//     slices, and only then can a late row create one of them again. That row gets a piece of its own.
//
// A crash thus leaves no doubt. A flagged piece with expired slices is final. A pending piece without any
// still has its rows in the table: the next Prepare uses it again if they are unchanged, and otherwise
// abandons it and deletes its files before it writes new ones. Only Withdraw takes a flag back, because
// only the holder of the table's lock knows that nobody is between steps 2 and 3. It precedes every other
// expiry of shards, and Confirm flags no piece with an expired shard, so nothing else looks like step 3.
//
// # Stalled nodes
//
// A node may stall at any step, lose its locks, and go on later. Every step is therefore a compare-and-swap of
// the archive's record, under two further conditions:
//
//   - The node's coordinator is not fenced. It then still has the table's lock, without which it must not
//     change a flag.
//   - To add a piece, its Prepare is the latest one. Two pieces with the same rows would both be current.
//     An advisory lock only spares nodes this wasted work.
//
// No name is used twice, so a stalled node overwrites nothing. It deletes a file again if the piece was abandoned
// while it stored that. Sweep deletes the files of an abandoned piece once more, in case the node dies in between.
//
// # Storage
//
// The key /archive/TOKEN of the metadata store holds a record as JSON, in a schema.AppendRecord of
// version 1. The record is the permission to write a folder. It names the table by its ID and is not part
// of the catalog, so a table from a dump or a backup has none, and keeps its slices until Claim is called.
package slicearchive
