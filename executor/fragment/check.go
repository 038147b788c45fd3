package fragment

import (
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// checkPlan checks a plan that was received: it must be a fragment with so many joins, it must only
// read, and it must refer only to columns that exist and to functions that need no session. The
// types of a function's arguments are not checked. Site.Serve reports an operator that panics
// because of them as an internal error.
func checkPlan(plan physical.Node, joins int) error {
	nodes := spine(plan)
	for i, n := range slices.Backward(nodes) {
		if !validPlace(plan, n) || !validNode(n) {
			return fmt.Errorf("%w: invalid %T at depth %d of a fragment", wire.ErrCorrupt, n, i)
		}
		if _, ok := n.(*physical.Join); ok {
			joins--
		}
	}
	if joins != 0 {
		return fmt.Errorf("%w: the joins and the right sides of a fragment differ in number", wire.ErrCorrupt)
	}
	return nil
}

// validPlace checks the nodes that may stand at only one place of a plan.
func validPlace(plan, n physical.Node) bool {
	pieces := physical.PiecesOf(plan)
	switch n := n.(type) {
	case *physical.Aggregate:
		return n == partialOf(plan) || pieces != nil && n == pieces.Input
	case *physical.Window:
		return pieces != nil // which allows only one
	case *physical.Pieces:
		return n == pieces
	}
	return true
}

// validNode checks a node whose first input is valid.
func validNode(n physical.Node) bool {
	if !validFields(n.Fields()) || !allExprs(n, validExpr) {
		return false
	}
	switch n := n.(type) {
	case *physical.Scan:
		return validScan(n)
	case *physical.Project:
		return slices.EqualFunc(n.Exprs, n.Out, func(e expr.Expr, f physical.Field) bool { return sameKind(e.Type(), f.Type) })
	case *physical.Join:
		return validJoin(n)
	case *physical.Aggregate:
		return n.Mode == physical.Partial && splittable(n)
	case *physical.Sort:
		return len(n.Keys) > 0 && n.Presorted >= 0 && n.Presorted <= len(n.Keys)
	case *physical.Window:
		return portableWindow(n) && slices.EqualFunc(n.Calls, n.Out, func(c physical.WindowCall, f physical.Field) bool { return sameKind(c.T, f.Type) })
	case *physical.Pieces:
		_, sort, scan := n.Parts()
		return scan != nil && sort.Limit < 0 && sort.Count == nil && n.Behind >= 0 && n.Ahead >= 0
	}
	return true
}

func validScan(s *physical.Scan) bool {
	t := s.Table
	columns := slices.EqualFunc(s.Columns, s.Out, func(ordinal int, f physical.Field) bool {
		if ordinal == physical.LocatorColumn {
			return vector.KindOf(f.Type) == vector.Bytes
		}
		return ordinal >= 0 && ordinal < len(t.Columns) && sameKind(t.Columns[ordinal].Type, f.Type)
	})
	return columns && validPath(s) &&
		allBelow(slices.Concat(s.Unread, s.Decimals, s.Runs, s.FirstOf), len(s.Out)) && allBelow(s.Implied, len(s.Filter)) &&
		(s.BucketLimit == nil || s.BucketLimit.Count > 0) &&
		(len(s.FirstOf) == 0 && s.BucketLimit == nil || t.Sliced() && slices.Contains(s.Columns, t.Time)) &&
		(s.SeriesLimit == nil || t.Searched() && slices.Contains(s.Columns, t.SortedBy()[0])) &&
		(s.Sample == nil || slices.Contains(s.Columns, physical.LocatorColumn)) &&
		(len(s.Bounds) == 0 && len(s.Times) == 0 && len(s.Coarse) == 0 || t.Sliced())
}

// validPath checks that the conditions of a path have their values, and name columns that the keys have.
func validPath(s *physical.Scan) bool {
	t, x := s.Table, s.Table.Index(s.Index)
	if s.Lead != nil && !t.Searched() || x == nil && (s.Index != 0 || len(s.IndexSpans)+len(s.EntryConds) > 0) || s.Exact && !s.ReadsOneKey() {
		return false
	}
	isValid := true
	s.Conds(func(c *physical.KeyCond) {
		isNullTest := c.Op == physical.KeyNull || c.Op == physical.KeyNotNull
		isValid = isValid && (len(c.Values) > 0 || (isNullTest || c.Op == physical.KeyEach) && !c.IsFed)
	})
	within := func(spans []physical.Span, columns int) bool {
		return !slices.ContainsFunc(slices.Concat(spans...), func(c physical.KeyCond) bool { return c.Key < 0 || c.Key >= columns })
	}
	return isValid && within(s.KeySpans, len(t.Key)) &&
		(x == nil || within(s.IndexSpans, len(x.Keys)) && within([]physical.Span{s.EntryConds}, len(x.Keys)+min(1, len(t.Key))))
}

func validJoin(j *physical.Join) bool {
	right, ok := j.Right.(*physical.Input)
	if !ok || !validFields(right.Out) || !joinsRowwise(j) || j.Feed != nil || j.Only != physical.AllRows {
		return false
	}
	mismatched := func(x physical.Inequality) bool {
		return x.Left == nil || x.Right == nil || !sameKind(x.Left.Type(), x.Right.Type())
	}
	if len(j.Inequalities) > physical.MaxInequalities || slices.ContainsFunc(j.Inequalities, mismatched) {
		return false
	}
	out := j.Left.Fields()
	if j.Kind < physical.Semi {
		out = slices.Concat(out, right.Out)
	}
	return slices.EqualFunc(out, j.Out, func(a, b physical.Field) bool { return sameKind(a.Type, b.Type) }) &&
		slices.EqualFunc(j.LeftKeys, j.RightKeys, func(a, b expr.Expr) bool { return sameKind(a.Type(), b.Type()) }) &&
		(j.Asof == physical.NotAsof || j.LeftTime != nil && j.RightTime != nil)
}

func validExpr(e expr.Expr, in []physical.Field) bool {
	return !expr.Any(e, func(x expr.Expr) bool {
		switch x := x.(type) {
		case expr.Column:
			return x.Index < 0 || x.Index >= len(in) || !sameKind(x.T, in[x.Index].Type)
		case expr.Param:
			return x.N < 1
		}
		return !portableNode(x)
	})
}

func validFields(fields []physical.Field) bool {
	return !slices.ContainsFunc(fields, func(f physical.Field) bool { return !sameKind(f.Type, f.Type) })
}

// sameKind reports whether both types have values, and store them alike.
func sameKind(a, b types.Type) bool {
	x, okA := vector.LookupKind(a.ID)
	y, okB := vector.LookupKind(b.ID)
	return okA && okB && x == y
}

// allBelow reports whether all positions are valid in a list of length n.
func allBelow(positions []int, n int) bool {
	return !slices.ContainsFunc(positions, func(i int) bool { return i < 0 || i >= n })
}
