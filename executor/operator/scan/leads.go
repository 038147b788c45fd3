package scan

import (
	"slices"
	"unsafe"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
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
	// series are wanted. given then has those that need no more rows.
	pending []vector.Datum
	given   *vector.Builder
	keys    int // how many keys the scan had given when the reader was last told
	// probed counts the rows whose series have been looked up since then.
	probed int
	// listed has the pending series once the reader has returned many others, and is nil before.
	listed *hash.Table
}

// maxStrayLeads is how many series a scan remembers that it was not asked for. It drops the rows of further ones.
const maxStrayLeads = 4096

// probesPerSkip is how many lookups of a series cost as much as passing one to SkipLeads, unless it is an integer.
const probesPerSkip = 8

// listIfStray fills listed if the scan has met too many series that cannot all be among those asked for.
func (t *leadTracker) listIfStray(f *firsts) error {
	if t.pending == nil || t.listed != nil || f.table.Len() <= t.keys+len(t.pending)+maxStrayLeads {
		return nil
	}
	t.listed = hash.NewNumbers(f.types)
	return t.eachPending(func(ids []uint32, keys []*vector.Vector, some []vector.Datum) error {
		return t.listed.Map(ids, keys, vector.Rows{N: len(some)})
	})
}

// note records the rows of a batch that had new series.
func (t *leadTracker) note(key *vector.Vector, fresh []uint32) error {
	if t.pending != nil {
		return nil
	}
	if t.given == nil {
		t.given = vector.NewBuilder(t.kind)
	}
	if len(fresh) == 0 || t.given.Len() >= maxSkippedLeads {
		return nil
	}
	return t.given.AppendRows([]*vector.Vector{key}, fresh)
}

// bytes returns the memory of listed, or of given and the reader's copy.
func (t *leadTracker) bytes() int64 {
	if t.listed != nil {
		return t.listed.Bytes()
	}
	if t.given == nil {
		return 0
	}
	return t.given.Bytes() + t.given.Used() + int64(t.given.Len())*int64(unsafe.Sizeof(vector.Datum{}))
}

// skipped returns the given series for SkipLeads.
func (t *leadTracker) skipped() []vector.Datum {
	values := make([]vector.Datum, 0, t.given.Len())
	for i := range t.given.Len() {
		if d := vector.At(t.given.Columns()[0], i); !d.Null {
			values = append(values, d)
		}
	}
	slices.SortFunc(values, read.CompareLeads)
	return values
}

// narrow is called before the rows of a new stretch are read. It reports whether every series that
// was asked for has its row, so that the scan can end.
func (t *leadTracker) narrow(f *firsts, reader read.Reader) (complete bool, err error) {
	isInteger := t.kind == vector.Int32 || t.kind == vector.Int64
	if t.keys == f.table.Len() || t.pending == nil && !isInteger && t.probed < probesPerSkip*f.table.Len() {
		return false, nil
	}
	if len(t.pending) > maxCheckedLeads && t.probed < len(t.pending) && probesPerSkip*(f.table.Len()-t.keys) < len(t.pending) {
		return false, nil // going through a long list for each stretch would cost more than its rows
	}
	t.keys, t.probed = f.table.Len(), 0
	seeker, seeks := reader.(leadSeeker)
	if t.pending == nil {
		if seeks {
			seeker.SkipLeads(t.skipped())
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
	err = t.eachPending(func(ids []uint32, keys []*vector.Vector, some []vector.Datum) error {
		if err := f.table.Find(ids, keys, vector.Rows{N: len(some)}); err != nil {
			return err
		}
		for i, d := range some {
			if ids[i] == hash.None {
				left = append(left, d)
			}
		}
		return nil
	})
	return left, err
}

// eachPending calls do for each batch of the pending series, with a buffer for their numbers in a hash table.
func (t *leadTracker) eachPending(do func(ids []uint32, keys []*vector.Vector, some []vector.Datum) error) error {
	ids := make([]uint32, min(len(t.pending), vector.MaxRows))
	keys := vector.NewBuilder(t.kind)
	for some := range slices.Chunk(t.pending, len(ids)) {
		keys.Reset()
		for i := range some {
			if err := keys.AppendDatums(some[i : i+1]); err != nil {
				return err
			}
		}
		if err := do(ids, keys.Columns(), some); err != nil {
			return err
		}
	}
	return nil
}
