package store

import (
	"cmp"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// applyDeletions compacts the files of level 0 that have deletions, together with the data that they
// delete. An automatic compaction may take only older files of that level. It then has to keep their
// deleted data, does not fit, and is picked again for ever, so a DELETE would free no space.
//
// Pebble prefers automatic compactions to manual ones. It skips a failed one only if that had input
// from the level below, so this does not help where that level has no files yet.
func (s *Store) applyDeletions(ctx context.Context, comparer *pebble.Comparer) {
	levels, err := s.db.SSTables()
	if err != nil || s.Failed() != nil {
		return // the next abandoned compaction leads to another try
	}
	tables := slices.DeleteFunc(levels[0], func(t pebble.SSTableInfo) bool {
		// A virtual table is what an excision has left of a file. It keeps the whole file on the disk.
		return t.TableStats.NumDeletions == 0 && !t.Virtual
	})
	// The newest deletions are the most likely ones to have been made in order to free space.
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return cmp.Compare(b.LargestSeqNum, a.LargestSeqNum) })

	ctx, cancel := context.WithTimeout(ctx, compactionPause)
	defer cancel()
	s.compactions.applyingDeletions.Store(true)
	defer s.compactions.applyingDeletions.Store(false)
	for i := range tables {
		// One key is enough, because a manual compaction takes every file of level 0 that overlaps
		// its input. A wider range would also rewrite much of the lower levels.
		from := tables[i].Smallest.UserKey
		to := comparer.ImmediateSuccessor(nil, from[:comparer.Split(from)])
		if s.compactDespiteHold(ctx, from, to) != nil {
			return // a failure of the store itself has reached the event listener
		}
	}
}
