package txn

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// This file records which times a write affects, for ChangedSince. The transaction keeps a summary
// for its own statements, and passes the times on to the replicas as hints in its write sets.

// maxOwnSpans bounds ownTimes.spans. The last span absorbs the slices that do not fit.
const maxOwnSpans = 32

// ownTimes covers the times of the rows that a transaction has written to a table. It does not
// shrink when writes are rolled back to a savepoint.
type ownTimes struct {
	spans []ownSpan
	nulls bool
}

// ownSpan covers the writes to the slice that begins at start.
type ownSpan struct {
	start int64
	times mvcc.TimeSpan
}

func (o *ownTimes) add(start int64, times mvcc.TimeSpan) {
	i := slices.IndexFunc(o.spans, func(s ownSpan) bool { return s.start == start })
	switch {
	case i >= 0:
	case len(o.spans) < maxOwnSpans:
		o.spans = append(o.spans, ownSpan{start, times})
		return
	default:
		i = maxOwnSpans - 1
	}
	o.spans[i].times = o.spans[i].times.Union(times)
}

// announce records that the next n row writes of a shard's open block affect only some times.
// replica.AllTimes means that the times are unknown.
func (w *table) announce(ws *mvcc.WriteSet, shard schema.ShardID, n int, times mvcc.TimeSpan) {
	switch {
	case !w.tbl.Sliced():
		w.times.add(0, replica.AllTimes)
	case shard.Partition == schema.NullPartition:
		w.times.nulls = true
	case times == replica.AllTimes:
		w.times.add(shard.Start, mvcc.TimeSpan{First: shard.Start, Last: w.tbl.ShardEnd(shard) - 1})
	default:
		w.times.add(shard.Start, times)
		ws.HintTimes(n, times)
	}
}

// loadedTimes returns the times that writing some loaded rows affects. They are all in one slice.
func (w *table) loadedTimes(kind mvcc.WriteKind, rows []uint16) mvcc.TimeSpan {
	if !w.tbl.Sliced() {
		return replica.AllTimes
	}
	times := w.columnTimes(w.enc.Columns()[w.tbl.Time], rows)
	if kind == mvcc.Replace && !w.route.KeyHasTime { // the rows may have had other times before
		return times.Union(w.oldTimes(rows...))
	}
	return times
}

// columnTimes returns the span of some rows of a flat time column.
func (w *table) columnTimes(v *vector.Vector, rows []uint16) mvcc.TimeSpan {
	if v.IsNull(int(rows[0])) {
		return replica.AllTimes
	}
	first := v.Int(int(rows[0]))
	last := first
	if v.Kind == vector.Int64 {
		for _, r := range rows[1:] {
			first, last = min(first, v.I64[r]), max(last, v.I64[r])
		}
	} else {
		for _, r := range rows[1:] {
			first, last = min(first, v.Int(int(r))), max(last, v.Int(int(r)))
		}
	}
	return mvcc.TimeSpan{First: w.route.Micros(first), Last: w.route.Micros(last)}
}

// useOld takes the time column from the old rows of an Update or a Delete, if they have it.
func (w *table) useOld(old *vector.Batch) {
	if w.oldTime = nil; old != nil && w.tbl.Sliced() {
		w.oldTime = old.Cols[w.tbl.Time]
	}
}

// oldTimes returns the times that rows had before the current Update or Delete.
func (w *table) oldTimes(rows ...uint16) (times mvcc.TimeSpan) {
	if w.oldTime == nil {
		return replica.AllTimes
	}
	for i, r := range rows {
		d := vector.At(w.oldTime, int(r))
		if d.Null {
			return replica.AllTimes
		}
		if at := w.instant(d.I); i == 0 {
			times = at
		} else {
			times = times.Union(at)
		}
	}
	return times
}

// deletedTime returns the time of a row that the current Update or Delete removes.
func (w *table) deletedTime(rowKey []byte, row uint16) mvcc.TimeSpan {
	if w.route.KeyHasTime {
		if v, ok := w.codec.KeyInt(rowKey, w.tbl.Time); ok {
			return w.instant(v)
		}
	}
	return w.oldTimes(row)
}

// instant returns the span of one value of the time column.
func (w *table) instant(v int64) mvcc.TimeSpan {
	us := w.route.Micros(v)
	return mvcc.TimeSpan{First: us, Last: us}
}
