package store

import (
	"context"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/cockroachkvs"

	"github.com/dejaq/fasti/kv/column/keys"
)

// A blob file keeps its deleted values as long as any table refers to it. Pebble 2.1.7 can rewrite such a
// file, but panics if it meets a corrupt block then, and leaks its output if the disk is full. So the store
// has the tables compacted instead, which writes their live values to new blob files.

// blobGarbage is the share of all separated values that may be deleted ones.
const blobGarbage = 0.25

// dropBlobGarbage rewrites tables that overlap a range, or any tables if it is nil, until the blob files have little garbage.
func (s *Store) dropBlobGarbage(ctx context.Context, within *fileRange) error {
	for previous := uint64(0); ; {
		all := s.Metrics().BlobFiles
		if garbage := all.ValueSize - min(all.ReferencedValueSize, all.ValueSize); garbage < minExciseBytes || float64(garbage) <= blobGarbage*float64(all.ValueSize) {
			return nil
		}
		files, err := s.blobFiles()
		if err != nil {
			return err
		}
		var table blobUser
		mostGarbage := blobGarbage
		for _, f := range files {
			i := slices.IndexFunc(f.users, func(u blobUser) bool { return within == nil || within.overlaps(u.keys) })
			if i >= 0 && f.garbage > mostGarbage {
				table, mostGarbage = f.users[i], f.garbage
			}
		}
		if table.number == 0 || table.number == previous {
			return nil
		}
		if err := s.rewriteValues(ctx, table.keys); err != nil {
			return err
		}
		previous = table.number
	}
}

// rewriteValues compacts a range of rows, and writes their separated values again.
func (s *Store) rewriteValues(ctx context.Context, r fileRange) error {
	// Pebble leaves a table of the last level alone unless another one overlaps it. So this deletes two
	// versions that cannot exist: the first row at the lowest timestamp, and the last row at the highest.
	first, last := slices.Clone(r.first[:cockroachkvs.Split(r.first)]), slices.Clone(r.last[:cockroachkvs.Split(r.last)])
	b := s.NewBatch()
	defer b.Close()
	for _, key := range [][]byte{keys.AppendVersion(slices.Clone(first[:len(first)-1]), 1), keys.AppendVersion(slices.Clone(last[:len(last)-1]), math.MaxInt64)} {
		if err := b.Delete(key, nil); err != nil {
			return err
		}
	}
	if err := s.Apply(b); err != nil {
		return err
	}
	s.valueRewrites.Add(1)
	defer s.valueRewrites.Add(-1)
	return s.compact(ctx, first, keys.AppendEnd(last))
}

// separationPolicy is what Pebble does wherever the pebble.SpanPolicy lets it separate values.
func (s *Store) separationPolicy() pebble.ValueSeparationPolicy {
	policy := pebble.ValueSeparationPolicy{Enabled: true, MinimumSize: wideRow, MaxBlobReferenceDepth: blobDepth, TargetGarbageRatio: 1}
	if s.valueRewrites.Load() > 0 {
		policy.MaxBlobReferenceDepth = 0
	}
	return policy
}
