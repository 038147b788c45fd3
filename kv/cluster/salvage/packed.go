package salvage

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
)

// This file mends the rows that are in parts and segments.

// mendParts deletes the parts that cannot be read, and adds the gaps of those and of lost ones.
func (s *shard) mendParts() (err error) {
	if !s.codec.Packs() {
		return nil
	}
	from, to := keys.Bounds(s.prefix(keys.KindPart))
	it, err := s.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	batch := s.data.NewBatch()
	defer func() { err = errors.Join(err, it.Close(), batch.Close()) }()
	gaps := s.holesIn(keys.KindPart)
	var starts [][]byte // of the parts that stay
	var covered []byte  // the last row of those
	for ok := it.First(); ok; ok = it.Next() {
		first := bytes.Clone(it.Key()[keys.RowOffset : len(it.Key())-1])
		last, err := s.readPart(first)
		if err != nil && !errors.Is(err, mvcc.ErrCorrupt) && !errors.Is(err, segment.ErrCorrupt) {
			return err
		}
		// Parts overlap if a replaced one has come back, and readers cannot deal with that.
		if err == nil && bytes.Compare(first, covered) > 0 {
			starts, covered = append(starts, first), last
			continue
		}
		gaps = append(gaps, Gap{s.Shard, first, first})
		if err := batch.Delete(it.Key(), nil); err != nil {
			return err
		}
	}
	// A part is stored under its first row, and its others lie before the next part.
	for _, g := range gaps {
		next := slices.IndexFunc(starts, func(start []byte) bool { return g.Last != nil && bytes.Compare(start, g.Last) > 0 })
		if g.Last = nil; next >= 0 {
			g.Last = starts[next]
		}
		s.gaps = append(s.gaps, g)
	}
	if s.hasSealedParts && s.holes.contain(keys.Segment(s.Group, s.segment.Table, s.segment.Block)) {
		s.gaps = []Gap{{Shard: s.Shard}} // an older header may lead to older rows
	}
	return s.data.Apply(batch)
}

// readPart decodes all columns of the part that begins with a row, and returns the key of its last row.
func (s *shard) readPart(first []byte) (last []byte, err error) {
	parts, err := mvcc.NewParts(s.view, mvcc.MaxTimestamp)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, parts.Close()) }()
	part, _, err := parts.Find(append(s.prefix(keys.KindRow), first...))
	if part == nil || err != nil {
		return nil, cmp.Or(err, mvcc.ErrCorrupt)
	}
	for ordinal := range s.codec.Table().Columns {
		if err := part.Decode(s.codec, ordinal, 0, part.Rows(), new(vector.Vector)); err != nil {
			return nil, err
		}
	}
	s.hasSealedParts = s.hasSealedParts || part.Sealed()
	return bytes.Clone(part.LastKey()), nil
}

// fillGaps stores the segment's rows that are in a gap as versions. The segment has more of them than the
// parts could reach, because one lost chunk makes all parts unreadable that have a row in it.
func (s *shard) fillGaps() (err error) {
	if len(s.gaps) == 0 {
		return nil
	}
	h, err := segment.Find(s.data.Reader(), s.segment)
	if h == nil || err != nil {
		return err
	}
	first := 0
	for _, x := range h.Shards {
		for row, end := first, first+int(x.Rows); x.ID == s.Shard && row < end; {
			group, start := h.Group(row)
			next := min(end, start+int(h.Groups[group].Rows), row+vector.MaxRows)
			rows, ids, err := s.readRows(h, group, row-start, next-start)
			if err == nil {
				err = s.storeRows(rows, ids)
			} else if errors.Is(err, segment.ErrCorrupt) {
				err = nil // these rows are lost
			}
			if row = next; err != nil {
				return err
			}
		}
		first += int(x.Rows)
	}
	return nil
}

// readRows returns the rows [from, to) of a row group, with their IDs if the table has no primary key.
func (s *shard) readRows(h *segment.Header, group, from, to int) (rows *vector.Batch, ids []uint64, err error) {
	r, err := segment.NewReader(s.data.Reader())
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	rows = &vector.Batch{Len: to - from}
	for ordinal, c := range s.codec.Table().Columns {
		column := vector.ConstOf(vector.KindOf(c.Type), s.codec.Missing(ordinal), rows.Len)
		if _, ok := h.Column(c.ID); ok {
			var chunk segment.Chunk
			if err := r.Read(s.segment, h, c.ID, group, &chunk); err != nil {
				return nil, nil, err
			}
			column = new(vector.Vector)
			chunk.Decode(from, to, column)
		}
		rows.Cols = append(rows.Cols, column)
	}
	if !s.codec.RowID() {
		return rows, nil, nil
	}
	all, err := r.RowIDs(nil, s.segment, h, group)
	for i := from; i < to && err == nil; i++ {
		ids = append(ids, uint64(all[i]))
	}
	return rows, ids, err
}

// storeRows stores the rows that are in a gap and in no part. They get the lowest timestamp, so that any
// surviving version overrides them.
func (s *shard) storeRows(rows *vector.Batch, ids []uint64) (err error) {
	var set mvcc.WriteSet
	encoder, all := mvcc.NewEncoder(s.codec), rows.Rows().Selection()
	encoder.Load(rows)
	_, size := encoder.Fit(all, math.MaxInt32)
	set.Begin(s.Shard, 0)
	encoder.AppendWrites(&set, mvcc.Replace, mvcc.None, all, size, ids)

	parts, err := mvcc.NewParts(s.view, mvcc.MaxTimestamp)
	if err != nil {
		return err
	}
	batch := s.data.NewBatch()
	defer func() { err = errors.Join(err, parts.Close(), batch.Close()) }()
	writes := mvcc.ReadWrites(set.Bytes())
	for w := &writes.Write; writes.Next(); {
		if !slices.ContainsFunc(s.gaps, func(g Gap) bool { return g.contains(w.Key) }) {
			continue
		}
		locator := append(s.prefix(keys.KindRow), w.Key...)
		part, _, err := parts.Find(locator)
		if part == nil && err == nil {
			err = batch.Set(keys.AppendVersion(locator, 1), w.Value, nil)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(writes.Err(), s.data.Apply(batch))
}
