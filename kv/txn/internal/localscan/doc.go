// Package localscan reads the rows of the groups that this node leads. It knows a statement only as
// a Snapshot, so it works alike for this node's transactions and for requests from other nodes.
//
// # Opening a scan
//
// Snapshot.Open selects the shards (prune.go), and those that may have each range of a key (ranges.go,
// summary.go). It decides whether the ranges are worth seeking (cost.go), and divides the work into units (units.go, units_*.go). It always keeps this
// order, on which invariants X2 and X6 of package txn and I13 of the commit protocol depend:
//
//  1. Mark the store.
//  2. Pass the read barriers.
//  3. Take the snapshot of the store.
//  4. Let the Owner verify that nothing was removed in the meantime.
//
// # Sources
//
// A Reader only takes units and numbers the morsels. A read.Source does the reading. A new way of
// reading needs a file source_*.go and a case in Scan.newSource.
//
// The two index sources take their entries from a cursor (cursor*.go), which reads one range, merges
// several ranges, or intersects the terms of an inverted index. Package packedindex supplies the entries of
// the shards that store a position list instead.
//
// # The transaction's own writes
//
// A source lays them over the stored rows. In a long transaction, a scan for a few rows skips the keys that earlier
// statements have deleted (cleared.go), and a scan of some series reads only their inserts (source_columns.go).
//
// # Point lookups
//
// A scan for a complete primary key looks the row up when it opens: first in the transaction's own
// writes, then in the row store. It needs no units
// and no snapshot of the store. If the row may be in a part, an ordinary scan is used.
//
// # Ordered scans
//
// A scan in KeyOrder merges the shards by row key, forward or backward. A shard with a summary joins the
// merge only when its first key is due. A scan in IndexOrder merges index entries in the same way and
// looks up their rows one by one. A merge reads each key range in growing batches, so that a caller
// that stops early has read little. If time is the first key column in which the rows differ, the
// merge proceeds by scan windows.
//
// A scan in SliceOrder reads the slices forward or backward in scan windows of one
// slice, then two, four and so on, up to 16. All times in one window precede all times in the next,
// whichever shards, groups and segments hold them. Rows whose time is NULL form their own window at
// the start or the end.
package localscan
