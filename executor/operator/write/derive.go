package write

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
)

// Deriver puts behind the columns of a table what its indexes need beside them; see
// schema.Table.Derived.
type Deriver struct {
	program *compute.Program // nil: nothing
	width   int
	in, out vector.Batch
}

// NewDeriver returns the Deriver of what t.Derived lists, given as expressions over the ordinals of t.
func NewDeriver(t *schema.Table, derived []expr.Expr) (*Deriver, error) {
	d := &Deriver{width: len(t.Columns)}
	if len(derived) == 0 {
		return d, nil
	}
	in := make([]types.Type, d.width)
	for i := range in {
		in[i] = t.Columns[i].Type
	}
	var err error
	d.program, err = compute.Compile(guardKeys(t, derived), in)
	return d, err
}

// guardKeys makes the keys of each partial index NULL for the rows outside its condition. A key may
// fail for those, as (value::int) WHERE kind = 'number' does.
func guardKeys(t *schema.Table, derived []expr.Expr) []expr.Expr {
	guarded, first := slices.Clone(derived), 0
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if x.Unbuilt != "" {
			continue
		}
		end := first
		for _, k := range x.Keys {
			if k.Column < 0 {
				end++
			}
		}
		if x.Predicate != "" {
			for k := first; k < end; k++ {
				typ := derived[k].Type()
				guarded[k] = expr.Case{Whens: []expr.When{{Cond: derived[end], Then: derived[k]}}, Else: expr.Const{Value: vector.NullDatum, T: typ}, T: typ}
			}
			end++
		}
		first = end
	}
	return guarded
}

// Derive returns b, which begins with all columns of the table, as kv/txn takes it. The
// result is valid until the next call.
func (d *Deriver) Derive(q *op.Context, b *vector.Batch) (*vector.Batch, error) {
	if d.program == nil || b == nil {
		return b, nil
	}
	d.in = vector.Batch{Len: b.Len, Sel: b.Sel, Cols: b.Cols[:d.width:d.width]}
	more, err := d.program.Run(q, &d.in)
	if err != nil {
		return nil, err
	}
	d.out = vector.Batch{Len: b.Len, Sel: b.Sel, Cols: append(append(d.out.Cols[:0], d.in.Cols...), more...)}
	return &d.out, nil
}
