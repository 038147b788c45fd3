package logical

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file decides whether an expression may move below a node. Every rule and every path asks
// MayMoveBelow before it passes an expression down.

// Role says what becomes of an expression below a node.
type Role uint8

const (
	// AsCondition drops the rows for which the expression is not TRUE. SQL leaves the order of
	// conditions open, so a condition may fail for a row that another condition would have dropped.
	AsCondition Role = iota
	// AsSearch is a condition that only narrows the keys that a scan reads. It is never evaluated for a row.
	AsSearch
	// AsValue computes the expression early, for example as a sort key. It must not fail for a row
	// that the statement drops, nor show such a row to a user's function.
	AsValue
)

// Barrier marks a node that hides rows for row level security or for a security_barrier view.
type Barrier struct {
	// Own has the calls that the policies or the view make themselves. It is filled only in
	// builds that check their plans.
	Own map[CallSite]bool
	// IsPolicy says that only a table and its policies are below the barrier.
	IsPolicy bool
}

// CallSite names a call by its function and its position in the text that it was bound from.
type CallSite struct {
	Func function.ID
	Pos  int
}

// BarrierOf returns the barrier of n, or nil.
func BarrierOf(n Node) *Barrier {
	switch n := n.(type) {
	case *Limit:
		return n.Barrier
	case *Scan:
		return n.Barrier
	}
	return nil
}

// MayMoveBelow reports whether e, which reads the output of n, may be applied to the input from
// which its columns come. For a scan, that means applying it together with the scan's own conditions.
// The answer is false for nodes that this function does not know.
func MayMoveBelow(n Node, e expr.Expr, role Role) bool {
	if BarrierOf(n) != nil {
		if role != AsSearch {
			return IsHarmless(e)
		}
		// A scan ignores the errors of the values that it searches for, but a user's function could count its calls.
		if expr.EffectOf(e) >= expr.Raises {
			return false
		}
	}
	if _, isScan := n.(*Scan); isScan {
		return true
	}
	switch {
	case isVolatile(e): // it matters how often it is evaluated
		return false
	case role == AsValue:
		return keepsValues(n, e) || SuitsAllRows(n, e)
	}
	return commutes(n, e)
}

func isVolatile(e expr.Expr) bool { return expr.VolatilityOf(e) == function.Volatile }

// commutes reports whether n returns the same rows if a condition filters its input instead of its output.
func commutes(n Node, cond expr.Expr) bool {
	keepsWholeGroups := func(by Set) bool { return by.Covers(cond) && !TellsEqualsApart(cond) }
	switch n := n.(type) {
	case *Filter, *Project, *Append, *Lock, *Precompute:
		return true
	case *Choose:
		return n.On != nil
	case *Sort:
		return n.Limit < 0 && n.Count == nil
	case *Limit:
		return n.Barrier != nil
	case *ProjectSet:
		return Columns(n.Input).Covers(cond)
	case *Aggregate: // without keys, it returns a row even for an empty input
		return len(n.Keys) > 0 && keepsWholeGroups(Columns(&Values{Out: n.KeyCols}))
	case *DistinctOn:
		return keepsWholeGroups(plainColumns(n.Keys))
	case *Window:
		return !Constant(cond) && keepsWholeGroups(plainColumns(n.Partition))
	case *Join:
		return n.SideOf(cond) != nil
	}
	return false
}

// SideOf returns the input of n that has all columns of e. It returns nil if there is none, or if
// that input must stay complete. An outer join would put NULLs in the place of a missing row, and an
// ASOF join would take another row.
func (n *Join) SideOf(e expr.Expr) Node {
	switch {
	case n.Kind != physical.Right && n.Kind != physical.Full && Columns(n.Left).Covers(e):
		return n.Left
	case (n.Kind == physical.Inner || n.Kind == physical.Right) && !n.Asof && Columns(n.Right).Covers(e):
		return n.Right
	}
	return nil
}

func plainColumns(exprs []expr.Expr) Set {
	columns := Set{}
	for _, e := range exprs {
		if c, ok := e.(expr.Column); ok {
			columns.Add(c.Index)
		}
	}
	return columns
}

// keepsValues reports whether every value that e has in the input of n also occurs in its output.
func keepsValues(n Node, e expr.Expr) bool {
	switch n := n.(type) {
	case *Project, *Append, *Window, *Aggregate:
		return true
	case *Sort:
		return n.Limit < 0 && n.Count == nil
	case *Join:
		if n.Kind == physical.Inner {
			return len(n.On) == 0 && IsOneRow(n.Right) && n.SideOf(e) == n.Left
		}
		return !n.Filters() && n.SideOf(e) != nil
	}
	return false
}

// SuitsAllRows reports whether e may be evaluated for the rows that n drops: no row's values can make it fail, or
// are passed to a user's function. A part without columns may still fail, so this is too weak for hidden rows.
func SuitsAllRows(n Node, e expr.Expr) bool {
	suits := true
	expr.Walk(e, func(x expr.Expr) bool {
		call, ok := x.(expr.Call)
		if operator, _, _, _ := overArray(call); !ok || call.IsTotal() || operator != nil && operator.Total {
			return suits
		}
		// An index proves that its expression fails for no current row.
		suits = suits && (Constant(call) || expr.EffectOf(call) == expr.Pure && isIndexKey(n, Uncast(call)))
		return false
	})
	return suits
}

// operatorOf returns the signature of a call, or that of op for x op ANY (array).
func operatorOf(call expr.Call) *function.Signature {
	sig := function.ByID(call.Func)
	if sig == nil || sig.Name != "fasti_any" {
		return sig
	}
	id, _ := call.Args[0].(expr.Const)
	return function.ByID(function.ID(id.Value.S))
}

// isIndexKey reports whether e is the key of a complete index of the table from which its columns come.
func isIndexKey(n Node, e expr.Expr) bool {
	switch n := n.(type) {
	case *Scan:
		for i := range n.Table.Indexes {
			x := &n.Table.Indexes[i]
			if len(n.Derived) == 0 || x.State != schema.IndexReady || x.Predicate != "" {
				continue
			}
			places, _ := n.Table.Places(x)
			for _, place := range places {
				if at := place - len(n.Table.Columns); at >= 0 && at < len(n.Derived) && expr.Equal(n.Derived[at], e) {
					return true
				}
			}
		}
	case *Project:
		below, ok := NewInliner(n.Out, n.Exprs).InlineAll(e)
		return ok && isIndexKey(n.Input, below)
	case *Join:
		return isIndexKey(n.SideOf(e), e)
	case *Choose:
		return isIndexKey(n.Branches[0], e)
	case *Chunked:
		return isIndexKey(n.Input, e) || isIndexKey(n.Body, e)
	case *Filter, *Sort, *Limit, *Lock, *Append:
		return !slices.ContainsFunc(n.Inputs(), func(in Node) bool { return !isIndexKey(in, e) })
	}
	return false
}

// TellsEqualsApart reports whether e may have different results for rows that GROUP BY finds equal.
// For example, a cast to text tells the numerics 1 and 1.0 apart, and the citexts 'a' and 'A'.
func TellsEqualsApart(e expr.Expr) bool {
	isAmbiguous := func(x expr.Expr) bool {
		_, isColumn := x.(expr.Column)
		return isColumn && hasSeveralSpellings(x.Type().ID)
	}
	return expr.Any(e, func(x expr.Expr) bool {
		call, ok := x.(expr.Call)
		return ok && !respectsEquality(call) && slices.ContainsFunc(call.Args, func(arg expr.Expr) bool {
			return hasSeveralSpellings(arg.Type().ID) && expr.Any(arg, isAmbiguous)
		})
	})
}

// hasSeveralSpellings reports whether a type has values that are equal but not identical.
func hasSeveralSpellings(id types.ID) bool {
	if id.IsArray() {
		id = id.Elem()
	}
	return id == types.JSONB || id == types.NumRange || !keys.Lossless(types.Of(id))
}

// respectsEquality reports whether a call is known to return equal results for equal arguments.
func respectsEquality(call expr.Call) bool {
	sig := operatorOf(call)
	if sig == nil || sig.Routine != 0 {
		return false
	}
	result := call.Type().ID
	isNumber := IsInteger(result) || result == types.Numeric || result == types.Float4 || result == types.Float8
	switch sig.Name {
	case "=", "<>", "<", "<=", ">", ">=", "@>", "<@", "&&", "?", "->":
		return true
	case "+", "-", "*", "abs":
		return isNumber
	case "cast": // a character(n) loses its trailing blanks on the way to text
		return isNumber || sig.Args[0] == types.Bpchar && IsText(result)
	}
	return false
}
