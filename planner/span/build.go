package span

import (
	"slices"

	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

const (
	// maxSpans bounds the spans that one disjunction gives, and maxProduct those that several give together.
	maxSpans, maxProduct = 1 << 14, 64
	// maxNesting bounds the disjunctions within disjunctions that are looked at.
	maxNesting = 8
)

// Key is a key for which spans are built.
type Key struct {
	// Columns are its leading columns, as far as conditions can name them.
	Columns []Column
	// HasNoNulls says that NULL tests are of no use, as in a primary key.
	HasNoNulls bool
}

// Build returns spans of a key, of which every row that satisfies the conditions lies in one. It returns
// nil if the conditions do not restrict the first column. The spans may overlap.
func (c Conditions) Build(key Key) []physical.Span {
	if len(key.Columns) == 0 {
		return nil
	}
	var plain []physical.KeyCond
	var disjunctions []expr.Or
	c.each(func(cond expr.Expr, conjunct int) {
		plain, disjunctions = c.collect(plain, disjunctions, key, cond, conjunct)
	})
	alternatives := c.expand(key, plain, disjunctions, maxNesting)
	if reach(alternatives[0]) == 0 {
		return nil
	}
	spans := make([]physical.Span, len(alternatives))
	for i, conds := range alternatives {
		spans[i] = leading(conds)
	}
	return spans
}

// collect adds what a conjunct says about the columns of a key to conds. If it is a disjunction that is
// not simply a list of values, it goes to disjunctions instead.
func (c Conditions) collect(conds []physical.KeyCond, disjunctions []expr.Or, key Key, cond expr.Expr, conjunct int) ([]physical.KeyCond, []expr.Or) {
	before := len(conds)
	for position, column := range key.Columns {
		conds = c.appendConds(conds, column, position, cond, conjunct)
	}
	if n := len(conds); key.HasNoNulls && n > before && (conds[n-1].Op == physical.KeyNull || conds[n-1].Op == physical.KeyNotNull) {
		conds = conds[:before]
	}
	if or, ok := cond.(expr.Or); ok && len(conds) == before {
		disjunctions = append(disjunctions, or)
	}
	return conds, disjunctions
}

// expand returns conds AND all disjunctions as a disjunction of conjunctions, in which it leaves out those
// disjunctions that do not narrow the key. There is at least one conjunction.
func (c Conditions) expand(key Key, conds []physical.KeyCond, disjunctions []expr.Or, nesting int) [][]physical.KeyCond {
	all := [][]physical.KeyCond{conds}
	for _, or := range disjunctions {
		limit := maxProduct
		if len(all) == 1 {
			limit = maxSpans
		}
		var next [][]physical.KeyCond
		for _, common := range all {
			arms := c.arms(key, common, or, nesting)
			if next = append(next, arms...); arms == nil || len(next) > limit {
				next = all
				break
			}
		}
		all = next
	}
	return all
}

// arms returns the conjunctions for common AND or. It returns nil unless every arm narrows the key further
// than common does, because the other spans would lie inside that of such an arm.
func (c Conditions) arms(key Key, common []physical.KeyCond, or expr.Or, nesting int) (all [][]physical.KeyCond) {
	if nesting == 0 {
		return nil
	}
	before := reach(common)
	for _, arm := range or.Args {
		conds, inner := slices.Clip(common), []expr.Or(nil)
		for _, cond := range logical.Conjuncts(nil, arm) {
			conds, inner = c.collect(conds, inner, key, cond, -1)
		}
		for _, alternative := range c.expand(key, conds, inner, nesting-1) {
			if all = append(all, alternative); reach(alternative) <= before || len(all) > maxSpans {
				return nil
			}
		}
	}
	return all
}

// fixedColumns returns how many leading columns have a condition that fixes them.
func fixedColumns(conds []physical.KeyCond) (n int) {
	for slices.ContainsFunc(conds, func(c physical.KeyCond) bool { return c.Key == n && c.Op.Fixes() }) {
		n++
	}
	return n
}

// reach measures how far conditions narrow a key. A fixed column counts more than any number of bounds.
func reach(conds []physical.KeyCond) int {
	fixed, bounds := fixedColumns(conds), 0
	for i := range conds {
		if conds[i].Key == fixed {
			bounds++
		}
	}
	const fixedWeight = 1 << 16
	return fixed*fixedWeight + min(bounds, fixedWeight-1)
}

// leading returns the span of those conditions that a search can use.
func leading(conds []physical.KeyCond) physical.Span {
	fixed := fixedColumns(conds)
	s := slices.DeleteFunc(slices.Clone(conds), func(c physical.KeyCond) bool { return c.Key > fixed })
	sortConds(s)
	return s
}

// Pruning returns what conjuncts say about the partition key at a position.
func Pruning(position int, key expr.Expr, filter []expr.Expr) []physical.KeyCond {
	all := Conditions{Filter: filter}.On(Column{key, key.Type()}, position)
	if len(all) > 0 && all[0].Op.Fixes() {
		return all[:1]
	}
	for _, cond := range filter {
		for _, c := range (Column{key, key.Type()}).sharedBounds(cond) {
			c.Key = position
			all = append(all, c)
		}
	}
	return all
}

// sharedBounds returns the bounds of the column that all spans of a disjunction have, although some may be
// strict. For example, (time, id) > (t, i) gives time >= t.
func (k Column) sharedBounds(cond expr.Expr) (bounds []physical.KeyCond) {
	if _, ok := cond.(expr.Or); !ok {
		return nil
	}
	spans := Conditions{Filter: []expr.Expr{cond}}.Build(Key{Columns: []Column{k}})
	if spans == nil {
		return nil
	}
	for _, side := range [...]physical.KeyOp{physical.KeyAtLeast, physical.KeyAtMost} {
		for _, first := range spans[0] {
			implies := func(c physical.KeyCond) bool {
				op := asComparison(c).Op // the neighbours of a side are the equality and the strict comparison
				return op >= side-1 && op <= side+1 && expr.Equal(c.Values[0], first.Values[0])
			}
			if implies(first) && !slices.ContainsFunc(spans, func(s physical.Span) bool { return !slices.ContainsFunc(s, implies) }) {
				bounds = append(bounds, Bound(side, first.Values[0])...)
			}
		}
	}
	return bounds
}

// asComparison turns a list of one value into an equality.
func asComparison(c physical.KeyCond) physical.KeyCond {
	if c.Op == physical.KeyIn && len(c.Values) == 1 {
		c.Op = physical.KeyEqual
	}
	return c
}
