package path

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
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
	try := func(branches []branch) {
		if limit == 0 {
			limit = c.total(usual, n, g) / 2
		}
		if limit < 2*openCost || !c.mayTry() {
			return
		}
		p := c.unionOf(n, branches, g)
		cost := c.total(p, n, g)
		// Each branch counts its entries, so a guess that is too hopeful costs one scan for each at worst.
		if p.rows.Likely > 0 && usual.rows.Likely == 0 && !usual.isOrdered() {
			cost = min(cost, float64(len(branches))*openCost+p.rows.Likely*(entryCost+fetchCost))
		}
		if cost < limit {
			best, ok, limit = p, true, cost
		}
	}
	for i, cond := range n.Filter {
		if or, isOr := cond.(expr.Or); isOr {
			if branches := byArms(n, i, or); branches != nil {
				try(branches)
			}
		}
	}
	for i := range n.Table.Indexes {
		if branches := byPredicate(n, &n.Table.Indexes[i]); branches != nil {
			try(branches)
		}
	}
	return best, ok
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
	return expr.EffectOf(or) < expr.Raises && !slices.ContainsFunc(or.Args, func(arm expr.Expr) bool {
		return slices.ContainsFunc(logical.Conjuncts(nil, arm), mayFail)
	})
}

// byPredicate returns two branches if it depends on parameters whether a partial index has all wanted
// rows, as with state = $1. The first runs if it does.
func byPredicate(n *logical.Scan, x *schema.Index) []branch {
	predicate, ok := predicateOf(n, x)
	if !ok || predicate == nil || x.State != schema.IndexReady {
		return nil
	}
	var missing, tests []expr.Expr
	for _, cond := range predicate {
		if logical.Implies(n.Filter, cond) {
			continue
		}
		test := logical.ImpliesIf(n.Filter, cond)
		if test == nil {
			return nil
		}
		missing, tests = append(missing, cond), append(tests, test)
	}
	if missing == nil {
		return nil
	}
	fails := isNotTrue(logical.Conjunction(tests))
	if slices.ContainsFunc(n.Filter, func(cond expr.Expr) bool { return expr.Equal(cond, fails) }) {
		return nil // this is the second branch already
	}
	return []branch{{slices.Concat(n.Filter, tests, missing), 1}, {append(slices.Clip(n.Filter), fails), unlikely}}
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
		if plans[i], ok = oneRow(&own, g); !ok {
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
