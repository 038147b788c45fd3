package rules

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// OrderJoins chooses the order of inner joins, and which side of a join is built.
//
// It is greedy: of the pairs of inputs that an equality connects, it joins the one with the fewest
// estimated rows, and the result takes their place. A cross product comes only when no condition
// connects any two inputs. The order in the statement decides between equal estimates.
func OrderJoins(n logical.Node, tables estimate.Source) logical.Node {
	o := &joinOrder{est: newEstimator(tables)}
	return o.visit(n)
}

type joinOrder struct{ est estimator }

func (o *joinOrder) visit(n logical.Node) logical.Node {
	if j, ok := n.(*logical.Join); ok && j.Kind == physical.Inner && !j.Lateral && !j.Asof {
		var leaves []logical.Node
		var conds []expr.Expr
		collect(j, &leaves, &conds)
		for i := range leaves {
			leaves[i] = o.visit(leaves[i])
		}
		return o.order(leaves, conds)
	}
	n = logical.MapInputs(n, o.visit)
	// A left join whose right side is much larger builds the left one instead.
	if j, ok := n.(*logical.Join); ok && j.Kind == physical.Left && !j.Lateral && !j.Asof && o.est.of(j.Right) > 2*o.est.of(j.Left) && !readsCatalogOnly(j) {
		return &logical.Join{Kind: physical.Right, Left: j.Right, Right: j.Left, On: j.On}
	}
	if j, ok := n.(*logical.Join); ok && o.shouldBuildLeft(j) {
		reversed := *j
		reversed.BuildLeft = true
		return &reversed
	}
	return n
}

// cheapBuildRows is the size up to which a subquery is built whatever the other side seems to have.
const cheapBuildRows = 1000

// shouldBuildLeft reports whether j is a semi or anti join whose subquery is much larger than its left side.
func (o *joinOrder) shouldBuildLeft(j *logical.Join) bool {
	if j.Kind != physical.Semi && j.Kind != physical.Anti || j.Lateral {
		return false
	}
	if o.est.of(j.Right) <= max(cheapBuildRows, streamBias*o.est.of(j.Left)) || readsCatalogOnly(j.Right) {
		return false
	}
	// Without other conditions, the usual join keeps only the subquery's distinct keys.
	on := estimate.SplitCondition(j.On, logical.Columns(j.Left), logical.Columns(j.Right))
	// The usual join also searches by inequalities and stops at a row's first partner, which saves more.
	if len(on.LeftKeys) == 0 || on.Inequalities > 0 || on.Others == 0 && o.est.Of(j.Right).Groups(on.RightKeys) <= o.est.of(j.Left) {
		return false
	}
	// All left rows are read before the first result, which a LIMIT must not be able to notice.
	return logical.EffectOf(j) == expr.Pure && !logical.Volatile(j) && hasKnownEnd(j.Left)
}

// hasKnownEnd reports whether all rows of n come from tables and lists of values. A recursion or a
// set-returning function may rely on a LIMIT to stop it.
func hasKnownEnd(n logical.Node) bool {
	switch n.(type) {
	case *logical.Recursive, *logical.CTEScan, *logical.ProjectSet, *logical.Input:
		return false
	}
	return !slices.ContainsFunc(n.Inputs(), func(in logical.Node) bool { return !hasKnownEnd(in) })
}

// readsCatalogOnly reports whether system tables are the only source of rows of the nodes.
//
// A join of system tables streams the table that was written first, so that its order survives.
// Tools such as GORM list a table's columns without ORDER BY and expect them in table order.
// System tables are small and have no row counts, so no better choice is lost.
func readsCatalogOnly(nodes ...logical.Node) bool {
	for _, n := range nodes {
		switch n := n.(type) {
		case *logical.Scan:
			if !n.Virtual {
				return false
			}
		default:
			if in := n.Inputs(); len(in) == 0 || !readsCatalogOnly(in...) {
				return false
			}
		}
	}
	return true
}

// collect lists the inputs and the conditions of nested inner joins.
func collect(n logical.Node, leaves *[]logical.Node, conds *[]expr.Expr) {
	j, ok := n.(*logical.Join)
	if !ok || j.Kind != physical.Inner || j.Lateral || j.Asof {
		*leaves = append(*leaves, n)
		return
	}
	collect(j.Left, leaves, conds)
	collect(j.Right, leaves, conds)
	*conds = append(*conds, j.On...)
}

// joinInput is a leaf, or the join of several leaves.
type joinInput struct {
	node    logical.Node
	columns logical.Set
	// streamed is the estimated size of the leaf whose rows stream through node.
	streamed float64
}

// joinStep is a candidate for the next join. It names two inputs by position, a < b.
type joinStep struct {
	a, b int
	tie  tie
	rows float64
}

// tie says how two inputs are connected. Lower values are joined first.
type tie uint8

const (
	byKey       tie = iota // an equality, or any condition if one input is a single row
	byCondition            // any other condition
	unconnected
)

func (o *joinOrder) order(leaves []logical.Node, conds []expr.Expr) logical.Node {
	inputs := make([]joinInput, len(leaves))
	for i, leaf := range leaves {
		inputs[i] = joinInput{leaf, logical.Columns(leaf), o.est.of(leaf)}
	}
	keepFirst := readsCatalogOnly(leaves...)
	for len(inputs) > 1 {
		step := o.nextStep(inputs, conds, keepFirst)
		left, right := inputs[step.a], inputs[step.b]
		if !keepFirst && !o.isListLookup(left, right, conds) && (o.isListLookup(right, left, conds) || o.shouldStream(right, left)) {
			left, right = right, left
		}
		maps.Copy(left.columns, right.columns)
		var on, rest []expr.Expr
		for _, c := range conds {
			if left.columns.Covers(c) {
				on = append(on, c)
			} else {
				rest = append(rest, c)
			}
		}
		left.node = &logical.Join{Kind: physical.Inner, Left: left.node, Right: right.node, On: on}
		inputs[step.a], conds = left, rest
		inputs = slices.Delete(inputs, step.b, step.b+1)
	}
	return filter(inputs[0].node, conds)
}

// isListLookup reports whether a short list, such as unnest($1), is joined to a key of a
// table. The list is then built, and its values are looked up, however small the table seems. The
// table's count lacks the transaction's own rows, so each check of a foreign key would otherwise
// read all rows that the transaction has loaded.
func (o *joinOrder) isListLookup(table, list joinInput, conds []expr.Expr) bool {
	scan, ok := table.node.(*logical.Scan)
	return ok && !scan.Virtual && !readsTable(list.node) && o.est.of(list.node) <= cheapBuildRows &&
		slices.ContainsFunc(conds, func(c expr.Expr) bool {
			return looksUp(scan, c) && slices.ContainsFunc(expr.Columns(c), list.columns.Has)
		})
}

func readsTable(n logical.Node) bool {
	_, isScan := n.(*logical.Scan)
	return isScan || slices.ContainsFunc(n.Inputs(), readsTable)
}

// streamBias is how many times smaller than the other side a join's result must be before it is built.
const streamBias = 4

// shouldStream reports whether a should be the streaming side of its join with b. The input with the
// largest leaf is preferred, because the estimate of a join is less certain than that of a leaf, and
// building a large input by mistake is expensive.
func (o *joinOrder) shouldStream(a, b joinInput) bool {
	if a.streamed > b.streamed {
		return o.est.of(a.node)*streamBias >= o.est.of(b.node)
	}
	return o.est.of(a.node) > o.est.of(b.node)*streamBias
}

// nextStep chooses the two inputs to join next. With keepFirst, one of them is the first input.
func (o *joinOrder) nextStep(inputs []joinInput, conds []expr.Expr, keepFirst bool) joinStep {
	best := joinStep{a: 0, b: 1, tie: unconnected}
	if len(inputs) == 2 {
		return best
	}
	// The cheapest cross product is that of the two smallest inputs.
	bySize := make([]int, len(inputs))
	for i := range bySize {
		bySize[i] = i
	}
	sortable := bySize
	if keepFirst {
		sortable = bySize[1:]
	}
	slices.SortStableFunc(sortable, func(a, b int) int { return cmp.Compare(o.est.of(inputs[a].node), o.est.of(inputs[b].node)) })
	best.a, best.b = min(bySize[0], bySize[1]), max(bySize[0], bySize[1])

	for pair, between := range conditionsByPair(inputs, conds) {
		if keepFirst && pair[0] != 0 {
			continue
		}
		a, b := inputs[pair[0]], inputs[pair[1]]
		left, right := o.est.Of(a.node), o.est.Of(b.node)
		on := estimate.SplitCondition(between, a.columns, b.columns)
		step := joinStep{pair[0], pair[1], byCondition, left.Rows * right.Rows * estimate.PairShare(left, right, on)}
		if len(on.LeftKeys) > 0 || min(left.Rows, right.Rows) <= 1 {
			step.tie = byKey
		}
		// Rounding errors must not decide between steps that are equal on paper.
		step.rows = float64(float32(min(step.rows, math.MaxFloat32)))
		if cmp.Or(cmp.Compare(step.tie, best.tie), cmp.Compare(step.rows, best.rows), step.a-best.a, step.b-best.b) < 0 {
			best = step
		}
	}
	return best
}

// conditionsByPair groups the conditions that read exactly two inputs by the positions of these.
func conditionsByPair(inputs []joinInput, conds []expr.Expr) map[[2]int][]expr.Expr {
	owner := map[int]int{}
	for i, in := range inputs {
		for id := range in.columns {
			owner[id] = i
		}
	}
	pairs := map[[2]int][]expr.Expr{}
	for _, c := range conds {
		var read []int
		for _, id := range expr.Columns(c) {
			if i, ok := owner[id]; ok && !slices.Contains(read, i) {
				read = append(read, i)
			}
		}
		if len(read) == 2 {
			pair := [2]int{min(read[0], read[1]), max(read[0], read[1])}
			pairs[pair] = append(pairs[pair], c)
		}
	}
	return pairs
}
