package sortcache

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/internal/storage/copies"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxRunRows bounds a run, and with it the time for which one merge occupies the sealer.
	maxRunRows = 256 << 10
	// A new run takes in the one before it unless that is over mergeFactor times as large. Sorting a row
	// again costs far less than the visits of many queries to one more run.
	mergeFactor = 4
	// sortBytes is the memory that sorting takes for each row, in addition to its values.
	sortBytes = 48
	// minRoom is how many bytes must be free before rows are read. A run that then does not fit is kept until
	// the store's cache is rebalanced.
	minRoom = 256 << 10
)

// Source is a snapshot of a shard that was taken after Watch began.
type Source struct {
	// Watch covers the row IDs below To, since the commit AsOf.
	Watch copies.Watch
	To    uint64
	AsOf  schema.Timestamp
	// Codec describes the rows of Rows and Parts.
	Codec *mvcc.Codec
	Rows  *mvcc.Scanner
	Parts *mvcc.Parts
	// Morsel is scratch memory.
	Morsel *mvcc.Morsel
	// GroupRows is the size of a row group.
	GroupRows int
	// Pace is called between batches, and can end the work.
	Pace func() error
}

// Extend adds a run with the watched rows that follow a shard's runs, or with as many as fit into memory.
// isCut reports that rows may be left, for which the caller may call it with another Source. Extend takes over
// the watch. Only one goroutine may call it.
func (c *Cache) Extend(key Key, src *Source) (isCut bool, err error) {
	var run *Run
	defer func() {
		if run == nil {
			src.Watch.Close()
		}
	}()
	c.mu.Lock()
	hasRoom := c.makeRoom(minRoom, yieldAfter)
	e := c.shards[key]
	var state entry
	if e != nil {
		state = *e
	}
	c.mu.Unlock()
	// The new watch will vouch for the earlier runs too, so they must have been intact when it began.
	if e == nil || !hasRoom || len(current(state.runs, copies.Latest(0))) < len(state.runs) {
		return false, nil
	}
	w := spareWriters.Get().(*runWriter) //nolint:errcheck // the pool holds only this type
	defer spareWriters.Put(w)
	w.table, w.ordinals, w.groupRows = src.Codec.Table(), w.ordinals[:0], src.GroupRows
	for o, column := range w.table.Columns {
		if slices.Contains(state.columns, column.ID) {
			w.ordinals = append(w.ordinals, o)
		}
	}
	// DDL may have dropped a column, changed its type, or given the table another order.
	if len(w.ordinals) < len(state.columns) || len(state.runs) > 0 && !slices.Equal(state.runs[0].Header.Columns, w.columns()) ||
		slices.ContainsFunc(w.table.OrderBy, func(o int) bool { return !slices.Contains(w.ordinals, o) }) {
		c.Forget(key)
		return false, nil
	}
	next, kept, isCut, err := c.nextRun(key, &state, w, src)
	if next == nil || err != nil {
		return false, err
	}
	// The snapshot has passed a barrier above AsOf, so any row that it lacks will raise the shard's newest commit.
	_, shardEnd := keys.ShardBounds(key.Group, key.Shard)
	if next.IsFinal, err = src.isEmpty(next.End, shardEnd); err != nil {
		return false, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.shards[key] != e || len(e.runs) != len(state.runs) { // a scan or a lack of memory has replaced them
		return false, nil
	}
	run, next.watch, next.AsOf = next, src.Watch, src.AsOf
	c.truncate(e, kept)
	e.runs = append(e.runs, run)
	c.share.Add(run.bytes)
	return isCut, nil
}

// nextRun returns a run that follows the first kept runs of a shard, or nil if the watch covers no new rows.
func (c *Cache) nextRun(key Key, e *entry, w *runWriter, src *Source) (run *Run, kept int, isCut bool, err error) {
	from, end := e.from, boundOf(key, src.To)
	if len(e.runs) > 0 {
		from = e.runs[len(e.runs)-1].End
	}
	if bytes.Compare(from, end) >= 0 {
		return nil, 0, false, nil
	}
	memory, limit := c.store.Cache().Share(store.Sorting, nil, nil), c.store.Cache().Limit(store.Sorting)
	defer memory.Hold(0)
	rows := vector.RecycledBuilder(w.kinds()...)
	defer rows.Recycle()
	fits := func(n int, plainBytes int64) bool { return n <= maxRunRows && plainBytes+int64(n)*sortBytes <= limit }

	var marks []mark
	err = src.read(from, end, w.ordinals, func(batch *vector.Batch, lastID uint64) (more bool, err error) {
		if err := errors.Join(rows.Append(batch), src.Pace()); err != nil {
			return false, err
		}
		marks = w.appendMark(marks, rows, batch.Len, lastID)
		if isCut = !fits(rows.Len()+vector.MaxRows, rows.Used()); isCut {
			end = boundOf(key, lastID+1)
		}
		return !isCut, nil
	})
	if err != nil || rows.Len() == 0 {
		return nil, 0, false, err
	}

	n, plainBytes := rows.Len(), rows.Used()
	for kept = len(e.runs); kept > 0; kept-- {
		last := e.runs[kept-1]
		if last.Rows() > mergeFactor*n || !fits(n+last.Rows(), plainBytes+last.plainBytes) {
			break
		}
		n, plainBytes = n+last.Rows(), plainBytes+last.plainBytes
	}
	memory.Hold(plainBytes + int64(n)*sortBytes)
	if kept < len(e.runs) {
		// The older rows come first, because sorting takes one pass less if each series is in the order of time.
		newer := rows
		rows = vector.RecycledBuilder(w.kinds()...)
		defer rows.Recycle()
		if err := joinRows(rows, e.runs[kept:], newer); err != nil {
			return nil, 0, false, err
		}
	}
	if run, err = w.write(key.Shard, rows); err != nil {
		return nil, 0, false, err
	}
	run.End = end
	run.setMarks(e.runs[kept:], marks)
	return run, kept, isCut, nil
}

// isEmpty reports whether the key range [from, to) has neither versions nor parts.
func (s *Source) isEmpty(from, to []byte) (bool, error) {
	if hasOnlyParts, err := s.Parts.Alone(from, to); !hasOnlyParts || err != nil {
		return false, err
	}
	s.Parts.Seek(from, to)
	part, err := s.Parts.NextRange()
	return part == nil, err
}

// visitor takes the next rows, the last of which has the row ID lastID.
type visitor func(batch *vector.Batch, lastID uint64) (more bool, err error)

// read passes some columns of the rows in the key range [from, to) to visit, in the order of their IDs.
func (s *Source) read(from, to []byte, ordinals []int, visit visitor) error {
	batch := new(vector.Batch)
	for range ordinals {
		batch.Cols = append(batch.Cols, new(vector.Vector))
	}
	// A Scanner turns each part into single rows, which takes longer than sorting them.
	if hasOnlyParts, err := s.Parts.Alone(from, to); err != nil {
		return err
	} else if hasOnlyParts {
		return s.readParts(from, to, ordinals, batch, visit)
	}
	s.Rows.Seek(from, to, nil)
	for more := true; more; {
		s.Morsel.Reset()
		var err error
		if more, err = s.Rows.Fill(s.Morsel); err != nil {
			return err
		}
		if batch.Len = s.Morsel.Rows(); batch.Len == 0 {
			continue
		}
		for i, o := range ordinals {
			if err := s.Morsel.Decode(o, 0, batch.Len, batch.Cols[i]); err != nil {
				return err
			}
		}
		if ok, err := visit(batch, binary.BigEndian.Uint64(s.Morsel.LocatorOf(batch.Len - 1)[keys.RowOffset:])); !ok {
			return err
		}
	}
	return nil
}

func (s *Source) readParts(from, to []byte, ordinals []int, batch *vector.Batch, visit visitor) error {
	for s.Parts.Seek(from, to); ; {
		part, err := s.Parts.Next(false)
		if part == nil || err != nil {
			return err
		}
		first, end, err := part.Within(from, to)
		if err != nil {
			return err
		}
		if batch.Len = end - first; batch.Len == 0 {
			continue
		}
		for i, o := range ordinals {
			if err := part.Decode(s.Codec, o, first, end, batch.Cols[i]); err != nil {
				return err
			}
		}
		if ok, err := visit(batch, uint64(part.IDs()[end-1])); !ok {
			return err
		}
	}
}

// joinRows appends the rows of some runs, and then the newer ones.
func joinRows(dst *vector.Builder, runs []*Run, newer *vector.Builder) error {
	for _, r := range runs {
		if err := r.appendTo(dst); err != nil {
			return err
		}
	}
	var window vector.Window
	for from := 0; from < newer.Len(); from += vector.MaxRows {
		if err := dst.Append(window.Slice(newer.Columns(), from, min(from+vector.MaxRows, newer.Len()))); err != nil {
			return err
		}
	}
	return nil
}

// boundOf returns the bound of row keys at which a shard's rows from an ID on begin.
func boundOf(key Key, id uint64) []byte {
	return keys.AppendEnd(binary.BigEndian.AppendUint64(keys.AppendRowPrefix(nil, key.Group, key.Shard), id))
}
