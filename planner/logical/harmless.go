package logical

import (
	"slices"
	"strings"
	"sync"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file lists the expression nodes that may be evaluated for hidden rows. An error or a notice tells
// the reader that a row has reached the call which raised it, even if that call reads no column. So
// there is no exception for calls without columns; rules.Precompute turns those into parameters.

// harmlessNames lists the built-in functions and operators whose total signatures are harmless. Being total
// is not enough: nested calls of quote_literal double a string until it exceeds the memory limit.
const harmlessNames = `
= <> < <= > >= ~<~ ~<=~ ~>~ ~>=~ @> <@ && << <<= >> >>= &< &> -|- ? ^@ -> ->> + - @ & | # ~
lower upper length char_length character_length octet_length starts_with left right substr substring
btrim ltrim rtrim position strpos reverse ascii md5 hashtext
abs ceil ceiling floor round trunc sign isfinite isempty lower_inc upper_inc lower_inf upper_inf overlaps
family masklen network host jsonb_typeof jsonb_exists jsonb_contains jsonb_contained num_nulls num_nonnulls
now transaction_timestamp statement_timestamp current_timestamp localtimestamp current_date
current_user current_role session_user user current_database
fasti_let fasti_operand fasti_as_domain fasti_unexpired fasti_range_first fasti_range_last
`

var harmlessFunctions = sync.OnceValue(func() map[function.ID]bool {
	names, all := strings.Fields(harmlessNames), map[function.ID]bool{}
	for _, s := range function.All() {
		if s.Total && s.Volatility != function.Volatile && (s.Kind == function.Cast || slices.Contains(names, s.Name)) {
			all[s.ID] = true
		}
	}
	return all
})

// IsHarmless reports whether e reveals nothing about a row except through its result. PostgreSQL calls
// such functions leakproof.
func IsHarmless(e expr.Expr) bool {
	return !expr.Any(e, func(x expr.Expr) bool { return !IsHarmlessNode(x) })
}

// IsHarmlessNode reports whether e is harmless if its operands are. The answer is false for nodes and
// functions that this file does not list.
func IsHarmlessNode(e expr.Expr) bool {
	listed := harmlessFunctions()
	switch e := e.(type) {
	case expr.Column, expr.Const, expr.Param, expr.And, expr.Or, expr.Not, expr.IsNull, expr.IsTruth, expr.Case, expr.Coalesce:
		return true
	case expr.Distinct:
		return listed[e.Eq]
	case expr.In:
		return listed[e.Eq]
	case expr.Extreme:
		return listed[e.Less]
	case expr.Call:
		if operator, _, _, _ := overArray(e); operator != nil {
			return listed[operator.ID]
		}
		if e.Func == "fasti_array(any...)" { // the text of the statement bounds its size
			return Constant(e)
		}
		// A cast to numeric(2) can overflow, and one to char(n) pads each value.
		return listed[e.Func] && e.IsTotal() && (e.T.Mod < 0 || e.T.ID != types.Bpchar || function.ByID(e.Func).Kind != function.Cast)
	}
	return false
}

// HasBarrier reports whether n or a node below it hides rows.
func HasBarrier(n Node) bool {
	var buf [2]Node
	return BarrierOf(n) != nil || slices.ContainsFunc(inputsIn(&buf, n), HasBarrier)
}
