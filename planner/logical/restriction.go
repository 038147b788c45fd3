package logical

import (
	"bytes"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file decides whether one comparison with constants implies another.

// restriction says that an expression compares in some way with one of some constants, or with all of them.
type restriction struct {
	x         expr.Expr
	family    types.ID
	op        string
	constants []expr.Expr
	// values are the constants encoded as keys, which compare as they do.
	values [][]byte
	isAll  bool
}

// familyOf returns the type that stands for all types whose values compare alike with those of t. It
// returns 0 if the keys of t do not compare as its values do.
func familyOf(t types.ID) types.ID {
	switch t {
	case types.Int2, types.Int4, types.Int8:
		return types.Int8
	case types.Text, types.Varchar:
		return types.Text
	case types.Bool, types.Float4, types.Float8, types.Numeric, types.Bpchar, types.Date, types.Timestamp, types.Timestamptz, types.UUID, types.Enum:
		return t
	default:
		return 0
	}
}

// withoutCasts removes the casts around e that change no value: those to a wider integer, and those
// between text and varchar without a length. The same goes for arrays of those.
func withoutCasts(e expr.Expr) expr.Expr {
	for {
		call, ok := e.(expr.Call)
		sig := function.ByID(call.Func)
		if !ok || sig == nil || sig.Kind != function.Cast || len(call.Args) != 1 {
			return e
		}
		from, to := call.Args[0].Type().ID.Elem(), call.T.ID.Elem()
		keepsText := familyOf(from) == types.Text && (to == types.Text || to == types.Varchar && call.T.Mod < 0)
		if !keepsText && (!IsInteger(from) || !IsInteger(to) || from > to) {
			return e
		}
		e = call.Args[0]
	}
}

// isSameValue reports whether two expressions are equal but for such casts.
func isSameValue(a, b expr.Expr) bool {
	a, b = withoutCasts(a), withoutCasts(b)
	x, isColumn := a.(expr.Column)
	y, isColumnToo := b.(expr.Column)
	return isColumn && isColumnToo && x.Index == y.Index || expr.Equal(a, b)
}

// overArray splits x op ANY (array) and x op ALL (array). op is nil for any other call.
func overArray(c expr.Call) (op *function.Signature, x, array expr.Expr, isAll bool) {
	sig := function.ByID(c.Func)
	if sig == nil || sig.Name != "fasti_any" && sig.Name != "fasti_all" {
		return nil, nil, nil, false
	}
	id, _ := c.Args[0].(expr.Const)
	return function.ByID(function.ID(id.Value.S)), c.Args[1], c.Args[2], sig.Name == "fasti_all"
}

// elementsOf returns the elements of an array that is a constant or a list of expressions, or nil.
func elementsOf(array expr.Expr) (elements []expr.Expr) {
	switch e := withoutCasts(array).(type) {
	case expr.Const:
		a, err := nested.OpenArray([]byte(e.Value.S))
		if e.Value.Null || err != nil || a.Len() > impliesMax {
			return nil
		}
		for i := range a.Len() {
			elements = append(elements, expr.Const{Value: a.Datum(i), T: types.Of(e.T.ID.Elem())})
		}
	case expr.Call:
		if sig := function.ByID(e.Func); sig != nil && sig.Name == "fasti_array" {
			return e.Args
		}
	}
	return elements
}

// restrictions reads a comparison with a constant, or with a list or an array of constants.
func restrictions(e expr.Expr) *restriction {
	var r restriction
	var list []expr.Expr
	var sig *function.Signature
	isNegated := false
	switch e := e.(type) {
	case expr.Column:
		return truthOf(e, true)
	case expr.Not:
		return truthOf(e.X, false)
	case expr.IsTruth:
		if !e.Not {
			return truthOf(e.X, e.Want)
		}
	case expr.Call:
		var array expr.Expr
		if sig, r.x, array, r.isAll = overArray(e); sig != nil {
			list = elementsOf(array)
		} else if len(e.Args) == 2 {
			sig, r.x, list = function.ByID(e.Func), e.Args[0], e.Args[1:]
		}
	case expr.In:
		sig, r.x, list, isNegated = function.ByID(e.Eq), e.X, e.List, e.Not
	}
	if sig == nil || sig.Routine != 0 || Commutator(sig.Name) == "" || len(list) == 0 || len(list) > impliesMax || expr.VolatilityOf(e) == function.Volatile {
		return nil
	}
	if r.op, r.family = sig.Name, familyOf(r.x.Type().ID); isNegated {
		r.op, r.isAll = "<>", true
	}
	// The operator of an array may convert both operands, as from bigint to double precision.
	if r.family == 0 || slices.ContainsFunc(sig.Args, func(t types.ID) bool { return t != types.Anyenum && familyOf(t) != r.family }) {
		return nil
	}
	for _, v := range list {
		c, ok := withoutCasts(v).(expr.Const)
		if !ok || c.Value.Null || familyOf(c.T.ID) != r.family {
			return nil
		}
		if r.constants = append(r.constants, c); r.family == types.Bpchar {
			c.Value = vector.StringDatum(strings.TrimRight(c.Value.S, " "))
		}
		r.values = append(r.values, keys.Append(nil, types.Of(r.family), c.Value))
	}
	return &r
}

// truthOf returns the restriction that a boolean column has a value, or nil for any other expression.
func truthOf(x expr.Expr, value bool) *restriction {
	if _, isColumn := x.(expr.Column); !isColumn {
		return nil
	}
	c := expr.Const{Value: vector.BoolDatum(value), T: expr.Bool}
	return &restriction{x: x, family: types.Bool, op: "=", constants: []expr.Expr{c}, values: [][]byte{keys.Append(nil, c.T, c.Value)}}
}

// restricts reports whether c implies p.
func restricts(c, p *restriction) bool {
	if c == nil || p == nil || c.family != p.family || !isSameValue(c.x, p.x) {
		return false
	}
	// impliesOne reports whether c implies the comparison of p with one of some values.
	impliesOne := func(values [][]byte) bool {
		suffices := func(v []byte) bool {
			return slices.ContainsFunc(values, func(w []byte) bool { return within(c.op, bytes.Compare(v, w), p.op) })
		}
		if c.isAll {
			return slices.ContainsFunc(c.values, suffices)
		}
		return !slices.ContainsFunc(c.values, func(v []byte) bool { return !suffices(v) })
	}
	if p.isAll {
		return !slices.ContainsFunc(p.values, func(w []byte) bool { return !impliesOne([][]byte{w}) })
	}
	return impliesOne(p.values)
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
