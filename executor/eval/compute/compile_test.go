package compute

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A long CASE is compiled by its first run, which can be cancelled; what all conditions share is computed once.
func TestLongProgram(t *testing.T) {
	int4 := types.Of(types.Int4)
	number := func(n int) expr.Expr { return expr.Const{Value: vector.IntDatum(int64(n)), T: int4} }
	call := func(name string, t types.Type, args ...expr.Expr) expr.Expr {
		return expr.Call{Func: function.MakeID(name, []types.ID{types.Int4, types.Int4}, false), Args: args, T: t}
	}
	x := expr.Column{T: int4}
	e := expr.Case{Whens: []expr.When{{Cond: call("=", expr.Bool, x, number(0)), Then: number(0)}}, Else: number(1), T: int4}
	for i := range checkNodes {
		e.Whens = append(e.Whens, expr.When{Cond: call("=", expr.Bool, call("/", int4, number(6000), x), number(i)), Then: number(-i)})
	}
	p, err := Compile([]expr.Expr{e}, types1(types.Int4))
	require.NoError(t, err)

	q := testContext(t)
	q.CancelAt(2)
	_, err = p.Run(q, lengths(1))
	require.Equal(t, sqlerr.QueryCanceled, sqlerr.Code(err))
	require.Empty(t, p.steps)

	p.Feed(lengths(0, 1, 3, 6000))
	_, out, err := p.Next(testContext(t))
	require.NoError(t, err)
	require.Equal(t, []int32{0, 1, -2000, -1}, out[0].I32[:4])
	require.Len(t, p.steps, 3*len(e.Whens)+2, "a comparison and two sets for each, the division, the merge")
}
