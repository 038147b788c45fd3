package compute

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
)

// Statements that share a cache run one program with their own parameters. Similar calls are not
// confused, and the cache stays within its limits.
func TestScalarCache(t *testing.T) {
	cache, text := new(ScalarCache), types.Of(types.Text)
	repeat := func(s string) expr.Expr {
		return expr.Call{Func: "repeat(text,int4)", T: text, Args: []expr.Expr{
			expr.Const{Value: vector.StringDatum(s), T: text}, expr.Param{N: 1, T: types.Of(types.Int4)},
		}}
	}
	eval := func(e expr.Expr, n int64) string {
		q := op.NewContext(t.Context(), op.Options{Params: []vector.Datum{vector.IntDatum(n)}})
		defer q.Close()
		q.Scalars = cache
		d, err := Eval(q, e)
		require.NoError(t, err)
		return d.S
	}
	x := repeat("x")
	require.Equal(t, "x", eval(x, 1))
	program := cache.idle[0].program
	require.Equal(t, "xx", eval(x, 2))
	require.Len(t, cache.idle, 1)
	require.Same(t, program, cache.idle[0].program)
	require.Len(t, eval(x, 2*maxScalarText), 2*maxScalarText)
	require.Empty(t, cache.idle)
	for i := range 2 * maxScalars {
		s := strings.Repeat("y", i)
		require.Equal(t, s, eval(repeat(s), 1))
	}
	require.Len(t, cache.idle, maxScalars)
}
