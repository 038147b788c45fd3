package scan

import (
	"slices"

	"github.com/dejaq/fasti/executor/hash"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// leadSeeker is a Reader that can seek by the first column of the table's order; see read.Narrower.
type leadSeeker interface {
	KeepLeads(values []vector.Datum)
	SkipLeads(values []vector.Datum)
	StopAfterWindow()
}

// endSeeker is a Reader that can go straight to the first or last row of each series; see read.Narrower.
type endSeeker interface{ KeepEnds(last bool) }

// wantsEnds reports whether the open scan needs only the first row of each series within its time
// bounds, in the direction of the scan. That requires a filter which either keeps all of a series'
// rows within the bounds or none of them.
func (s *Scan) wantsEnds() bool {
	n := s.source.node
	if !n.OnePerRun || n.Sample != nil || s.source.lo > s.source.hi { // some bound is not exact
		return false
	}
	for i, cond := range n.Filter {
		bySeries := slices.Equal(expr.Columns(cond), n.FirstOf) && expr.VolatilityOf(cond) != function.Volatile
		if !bySeries && !slices.Contains(n.Implied, i) {
			return false
		}
	}
	return true
}

// maxCheckedLeads is the most pending series for which stopIfComplete looks them up after a batch.
const maxCheckedLeads = 256

// maxSkippedLeads bounds leadTracker.given.
const maxSkippedLeads = 1 << 17

// leadTracker serves a scan for the first row of each series, where the series is the first column
// of the table's order. After each stretch it tells the reader which series are still of interest.
type leadTracker struct {
	kind vector.Kind
	// pending has the series that the scan was asked for and has not given yet. It is nil if all
	// series are wanted. given then has those that need no more rows, if they are integers.
	pending, given []vector.Datum
	keys           int // how many keys the scan had given when the reader was last told
}

// note records the rows of a batch that had new series.
func (t *leadTracker) note(key *vector.Vector, fresh []uint32) {
	if t.pending != nil || t.kind != vector.Int32 && t.kind != vector.Int64 {
		return
	}
	for _, r := range fresh {
		if !key.IsNull(int(r)) && len(t.given) < maxSkippedLeads {
			t.given = append(t.given, vector.IntDatum(key.Int(int(r))))
		}
	}
}

// narrow is called before the rows of a new stretch are read. It reports whether every series that
// was asked for has its row, so that the scan can end.
func (t *leadTracker) narrow(f *firsts, reader read.Reader) (complete bool, err error) {
	if t.keys == f.table.Len() {
		return false, nil
	}
	t.keys = f.table.Len()
	seeker, seeks := reader.(leadSeeker)
	if t.pending == nil {
		if seeks {
			slices.SortFunc(t.given, read.CompareLeads)
			seeker.SkipLeads(t.given)
		}
		return false, nil
	}
	left, err := t.missing(f)
	if err != nil || len(left) == 0 {
		return err == nil, err
	}
	if t.pending = left; seeks {
		seeker.KeepLeads(left)
	}
	return false, nil
}

// stopIfComplete spares the reader the start of another stretch if every series that was asked for
// has its row. That start is a large part of a query for a few series. t may be nil.
func (t *leadTracker) stopIfComplete(f *firsts, reader read.Reader) error {
	if t == nil || t.pending == nil || len(t.pending) > maxCheckedLeads || f.table.Len()-t.keys < len(t.pending) || len(f.table.Fresh()) == 0 {
		return nil
	}
	left, err := t.missing(f)
	if seeker, ok := reader.(leadSeeker); ok && err == nil && len(left) == 0 {
		seeker.StopAfterWindow()
	}
	return err
}

// missing returns the pending series that have no row yet.
func (t *leadTracker) missing(f *firsts) (left []vector.Datum, err error) {
	ids := make([]uint32, min(len(t.pending), vector.MaxRows))
	keys := vector.NewBuilder(t.kind)
	for some := range slices.Chunk(t.pending, len(ids)) {
		keys.Reset()
		for i := range some {
			if err := keys.AppendDatums(some[i : i+1]); err != nil {
				return nil, err
			}
		}
		if err := f.table.Find(ids, keys.Columns(), vector.Rows{N: len(some)}); err != nil {
			return nil, err
		}
		for i, d := range some {
			if ids[i] == hash.None {
				left = append(left, d)
			}
		}
	}
	return left, nil
}
