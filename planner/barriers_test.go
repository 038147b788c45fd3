package planner

import (
	"testing"

	"github.com/stretchr/testify/require"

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
