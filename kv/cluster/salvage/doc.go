// Package salvage makes the rows of a table readable again after their store has lost some keys (store.Hole),
// and says which rows that may have affected. It works on a stopped node, for server/node/recovery.
//
// A row can be spread over several keys: a page and a body, or a sealed part, a segment's header and its
// chunks. Readers fail if one of those is missing. For each shard, [Table] therefore takes these steps:
//
//  1. It turns the journal into plain versions.
//  2. It deletes the parts that cannot be read.
//  3. It translates the holes and those parts into gaps, which are ranges of row keys.
//  4. It fills the gaps with what the segment still has of their rows, below all other versions.
//
// Counts, indexes and forwarding entries are wrong afterwards. The caller copies the rows into a new
// storage, which derives all those again.
//
// # Invariant
//
// A row outside the gaps is exactly as it was stored. Inside a gap, a row may be missing, have an older value, or
// have come back after its deletion.
package salvage
