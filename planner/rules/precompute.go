package rules

import (
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// maxGuards bounds the conditions that are repeated around one precomputed value.
const maxGuards = 8

// Precompute lets conditions such as ts > now() - $1 pass a security barrier, so that they can use indexes and
// prune shards. The subtraction can fail. Below the barrier, it would fail only if some hidden row had
// passed the other conditions, and so reveal that row.
//
// Precompute therefore takes such operands out of the conditions above barriers. It returns those that have one
// value for the whole statement. They must be computed before the plan is opened, as the parameters that follow
// o.Params. An operand that depends on the outer row of a subquery becomes a column of that row.
// The function advances o.Params and o.NextID, and must run before Apply.
func Precompute(root logical.Node, o *Options) (_ logical.Node, values []expr.Expr) {
	p := precomputer{Options: o}
	root = p.visit(root, nil)
	return root, p.values
}

type precomputer struct {
	*Options
	values []expr.Expr
}

// outerRow describes the innermost lateral join whose right side is being visited.
type outerRow struct {
	// columns has the left columns of this join and of the lateral joins around it.
	columns logical.Set
	// isGuarded says that the right side may never run, so that nothing in it may fail when the statement begins.
	isGuarded bool
	// added collects the columns that the left side has to compute.
	added logical.Project
}

func (p *precomputer) visit(n logical.Node, outer *outerRow) logical.Node {
	if !mayHideRows(n) {
		return n
	}
	switch n := n.(type) {
	case *logical.Filter:
		return &logical.Filter{Input: p.visit(n.Input, outer), Conds: p.conditions(n.Conds, outer)}
	case *logical.Join:
		j := *n
		j.Left = p.visit(n.Left, outer)
		if n.Guard.ID == 0 {
			j.On = p.conditions(n.On, outer)
		}
		if n.Lateral {
			p.lateral(&j, outer)
		} else {
			j.Right = p.visit(n.Right, outer)
		}
		return &j
	}
	return logical.MapInputs(n, func(in logical.Node) logical.Node { return p.visit(in, outer) })
}

// mayHideRows reports whether n has a barrier, or reads a WITH query, which may have one.
func mayHideRows(n logical.Node) bool {
	_, isQuery := n.(*logical.CTEScan)
	return isQuery || logical.BarrierOf(n) != nil || slices.ContainsFunc(n.Inputs(), mayHideRows)
}

// lateral visits the right side of j, and adds the values that it needs to the left side.
func (p *precomputer) lateral(j *logical.Join, around *outerRow) {
	isGuarded := j.Guard.ID != 0
	// A volatile subquery that reads no left column runs once. With such a column it would run for each row.
	if j.PerRange || isGuarded && logical.Volatile(j.Right) {
		return
	}
	row := &outerRow{columns: logical.Columns(j.Left), isGuarded: isGuarded}
	if around != nil {
		maps.Copy(row.columns, around.columns)
		row.isGuarded = isGuarded || around.isGuarded
	}
	if j.Right = p.visit(j.Right, row); row.added.Out == nil {
		return
	}
	if isGuarded {
		for i, e := range row.added.Exprs {
			row.added.Exprs[i] = nullIfAny([]expr.Expr{expr.IsTruth{X: j.On[0], Want: true, Not: true}}, e)
		}
	}
	j.Left = above(j.Left, &row.added)
}

// conditions rewrites those conjuncts that become harmless by it.
func (p *precomputer) conditions(conds []expr.Expr, outer *outerRow) (rewritten []expr.Expr) {
	if len(conds) == 0 {
		return nil
	}
	// A trial with placeholders comes first, so that nothing is computed for a condition that stays above the barrier.
	placeholder := func(e expr.Expr, _ []expr.Expr) expr.Expr { return expr.Const{T: e.Type()} }
	var skips []expr.Expr
	for _, c := range logical.Conjuncts(nil, logical.Conjunction(conds)) {
		if !logical.IsHarmless(c) && logical.IsHarmless(outer.replaceKnown(c, skips, placeholder)) {
			rewritten = append(rewritten, outer.replaceKnown(c, skips, func(e expr.Expr, skips []expr.Expr) expr.Expr {
				return p.compute(nullIfAny(skips, e), outer)
			}))
		} else {
			rewritten = append(rewritten, c)
		}
		if outer.knows(c) {
			skips = append(skips, expr.IsTruth{X: c, Want: true, Not: true})
		}
	}
	return rewritten
}

// knows reports whether e has one value for each outer row. o is nil outside lateral joins.
func (o *outerRow) knows(e expr.Expr) bool {
	var columns logical.Set
	if o != nil {
		columns = o.columns
	}
	return columns.Covers(e) && expr.VolatilityOf(e) != function.Volatile
}

// replaceKnown applies replace to the largest parts of e that are known and not harmless. If one of skips is true,
// the statement would not have evaluated e: in $1 = 'all' OR id = $1::int, the cast must not fail for 'all'.
func (o *outerRow) replaceKnown(e expr.Expr, skips []expr.Expr, replace func(e expr.Expr, skips []expr.Expr) expr.Expr) expr.Expr {
	switch {
	case len(skips) > maxGuards || logical.IsHarmless(e):
		return e
	case o.knows(e):
		return replace(e, skips)
	case !logical.IsHarmlessNode(e):
		return e
	}
	_, isAnd := e.(expr.And)
	_, isOr := e.(expr.Or)
	switch e.(type) {
	case expr.Case, expr.Coalesce: // a row decides which of their operands are evaluated
		return e
	}
	operands := slices.Clone(expr.Children(e))
	for i, x := range operands {
		if operands[i] = o.replaceKnown(x, skips, replace); (isAnd || isOr) && o.knows(x) {
			skips = append(slices.Clip(skips), expr.IsTruth{X: x, Want: isOr})
		}
	}
	return expr.WithChildren(e, operands)
}

// nullIfAny returns an expression that is NULL if one of skips is true, and otherwise evaluates e.
func nullIfAny(skips []expr.Expr, e expr.Expr) expr.Expr {
	if len(skips) == 0 {
		return e
	}
	guarded := expr.Case{Else: e, T: e.Type()}
	for _, skip := range skips {
		guarded.Whens = append(guarded.Whens, expr.When{Cond: skip, Then: expr.Const{Value: vector.NullDatum, T: guarded.T}})
	}
	return guarded
}

// compute returns the parameter or the outer column that has the value of e.
func (p *precomputer) compute(e expr.Expr, outer *outerRow) expr.Expr {
	if outer == nil || !outer.isGuarded && logical.Constant(e) {
		p.Params++
		p.values = append(p.values, e)
		return expr.Param{N: p.Params, T: e.Type()}
	}
	col := logical.Col{ID: p.NextID, Name: "operand", T: e.Type()}
	p.NextID++
	outer.added.Exprs, outer.added.Out = append(outer.added.Exprs, e), append(outer.added.Out, col)
	return col.Ref()
}
