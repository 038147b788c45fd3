package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// IsImmutable reports whether the value of e may be stored in an index or a generated column.
// It passes over calls of user-defined functions, whose declarations the caller must check.
func IsImmutable(e expr.Expr) bool {
	var withOperators func(x expr.Expr) (expr.Expr, bool)
	withOperators = func(x expr.Expr) (expr.Expr, bool) {
		if call, ok := x.(expr.Call); ok && call.Func.IsRoutine() {
			if slices.ContainsFunc(call.Args, func(a expr.Expr) bool { return !IsImmutable(a) }) {
				return x, true
			}
			return expr.Const{Value: vector.NullDatum, T: call.T}, true
		}
		if call, ok := x.(expr.Call); ok && appliedCall(call).Func != call.Func {
			return logical.Rewrite(appliedCall(call), withOperators), true
		}
		return nil, false
	}
	return expr.VolatilityOf(logical.Rewrite(e, withOperators)) == function.Immutable
}

// appliedCall returns the call that decides how volatile c is. For ANY and ALL over an array that is
// their operator, whereas their own signatures are stable to allow for any operator.
func appliedCall(c expr.Call) expr.Call {
	if c.Func == "fasti_any(text,any,any)" || c.Func == "fasti_all(text,any,any)" {
		if operator, ok := c.Args[0].(expr.Const); ok {
			c.Func, c.Args = function.ID(operator.Value.S), c.Args[1:]
		}
	}
	return c
}

// IsIndexable is IsImmutable for an expression of an index that b has bound. It also accepts what
// vouchFor has.
func (b *Binder) IsIndexable(e expr.Expr) bool {
	stable, ok := b.repeatableCalls(e)
	return IsImmutable(e) || ok && !slices.ContainsFunc(stable, func(id function.ID) bool { return !slices.Contains(b.vouched, id) })
}

// vouchFor reports whether the body of an IMMUTABLE function keeps that promise. People write such
// functions in order to index a stable one, such as array_to_string of a text[].
func (b *Binder) vouchFor(body expr.Expr) bool {
	stable, ok := b.repeatableCalls(body)
	if ok {
		b.vouched = append(b.vouched, stable...)
	}
	return ok
}

// repeatableCalls returns the stable functions that e calls. ok says that the result of e is the same
// in every session nevertheless.
func (b *Binder) repeatableCalls(e expr.Expr) (stable []function.ID, ok bool) {
	// Each call is replaced by a constant, so that the operators in other nodes, such as NULLIF, remain.
	ok = true
	rest := logical.Rewrite(e, func(x expr.Expr) (expr.Expr, bool) {
		c, isCall := x.(expr.Call)
		if !isCall {
			return nil, false
		}
		if c = appliedCall(c); expr.VolatilityOf(expr.Call{Func: c.Func, T: c.T}) != function.Immutable {
			stable, ok = append(stable, c.Func), ok && rollupCalls{b.Options.Evaluate}.check(c.Func, c.Args) == nil
		}
		for _, arg := range c.Args {
			more, repeats := b.repeatableCalls(arg)
			stable, ok = append(stable, more...), ok && repeats
		}
		return expr.Const{Value: vector.NullDatum, T: c.T}, true
	})
	return stable, ok && IsImmutable(rest)
}
