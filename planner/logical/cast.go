package logical

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// SameType brings two sides of a comparison to one type: that which both casts
// reach without loss, if there is one.
func SameType(l, r expr.Expr) (expr.Expr, expr.Expr, bool) {
	lt, rt := l.Type().ID, r.Type().ID
	if lt == rt || IsText(lt) && IsText(rt) {
		return l, r, true
	}
	common, ok := widest(lt, rt)
	if !ok {
		return nil, nil, false
	}
	l, lok := CastTo(l, common)
	r, rok := CastTo(r, common)
	return l, r, lok && rok
}

// IsText reports whether the values of a type compare as text does.
func IsText(t types.ID) bool { return t == types.Text || t == types.Varchar || t == types.Name }

// widest returns the wider of two types of one family.
func widest(a, b types.ID) (types.ID, bool) {
	for _, family := range [][]types.ID{
		{types.Int2, types.Int4, types.Int8},
		{types.Float4, types.Float8},
		{types.Date, types.Timestamp},
		{types.Timestamp, types.Timestamptz},
		{types.Date, types.Timestamptz},
	} {
		ia, ib := -1, -1
		for i, t := range family {
			if t == a {
				ia = i
			}
			if t == b {
				ib = i
			}
		}
		if ia >= 0 && ib >= 0 {
			return family[max(ia, ib)], true
		}
	}
	return 0, false
}

// CastTo casts e implicitly; a small integer constant is widened in place.
func CastTo(e expr.Expr, t types.ID) (expr.Expr, bool) {
	if e.Type().ID == t {
		return e, true
	}
	if c, ok := e.(expr.Const); ok && IsInteger(c.T.ID) && IsInteger(t) && c.T.ID < t {
		c.T = types.Of(t)
		return c, true
	}
	sig, ok := function.CastFor(e.Type().ID, t, function.Implicit)
	if !ok {
		return nil, false
	}
	return expr.Call{Func: sig.ID, Args: []expr.Expr{e}, T: types.Of(t)}, true
}

// IsInteger reports whether t is smallint, integer or bigint.
func IsInteger(t types.ID) bool { return t == types.Int2 || t == types.Int4 || t == types.Int8 }

// WidensInteger reports whether c casts an integer to a larger integer type.
func WidensInteger(c expr.Call) bool {
	sig := function.ByID(c.Func)
	return sig != nil && sig.Kind == function.Cast && IsInteger(sig.Args[0]) && IsInteger(c.T.ID) && sig.Args[0] < c.T.ID
}

// PlainValue returns the value of a constant or of a parameter, also if it is widened to a larger integer.
func PlainValue(e expr.Expr, params []vector.Datum) (_ vector.Datum, ok bool) {
	switch e := e.(type) {
	case expr.Const:
		return e.Value, true
	case expr.Param:
		if e.N >= 1 && e.N <= len(params) {
			return params[e.N-1], true
		}
	case expr.Call:
		if WidensInteger(e) {
			return PlainValue(e.Args[0], params)
		}
	}
	return vector.Datum{}, false
}
