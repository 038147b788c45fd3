package rules

import (
	"maps"
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// LateralsFirst moves a set-returning function or a lateral subquery below the joins with tables that it does not
// read, if the conditions above it speak of those tables:
//
//	FROM posts p, tags t, unnest(p.tag_ids) u WHERE t.id = u
//
// The binder applies it to all that precedes it in FROM, which would cross the two tables.
func LateralsFirst(root logical.Node) logical.Node { return lateralsFirst(root, nil) }

// lateralsFirst is LateralsFirst for a node to whose rows the conditions later are applied.
func lateralsFirst(n logical.Node, later []expr.Expr) logical.Node {
	switch n := n.(type) {
	case *logical.Filter:
		later = slices.Concat(later, n.Conds)
	case *logical.Join:
		later = slices.Concat(later, n.On)
	}
	below := logical.MapInputs(n, func(in logical.Node) logical.Node { return lateralsFirst(in, later) })
	if _, isFilter := n.(*logical.Filter); isFilter && below != n {
		return PushDown(below)
	}
	if len(later) == 0 {
		return below
	}
	if l, ok := asLateral(below); ok {
		return l.moveDown(later)
	}
	return below
}

// lateralStep is a node that adds columns to each row of its first input, and may repeat or drop that row.
type lateralStep struct {
	node logical.Node
	// uses has the columns of the input that the step reads, and adds those that it adds.
	uses, adds logical.Set
	mayFail    bool
}

func asLateral(n logical.Node) (l lateralStep, ok bool) {
	switch x := n.(type) {
	case *logical.ProjectSet:
		l = lateralStep{node: n, uses: logical.Set{}, adds: logical.Columns(&logical.Values{Out: x.Made()})}
		logical.Exprs(n, l.uses.AddExpr)
		l.mayFail = slices.ContainsFunc(x.Calls, func(c logical.SetCall) bool {
			sig := function.ByID(c.Func)
			return sig == nil || sig.Name != "unnest" || !expr.IsTotal(c.Args[0])
		})
	case *logical.Join:
		if !x.Lateral || x.Filters() || x.Guard.ID != 0 || x.PerRow || x.PerRange {
			return l, false
		}
		l = lateralStep{node: n, uses: logical.Set{}, adds: logical.Columns(x.Right), mayFail: true}
		for _, b := range x.Binds {
			l.uses.Add(b.Col.ID)
		}
		if x.Kind == physical.Left { // the conditions of an inner join can wait
			logical.Exprs(n, l.uses.AddExpr)
		}
	default:
		return l, false
	}
	return l, true
}

// moveDown returns the step over only those inputs of the joins below it that it needs, joined to the others.
func (l lateralStep) moveDown(later []expr.Expr) logical.Node {
	var leaves []logical.Node
	var conds []expr.Expr
	inputs := slices.Clone(l.node.Inputs())
	if collect(inputs[0], &leaves, &conds); len(leaves) == 1 {
		return l.node
	}
	first := leaves[0]
	needed, others := l.splitLeaves(leaves, conds, later)
	isAskedFor := func(leaf logical.Node) bool {
		return !logical.IsOneRow(leaf) && slices.ContainsFunc(expr.Columns(later...), logical.Columns(leaf).Has)
	}
	// A volatile function has to run once for each combination of rows.
	if len(needed) == 0 || !slices.ContainsFunc(others, isAskedFor) || logical.Volatile(l.node) || logical.EffectOf(l.node) == expr.Acts {
		return l.node
	}

	inputs[0] = crossJoin(needed)
	own, conds := split(conds, logical.Columns(inputs[0]).Covers)
	inputs[0] = filter(inputs[0], own)
	moved := l.node.With(inputs)
	if j, ok := moved.(*logical.Join); ok && j.Kind == physical.Inner {
		conds, j.On = append(conds, j.On...), nil
	}
	// OrderJoins keeps the order of the statement where it knows no better one.
	if needed[0] == first {
		return PushDown(filter(crossJoin(append([]logical.Node{moved}, others...)), conds))
	}
	return PushDown(filter(crossJoin(append(others, moved)), conds))
}

// splitLeaves separates the inputs that have to be joined before the step. Besides those that it reads, these are the
// ones that conds connect with them, because they may drop the rows for which the step would fail.
func (l lateralStep) splitLeaves(leaves []logical.Node, conds, later []expr.Expr) (needed, others []logical.Node) {
	columns := logical.Set{}
	connects := func(conds []expr.Expr, a, b logical.Set) bool {
		return slices.ContainsFunc(conds, func(c expr.Expr) bool {
			read := expr.Columns(c)
			return slices.ContainsFunc(read, a.Has) && slices.ContainsFunc(read, b.Has)
		})
	}
	isNeeded := func(leaf logical.Node) bool {
		own := logical.Columns(leaf)
		return own.Meets(l.uses) || connects(conds, own, columns) && (l.mayFail || !connects(later, own, l.adds))
	}
	others = slices.Clone(leaves)
	for i := slices.IndexFunc(others, isNeeded); i >= 0; i = slices.IndexFunc(others, isNeeded) {
		maps.Copy(columns, logical.Columns(others[i]))
		others = slices.Delete(others, i, i+1)
	}
	return slices.DeleteFunc(leaves, func(leaf logical.Node) bool { return slices.Contains(others, leaf) }), others
}

func crossJoin(inputs []logical.Node) logical.Node {
	n := inputs[0]
	for _, in := range inputs[1:] {
		n = &logical.Join{Kind: physical.Inner, Left: n, Right: in}
	}
	return n
}
