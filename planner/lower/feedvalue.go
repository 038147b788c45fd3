package lower

import (
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// feedValue lets the scan on the left of a join use the value of the scalar subquery on its right:
//
//	WHERE ts > (SELECT max(ts) FROM t) - interval '1 hour'
//	WHERE host = ANY (ARRAY(SELECT id FROM hosts WHERE …))
//
// The scan only reads less. The join still tests its conditions.
func feedValue(j *physical.Join, n *logical.Join, left, right rel) {
	if j.Feed != nil || n.Param == 0 || n.Kind != physical.Inner || !isOneRow(n.Right) {
		return
	}
	lcols, rcols := logical.Columns(n.Left), logical.Columns(n.Right)
	for _, cond := range n.On {
		call, ok := cond.(expr.Call)
		if !ok || len(call.Args) < 2 || expr.VolatilityOf(call) == function.Volatile {
			continue
		}
		// The operands are the last two arguments, because ANY has its operator before them.
		at, other := len(call.Args)-1, len(call.Args)-2
		if !rcols.Covers(call.Args[at]) {
			at, other = other, at
		}
		value := call.Args[at]
		column, ok := call.Args[other].(expr.Column)
		if !ok || !lcols.Has(column.Index) || !rcols.Covers(value) {
			continue
		}
		s, place := source(j.Left, left.pos[column.Index])
		if s == nil || s.Columns[place] < 0 {
			continue
		}
		param := expr.Param{N: n.Param, T: value.Type()}
		call.Args = slices.Clone(call.Args)
		call.Args[at] = param
		if s.Columns[place] == s.Table.Time && boundTime(s, call, at, param) || seekAny(s, s.Columns[place], column, call) {
			j.Feed = &physical.Feed{Key: physical.NoKey, Param: n.Param, Value: right.expr(value)}
			return
		}
	}
}

// boundTime gives s the bounds that follow if call compares its time with param, the argument at.
func boundTime(s *physical.Scan, call expr.Call, at int, param expr.Param) bool {
	t := s.Table.Columns[s.Table.Time].Type
	op := slices.Index([]string{"<", "<=", "=", ">=", ">"}, function.ByID(call.Func).Name)
	if op < 0 || !instants(t.ID) || param.T.ID != t.ID || s.ByKey() {
		return false
	}
	by := physical.BoundOp(op)
	if at == 0 {
		by = physical.Greater - by
	}
	// A join that cannot give the value leaves the parameter zero, so zero must not limit the scan.
	known := expr.Distinct{L: param, R: expr.Const{T: param.T}, Eq: function.MakeID("=", function.ByID(call.Func).Args, false)}
	bound := func(op physical.BoundOp, otherwise int64) {
		value := expr.Case{Whens: []expr.When{{Cond: known, Then: param}}, Else: expr.Const{Value: vector.IntDatum(otherwise), T: param.T}, T: param.T}
		s.Bounds = append(s.Bounds, physical.Bound{Op: op, Value: value})
	}
	if by >= physical.Equal {
		bound(physical.AtLeast, vector.TimeNegInfinity)
	}
	if by <= physical.Equal {
		bound(physical.AtMost, vector.TimeInfinity)
	}
	return true
}

// seekAny makes s seek the elements of the array if call is column = ANY (array), and the column,
// which has that ordinal, is the first of the table's order.
func seekAny(s *physical.Scan, ordinal int, column expr.Column, call expr.Call) bool {
	k := indexKey{column, column.T}
	cond, _, ok := k.call(call)
	if !ok || cond.Op != physical.KeyAny || !canSeek(s, ordinal) {
		return false
	}
	cond.Cond = -1
	s.Lead = &cond
	return true
}
