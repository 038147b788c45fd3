package logical

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// impliesMax bounds the conditions within a condition that Implies looks at.
const impliesMax = 100

// Implies reports whether p is true of every row of which all conds are; when it says no
// it may not have found out. It knows what PostgreSQL's predtest.c does: the same
// condition, AND and OR, comparisons of one expression with constants, and what no NULL
// passes.
func Implies(conds []expr.Expr, p expr.Expr) bool {
	left := impliesMax * impliesMax
	for _, q := range Conjuncts(nil, p) {
		if !slices.ContainsFunc(conds, func(c expr.Expr) bool { return implies(c, q, &left) }) {
			return false
		}
	}
	return true
}

// implies is Implies for one condition; left counts down the steps that are allowed.
func implies(c, p expr.Expr, left *int) bool {
	if *left--; *left < 0 {
		return false
	}
	if expr.Equal(c, p) {
		return expr.VolatilityOf(p) != function.Volatile
	}
	if a, ok := p.(expr.And); ok {
		return !slices.ContainsFunc(a.Args, func(q expr.Expr) bool { return !implies(c, q, left) })
	}
	switch c := c.(type) {
	case expr.Or:
		return !slices.ContainsFunc(c.Args, func(q expr.Expr) bool { return !implies(q, p, left) })
	case expr.And:
		return slices.ContainsFunc(c.Args, func(q expr.Expr) bool { return implies(q, p, left) })
	}
	switch p := p.(type) {
	case expr.Or:
		// A list of which the parts are in different arms is not looked at.
		return slices.ContainsFunc(p.Args, func(q expr.Expr) bool { return implies(c, q, left) })
	case expr.IsNull:
		return p.Not && expr.VolatilityOf(p) != function.Volatile && rejectsNull(c, p.X)
	}
	return restricts(restrictions(c), restrictions(p))
}

// rejectsNull reports whether c is not true when x is NULL.
func rejectsNull(c, x expr.Expr) bool {
	switch c := c.(type) {
	case expr.Not:
		return nullIfNull(c.X, x)
	case expr.IsNull:
		return c.Not && nullIfNull(c.X, x)
	}
	return nullIfNull(c, x)
}

// nullIfNull reports whether e is NULL when x is.
func nullIfNull(e, x expr.Expr) bool {
	if expr.Equal(e, x) {
		return true
	}
	switch e := e.(type) {
	case expr.In:
		return nullIfNull(e.X, x)
	case expr.Call:
		sig := function.ByID(e.Func)
		if sig == nil || !sig.Strict || sig.Internal() {
			return false // x = ANY ('{}') is FALSE
		}
		return slices.ContainsFunc(e.Args, func(a expr.Expr) bool { return nullIfNull(a, x) })
	}
	return false
}

// restriction says that an expression compares so with one of some constants, in the
// order of their type's keys.
type restriction struct {
	x      expr.Expr
	args   [2]types.ID // of the comparison
	op     string
	values [][]byte
}

// restrictions reads a comparison with a constant, or a list of constants.
func restrictions(e expr.Expr) *restriction {
	var r restriction
	var list []expr.Expr
	var sig *function.Signature
	switch e := e.(type) {
	case expr.Call:
		if sig = function.ByID(e.Func); len(e.Args) != 2 {
			return nil
		}
		r.x, list = e.Args[0], e.Args[1:]
	case expr.In:
		if e.Not {
			return nil
		}
		sig, r.x, list = function.ByID(e.Eq), e.X, e.List
	default:
		return nil
	}
	if sig == nil || len(sig.Args) != 2 || expr.VolatilityOf(e) == function.Volatile {
		return nil
	}
	switch sig.Name {
	case "<", "<=", "=", ">=", ">", "<>":
		r.op = sig.Name
	default:
		return nil
	}
	r.args = [2]types.ID{sig.Args[0], sig.Args[1]}
	for _, v := range list {
		c, ok := v.(expr.Const)
		if !ok || c.Value.Null || c.T.ID != r.args[1] || !comparable(c.T.ID) {
			return nil
		}
		r.values = append(r.values, keys.Append(nil, types.Of(c.T.ID), c.Value))
	}
	if len(r.values) == 0 || len(r.values) > impliesMax {
		return nil
	}
	return &r
}

// comparable reports whether the keys of a type compare as its values do.
func comparable(t types.ID) bool {
	switch t {
	case types.Bool, types.Int2, types.Int4, types.Int8, types.Float4, types.Float8, types.Numeric, types.Text,
		types.Date, types.Timestamp, types.Timestamptz, types.UUID, types.Varchar, types.Enum:
		return true
	}
	return false
}

// restricts reports whether c implies p.
func restricts(c, p *restriction) bool {
	if c == nil || p == nil || c.args != p.args || !expr.Equal(c.x, p.x) {
		return false
	}
	for _, v := range c.values {
		if !slices.ContainsFunc(p.values, func(w []byte) bool { return within(c.op, bytes.Compare(v, w), p.op) }) {
			return false
		}
	}
	return true
}

// within reports whether x op v implies x of w, when v compares to w as order says.
func within(op string, order int, of string) bool {
	switch of {
	case "=":
		return op == "=" && order == 0
	case "<>":
		return op == "=" && order != 0 || op == "<>" && order == 0 ||
			(op == "<" && order <= 0 || op == "<=" && order < 0) || (op == ">" && order >= 0 || op == ">=" && order > 0)
	case "<":
		return op == "<" && order <= 0 || (op == "=" || op == "<=") && order < 0
	case "<=":
		return (op == "<" || op == "=" || op == "<=") && order <= 0
	case ">":
		return op == ">" && order >= 0 || (op == "=" || op == ">=") && order > 0
	case ">=":
		return (op == ">" || op == "=" || op == ">=") && order >= 0
	}
	return false
}
