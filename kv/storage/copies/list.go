package copies

import "github.com/dejaq/fasti/meta/schema"

// This file has the form in which package packedindex hands a position list to the replica that stores it.

// Pair is a key, without the prefix that its place implies, and a value.
type Pair struct{ Key, Value []byte }

// PackedIndex marks an index in a shard, and gives it a new list.
type PackedIndex struct {
	Shard schema.ShardID
	// Last is the newest commit of the shard when the list was built.
	Last  schema.Timestamp
	Index schema.TableID
	Pages []Pair
	// ReplacesEntries deletes the index's entries in the shard, except for Kept. Nobody may read below Last any more.
	ReplacesEntries bool
	Kept            []Pair
	// EntryBytes is the size of the entries that the list stands for, as replica.ShardStat.Bytes counts it.
	EntryBytes int64
	// Done is set when the list has been stored.
	Done bool
	// AddedBytes is added to the size of the shard. Only the replica sets it, in a rewrite that must be logged.
	AddedBytes int64
}

// Size returns about how many bytes the list takes in the log.
func (x *PackedIndex) Size() (bytes int) {
	for _, pairs := range [][]Pair{x.Pages, x.Kept} {
		for _, p := range pairs {
			bytes += len(p.Key) + len(p.Value)
		}
	}
	return bytes
}
