package values

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
)

// Values gives rows of expressions without columns.
type Values struct {
	rows   [][]expr.Expr
	q      *op.Context
	next   int // row
	row    []vector.Datum
	out    *vector.Builder
	wanted *op.Demand
}

// New returns a Values of rows of these types.
func New(rows [][]expr.Expr, out []types.Type) *Values {
	return &Values{rows: rows, row: make([]vector.Datum, len(out)), out: vector.NewBuilder(vector.KindsOf(out)...)}
}

// Follow makes v evaluate only the rows that are in demand.
func (v *Values) Follow(d *op.Demand) { v.wanted = d }

// Open has nothing to open.
func (v *Values) Open(q *op.Context) error {
	v.q, v.next = q, 0
	return nil
}

// Reusable reports whether the rows are few and short.
func (v *Values) Reusable() bool {
	return len(v.rows) <= op.ReusedRows && v.out.Bytes() <= op.ReusedBytes
}

// Next evaluates the next rows.
func (v *Values) Next() (*vector.Batch, error) {
	n := min(v.wanted.Of(v.q.BatchRows), len(v.rows)-v.next)
	if n == 0 {
		return nil, nil
	}
	if err := v.q.Check(); err != nil {
		return nil, err
	}
	v.out.Reset()
	for k, exprs := range v.rows[v.next : v.next+n] {
		if k > 0 && v.q.CallsRoutines && slices.ContainsFunc(exprs, callsRoutine) {
			n = k // the function must see what the statement has done with the rows before
			break
		}
		for i, e := range exprs {
			d, err := compute.Eval(v.q, e)
			if err != nil {
				return nil, err
			}
			v.row[i] = d
		}
		if err := v.out.AppendDatums(v.row); err != nil {
			return nil, err
		}
	}
	v.next += n
	return v.out.Batch(), nil
}

// callsRoutine reports whether e calls a user-defined function.
func callsRoutine(e expr.Expr) (found bool) {
	expr.Walk(e, func(x expr.Expr) bool {
		call, ok := x.(expr.Call)
		found = found || ok && call.Func.IsRoutine()
		return !found
	})
	return found
}

// Close has nothing to close.
func (v *Values) Close() error { return nil }
