package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// The binder turns subqueries into joins, which run before the expression around them. This file and
// expr_guard.go keep that from changing how often side effects happen.

// needsGuard reports whether the join with a subquery has to run it only for the rows that reach it.
func (a attachment) needsGuard(sc *scope) bool {
	if a.on != nil || harmless(a.node) {
		return false
	}
	effect := logical.EffectOf(a.node)
	if len(a.guards) == 0 {
		// A condition keeps its plain join, so that a scan can look the subquery's value up.
		return effect == expr.Acts && sc.clause != inWhere && sc.clause != inOn
	}
	return effect != expr.Pure || !a.of(nil, sc) || mayReturnTooMany(a.node)
}

// unguardRepeats takes the guards from those subqueries of a WHERE that repeat an earlier one. A scan then asks for their
// values before it reads a row. isGated says that another condition may refuse all rows at once, and so must come before
// a subquery that acts.
func unguardRepeats(subs []attachment, isGated bool) {
	for i, a := range subs {
		if a.repeats(subs[:i]) && (!isGated || logical.EffectOf(a.node) != expr.Acts) {
			subs[i].guards, subs[i].asked = nil, logical.Col{}
		}
	}
}

// splitVolatileGuards separates the volatile conditions of a WHERE that have to be tested before
// its subqueries are joined, because those may fail. No rule moves a volatile condition later.
//
// PostgreSQL tests the conditions with fewer calls first, and otherwise keeps their order. A clause
// with side effects is left alone: in "pg_try_advisory_lock(id) AND id = (SELECT …)", the subquery
// has to choose the row that is locked.
func splitVolatileGuards(conds []expr.Expr, subs []attachment) (first, rest []expr.Expr) {
	var values, failing []logical.Col
	for _, a := range subs {
		if values = append(values, a.node.Cols()...); logical.EffectOf(a.node) != expr.Pure || mayReturnTooMany(a.node) {
			failing = append(failing, a.node.Cols()...)
		}
	}
	if len(failing) == 0 || expr.EffectOf(conds...) >= expr.Raises {
		return nil, conds
	}
	for i, c := range conds {
		// Another condition may keep c from failing, so c must not overtake it.
		isFirst := expr.VolatilityOf(c) == function.Volatile && !ReadsAny(c, values) && (i == len(first) || expr.EffectOf(c) == expr.Pure)
		for k := 0; k < len(conds) && isFirst; k++ {
			if ReadsAny(conds[k], failing) {
				own, other := countCalls(c), countCalls(conds[k])
				isFirst = own < other || own == other && i < k
			}
		}
		if isFirst {
			first = append(first, c)
		} else {
			rest = append(rest, c)
		}
	}
	return first, rest
}

// splitActing separates the conditions of a WHERE that act on a row, such as pg_try_advisory_lock(id). They have to
// wait for its tests with subqueries, or they would act on rows that those exclude. A subquery may need a new setting.
func splitActing(conds []expr.Expr, row []logical.Col) (rest, acting []expr.Expr) {
	for _, c := range conds {
		if expr.EffectOf(c) == expr.Acts && ReadsAny(c, row) && !expr.Any(c, logical.IsSetConfig) {
			acting = append(acting, c)
		} else {
			rest = append(rest, c)
		}
	}
	return rest, acting
}

// countCalls returns the number of calls that e makes for each row.
func countCalls(e expr.Expr) (calls int) {
	expr.Walk(e, func(x expr.Expr) bool {
		if _, isCall := x.(expr.Call); isCall && !expr.IsConstant(x) {
			calls++
		}
		return true
	})
	return calls
}

// repeats reports whether a only takes a value from the single row that an earlier subquery has read without a guard.
// It then has nothing left to do or to fail at, and a scan can use its value as a bound.
func (a attachment) repeats(earlier []attachment) bool {
	source := sourceOfValue(a.node)
	return source != nil && slices.ContainsFunc(earlier, func(e attachment) bool {
		return len(e.guards) == 0 && hasSameRows(sourceOfValue(e.node), source)
	})
}

// sourceOfValue returns what n reads if it is a scalar subquery that only selects a column of that, or else nil.
func sourceOfValue(n logical.Node) logical.Node {
	single, ok := n.(*logical.SingleRow)
	if !ok || len(logical.Free(n)) > 0 {
		return nil
	}
	for n = single.Input; ; n = n.Inputs()[0] {
		p, ok := n.(*logical.Project)
		if !ok {
			return n
		}
		if slices.ContainsFunc(p.Exprs, func(e expr.Expr) bool { return !expr.IsTotal(e) || expr.VolatilityOf(e) == function.Volatile }) {
			return nil
		}
	}
}

// hasSameRows reports whether a and b read the same WITH query or stored table, under the same conditions.
func hasSameRows(a, b logical.Node) bool {
	switch a := a.(type) {
	case *logical.CTEScan:
		b, ok := b.(*logical.CTEScan)
		return ok && a.ID == b.ID
	case *logical.Scan:
		b, ok := b.(*logical.Scan)
		isPlain := func(s *logical.Scan) bool { return !s.Virtual && s.Sample == nil && len(s.Filter) == 0 }
		return ok && a.Table == b.Table && isPlain(a) && isPlain(b) && slices.Equal(a.Ordinals, b.Ordinals)
	case *logical.Filter:
		b, ok := b.(*logical.Filter)
		if !ok || !hasSameRows(a.Input, b.Input) {
			return false
		}
		ours, theirs := a.Input.Cols(), b.Input.Cols()
		return len(ours) == len(theirs) && slices.EqualFunc(a.Conds, b.Conds, func(x, y expr.Expr) bool {
			return expr.VolatilityOf(x) != function.Volatile && expr.Equal(byPosition(x, ours), byPosition(y, theirs))
		})
	}
	return false
}

// byPosition returns e with the positions of some columns in place of their IDs.
func byPosition(e expr.Expr, cols []logical.Col) expr.Expr {
	return expr.Rewrite(e, func(x expr.Expr) expr.Expr {
		if c, ok := x.(expr.Column); ok {
			c.Index = slices.IndexFunc(cols, func(col logical.Col) bool { return col.ID == c.Index })
			return c
		}
		return x
	})
}

// pinVolatile returns a column with the value of x, if x is volatile and decides whether a subquery
// in the later operands runs. Both the subquery's guard and the expression itself read that value,
// and x must be evaluated only once. Otherwise it returns x.
func (b *Binder) pinVolatile(x expr.Expr, sc *scope, later ...ast.Expr) expr.Expr {
	if x == nil || sc.scalars == nil || sc.clause == inOn || expr.VolatilityOf(x) != function.Volatile ||
		!slices.ContainsFunc(later, hasQuery) || ReadsAny(clean(x, sc.level), sc.lateColumns()) {
		return x
	}
	guards, all := sc.guards(), 0
	for g := sc.guard; g != nil; g = g.before {
		all++
	}
	if len(guards) < all {
		return x // the column would be computed for rows that do not reach x
	}
	col := b.col("operand", b.declared(x))
	if all > 0 {
		x = onlyIf(inOrder(guards), x)
	}
	*sc.scalars = append(*sc.scalars, attachment{
		node: &logical.Project{Input: oneRow(), Exprs: []expr.Expr{x}, Out: []logical.Col{col}}, perRow: true,
	})
	return col.Ref()
}

// pinSetConfig is pinVolatile for an item of a select list that calls set_config. The subqueries of the later
// items must see the new value.
func (b *Binder) pinSetConfig(x expr.Expr, sc *scope, later []ast.Target) expr.Expr {
	// A user's function may call it too. In a query with FROM, that is not worth an operator for each call.
	maySet := func(e expr.Expr) bool {
		call, ok := e.(expr.Call)
		return logical.IsSetConfig(e) || ok && len(sc.items) == 0 && call.Func.IsRoutine()
	}
	if !expr.Any(x, maySet) {
		return x
	}
	exprs := make([]ast.Expr, len(later))
	for i, t := range later {
		exprs[i] = t.Expr
	}
	return b.pinVolatile(x, sc, exprs...)
}

// runOnce turns an uncorrelated subquery that acts into a WITH query, for a caller that reads its rows
// again for each outer row. It returns other subqueries unchanged.
func (b *Binder) runOnce(r result) result {
	if logical.EffectOf(r.node) != expr.Acts || len(logical.Free(r.node)) > 0 || readsWork(r.node, nil) {
		return r
	}
	scan := b.scanTwice(r)[0]
	b.ctes[len(b.ctes)-1].fixed = true
	return scan
}

// withoutSelectList drops the select list of a simple query under EXISTS, as PostgreSQL does, if
// evaluating it could be noticed.
func withoutSelectList(n logical.Node) logical.Node {
	switch n := n.(type) {
	case *logical.Limit:
		if n.Offset == nil && len(n.Ties) == 0 {
			return logical.MapInputs(n, withoutSelectList)
		}
	case *logical.Project:
		switch n.Input.(type) {
		case *logical.Aggregate, *logical.Window, *logical.ProjectSet:
		default:
			if expr.EffectOf(n.Exprs...) == expr.Acts {
				return &logical.Project{Input: n.Input}
			}
		}
	}
	return n
}

func firstRow(n logical.Node) logical.Node {
	return &logical.Limit{Input: n, Count: expr.Const{Value: vector.IntDatum(1), T: types.Of(types.Int8)}}
}

// splitAtSort separates the subqueries of a select list that have to wait until ORDER BY and LIMIT
// have chosen the rows.
func splitAtSort(subs []attachment, targets []target, order []orderKey) (before, after []attachment) {
	if len(subs) == 0 {
		return nil, nil
	}
	keys := make([]expr.Expr, len(order))
	for i, o := range order {
		keys[i] = targets[o.target].e
	}
	for _, a := range subs {
		if a.on != nil { // a hash join loses the order of its rows when it spills
			keys = append(keys, a.node.Cols()[0].Ref())
		}
	}
	before, after = needed(subs, keys)
	if !slices.ContainsFunc(after, func(a attachment) bool { return logical.EffectOf(a.node) == expr.Acts }) {
		return subs, nil
	}
	return before, after
}

// failsForSomeRows reports whether it is unsafe to evaluate e for rows that the query does not need.
func failsForSomeRows(e expr.Expr) bool {
	return expr.EffectOf(e) != expr.Pure && !expr.IsConstant(e)
}
