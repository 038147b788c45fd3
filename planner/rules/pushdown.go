package rules

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// PushDown moves conditions towards the scans: through projections, below
// grouping where they speak of keys, to the side of a join that they speak of,
// and into the scans themselves. On the way conditions over both sides of an
// inner join become part of it, and an outer join whose empty rows a condition
// drops becomes an inner one.
func PushDown(root logical.Node) logical.Node { return push(root, nil) }

// push returns n with conds applied to its output.
func push(n logical.Node, conds []expr.Expr) logical.Node {
	switch n := n.(type) {
	case *logical.Filter:
		return push(n.Input, mergeConds(n.Conds, conds))
	case *logical.Scan:
		return pushScan(n, conds)
	case *logical.Project:
		return pushInlined(n, conds, n.Out, n.Exprs)
	case *logical.Aggregate:
		return pushInlined(n, conds, n.KeyCols, n.Keys)
	case *logical.Join:
		return pushJoin(n, conds)
	case *logical.Limit:
		if n.Barrier != nil {
			return pushBarrier(n, conds)
		}
	case *logical.Append:
		return pushAppend(n, conds)
	}
	// The other nodes that let conditions pass have one input, whose columns keep their IDs.
	below, above := passing(n, conds)
	return filter(logical.MapInputs(n, func(in logical.Node) logical.Node { return push(in, below) }), above)
}

// passing separates the conditions that may move below n from those that must stay above it.
func passing(n logical.Node, conds []expr.Expr) (below, above []expr.Expr) {
	for _, c := range conds {
		if logical.MayMoveBelow(n, c, logical.AsCondition) {
			below = append(below, c)
		} else {
			above = append(above, c)
		}
	}
	return below, above
}

// filter puts conds on n.
func filter(n logical.Node, conds []expr.Expr) logical.Node {
	if len(conds) == 0 {
		return n
	}
	return &logical.Filter{Input: n, Conds: conds}
}

// mergeConds returns first and then, without repeating.
func mergeConds(first, then []expr.Expr) []expr.Expr {
	if len(then) == 0 {
		return slices.Clone(first)
	}
	var out condList
	out.add(first...)
	out.add(then...)
	return out.conds
}

// split parts conditions by ok. Volatile ones are never ok: how often they are
// evaluated matters.
func split(conds []expr.Expr, ok func(expr.Expr) bool) (yes, no []expr.Expr) {
	for _, c := range conds {
		if ok(c) && expr.VolatilityOf(c) != function.Volatile {
			yes = append(yes, c)
		} else {
			no = append(no, c)
		}
	}
	return yes, no
}

// pushScan gives conditions to the scan. One that is never true leaves no rows.
func pushScan(n *logical.Scan, conds []expr.Expr) logical.Node {
	if len(conds) == 0 {
		return n
	}
	for _, c := range conds {
		if isNever(c) {
			return &logical.Values{Out: n.Out}
		}
	}
	c := *n
	below, above := passing(n, conds)
	c.Filter = mergeConds(n.Filter, below)
	return filter(&c, above)
}

// pushInlined pushes conditions below a node that computes cols, by replacing those with their
// definitions. A condition stays above if it would become volatile or grow too large.
func pushInlined(n logical.Node, conds []expr.Expr, cols []logical.Col, defs []expr.Expr) logical.Node {
	if len(conds) == 0 {
		return logical.MapInputs(n, PushDown)
	}
	var below, above []expr.Expr
	inliner := logical.NewInliner(cols, defs)
	for _, c := range conds {
		if logical.MayMoveBelow(n, c, logical.AsCondition) {
			if x, ok := inliner.InlineAll(c); ok {
				below = append(below, x)
				continue
			}
		}
		above = append(above, c)
	}
	return filter(logical.MapInputs(n, func(in logical.Node) logical.Node { return push(in, normalizeAll(below)) }), above)
}

// pushAppend pushes into every input under the input's own ids.
func pushAppend(n *logical.Append, conds []expr.Expr) logical.Node {
	below, above := passing(n, conds)
	c := *n
	c.All = make([]logical.Node, len(n.All))
	for i, in := range n.All {
		c.All[i] = push(in, each(below, renamer(n, i)))
	}
	return filter(&c, above)
}

// renamer returns a function that rewrites an expression over the columns of n to those of one of its branches.
func renamer(n *logical.Append, branch int) func(expr.Expr) expr.Expr {
	defs := make(map[int]expr.Expr, len(n.Out))
	for k, out := range n.Out {
		defs[out.ID] = expr.Column{Index: n.In[branch][k], T: out.T}
	}
	return func(e expr.Expr) expr.Expr { return logical.Substitute(e, defs) }
}

// pushJoin sends each condition to the side that it speaks of, as far as the
// kind of the join allows.
func pushJoin(n *logical.Join, conds []expr.Expr) logical.Node {
	left, right := logical.Columns(n.Left), logical.Columns(n.Right)
	c := *n
	c.Kind = simplify(n.Kind, conds, left, right)
	var toLeft, toRight, stay []expr.Expr
	on := n.On
	if n.Asof { // a right row less, and another one is the nearest
		toLeft, stay = passing(&c, conds)
		c.Left, c.Right = push(n.Left, toLeft), push(n.Right, nil)
		return filter(&c, stay)
	}
	switch c.Kind {
	case physical.Inner:
		all := mergeConds(on, conds)
		all, stay = split(all, func(expr.Expr) bool { return true })
		all, on = passing(&c, transfer(all))
		toLeft, toRight = split(all, left.Covers)
		toLeft, toRight = append(toLeft, impliedForSide(on, left)...), append(toRight, impliedForSide(on, right)...)
	case physical.Left:
		toLeft, stay = passing(&c, conds)
		toRight, on = split(on, func(e expr.Expr) bool { return right.Covers(e) && !logical.Constant(e) })
		toRight = append(toRight, transferTo(right, on, toLeft)...)
		toLeft = append(toLeft, impliedForSide(stay, columnsOfFirstLeaf(n.Left))...) // a subquery within an OR is such a join
	case physical.Right:
		toRight, stay = passing(&c, conds)
		toLeft, on = split(on, func(e expr.Expr) bool { return left.Covers(e) && !logical.Constant(e) })
		toLeft = append(toLeft, transferTo(left, on, toRight)...)
	case physical.Full:
		stay = conds
	case physical.Semi:
		toLeft, stay = passing(&c, conds)
		var more []expr.Expr
		on = transfer(mergeConds(on, toLeft))
		more, on = split(on, left.Covers)
		toLeft = mergeConds(toLeft, more)
		toRight, on = split(on, right.Covers)
		toRight = append(toRight, transferTo(right, on, condsOfFilters(n.Left))...)
	case physical.Anti:
		toLeft, stay = passing(&c, conds)
		toRight, on = split(on, func(e expr.Expr) bool { return right.Covers(e) && !logical.Constant(e) })
		toRight = append(toRight, transferTo(right, on, slices.Concat(toLeft, condsOfFilters(n.Left)))...)
	case physical.AntiNull:
		toLeft, stay = passing(&c, conds)
	}
	c.On = on
	// A row that cannot satisfy the join's condition is of no use, unless the join returns unmatched rows of its side.
	if c.Kind == physical.Inner || c.Kind == physical.Semi || c.Kind == physical.Right {
		c.Left = simplifyBelow(c.Left, on)
	}
	if c.Kind != physical.Right && c.Kind != physical.Full && c.Kind != physical.AntiNull {
		c.Right = simplifyBelow(c.Right, on)
	}
	c.Left, c.Right = push(c.Left, toLeft), push(c.Right, toRight)
	return filter(&c, stay)
}

// transferTo returns what the equalities among on make of conditions for the other side of an outer or anti
// join. The rows of side that fail them cannot be partners.
func transferTo(side logical.Set, on, other []expr.Expr) []expr.Expr {
	if len(other) == 0 {
		return nil
	}
	implied, _ := split(transfer(mergeConds(on, other)), func(e expr.Expr) bool { return side.Covers(e) && !logical.Constant(e) })
	return implied
}

// condsOfFilters returns the conditions with which n filters its rows at the top. The binder puts the rest of a
// WHERE clause there, below the joins of EXISTS and IN.
func condsOfFilters(n logical.Node) []expr.Expr {
	switch n := n.(type) {
	case *logical.Filter:
		return slices.Concat(n.Conds, condsOfFilters(n.Input))
	case *logical.Join:
		if n.Filters() {
			return condsOfFilters(n.Left)
		}
	}
	return nil
}

// simplifyBelow applies simplify to the joins that make up n, of whose rows only those that satisfy conds are used.
func simplifyBelow(n logical.Node, conds []expr.Expr) logical.Node {
	j, ok := n.(*logical.Join)
	if !ok || j.Asof || j.Lateral || len(conds) == 0 {
		return n
	}
	c := *j
	if j.Kind == physical.Left || j.Kind == physical.Right || j.Kind == physical.Full {
		c.Kind = simplify(j.Kind, conds, logical.Columns(j.Left), logical.Columns(j.Right))
	}
	// Dropping a row of the padded side would pad its partner. A condition that rejects NULL on that side has
	// changed the kind, so only the other sides are left to look at.
	if c.Kind != physical.Right && c.Kind != physical.Full {
		c.Left = simplifyBelow(j.Left, conds)
	}
	if c.Kind == physical.Inner || c.Kind == physical.Right {
		c.Right = simplifyBelow(j.Right, conds)
	}
	if c.Kind == j.Kind && c.Left == j.Left && c.Right == j.Right {
		return n
	}
	return &c
}

// simplify turns an outer join into a narrower one when a condition above drops
// the rows that it fills with NULLs.
func simplify(kind physical.JoinKind, conds []expr.Expr, left, right logical.Set) physical.JoinKind {
	rejects := func(side logical.Set) bool {
		return slices.ContainsFunc(conds, func(c expr.Expr) bool { return rejectsNull(c, side) })
	}
	if kind == physical.Full && rejects(left) {
		kind = physical.Left
	}
	switch {
	case kind == physical.Full && rejects(right):
		return physical.Right
	case kind == physical.Left && rejects(right), kind == physical.Right && rejects(left):
		return physical.Inner
	}
	return kind
}

// transfer adds what equalities between columns imply: from a = b and a > 5
// follows b > 5, which may prune shards of b's table. Only comparisons with
// constants are copied.
func transfer(conds []expr.Expr) []expr.Expr {
	var implied []expr.Expr
	for _, c := range conds {
		a, b, ok := equalColumns(c)
		if !ok {
			continue
		}
		for _, x := range conds {
			if !simpleComparison(x) {
				continue
			}
			for _, swap := range [2][2]expr.Column{{a, b}, {b, a}} {
				from, to := swap[0], swap[1]
				if one := (logical.Set{from.Index: {}}); one.Covers(x) {
					implied = append(implied, logical.Substitute(x, map[int]expr.Expr{from.Index: to}))
				}
			}
		}
	}
	return mergeConds(conds, implied)
}

// equalColumns recognises a = b over two columns of one type.
func equalColumns(e expr.Expr) (a, b expr.Column, ok bool) {
	c, ok := e.(expr.Call)
	if !ok || len(c.Args) != 2 {
		return a, b, false
	}
	sig := function.ByID(c.Func)
	a, aok := c.Args[0].(expr.Column)
	b, bok := c.Args[1].(expr.Column)
	return a, b, aok && bok && sig != nil && sig.Name == "=" && a.T.ID == b.T.ID
}

// simpleComparison reports whether e compares a column with a constant.
func simpleComparison(e expr.Expr) bool {
	c, ok := e.(expr.Call)
	if !ok || len(c.Args) != 2 {
		return false
	}
	sig := function.ByID(c.Func)
	_, col := c.Args[0].(expr.Column)
	return col && logical.Constant(c.Args[1]) && sig != nil && logical.Commutator(sig.Name) != ""
}
