package path

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// This file replaces a scan by several, each of which can use another key. Their conditions exclude each
// other, so every row comes once.

const (
	// maxArms bounds the scans for one OR.
	maxArms = 16
	// unlikely is the weight of a scan that runs only if a parameter switches its condition off.
	unlikely = 0.01
)

// union returns the plan of a union of scans that is much cheaper than the single scan with the plan
// usual. n has no path yet.
func (c *chooser) union(n *logical.Scan, g goal, usual plan) (best plan, ok bool) {
	// The reader of a continuous aggregate takes the conditions of its first scan for those of the statement.
	if n.Sample != nil || n.Table.StoresRollup() {
		return best, false
	}
	limit := 0.0
	mayTry := func() bool {
		if limit == 0 {
			limit = c.total(usual, n, g) / 2
		}
		return limit >= 2*openCost && c.mayTry()
	}
	// The predicates come first, because several ORs can use up the statement's tries.
	if splits := c.predicateSplits(n); len(splits) > 0 && mayTry() {
		if p, cost, isUseful := c.byPredicates(n, splits, g, usual); isUseful {
			best, ok, limit = p, true, min(limit, cost)
		}
	}
	// The cost of a lease that walks through a whole key assumes that many rows pass. A few searches are cheap in any case.
	isHopeful := g.isLocking && usual.isOrdered() && passesAllRows(usual.node)
	for i, cond := range n.Filter {
		or, isOr := cond.(expr.Or)
		if !isOr {
			continue
		}
		if branches := byArms(n, i, or); branches != nil && (mayTry() || isHopeful && c.mayTry()) {
			p := c.unionOf(n, branches, g)
			cost := c.unionCost(p, len(branches), n, g, usual)
			if cost < limit || isHopeful && !ok && cost <= smallCost && !passesAllRows(p.node) {
				best, ok, limit = p, true, cost
			}
		}
	}
	return best, ok
}

// passesAllRows reports whether a plan has a scan that no key restricts, and that does not first count the entries of one.
func passesAllRows(n logical.Node) bool {
	switch n := n.(type) {
	case *logical.Scan:
		x := n.Table.Index(n.Path.Index)
		return n.Path.KeySpans == nil && n.Path.IndexSpans == nil && (x == nil || x.Predicate == "")
	case *logical.Choose:
		return len(n.Probes) == 0
	}
	return slices.ContainsFunc(n.Inputs(), passesAllRows)
}

// unionCost returns the cost by which the plan p of a union competes with the plan usual of a single scan.
func (c *chooser) unionCost(p plan, branches int, n *logical.Scan, g goal, usual plan) float64 {
	cost := c.total(p, n, g)
	// Each branch counts its entries, so a guess that is too hopeful costs one scan for each at worst.
	if p.rows.Likely > 0 && usual.rows.Likely == 0 && !usual.isOrdered() {
		cost = min(cost, float64(branches)*openCost+p.rows.Likely*(entryCost+fetchCost))
	}
	return cost
}

// branch is one scan of a union.
type branch struct {
	filter []expr.Expr
	weight float64 // the probability that it runs
}

func isNotTrue(cond expr.Expr) expr.Expr { return expr.IsTruth{X: cond, Want: true, Not: true} }

// byArms returns a branch for each arm of the conjunct at a position, or nil if some arm can use no key.
// An arm without columns, as in $1 IS NULL OR id = $1, switches between the branches when the scan opens.
func byArms(n *logical.Scan, position int, or expr.Or) (branches []branch) {
	if len(or.Args) > maxArms || !isSplittable(n, or) || expr.VolatilityOf(or) == function.Volatile || expr.IsConstant(or) {
		return nil
	}
	var switches, others []expr.Expr
	for _, arm := range or.Args {
		switch {
		case expr.IsConstant(arm):
			switches = append(switches, arm)
		case namesKey(n, []expr.Expr{arm}):
			others = append(others, arm)
		default:
			return nil
		}
	}
	rest := slices.Delete(slices.Clone(n.Filter), position, position+1)
	for i, arm := range append(switches, others...) {
		b := branch{filter: logical.Conjuncts(slices.Clone(rest), arm), weight: 1}
		if i < len(switches) {
			b.weight = unlikely
		}
		branches, rest = append(branches, b), append(rest, isNotTrue(arm))
	}
	return branches
}

// isSplittable reports whether the arms of a disjunction may be tested in any order. In x = 0 OR 1 / x > 2
// they may not. A part without columns can fail too, but then it does so for all rows alike.
func isSplittable(n *logical.Scan, or expr.Or) bool {
	mayFail := func(cond expr.Expr) bool {
		return expr.EffectOf(cond) != expr.Pure && !logical.SuitsAllRows(n, cond) && !isIndexed(n, cond)
	}
	return !expr.HasRowEffect(or) && !slices.ContainsFunc(or.Args, func(arm expr.Expr) bool {
		return slices.ContainsFunc(logical.Conjuncts(nil, arm), mayFail)
	})
}

// predicateSplit is a partial index that has all wanted rows for some values of the parameters only,
// as with state = $1.
type predicateSplit struct {
	// tests have no columns. If they are true, the scan's filter implies the conditions missing,
	// which complete the index's predicate.
	tests, missing []expr.Expr
	// cost is that of a union with a branch for this index alone.
	cost float64
}

// predicateSplits returns the splits of a scan. Indexes with the same predicate share a split.
func (c *chooser) predicateSplits(n *logical.Scan) (splits []predicateSplit) {
	if c.isSplitByPredicates {
		return nil
	}
	for i := range n.Table.Indexes {
		s, ok := splitFor(n, &n.Table.Indexes[i])
		isSame := func(o predicateSplit) bool { return slices.EqualFunc(o.missing, s.missing, expr.Equal) }
		if ok && !slices.ContainsFunc(splits, isSame) {
			splits = append(splits, s)
		}
	}
	return splits
}

func splitFor(n *logical.Scan, x *schema.Index) (s predicateSplit, ok bool) {
	predicate, ok := predicateOf(n, x)
	if !ok || x.State != schema.IndexReady {
		return s, false
	}
	for _, cond := range predicate {
		if logical.Implies(n.Filter, cond) {
			continue
		}
		test := logical.ImpliesIf(n.Filter, cond)
		if test == nil {
			return s, false
		}
		s.missing, s.tests = append(s.missing, cond), append(s.tests, test)
	}
	return s, s.missing != nil
}

// byPredicates plans a union with a branch for each split that helps, and a last branch for all other
// parameter values. It judges each split alone, because trying their orders takes exponential time.
func (c *chooser) byPredicates(n *logical.Scan, splits []predicateSplit, g goal, usual plan) (best plan, cost float64, ok bool) {
	c.isSplitByPredicates = true
	defer func() { c.isSplitByPredicates = false }()
	var useful []predicateSplit
	for _, s := range splits {
		p := c.unionOf(n, predicateBranches(n, s), g)
		s.cost = c.unionCost(p, 2, n, g, usual)
		// The estimate is for an average value, but a poll often finds nothing. So any search is better
		// than reading the whole table, which the scan still does if it finds too many entries.
		isOnlySearch := len(n.Probes) == 0 && usual.rows.High == 0 && !usual.isOrdered() && p.rows.High > 0
		if s.cost < c.total(usual, n, g)/2 || isOnlySearch {
			best, useful = p, append(useful, s)
		}
	}
	if len(useful) == 0 {
		return best, 0, false
	}
	// If the parameters pass the tests of several splits, the cheapest split runs.
	slices.SortStableFunc(useful, func(a, b predicateSplit) int { return cmp.Compare(a.cost, b.cost) })
	if len(useful) > 1 {
		best = c.unionOf(n, predicateBranches(n, useful...), g)
	}
	if !best.isOrdered() && !usual.isOrdered() { // at worst, its scan reads all rows too
		best.cost = min(best.cost, usual.cost)
	}
	return best, useful[0].cost, true
}

// predicateBranches returns a branch for each split, which runs if its tests are the first that hold,
// and a branch that runs if none do.
func predicateBranches(n *logical.Scan, splits ...predicateSplit) (branches []branch) {
	// without returns the scan's filter for the runs in which none of some splits holds. A split that the branch's
	// own tests rule out needs no negation. Each scan of each partition would otherwise compute those of all earlier splits.
	without := func(earlier []predicateSplit, own []expr.Expr) []expr.Expr {
		filter := slices.Clone(n.Filter)
		for _, s := range earlier {
			if !slices.ContainsFunc(s.tests, func(a expr.Expr) bool {
				return slices.ContainsFunc(own, func(b expr.Expr) bool { return excludes(a, b) })
			}) {
				filter = append(filter, isNotTrue(logical.Conjunction(s.tests)))
			}
		}
		return filter
	}
	weight := 1.0
	for i, s := range splits {
		branches, weight = append(branches, branch{slices.Concat(without(splits[:i], s.tests), s.tests, s.missing), weight}), unlikely
	}
	return append(branches, branch{without(splits, nil), unlikely})
}

// excludes reports whether two tests say that one value equals two different constants.
func excludes(a, b expr.Expr) bool {
	x, _ := a.(expr.Call)
	y, _ := b.(expr.Call)
	if !isEquality(a) || x.Func != y.Func || !expr.Equal(x.Args[0], y.Args[0]) {
		return false
	}
	first, isFirstKnown := x.Args[1].(expr.Const)
	second, isSecondKnown := y.Args[1].(expr.Const)
	// Other types have equal values that differ in their bytes.
	isPlain := logical.IsInteger(first.T.ID) || first.T.ID == types.Text || first.T.ID == types.Enum
	return isFirstKnown && isSecondKnown && isPlain && first.T.ID == second.T.ID && first.Value != second.Value
}

// unionOf plans the branches of a scan. It merges them if one of them has the order of a limited goal.
func (c *chooser) unionOf(n *logical.Scan, branches []branch, g goal) plan {
	if g = g.scaled(1); !g.isLimited() || len(keysOver(g.keys, logical.Columns(n))) < len(g.keys) {
		g = allRows()
	}
	c.unions++
	defer func() { c.unions-- }()
	scans, plans, isOrdered := make([]logical.Scan, len(branches)), make([]plan, len(branches)), false
	for i, b := range branches {
		scans[i] = *n
		scans[i].Filter = logical.CheapFirst(b.filter)
		own := scans[i]
		var ok bool
		if plans[i], ok = c.oneRow(&own, g); !ok {
			plans[i] = c.assumingLarge(&own, g)
		}
		isOrdered = isOrdered || plans[i].isOrdered()
	}
	var order []physical.SortKey
	for i := range plans {
		if isOrdered {
			order, plans[i] = g.keys, c.sorted(plans[i], &scans[i], g)
		}
		if plans[i].cost *= branches[i].weight; branches[i].weight == unlikely {
			plans[i].rows.Likely = 1
		}
	}
	return withBranches(unionOf(n.Out, len(plans)), plans, order)
}
