package localscan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// This file finds the first or last rows of a series in a table with a primary key, without reading all that the
// transaction has written to that series. The keys of a series are in the order of time. So a unit is read in growing
// ranges from its wanted end, and KeepTimes soon excludes the rest.

// writtenSeries is the state of such a unit.
type writtenSeries struct {
	unit  *read.Unit
	rest  writebuf.Range
	newer *mvcc.Overlay
}

// beginSeries starts on a unit, if that is one series with more than a few indexed writes.
func (w *writtenColumns) beginSeries(u *read.Unit) (ok bool, err error) {
	v, s := w.versions, w.versions.scan
	t, own := s.spec.Table, s.own[u.Group]
	w.series = writtenSeries{}
	if w.piece == 0 || s.isSeries || u.Ranges != nil || u.Point || u.First != u.Last || u.First.Partition == schema.NullPartition ||
		len(s.spec.Key) == 0 || slices.Index(t.Key, t.Time) != len(s.spec.Key) {
		return false, nil
	}
	if id := t.Columns[t.Time].Type.ID; id != types.Timestamp && id != types.Timestamptz {
		return false, nil
	}
	if _, stop, err := own.Indexed(u.From, u.To, false, firstPiece); stop == nil || err != nil {
		return false, err
	}
	newer, err := own.Newer(&s.cache, s.snap, u)
	if err != nil {
		return false, err
	}
	w.series = writtenSeries{u, writebuf.Range{From: u.From, To: u.To, Desc: s.spec.Order.Desc}, newer}
	v.pending, v.inRange, v.group, v.isInOrigin, v.rest = nil, false, u.Group, true, steps{}
	return true, v.open()
}

func (w *writtenColumns) nextOfSeries() (read.Morsel, error) {
	v, s, r := w.versions, w.versions.scan, &w.series
	for {
		if m, err := v.Next(); m != nil || err != nil {
			return m, err
		}
		if w.narrowSeries(); r.rest.IsEmpty() {
			return nil, nil
		}
		older, stop, err := s.own[r.unit.Group].Indexed(r.rest.From, r.rest.To, r.rest.Desc, w.piece)
		if err != nil {
			return nil, err
		}
		if stop == nil {
			stop = r.rest.BoundBefore(nil)
		}
		var step writebuf.Range
		step, r.rest = r.rest.Split(stop)
		w.piece = min(morselGrowth*w.piece, vector.MaxRows)
		if err := v.SeekRange(step.From, step.To, r.newer.Within(step.From, step.To).Over(older), true); err != nil {
			return nil, err
		}
	}
}

// narrowSeries leaves the keys with unwanted times out of the rest.
func (w *writtenColumns) narrowSeries() {
	s, r := w.versions.scan, &w.series
	boundsOf := func(time int64) (from, to []byte) {
		key := append(slices.Clip(s.spec.Key), vector.IntDatum(time))
		return keys.Bounds(s.codec.AppendKeyPrefix(keys.AppendRowPrefix(nil, r.unit.Group, r.unit.First), key))
	}
	last := w.hi
	if hi := s.spec.Hi; hi != math.MaxInt64 && hi != math.MinInt64 { // Spec.Hi is not wanted itself, unless it is infinity
		last = min(last, hi-1)
	}
	from, _ := boundsOf(max(w.lo, s.spec.Lo))
	_, to := boundsOf(last)
	ascending := writebuf.Range{From: r.rest.From, To: r.rest.To}
	_, ascending = ascending.Split(from)
	ascending, _ = ascending.Split(to)
	r.rest.From, r.rest.To = ascending.From, ascending.To
}
