package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/cockroachkvs"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/dejaq/fasti/kv/base/background"
)

// A range deletion frees its space only in a compaction, which may not be due or may not fit on a
// nearly full disk. This file excises deleted ranges instead. An excision changes only Pebble's
// manifest, so it needs no free space.

// minExciseBytes is the size from which a deleted range is worth an update of the manifest.
const minExciseBytes = 128 << 10

// Reclaim starts to give back the space of deleted data, and does not wait. The caller repeats it every
// few seconds while the disk is nearly full. It needs Options.CheckCompactionSpace.
func (s *Store) Reclaim() { background.Signal(s.compactions.reclaim) }

// reclaim does the work of Reclaim.
func (s *Store) reclaim(ctx context.Context) error {
	// The flush puts the deletions into files. It also lets the Raft logs be truncated.
	if err := s.Flush(); err != nil {
		return err
	}
	return s.exciseDeletedRanges(ctx)
}

func (s *Store) exciseDeletedRanges(ctx context.Context) error {
	ranges, err := s.deletedRanges(ctx)
	if err != nil {
		return err
	}
	for _, r := range ranges {
		size, err := s.db.EstimateDiskUsage(r.Start, r.End)
		if err == nil && size >= minExciseBytes {
			err = s.exciseIfEmpty(ctx, r)
			// Files that also hold other data stay on the disk until that data has been compacted.
			background.Signal(s.compactions.stuck)
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// deletedRanges returns the range deletions in the store's files. It reads them from the files, so
// that it also finds those from before a restart.
func (s *Store) deletedRanges(ctx context.Context) ([]pebble.KeyRange, error) {
	levels, err := s.db.SSTables(pebble.WithProperties())
	if err != nil {
		return nil, err
	}
	var ranges []pebble.KeyRange
	read := map[string]bool{} // several tables may be parts of one file
	for _, t := range slices.Concat(levels...) {
		path := s.fs.PathJoin(s.opts.Dir, fmt.Sprintf("%s.sst", t.BackingSSTNum))
		if t.Properties.NumRangeDeletions == 0 || read[path] {
			continue
		}
		read[path] = true
		err := s.readTable(ctx, path, nil, func(r *sstable.Reader) error {
			it, err := r.NewRawRangeDelIter(ctx, sstable.NoFragmentTransforms, sstable.NoReadEnv)
			if it == nil || err != nil {
				return err
			}
			defer it.Close()
			span, err := it.First()
			for ; span != nil; span, err = it.Next() {
				if r := wholePrefixes(span.Start, span.End); CompareKeys(r.Start, r.End) < 0 {
					ranges = append(ranges, r)
				}
			}
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // a compaction may just have replaced the file
			return nil, err
		}
	}
	return ranges, nil
}

// wholePrefixes cuts the versions off the bounds of a range, because Pebble excises only whole rows.
// A flush may have split a range deletion at a version.
func wholePrefixes(start, end []byte) pebble.KeyRange {
	return pebble.KeyRange{Start: bytes.Clone(start[:cockroachkvs.Split(start)]), End: bytes.Clone(end[:cockroachkvs.Split(end)])}
}

// exciseIfEmpty excises a range unless anybody could tell. An excision also affects open snapshots and
// is durable at once. So the range must be empty now, in every snapshot, and after a crash.
func (s *Store) exciseIfEmpty(ctx context.Context, r pebble.KeyRange) error {
	s.writes.Lock()
	defer s.writes.Unlock()
	if empty, err := s.emptyStart(r); err != nil || !bytes.Equal(empty.End, r.End) {
		return err
	}
	if err := s.usable(); err != nil {
		return err
	}
	return s.excise(ctx, r)
}
