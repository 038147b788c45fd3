package logical

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// True returns the constant TRUE.
func True() expr.Expr { return expr.Const{Value: vector.BoolDatum(true), T: expr.Bool} }

// Set is a set of column ids.
type Set map[int]struct{}

// Has reports whether id is in s.
func (s Set) Has(id int) bool { _, ok := s[id]; return ok }

// Add puts id into s.
func (s Set) Add(id int) { s[id] = struct{}{} }

// AddExpr puts the columns of e into s.
func (s Set) AddExpr(e expr.Expr) {
	expr.Walk(e, func(x expr.Expr) bool {
		if c, ok := x.(expr.Column); ok {
			s.Add(c.Index)
		}
		return true
	})
}

// Columns returns the ids that node n puts out.
func Columns(n Node) Set {
	var buffer [32]Col // the columns of a join need no allocation of their own
	var cols []Col
	if j, ok := n.(*Join); ok {
		cols = j.appendCols(buffer[:0])
	} else {
		cols = n.Cols()
	}
	s := make(Set, len(cols))
	for i := range cols {
		s.Add(cols[i].ID)
	}
	return s
}

// Covers reports whether e can be computed from the columns in s.
func (s Set) Covers(e expr.Expr) bool {
	ok, hasOperand := true, false
	expr.Walk(e, func(x expr.Expr) bool {
		if c, is := x.(expr.Column); is && !s.Has(c.Index) {
			ok = false
		}
		hasOperand = hasOperand || expr.IsOperand(x)
		return ok
	})
	return ok && (!hasOperand || !expr.HasUnboundOperand(e))
}

// Constant reports whether e can be computed without columns.
func Constant(e expr.Expr) bool { return Set(nil).Covers(e) }

// Exprs calls f with each expression of node n itself, not of its inputs.
func Exprs(n Node, f func(expr.Expr)) {
	all := func(list []expr.Expr) {
		for _, e := range list {
			f(e)
		}
	}
	opt := func(e expr.Expr) {
		if e != nil {
			f(e)
		}
	}
	switch n := n.(type) {
	case *Scan:
		all(n.Filter)
	case *Values:
		for _, r := range n.Rows {
			all(r)
		}
	case *ProjectSet:
		for _, c := range n.Calls {
			all(c.Args)
		}
	case *Filter:
		all(n.Conds)
	case *Project:
		all(n.Exprs)
	case *Aggregate:
		all(n.Keys)
		for _, a := range n.Aggs {
			all(a.Args)
			opt(a.Filter)
			all(a.Direct)
			for _, k := range a.Order {
				f(k.Expr)
			}
		}
	case *Window:
		n.exprs(f)
	case *GapFill:
		n.exprs(f)
	case *Join:
		all(n.On)
		for _, b := range n.Binds {
			f(b.Col.Ref())
		}
	case *Sort:
		for _, k := range n.Keys {
			f(k.Expr)
		}
	case *Append:
		for _, k := range n.Order {
			f(k.Expr)
		}
	case *Limit:
		opt(n.Count)
		opt(n.Offset)
		all(n.Ties)
	case *Precompute:
		all(n.Values)
	case *Chunked:
		all(n.Groups)
	case *Fetch:
		f(n.Locator.Ref())
	case *Lock:
		for _, r := range n.Rows {
			f(r.Locator)
		}
	case *DistinctOn:
		all(n.Keys)
	case *Insert:
		all(n.Returning)
	case *Upsert:
		all(n.Returning)
	case *Update:
		all(n.Returning)
	case *Delete:
		all(n.Returning)
	}
}

// Volatile reports whether some expression of n's tree may give another value
// each time.
func Volatile(n Node) bool {
	is := slices.ContainsFunc(foldSteps(n), isVolatile)
	if s, ok := n.(*ProjectSet); ok {
		for _, c := range s.Calls {
			is = is || c.Func != "" && expr.VolatilityOf(expr.Call{Func: c.Func}) == function.Volatile
		}
	}
	Exprs(n, func(e expr.Expr) { is = is || expr.VolatilityOf(e) == function.Volatile })
	for _, in := range n.Inputs() {
		is = is || Volatile(in)
	}
	return is
}

// Free returns the columns that n's tree uses and does not get from its inputs:
// those of the enclosing query when n is a correlated subquery, those of what
// stands before it when it is lateral.
func Free(n Node) Set {
	var buf [2]Node
	in := inputsIn(&buf, n)
	free := Set{}
	Exprs(n, free.AddExpr)
	if len(free) > 0 {
		sources := in
		if len(in) == 0 {
			sources = []Node{n} // a scan filters its own columns
		}
		for _, c := range sources {
			for _, col := range c.Cols() {
				delete(free, col.ID)
			}
		}
	}
	var left Set
	if j, ok := n.(*Join); ok && j.Lateral {
		left = Columns(j.Left)
	}
	for i, c := range in {
		for id := range Free(c) {
			if i == 0 || !left.Has(id) {
				free.Add(id)
			}
		}
	}
	return free
}

// Meets reports whether s and t have an id in common.
func (s Set) Meets(t Set) bool {
	for id := range s {
		if t.Has(id) {
			return true
		}
	}
	return false
}

// Foreseen reports whether the numbers of l are the same when a node below it computes them too.
func (l *Limit) Foreseen() bool {
	volatile := func(e expr.Expr) bool { return e != nil && expr.VolatilityOf(e) == function.Volatile }
	return !volatile(l.Count) && !volatile(l.Offset)
}

// IsOneRow reports whether n returns exactly one row, as a scalar subquery does.
func IsOneRow(n Node) bool {
	switch n := n.(type) {
	case *Project:
		return IsOneRow(n.Input)
	case *Aggregate:
		return len(n.Keys) == 0
	case *Values:
		return len(n.Rows) == 1
	case *Join:
		return n.Kind == physical.Inner && len(n.On) == 0 && !n.Lateral && IsOneRow(n.Left) && IsOneRow(n.Right)
	}
	_, ok := n.(*SingleRow)
	return ok
}

// IsAtMostOneRow is like IsOneRow, but also accepts such a row under a condition.
func IsAtMostOneRow(n Node) bool {
	switch n := n.(type) {
	case *Project:
		return IsAtMostOneRow(n.Input)
	case *Filter:
		return IsAtMostOneRow(n.Input)
	case *Join:
		return n.Kind == physical.Inner && !n.Lateral && IsAtMostOneRow(n.Left) && IsAtMostOneRow(n.Right)
	}
	return IsOneRow(n)
}
