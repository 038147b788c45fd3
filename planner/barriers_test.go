package planner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// The check of finished plans accepts a view's own cast below its barrier, and refuses a reader's sort key there.
func TestCheckBarriers(t *testing.T) {
	code := logical.Col{ID: 1, T: types.Of(types.Text)}
	sortedBy := func(input logical.Node, cast function.ID, to types.ID) logical.Node {
		key := expr.Call{Func: cast, Args: []expr.Expr{code.Ref()}, T: types.Of(to)}
		return &logical.Sort{Input: input, Keys: []physical.SortKey{{Expr: key}}, Limit: -1}
	}
	view := &logical.Limit{Input: sortedBy(&logical.Values{Out: []logical.Col{code}}, "cast(text,date)", types.Date), Barrier: new(logical.Barrier)}
	query := sortedBy(view, "cast(text,int4)", types.Int4)
	noteOwnCalls(query)
	require.NoError(t, checkBarriers(query, nil))

	moved := view.With([]logical.Node{query.With(view.Inputs())})
	require.ErrorContains(t, checkBarriers(moved, nil), "cast(text,int4) below a security barrier")
}

// The check refuses calls that read no column, and casts that only their modifier makes fail.
func TestCheckBarriersTrustsNoConstant(t *testing.T) {
	n := logical.Col{ID: 1, T: types.Of(types.Int4)}
	narrow := types.Of(types.Numeric)
	narrow.Mod = 2 << 16
	for _, call := range []expr.Call{
		{Func: "/(int4,int4)", Args: []expr.Expr{expr.Const{T: n.T}, expr.Const{T: n.T}}, T: n.T},
		{Func: "cast(int4,numeric)", Args: []expr.Expr{n.Ref()}, T: narrow},
	} {
		scan := &logical.Scan{Table: new(schema.Table), Out: []logical.Col{n}, Barrier: new(logical.Barrier)}
		noteOwnCalls(scan)
		scan.Filter = []expr.Expr{expr.IsNull{X: call}}
		require.ErrorContains(t, checkBarriers(scan, nil), string(call.Func))
		require.False(t, logical.MayMoveBelow(scan, scan.Filter[0], logical.AsCondition))
	}
}
