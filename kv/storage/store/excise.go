package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// excise removes a range from the store's files, unless that would cut a file at a corrupt block.
func (s *Store) excise(ctx context.Context, r pebble.KeyRange) error {
	if err := s.checkCuts(ctx, r.Start, r.End); err != nil {
		return err
	}
	return s.db.Excise(ctx, r)
}

// checkCuts makes the seeks with which an excision of [from, to) finds the remainders of each file.
// Pebble 2.1.7 takes a failed seek for an empty remainder, and so drops keys outside the range.
func (s *Store) checkCuts(ctx context.Context, from, to []byte) error {
	levels, err := s.db.SSTables(pebble.WithKeyRangeFilter(from, to))
	if err != nil {
		return err
	}
	for _, t := range slices.Concat(levels...) {
		end := CompareKeys(t.Largest.UserKey, to)
		hasLeft, hasRight := CompareKeys(t.Smallest.UserKey, from) < 0, end > 0 || end == 0 && !t.Largest.IsExclusiveSentinel()
		if !hasLeft && !hasRight {
			continue
		}
		path := s.fs.PathJoin(s.opts.Dir, fmt.Sprintf("%s.sst", t.BackingSSTNum))
		err := s.readTable(ctx, path, nil, func(r *sstable.Reader) error {
			it, err := r.NewIter(sstable.NoTransforms, nil, nil, sstable.DebugHandlesBlobContext) // no value is read
			if err != nil {
				return err
			}
			if hasLeft {
				it.SeekLT(from, 0)
			}
			if hasRight && it.Error() == nil {
				it.SeekGE(to, 0)
			}
			return cmp.Or(it.Error(), it.Close())
		})
		if pebble.IsCorruptionError(err) {
			s.noteDamage(damageAt(path, err))
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) { // else a compaction has read and replaced it
			return err
		}
	}
	return nil
}
