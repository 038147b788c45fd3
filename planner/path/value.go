package path

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file plans the joins that give a statement the value of a scalar subquery.

func joinsValue(n *logical.Join) bool {
	return n.Kind == physical.Inner && !n.Lateral && !n.Asof && logical.IsAtMostOneRow(n.Right)
}

// withValue plans an inner join with the single row of a scalar subquery. It keeps the order of its left
// side, whose scans can use the subquery's value like a parameter.
func (c *chooser) withValue(n *logical.Join, g goal) plan {
	alone := n
	n = c.joinValuesFirst(n)
	g = g.withKeys(keysOver(g.keys, logical.Columns(n.Left)))
	hasOr := slices.ContainsFunc(n.On, func(cond expr.Expr) bool { _, is := cond.(expr.Or); return is })
	// A value that bounds an index comes before the scan in PostgreSQL too, even if its subquery locks rows. But a
	// disjunction is no reason to run such a subquery before conditions with side effects.
	hasList := slices.ContainsFunc(n.On, func(cond expr.Expr) bool { _, is := cond.(expr.In); return is })
	if (hasOr || hasList || n != alone) && !c.isInert(n.Right) && c.mayRunFirst(n.Right) && !c.isRepeatable(n.Left) {
		return c.feedingValue(alone, g, nil)
	}
	if !hasOr && slices.ContainsFunc(n.On, isAny) && g.isLimited() && len(g.keys) > 0 && isLinear(n.Left) && !c.isComparingValues && c.mayTry() {
		c.isComparingValues = true
		fed := c.feedingValue(n, g, n.On)
		p, ok := c.mergingValue(n, g, c.elements(n.Right))
		c.isComparingValues = false
		if ok && p.cost < c.total(fed, n, g) {
			return p
		}
		return fed
	}
	// Only a scan that has a disjunction in its filter can use a key or a time bound for each arm.
	if c.isComparingValues || !hasOr || !c.mayTry() {
		return c.feedingValue(n, g, n.On)
	}
	c.isComparingValues = true
	fed := c.feedingValue(n, g, n.On)
	p, ok := c.bindingValue(n, g)
	c.isComparingValues = false
	isNarrower := fed.rows.Likely == 0 && (p.rows.Likely > 0 || p.rows.IsDoubtful() && !fed.rows.IsDoubtful())
	if ok && (c.total(p, n, g) < c.total(fed, n, g)/2 || isNarrower && p.keys >= fed.keys) {
		return p
	}
	return fed
}

// feedingValue is withValue by a hash join with a Feed, whose left side can run in parallel with the operators above.
// on has the conditions that may bound its scans. If none does, the join waits for a left row.
func (c *chooser) feedingValue(n *logical.Join, g goal, on []expr.Expr) plan {
	left, f := c.probe(on, n.Right, n.Left, 1)
	if g.isLimited() && left == n.Left {
		g = g.scaled(c.rows(n.Left) / c.rows(n))
	}
	a := c.plan(left, g)
	if a.slices { // a join does not keep the windows of a scan apart
		a = c.sorted(a, left, g)
	}
	j := *n
	j.Feed = f.take(&a)
	b := c.whole(n.Right)
	j.Left, j.Right = a.node, b.node
	p := combined(&j, 0, a, b)
	p.keys, p.rows.Likely = a.keys, a.rows.Likely
	return p
}

// bindingValue is withValue by a nested loop of one round, which makes the values ordinary parameters.
func (c *chooser) bindingValue(n *logical.Join, g goal) (_ plan, ok bool) {
	if !c.mayRunFirst(n.Right) {
		return plan{}, false
	}
	j, ok := c.parametrized(sides{physical.Inner, n.Right, n.Left, n.On})
	if !ok {
		return plan{}, false
	}
	value, rows := c.whole(n.Right), c.plan(j.Right, g)
	if rows.slices { // a join does not keep the windows of a scan apart
		rows = c.sorted(rows, j.Right, g)
	}
	j.Left, j.Right, j.IsLimited = value.node, rows.node, g.isLimited()
	p := combined(j, loopCost, value, rows)
	p.keys, p.rows.Likely = rows.keys, rows.rows.Likely
	return p, true
}

// maxMergedValues bounds the table from which a scan takes the values whose ranges it merges. Each costs a seek
// in every shard, and a condition may keep many more of them than expected.
const maxMergedValues = 4096

// anyFunc is the function of "x op ANY (array)". Its first argument names the operator.
const anyFunc = "fasti_any(text,any,any)"

func isAny(e expr.Expr) bool {
	call, ok := e.(expr.Call)
	return ok && call.Func == anyFunc
}

// mergedMembers plans "x IN (SELECT …)" for the first rows in an order. It collects a short subquery in an array,
// so that a scan can merge the ranges of its values, as it does for a list of constants.
func (c *chooser) mergedMembers(n *logical.Join, g goal) (_ plan, ok bool) {
	if n.Kind != physical.Semi || len(n.On) != 1 || !isEquality(n.On[0]) || !g.isLimited() || len(g.keys) == 0 || !isLinear(n.Left) {
		return plan{}, false
	}
	args := n.On[0].(expr.Call).Args //nolint:errcheck // isEquality has checked the type
	x, member := args[0], args[1]
	if !logical.Columns(n.Left).Covers(x) {
		x, member = member, x
	}
	_, isColumn := x.(expr.Column)
	_, isMemberColumn := member.(expr.Column)
	a, b := x.Type(), member.Type()
	isPlain := logical.IsInteger(a.ID) && logical.IsInteger(b.ID) || a.ID == b.ID && (a.ID == types.Text || a.ID == types.UUID)
	if !isColumn || !isMemberColumn || !isPlain || !logical.Columns(n.Left).Covers(x) || !logical.Columns(n.Right).Covers(member) || !c.mayTry() {
		return plan{}, false
	}
	collect, err := function.Resolve("array_agg", []types.Type{b})
	equal := function.Operator("=", a.ID, b.ID)
	if err != nil || equal == nil {
		return plan{}, false
	}
	array := logical.Col{ID: c.NextID, Name: "members", T: types.Of(b.ID).Array()}
	c.NextID++
	members := &logical.Aggregate{Input: n.Right, Aggs: []logical.Agg{{Func: collect.ID, Args: []expr.Expr{member}, T: array.T}}, AggCols: []logical.Col{array}}
	operator := expr.Const{Value: vector.StringDatum(string(equal.ID)), T: types.Of(types.Text)}
	test := expr.Call{Func: anyFunc, Args: []expr.Expr{operator, x, array.Ref()}, T: types.Of(types.Bool)}
	return c.mergingValue(&logical.Join{Kind: physical.Inner, Left: n.Left, Right: members, On: []expr.Expr{test}}, g, c.elements(members))
}

// elements returns how many rows a scalar subquery collects, or +Inf unless those come from a small table.
func (c *chooser) elements(n logical.Node) float64 {
	switch n := n.(type) {
	case *logical.Project:
		return c.elements(n.Input)
	case *logical.Aggregate:
		mayBeMany := func(leaf logical.Node) bool {
			s, ok := leaf.(*logical.Scan)
			return !ok || s.Virtual || c.Tables.TableRows(s.Table) > maxMergedValues
		}
		if isLinear(n) && !reads(n, mayBeMany) {
			return c.rows(n.Input)
		}
	}
	return math.Inf(1)
}

// mergingValue is bindingValue for an array of so many elements. ok is false unless a scan merges their ranges in the goal's order.
func (c *chooser) mergingValue(n *logical.Join, g goal, elements float64) (_ plan, ok bool) {
	if elements > maxMergedValues {
		return plan{}, false
	}
	p, ok := c.bindingValue(n, g)
	if !ok || p.keys == 0 || !isLoopOfSeeks(p.node) {
		return plan{}, false
	}
	scan, _ := drivingScan(p.node.Inputs()[1])
	p.cost += margin * elements * float64(scan.Table.Partitions) * seekCost
	return p, scan.Path.Order.Skip > 0
}

// mayRunFirst reports whether a scalar subquery may run before the rows that need its value are read. A WITH query
// runs only once, so it may even lock rows.
func (c *chooser) mayRunFirst(n logical.Node) bool {
	if c.isRepeatable(n) {
		return true
	}
	switch n.(type) {
	case *logical.CTEScan:
		return !c.ChangesSettings
	case *logical.Project, *logical.SingleRow, *logical.Join:
		isPlain := true
		logical.Exprs(n, func(e expr.Expr) { isPlain = isPlain && !c.isUnrepeatable(e) })
		return isPlain && !slices.ContainsFunc(n.Inputs(), func(in logical.Node) bool { return !c.mayRunFirst(in) })
	}
	return false
}

// joinValuesFirst combines the rows of several scalar subqueries into one, if a condition needs them together, as
// in "id IN ((SELECT …), (SELECT …))". One Feed can then give the scan all values of that condition.
func (c *chooser) joinValuesFirst(n *logical.Join) *logical.Join {
	for {
		below, isJoin := n.Left.(*logical.Join)
		if !isJoin || !joinsValue(below) || !c.mayRunFirst(below.Right) || !c.mayRunFirst(n.Right) ||
			!slices.ContainsFunc(expr.Columns(n.On...), logical.Columns(below.Right).Has) {
			return n
		}
		if expr.EffectOf(n.On...) != expr.Pure { // a condition of the lower join may keep it from failing
			return n
		}
		// The lower join may have a weaker copy of the condition. The spans are narrowest if the original comes first.
		values := &logical.Join{Kind: physical.Inner, Left: below.Right, Right: n.Right}
		n = &logical.Join{Kind: physical.Inner, Left: below.Left, Right: values, On: slices.Concat(n.On, below.On)}
	}
}
