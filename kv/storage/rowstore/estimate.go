package rowstore

import (
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file answers what scans and the sealer want to know about a shard before they choose how to work.
// The answers are only hints. They depend on whether the shard has a journal, which the callers do not know.

// FavorsLookups reports whether a range of few keys costs hardly more than one lookup in a shard.
func (s *Store) FavorsLookups(g schema.GroupID, id schema.ShardID) bool { return s.IsBusy(g, id) }

// IsCostlyToPack reports whether packing a shard would slow down its writers, if they came back.
func (s *Store) IsCostlyToPack(g schema.GroupID, id schema.ShardID) bool { return s.IsBusy(g, id) }

// HasMoreKeys reports whether a range of a shard may have more than so many keys. It counts with an iterator
// of the data store, whose error the caller checks.
func (s *Store) HasMoreKeys(it *store.Iterator, g schema.GroupID, id schema.ShardID, from, to []byte, most int64) bool {
	if s.IsBusy(g, id) {
		return true // the iterator does not see its journal
	}
	it.SetBounds(from, to)
	n := int64(0)
	for ok := it.First(); ok && n <= most; ok = it.Next() {
		n++
	}
	return n > most
}

// CountEntries calls count for about each index entry in a range of a shard, until that returns false.
func (s *Store) CountEntries(c *mvcc.Codec, at schema.Timestamp, g schema.GroupID, id schema.ShardID, from, to []byte, count func() bool) error {
	if !s.IsBusy(g, id) {
		it, err := s.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
		if err != nil {
			return err
		}
		for ok := it.First(); ok && count(); {
			ok = it.Next()
		}
		return it.Close()
	}
	scanner, err := mvcc.NewScanner(s.Live(), c, at, true)
	if err != nil {
		return err
	}
	scanner.Seek(from, to, nil)
	for {
		// An error only ends the count. The scan meets it again, and can say what is damaged.
		if _, _, ok, err := scanner.NextEntry(); err != nil || !ok || !count() {
			return scanner.Close()
		}
	}
}
