package bind

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// conjuncts appends the operands of nested ANDs to dst.
func conjuncts(dst []ast.Expr, e ast.Expr) []ast.Expr {
	if a, ok := e.(*ast.And); ok {
		for _, x := range a.Args {
			dst = conjuncts(dst, x)
		}
		return dst
	}
	return append(dst, e)
}

// filter applies a WHERE clause to n: conditions, then the tests with subqueries
// as joins.
func (b *Binder) filter(n logical.Node, where ast.Expr, sc *scope) (logical.Node, error) {
	if where == nil {
		return n, nil
	}
	var conds []expr.Expr
	var tests []ast.Expr
	var subs []attachment
	sc.scalars = &subs
	for _, c := range conjuncts(nil, where) {
		if isSubqueryTest(c) {
			tests = append(tests, c)
			continue
		}
		x, err := b.condition(c, sc, sc.clause.words())
		if err != nil {
			return nil, err
		}
		conds = logical.Conjuncts(conds, clean(x, sc.level))
	}
	if sc.clause == inWhere && len(subs) > 1 {
		row := n.Cols()
		unguardRepeats(subs, len(tests) > 0 || slices.ContainsFunc(conds, func(c expr.Expr) bool { return !ReadsAny(c, row) }))
	}
	var last []expr.Expr
	if len(tests) > 0 {
		conds, last = splitActing(conds, n.Cols())
	}
	first, conds := splitVolatileGuards(conds, subs)
	if len(first) > 0 {
		n = &logical.Filter{Input: n, Conds: first}
	}
	n, err := attach(n, subs, sc, nil)
	if err != nil {
		return nil, err
	}
	if len(conds) > 0 {
		n = &logical.Filter{Input: n, Conds: conds}
	}
	if n, err = b.subqueryTests(n, tests, sc, nil); err != nil || len(last) == 0 {
		return n, err
	}
	return &logical.Filter{Input: n, Conds: last}, nil
}

// isSubqueryTest reports whether e is [NOT] EXISTS, [NOT] IN (query) or the
// quantified form of one.
func isSubqueryTest(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Not:
		return isSubqueryTest(e.X)
	case *ast.Exists:
		return true
	case *ast.In:
		return e.Query != nil
	case *ast.Quantified:
		return e.Query != nil
	}
	return false
}

// subqueryTests puts a semi or anti join on n for each test. fix, unless it is nil, is applied to
// every expression over n's columns.
func (b *Binder) subqueryTests(n logical.Node, tests []ast.Expr, sc *scope, fix func(expr.Expr) (expr.Expr, error)) (logical.Node, error) {
	for _, t := range tests {
		not := false
		for {
			x, ok := t.(*ast.Not)
			if !ok {
				break
			}
			t, not = x.X, !not
		}
		var err error
		switch t := t.(type) {
		case *ast.Exists:
			n, err = b.exists(n, t, not, sc, fix)
		case *ast.In:
			n, err = b.inQuery(n, t.X, "=", false, not != t.Not, t.Query, sc, fix, t.Pos)
		case *ast.Quantified:
			if t.All && (t.Op == "<>" || t.Op == "!=") {
				n, err = b.inQuery(n, t.X, "=", false, !not, t.Query, sc, fix, t.Pos)
			} else {
				n, err = b.inQuery(n, t.X, t.Op, t.All, not, t.Query, sc, fix, t.Pos)
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return n, nil
}

// exists is a semi join, or with not an anti join, on the conditions that tie
// the subquery to n.
func (b *Binder) exists(n logical.Node, e *ast.Exists, not bool, sc *scope, fix func(expr.Expr) (expr.Expr, error)) (logical.Node, error) {
	r, err := b.subquery(e.Query, sc)
	if err != nil {
		return nil, err
	}
	kind := physical.Semi
	if not {
		kind = physical.Anti
	}
	sub := withoutSelectList(r.node)
	if logical.EffectOf(sub) != expr.Pure && len(logical.Free(sub)) == 0 {
		sub = firstRow(sub) // the join would read all rows
	}
	return testJoin(kind, n, sub, nil, sc, fix)
}

// testJoin joins n to a subquery that rows of it pass or fail. fix is the grouping
// check for what the subquery says of n; nil for none.
func testJoin(kind physical.JoinKind, n, sub logical.Node, on []expr.Expr, sc *scope, fix func(expr.Expr) (expr.Expr, error)) (logical.Node, error) {
	j := &logical.Join{Kind: kind, Left: n, Right: sub, On: on}
	if len(logical.Free(sub)) == 0 {
		return j, nil
	}
	if fix == nil {
		fix = func(e expr.Expr) (expr.Expr, error) { return clean(e, sc.level), nil }
	}
	var err error
	if j.Right, err = logical.MapExprs(sub, fix); err != nil {
		return nil, err
	}
	j.Lateral = true
	return j, nil
}

// inQuery is a test x op ANY|ALL (query), IN being = ANY: a semi join, or an anti
// join on what makes it fail. NOT IN is the anti join with SQL's rule for NULLs
// where that is one comparison.
func (b *Binder) inQuery(n logical.Node, x ast.Expr, op string, all, not bool, q ast.Query, sc *scope, fix func(expr.Expr) (expr.Expr, error), pos int) (logical.Node, error) {
	left := []ast.Expr{x}
	if row, ok := x.(*ast.Row); ok {
		left = row.Elems
	}
	var subs []attachment
	lsc := *sc
	lsc.scalars = &subs
	xs, err := b.bindAll(left, &lsc)
	if err != nil {
		return nil, err
	}
	r, err := b.subquery(q, sc)
	if err != nil {
		return nil, err
	}
	for i, x := range xs {
		if fix == nil {
			xs[i] = clean(x, sc.level)
		} else if xs[i], err = fix(x); err != nil {
			return nil, err
		}
	}
	test, err := b.compareRows(op, xs, r, pos)
	if err != nil {
		return nil, err
	}
	if n, err = attach(n, subs, sc, fix); err != nil {
		return nil, err
	}
	kind, on := physical.Semi, []expr.Expr{test}
	// A plain anti join decides a constant before it reads n.
	gates := expr.IsConstant(xs[0]) && logical.EffectOf(n) >= expr.Raises
	switch {
	case !all && !not:
		on = logical.Conjuncts(nil, test)
	case !all && op == "=" && len(xs) == 1 && len(logical.Free(r.node)) == 0 && !gates:
		kind = physical.AntiNull
	case !all:
		kind, on[0] = physical.Anti, expr.IsTruth{X: test, Not: true}
	case !not:
		kind, on[0] = physical.Anti, expr.IsTruth{X: test, Want: true, Not: true}
	default:
		on[0] = expr.IsTruth{X: test}
	}
	return testJoin(kind, n, r.node, on, sc, fix)
}
