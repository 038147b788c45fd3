package scan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// firsts leaves rows out whose keys an earlier stretch of the scan has given. The values
// of a segment's dictionary are looked up once, so that rows of known keys cost no more
// than their codes.
type firsts struct {
	columns []int // positions of the keys
	types   []types.Type
	keys    []*vector.Vector
	table   *hash.Table
	account *op.Account
	ids     []uint32
	sel     []uint16
	one     []uint16 // of ofRuns
	seq     uint64   // the stretch that is being read, and
	known   int      // how many keys were there before it
	removed int64    // rows
	// spent is the dictionary of a single key whose values were all given before; fresh one
	// that had others when there were so many keys.
	spent, fresh *vector.Dictionary
	freshAt      int
	// leads is nil unless the only key is the first column of the table's order.
	leads *leadTracker
	time  int     // position of the time column
	best  []int64 // by key: the earliest time that was given, complemented in a descending scan

	// With a FirstCount, a key enters table only when it has so many rows. Until then, counted has their number.
	counting *hash.Table
	counted  []int
}

func newFirsts(n *physical.Scan) *firsts {
	f := &firsts{columns: n.FirstOf, keys: make([]*vector.Vector, len(n.FirstOf)), ids: make([]uint32, vector.MaxRows)}
	for _, c := range n.FirstOf {
		f.types = append(f.types, n.Out[c].Type)
	}
	return f
}

// open begins a run of the scan, in which no key has been given yet.
func (f *firsts) open(q *op.Context) {
	f.table, f.account = hash.NewNumbers(f.types), q.Memory.Child("First Rows")
	f.seq, f.known, f.removed = 0, 0, 0
}

// close releases the memory that depends on the number of keys.
func (f *firsts) close() {
	f.account.Close()
	f.table, f.best, f.spent, f.fresh = nil, nil, nil, nil
	f.counting, f.counted = nil, nil
	if f.leads != nil {
		*f.leads = leadTracker{kind: f.leads.kind}
	}
}

// done reports whether all values of a dictionary were given before stretch seq: then no row
// that has one of them is wanted.
func (f *firsts) done(d *vector.Dictionary, seq uint64) bool {
	f.begin(seq)
	switch {
	case d == nil || d.Values.Len > len(f.ids):
		return false
	case d == f.spent:
		return true
	case d == f.fresh && f.known == f.freshAt:
		return false
	}
	f.fresh, f.freshAt = d, f.known
	_ = f.table.Find(f.ids, []*vector.Vector{d.Values}, vector.Rows{N: d.Values.Len})
	for _, id := range f.ids[:d.Values.Len] {
		if id == hash.None || int(id) >= f.known {
			return false
		}
	}
	f.spent = d
	return true
}

// begin notes the stretch of the rows that come.
func (f *firsts) begin(seq uint64) {
	if seq != f.seq {
		f.seq, f.known = seq, f.table.Len()
	}
}

// choose returns those of the rows whose keys have not been given before stretch seq.
func (f *firsts) choose(cols []*vector.Vector, rows vector.Rows, seq uint64) []uint16 {
	f.begin(seq)
	for i, c := range f.columns {
		f.keys[i] = cols[c]
	}
	_ = f.table.Find(f.ids, f.keys, rows)
	if f.sel = f.sel[:0]; f.leads != nil {
		f.leads.probed += rows.Count()
	}
	for _, r := range rows.Selection() {
		if id := f.ids[r]; id == hash.None || int(id) >= f.known {
			f.sel = append(f.sel, r)
		}
	}
	if f.leads != nil && f.leads.listed != nil && len(f.sel) > 0 {
		_ = f.leads.listed.Find(f.ids, f.keys, vector.Rows{N: rows.N, Sel: f.sel})
		f.sel = slices.DeleteFunc(f.sel, func(r uint16) bool { return f.ids[r] == hash.None })
	}
	f.removed += int64(rows.Count() - len(f.sel))
	return f.sel
}

// ofRuns is onePerRun of all rows, where the ends of their runs are known.
func (f *firsts) ofRuns(ends []uint16, last bool) []uint16 {
	f.one = f.one[:0]
	first := uint16(0)
	for _, end := range ends {
		if last {
			first = end - 1
		}
		f.one, first = append(f.one, first), end
	}
	return f.one
}

// onePerRun leaves the last row of those that follow each other with one code or integer, or the first.
func onePerRun(sel []uint16, key *vector.Vector, last bool) []uint16 {
	switch {
	case key.Nulls != nil || len(sel) == 0:
	case key.Form == vector.Dict:
		return onePerValue(sel, key.Codes, last)
	case key.Form == vector.Flat && key.Kind == vector.Int32:
		return onePerValue(sel, key.I32, last)
	case key.Form == vector.Flat && key.Kind == vector.Word128:
		return onePerValue(sel, key.W128, last)
	case key.Form == vector.Flat && key.Kind == vector.Int64, key.Form == vector.Scaled:
		return onePerValue(sel, key.I64, last)
	case key.Form == vector.Const && last:
		return append(sel[:0], sel[len(sel)-1])
	case key.Form == vector.Const:
		return sel[:1]
	}
	return sel
}

func onePerValue[T comparable](sel []uint16, codes []T, last bool) []uint16 {
	out := sel[:0]
	run := sel[0] // the first row of the run, or the last one so far
	for _, r := range sel[1:] {
		if codes[r] != codes[run] {
			out = append(out, run)
			run = r
		} else if last {
			run = r
		}
	}
	return append(out, run)
}

// completing counts rows that the scan gives, and returns those with which their keys reach n rows.
func (f *firsts) completing(rows vector.Rows, n int) ([]uint16, error) {
	if f.counting == nil {
		f.counting = hash.NewNumbers(f.types)
	}
	if err := f.counting.Map(f.ids, f.keys, rows); err != nil {
		return nil, err
	}
	f.counted, f.one = append(f.counted, make([]int, f.counting.Len()-len(f.counted))...), f.one[:0]
	for _, r := range rows.Sel {
		if f.counted[f.ids[r]]++; f.counted[f.ids[r]] == n {
			f.one = append(f.one, r)
		}
	}
	return f.one, f.account.Set(f.bytes())
}

func (f *firsts) bytes() int64 {
	bytes := f.table.Bytes() + 8*int64(cap(f.best)+cap(f.counted))
	if f.counting != nil {
		bytes += f.counting.Bytes()
	}
	if f.leads != nil {
		bytes += f.leads.bytes()
	}
	return bytes
}

// give notes the keys of rows that the scan gives, which choose has left.
func (f *firsts) give(rows vector.Rows) error {
	if err := f.table.Map(f.ids, f.keys, rows); err != nil {
		return err
	}
	if f.leads != nil {
		if err := f.leads.note(f.keys[0], f.table.Fresh()); err != nil {
			return err
		}
		if err := f.leads.listIfStray(f); err != nil {
			return err
		}
	}
	return f.account.Set(f.bytes())
}

// keepBest drops the rows that the last give has seen if another row of their key, in this batch or
// an earlier one, comes before them in time. Ties stay, because further sort keys may decide them.
func (f *firsts) keepBest(sel []uint16, times *vector.Vector, desc bool) []uint16 {
	if times.Nulls != nil { // rows without a time have a stretch of their own
		return sel
	}
	for len(f.best) < f.table.Len() {
		f.best = append(f.best, math.MaxInt64)
	}
	flip := int64(0)
	if desc {
		flip = -1
	}
	for _, r := range sel {
		f.best[f.ids[r]] = min(f.best[f.ids[r]], times.Int(int(r))^flip)
	}
	kept := slices.DeleteFunc(sel, func(r uint16) bool { return times.Int(int(r))^flip != f.best[f.ids[r]] })
	f.removed += int64(len(sel) - len(kept))
	return kept
}
