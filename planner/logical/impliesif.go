package logical

import (
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// ImpliesIf is Implies for conditions with parameters. It returns a condition without columns which is true
// only if conds imply p, or nil if it finds none. For state = $1 and state <> 'done', that is $1 <> 'done'.
func ImpliesIf(conds []expr.Expr, p expr.Expr) expr.Expr {
	values := map[int]expr.Expr{}
	for _, cond := range conds {
		column, value, isArray := fixedBy(cond)
		if value == nil {
			continue
		}
		var test expr.Expr
		switch t := value.Type(); {
		case isArray:
			test = forAllElements(p, column, value)
		case IsInteger(t.ID) && IsInteger(column.T.ID) && t.ID != column.T.ID:
			test = forInteger(p, column, value)
		case keys.Lossless(t) && (t.ID == column.T.ID || IsText(t.ID) && IsText(column.T.ID)):
			// Equal values of other types can differ for p, as 1.0 and 1.00 do as text.
			values[column.Index] = value
		}
		if test != nil {
			return test
		}
	}
	if test := Substitute(p, values); expr.IsConstant(test) && expr.EffectOf(test) == expr.Pure {
		return test
	}
	return nil
}

// fixedBy splits column = value and column = ANY (value), if the value is known only when the statement runs.
func fixedBy(cond expr.Expr) (column expr.Column, value expr.Expr, isArray bool) {
	call, _ := cond.(expr.Call)
	op, x, value, isAll := overArray(call)
	if isArray = op != nil; !isArray && len(call.Args) == 2 {
		op, x, value = function.ByID(call.Func), call.Args[0], call.Args[1]
	}
	if op == nil || op.Name != "=" || isAll {
		return column, nil, false
	}
	column, isPlain := withoutCasts(x).(expr.Column)
	if _, isKnown := value.(expr.Const); !isPlain || isKnown || !expr.IsConstant(value) || expr.EffectOf(value) != expr.Pure {
		return column, nil, false
	}
	return column, value, isArray
}

// comparedWith returns the operator and the constants of p, if it compares a column with any of them.
func comparedWith(p expr.Expr, column expr.Column) (op string, list []expr.Expr) {
	r := restrictions(p)
	if r == nil || r.isAll || !isSameValue(r.x, column) {
		return "", nil
	}
	return r.op, r.constants
}

// forInteger returns p for a value of a column that has another integer type, or nil.
func forInteger(p expr.Expr, column expr.Column, value expr.Expr) expr.Expr {
	op, list := comparedWith(p, column)
	value, ok := CastTo(value, types.Int8)
	if !ok || list == nil {
		return nil
	}
	var or expr.Or
	for _, c := range list {
		c, _ = CastTo(c, types.Int8)
		or.Args = append(or.Args, expr.Call{Func: function.MakeID(op, []types.ID{types.Int8, types.Int8}, false), Args: []expr.Expr{value, c}, T: expr.Bool})
	}
	if len(or.Args) == 1 {
		return or.Args[0]
	}
	return or
}

// forAllElements returns a condition that p holds for every element of an array as the value of a column, or nil.
func forAllElements(p expr.Expr, column expr.Column, array expr.Expr) expr.Expr {
	op, list := comparedWith(p, column)
	element := array.Type()
	element.ID, element.Mod = element.ID.Elem(), -1
	if list == nil || familyOf(element.ID) != familyOf(column.T.ID) {
		return nil
	}
	for i, e := range list {
		c, _ := e.(expr.Const)
		// A constant can become an element of the array's type only if it fits.
		if IsInteger(element.ID) && element.ID < c.T.ID && int64(int16(c.Value.I)) != c.Value.I {
			return nil
		}
		c.T = element
		list[i] = c
	}
	if op == "=" {
		var all nested.Builder
		all.Reset(vector.KindOf(element))
		for _, e := range list {
			c, _ := e.(expr.Const)
			all.Append(c.Value)
		}
		allowed := expr.Const{Value: vector.StringDatum(string(all.AppendTo(nil, nested.Dim{Len: int32(len(list)), Lower: 1}))), T: array.Type()}
		return expr.Call{Func: "<@(anyarray,anyarray)", Args: []expr.Expr{array, allowed}, T: expr.Bool}
	}
	turned, err := function.Resolve(Commutator(op), []types.Type{element, element})
	if err != nil || len(list) > 1 {
		return nil
	}
	name := expr.Const{Value: vector.StringDatum(string(turned.ID)), T: types.Of(types.Text)}
	return expr.Call{Func: "fasti_all(text,any,any)", Args: []expr.Expr{name, list[0], array}, T: expr.Bool}
}
