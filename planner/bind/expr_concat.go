package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// immutableConcat rewrites text || x as text || x::text if that cast is immutable. The operator is
// only stable, because the text of some types depends on settings. PostgreSQL inlines it in the same
// way, and therefore accepts host || ':' || port in an index.
func immutableConcat(call expr.Call) expr.Call {
	other := slices.Index([]function.ID{"||(anynonarray,text)", "||(text,anynonarray)"}, call.Func)
	if other < 0 {
		return call
	}
	cast, ok := function.CastFor(call.Args[other].Type().ID, types.Text, function.Explicit)
	if !ok || cast == nil || cast.Volatility != function.Immutable {
		return call
	}
	call.Func, call.Args = "||(text,text)", slices.Clone(call.Args)
	call.Args[other] = expr.Call{Func: cast.ID, Args: []expr.Expr{call.Args[other]}, T: types.Of(types.Text)}
	return call
}
