package join

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// memoBytesMax bounds what an Apply remembers of the right side: beyond it, it
// forgets all and begins anew.
const memoBytesMax = 4 << 20

// Apply is the operator of physical.Apply. The right side runs again for each
// left row with other parameters than those remembered, and not at all for one
// that a condition which is just a left column refuses.
type Apply struct {
	kind     physical.JoinKind
	left     op.Operator
	make     func() (op.Operator, error)
	params   []int
	first    int
	memo     bool
	guards   []int            // the left columns that are conditions
	residual *compute.Program // nil for none
	lkinds   []vector.Kind
	rkinds   []vector.Kind
	// wanted is the demand on the Apply, and wantedRight its own demand on the right side.
	wanted, wantedRight *op.Demand

	// isLimited says that the consumer is expected to stop early. batchRows then starts at 1 and grows.
	isLimited bool
	batchRows int

	q       *op.Context
	account *op.Account
	child   *op.Context // with the parameters
	right   op.Operator // nil while none is open
	// idle is the right side of an earlier row if that can be opened again, or else nil.
	idle         op.Operator
	readsVirtual bool

	batch *vector.Batch // of the left side
	sel   []uint16      // rows of it still to do
	row   []vector.Datum
	found bool     // the row in work has a partner
	reps  []uint32 // its number, for each partner
	taken []uint32
	pair  []*vector.Vector // its values as constants, then right columns
	rows  []uint16
	nulls []*vector.Vector // the right columns of a row without a partner

	// kept are the right rows of the parameters in known: [from, to).
	kept   *vector.Builder
	known  map[string][2]int
	key    []byte
	record int // where the rows of the row in work begin in kept; -1: not kept
	window vector.Window

	out  *vector.Builder // results
	sent int
	cut  vector.Window
}

// NewApply returns the operator of n over left; right makes the operators of its
// right side.
func NewApply(left op.Operator, right func() (op.Operator, error), n *physical.Apply) (*Apply, error) {
	l, r := fieldTypes(n.Left), fieldTypes(n.Right)
	a := &Apply{
		kind: n.Kind, left: left, make: right, params: n.Params, first: n.First, memo: n.Memo, isLimited: n.IsLimited,
		lkinds: vector.KindsOf(l), rkinds: vector.KindsOf(r), readsVirtual: physical.ReadsVirtual(n.Right),
	}
	a.kept, a.row = vector.NewBuilder(a.rkinds...), make([]vector.Datum, len(l))
	outs := a.lkinds
	if !a.filters() {
		outs = append(outs[:len(outs):len(outs)], a.rkinds...)
	}
	a.out = vector.NewBuilder(outs...)
	for _, k := range a.rkinds {
		a.nulls = append(a.nulls, vector.ConstOf(k, vector.NullDatum, 1))
	}
	var residual []expr.Expr
	for _, e := range n.Residual {
		if c, ok := e.(expr.Column); ok && c.Index < len(l) {
			a.guards = append(a.guards, c.Index)
		} else {
			residual = append(residual, e)
		}
	}
	var err error
	if len(residual) > 0 {
		a.residual, err = compute.CompileFilter(residual, append(append([]types.Type(nil), l...), r...))
	}
	return a, err
}

func (a *Apply) filters() bool { return a.kind == physical.Semi || a.kind == physical.Anti }

// Follow makes a stop when it has the rows that are wanted, and tell its right side how many it lacks.
func (a *Apply) Follow(wanted, right *op.Demand) { a.wanted, a.wantedRight = wanted, right }

// Open opens the left side.
func (a *Apply) Open(q *op.Context) error {
	a.q, a.account = q, q.Memory.Child("nested loop")
	if a.batchRows = q.BatchRows; a.isLimited {
		a.batchRows = 1
	}
	if a.child = q.Child(q.Go); a.memo {
		a.known = map[string][2]int{}
	}
	params := make([]vector.Datum, max(len(q.Params), a.first-1+len(a.params)))
	copy(params, q.Params)
	a.child.Params = params
	return a.left.Open(q)
}

// Next returns the next rows.
func (a *Apply) Next() (*vector.Batch, error) {
	for {
		if b := a.send(); b != nil {
			return b, nil
		}
		a.out.Reset()
		a.sent = 0
		for rows := a.wanted.Of(a.batchRows); a.out.Len() < rows; {
			if !a.filters() {
				a.wantedRight.Set(int64(rows - a.out.Len()))
			}
			if err := a.q.Check(); err != nil {
				return nil, err
			}
			if a.batch == nil || len(a.sel) == 0 {
				b, err := a.left.Next()
				if err != nil {
					return nil, err
				}
				if a.batch = b; b == nil {
					break
				}
				a.sel = append(a.sel[:0], b.Rows().Selection()...)
				a.begin()
			}
			if err := a.step(); err != nil {
				return nil, a.q.Explain(err)
			}
		}
		a.batchRows = min(a.batchRows+(a.batchRows+1)/2, a.q.BatchRows)
		if a.out.Len() == 0 && a.batch == nil {
			return nil, nil
		}
	}
}

// send cuts the next batch out of the results; nil when there is none.
func (a *Apply) send() *vector.Batch {
	from, to := a.sent, min(a.out.Len(), a.sent+a.q.BatchRows)
	if from == to {
		return nil
	}
	a.sent = to
	if from == 0 && to == a.out.Len() {
		return a.out.Batch()
	}
	return a.cut.Slice(a.out.Columns(), from, to)
}

// begin takes up the first of the left rows in sel.
func (a *Apply) begin() {
	a.found, a.record = false, -1
	if len(a.sel) == 0 {
		return
	}
	r := int(a.sel[0])
	a.pair = a.pair[:0]
	for i, v := range a.batch.Cols {
		a.row[i] = vector.At(v, r)
		if a.residual != nil {
			a.pair = append(a.pair, vector.ConstOf(a.lkinds[i], a.row[i], 1))
		}
	}
}

// step reads the next right rows of the left row in work.
func (a *Apply) step() error {
	if a.right == nil {
		for _, g := range a.guards {
			if d := a.row[g]; d.Null || d.I == 0 {
				return a.finish()
			}
		}
		if a.memo {
			a.key = a.key[:0]
			for _, p := range a.params {
				a.key = appendKey(a.key, a.row[p])
			}
			if at, ok := a.known[string(a.key)]; ok {
				for from := at[0]; from < at[1] && !(a.filters() && a.found); from += vector.MaxRows {
					b := a.window.Slice(a.kept.Columns(), from, min(at[1], from+vector.MaxRows))
					if err := a.match(b); err != nil {
						return err
					}
				}
				return a.finish()
			}
			a.record = a.kept.Len()
		}
		for i, p := range a.params {
			a.child.Params[a.first-1+i] = a.row[p]
		}
		if a.right, a.idle = a.idle, nil; a.right == nil {
			var err error
			if a.right, err = a.make(); err != nil {
				return err
			}
		}
		if err := a.right.Open(a.child); err != nil {
			return err
		}
	}
	b, err := a.right.Next()
	if err != nil {
		return err
	}
	if b == nil {
		if a.record >= 0 {
			a.known[string(a.key)] = [2]int{a.record, a.kept.Len()}
		}
		return a.finish()
	}
	if a.record >= 0 {
		if err := a.keep(b); err != nil {
			return err
		}
	}
	if err := a.match(b); err != nil {
		return err
	}
	if a.filters() && a.found {
		if a.record >= 0 && a.residual == nil {
			// One row is as good as all.
			a.known[string(a.key)] = [2]int{a.record, a.kept.Len()}
		}
		return a.finish()
	}
	return nil
}

// keep remembers right rows while there is room for them.
func (a *Apply) keep(b *vector.Batch) error {
	if err := a.kept.Append(b); err != nil {
		return err
	}
	if len(a.params) == 0 && a.kept.Len() == 1 {
		return a.account.Set(a.kept.Bytes()) // an uncorrelated subquery must not run a second time
	}
	if n := a.kept.Bytes() + int64(len(a.known))*64; n > memoBytesMax || a.account.Set(n) != nil {
		a.forget()
	}
	return nil
}

func (a *Apply) forget() {
	a.kept, a.record = vector.NewBuilder(a.rkinds...), -1
	clear(a.known)
	a.account.Shrink(a.account.Used())
}

// match combines the left row with the right rows of b.
func (a *Apply) match(b *vector.Batch) error {
	sel := b.Rows().Selection()
	if a.residual != nil {
		for _, v := range a.pair[:len(a.lkinds)] {
			v.Len = b.Len
		}
		a.pair = append(a.pair[:len(a.lkinds)], b.Cols...)
		var err error
		if sel, err = a.residual.Filter(a.q, &vector.Batch{Len: b.Len, Sel: b.Sel, Cols: a.pair}, a.rows[:0]); err != nil {
			return err
		}
		a.rows = sel
	}
	if len(sel) == 0 {
		return nil
	}
	a.found = true
	if a.filters() {
		return nil
	}
	a.reps, a.taken = a.reps[:0], a.taken[:0]
	for _, r := range sel {
		a.reps, a.taken = append(a.reps, uint32(a.sel[0])), append(a.taken, uint32(r))
	}
	return a.emit(b.Cols, a.taken)
}

// finish ends the left row in work.
func (a *Apply) finish() error {
	if a.right != nil {
		if err := a.closeRight(); err != nil {
			return err
		}
	}
	var err error
	switch {
	case a.kind == physical.Semi && a.found, a.kind == physical.Anti && !a.found:
		a.reps = append(a.reps[:0], uint32(a.sel[0]))
		err = a.emit(nil, nil)
	case a.kind == physical.Left && !a.found:
		a.reps, a.taken = append(a.reps[:0], uint32(a.sel[0])), append(a.taken[:0], vector.NoRow)
		a.taken[0] = 0
		err = a.emit(a.nulls, a.taken)
	}
	a.sel = a.sel[1:]
	a.begin()
	return err
}

func (a *Apply) closeRight() error {
	right := a.right
	err := right.Close()
	if a.right = nil; err == nil && op.CanReuse(right) {
		a.idle = right
	}
	return err
}

// emit appends the left rows reps beside the right rows taken.
func (a *Apply) emit(right []*vector.Vector, taken []uint32) error {
	return a.out.AppendBeside(a.batch.Cols, a.reps, right, taken)
}

// appendKey encodes a value so that different ones differ.
func appendKey(dst []byte, d vector.Datum) []byte {
	if d.Null {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(append(dst, 1), d.I)
	dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(d.F))
	if d.W != [2]uint64{} {
		dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(append(dst, 1), d.W[0]), d.W[1])
	} else {
		dst = append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(d.S)))
	return append(dst, d.S...)
}

// Close closes the left side, and the right one when it is open.
func (a *Apply) Close() error {
	var err error
	if a.right != nil {
		err = a.closeRight()
	}
	if a.child != nil {
		a.child.Close()
		a.child = nil
	}
	a.rewind()
	a.account.Close()
	return errors.Join(err, a.left.Close())
}
