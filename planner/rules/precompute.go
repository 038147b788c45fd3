package rules

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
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
// Precompute therefore takes such operands out of the conditions above barriers, and returns them. They must be
// computed before the plan is opened, as the parameters that follow o.Params. If one of them fails, a plan of
// the unchanged tree must run instead, which raises the error only if a visible row needs the value.
// The function advances o.Params, and must run before Apply.
func Precompute(root logical.Node, o *Options) (_ logical.Node, values []expr.Expr) {
	p := precomputer{Options: o}
	root = p.visit(root)
	return root, p.values
}

type precomputer struct {
	*Options
	values []expr.Expr
	// isLate says that the values are computed after the statement has changed its settings.
	isLate bool
}

func (p *precomputer) visit(n logical.Node) logical.Node {
	if !mayHideRows(n) {
		return n
	}
	switch n := n.(type) {
	case *logical.Filter:
		return &logical.Filter{Input: p.visit(n.Input), Conds: p.conditions(n.Conds)}
	case *logical.Join:
		j := *n
		// A guarded subquery may never run, so its functions must not be called when the statement begins.
		if j.Left = p.visit(n.Left); n.Guard.ID == 0 {
			if j.On = p.conditions(n.On); !n.PerRange {
				j.Right = p.visit(n.Right)
			}
		}
		return &j
	}
	return logical.MapInputs(n, p.visit)
}

// PrecomputePerRow is Precompute for the operands that depend on the outer row of a lateral join. It runs after
// Apply, which has turned the columns of that row into parameters, and adds logical.Precompute nodes.
func PrecomputePerRow(root logical.Node, o *Options) logical.Node {
	o.Params = max(o.Params, logical.LastBoundParam(root))
	return precomputePerRow(root, o, 0)
}

func precomputePerRow(n logical.Node, o *Options, nesting int) logical.Node {
	const maxNesting = 4 // each level doubles the plan below it
	if j, ok := n.(*logical.Join); ok && j.Lateral && !j.PerRange && nesting < maxNesting {
		p, first := precomputer{Options: o}, o.Params+1
		if right := p.passBarriers(j.Right); p.values != nil {
			both := &logical.Precompute{Input: right, Otherwise: j.Right, First: first, Values: p.values}
			return j.With([]logical.Node{precomputePerRow(j.Left, o, nesting), precomputePerRow(both, o, nesting+1)})
		}
	}
	return logical.MapInputs(n, func(in logical.Node) logical.Node { return precomputePerRow(in, o, nesting) })
}

// PrecomputeLate serves the operands that Precompute has left alone because they read a setting which the statement
// may change. They are computed when their scan opens, just as they would be without a barrier.
func PrecomputeLate(n logical.Node, o *Options) logical.Node {
	if _, isDone := n.(*logical.Precompute); isDone {
		return n
	}
	n = logical.MapInputs(n, func(in logical.Node) logical.Node { return PrecomputeLate(in, o) })
	f, ok := n.(*logical.Filter)
	if !ok || logical.BarrierOf(f.Input) == nil || !expr.Any(logical.Conjunction(f.Conds), logical.ReadsSetting) {
		return n
	}
	if changes, _ := logical.ChangesSettings(f); changes {
		return n
	}
	p, first := precomputer{Options: o, isLate: true}, o.Params+1
	conds := p.conditions(f.Conds)
	if p.values == nil {
		return n
	}
	return &logical.Precompute{Input: push(f.Input, conds), Otherwise: f, First: first, Values: p.values}
}

// passBarriers rewrites the conditions that PushDown has left just above a barrier, and pushes them again.
func (p *precomputer) passBarriers(n logical.Node) logical.Node {
	if j, ok := n.(*logical.Join); ok && j.Lateral { // the parameters of its right side have no values yet
		return j.With([]logical.Node{p.passBarriers(j.Left), j.Right})
	}
	n = logical.MapInputs(n, p.passBarriers)
	if f, ok := n.(*logical.Filter); ok && logical.BarrierOf(f.Input) != nil {
		before := len(p.values)
		if conds := p.conditions(f.Conds); len(p.values) > before {
			return push(f.Input, conds)
		}
	}
	return n
}

// mayHideRows reports whether n has a barrier, or reads a WITH query, which may have one.
func mayHideRows(n logical.Node) bool {
	_, isQuery := n.(*logical.CTEScan)
	return isQuery || logical.BarrierOf(n) != nil || slices.ContainsFunc(n.Inputs(), mayHideRows)
}

// conditions rewrites those conjuncts that become harmless by it.
func (p *precomputer) conditions(conds []expr.Expr) (rewritten []expr.Expr) {
	if len(conds) == 0 {
		return nil
	}
	// A trial with placeholders comes first, so that nothing is computed for a condition that stays above the barrier.
	placeholder := func(e expr.Expr, _ []expr.Expr) expr.Expr { return expr.Const{T: e.Type()} }
	// As in PostgreSQL, a condition without columns guards all others, wherever it stands.
	known, others := split(logical.Conjuncts(nil, logical.Conjunction(conds)), isKnown)
	isTooEarly := func(c expr.Expr) bool { return p.ChangesSettings && !p.isLate && expr.Any(c, logical.ReadsSetting) }
	var skips []expr.Expr
	for i, c := range slices.Concat(known, others) {
		if !logical.IsHarmless(c) && !isTooEarly(c) && logical.IsHarmless(replaceKnown(c, skips, placeholder)) {
			rewritten = append(rewritten, replaceKnown(c, skips, p.compute))
		} else {
			rewritten = append(rewritten, c)
		}
		if i < len(known) && !isTooEarly(c) {
			skips = append(skips, expr.IsTruth{X: c, Want: true, Not: true})
		}
	}
	return rewritten
}

// isKnown reports whether e has one value for all rows.
func isKnown(e expr.Expr) bool {
	return logical.Constant(e) && expr.VolatilityOf(e) != function.Volatile
}

// replaceKnown applies replace to the largest parts of e that are known and not harmless. If one of skips is true,
// the statement would not have evaluated e: in $1 = 'all' OR id = $1::int, the cast must not fail for 'all'.
func replaceKnown(e expr.Expr, skips []expr.Expr, replace func(e expr.Expr, skips []expr.Expr) expr.Expr) expr.Expr {
	switch {
	case len(skips) > maxGuards || logical.IsHarmless(e):
		return e
	case isKnown(e):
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
		if operands[i] = replaceKnown(x, skips, replace); (isAnd || isOr) && isKnown(x) {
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

// compute returns the parameter that has the value of e, or NULL if one of skips is true.
func (p *precomputer) compute(e expr.Expr, skips []expr.Expr) expr.Expr {
	p.Params++
	p.values = append(p.values, nullIfAny(skips, e))
	return expr.Param{N: p.Params, T: e.Type()}
}
