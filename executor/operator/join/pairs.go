package join

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// pairWindow makes batches of left columns and right columns side by side, in
// memory that it uses again.
type pairWindow struct {
	left  int   // columns
	twins []int // per right column the key that it is, -1 for none
	kinds []vector.Kind
	// nulls and parts are made for a column when it first needs them. Many joins need neither.
	nulls []*vector.Vector
	parts []*vector.Scratch
	cols  []*vector.Vector
	batch vector.Batch
}

func newPairWindow(left, right []types.Type) pairWindow {
	n := len(left) + len(right)
	w := pairWindow{left: len(left), kinds: make([]vector.Kind, 0, n), nulls: make([]*vector.Vector, n), parts: make([]*vector.Scratch, n), cols: make([]*vector.Vector, n)}
	for _, side := range [...][]types.Type{left, right} {
		for _, t := range side {
			w.kinds = append(w.kinds, vector.KindOf(t))
		}
	}
	return w
}

// part returns the memory in which the rows of column i are gathered.
func (w *pairWindow) part(i int) *vector.Scratch {
	if w.parts[i] == nil {
		w.parts[i] = new(vector.Scratch)
	}
	return w.parts[i]
}

// setNull makes column i NULL in n rows.
func (w *pairWindow) setNull(i, n int) {
	if w.nulls[i] == nil {
		w.nulls[i] = vector.ConstOf(w.kinds[i], vector.NullDatum, 0)
	}
	w.nulls[i].Len = n
	w.cols[i] = w.nulls[i]
}

func (w *pairWindow) done(n int) *vector.Batch {
	w.batch = vector.Batch{Len: n, Cols: w.cols}
	return &w.batch
}

// gather returns pairs of rows; NoRow on the right is NULL.
func (w *pairWindow) gather(left []*vector.Vector, l []uint32, right []*vector.Vector, r []uint32) *vector.Batch {
	for i, v := range left {
		if w.cols[i] = v; !isOnlyRow(v, l) {
			w.cols[i] = constantIfSingle(v, w.part(i).Gather(v, l))
		}
	}
	for i, v := range right {
		if w.cols[w.left+i] = v; !isOnlyRow(v, r) {
			w.cols[w.left+i] = constantIfSingle(v, w.part(w.left+i).Gather(v, r))
		}
	}
	return w.done(len(l))
}

// isOnlyRow reports whether gathering some rows would merely copy a column of one row, as in a lookup by key.
func isOnlyRow(v *vector.Vector, rows []uint32) bool {
	return v.Len == 1 && len(rows) == 1 && rows[0] == 0 && v.Form == vector.Flat
}

// constantIfSingle turns the gathered copies of a column's only value into a constant. Functions prepare
// a constant once: x = ANY (ARRAY(SELECT …)) hashes the array instead of reading it for each row.
func constantIfSingle(source, gathered *vector.Vector) *vector.Vector {
	if source.Len == 1 && gathered.Len > 1 && gathered.Kind == vector.Bytes && gathered.Form == vector.Flat &&
		!slices.ContainsFunc(gathered.Nulls, func(bits uint64) bool { return bits != 0 }) {
		gathered.Form, gathered.Spans, gathered.Nulls = vector.Const, gathered.Spans[:1], nil
	}
	return gathered
}

// beside returns the left columns as they are and right rows beside them. With
// all, no row that counts is NoRow, and equal are the keys of the left columns:
// right columns that are keys are the same.
func (w *pairWindow) beside(left, right []*vector.Vector, r []uint32, equal []*vector.Vector, all bool) *vector.Batch {
	copy(w.cols, left)
	for i, v := range right {
		switch {
		case all && w.twins[i] >= 0:
			w.cols[w.left+i] = equal[w.twins[i]]
		case isOnlyRow(v, r):
			w.cols[w.left+i] = v
		case all:
			w.cols[w.left+i] = constantIfSingle(v, w.part(w.left+i).GatherAll(v, r))
		default:
			w.cols[w.left+i] = w.part(w.left+i).Gather(v, r)
		}
	}
	return w.done(len(r))
}

// twins returns, for each right column of n, the number of the key that it is, if
// equal keys are the same in every bit; else -1.
func twins(n *physical.Join) []int {
	t := make([]int, len(n.Right.Fields()))
	for i := range t {
		t[i] = -1
	}
	for k, e := range n.RightKeys {
		c, ok := e.(expr.Column)
		if ok && exact(e.Type()) && exact(n.LeftKeys[k].Type()) {
			t[c.Index] = k
		}
	}
	return t
}

func exact(t types.Type) bool {
	return t.ID != types.Float4 && t.ID != types.Float8 && t.ID != types.Interval && !hash.Normalizes(t)
}

// leftOnly returns b with NULLs for the right columns.
func (w *pairWindow) leftOnly(b *vector.Batch) *vector.Batch {
	copy(w.cols, b.Cols)
	for i := w.left; i < len(w.cols); i++ {
		w.setNull(i, b.Len)
	}
	out := w.done(b.Len)
	out.Sel = b.Sel
	return out
}

// rightOnly returns right rows with NULLs for the left columns.
func (w *pairWindow) rightOnly(right []*vector.Vector, r []uint32) *vector.Batch {
	for i := range w.left {
		w.setNull(i, len(r))
	}
	for i, v := range right {
		w.cols[w.left+i] = w.part(w.left+i).Gather(v, r)
	}
	return w.done(len(r))
}
