package logical

import (
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// KeysBelow returns sort keys over the columns of the projection as keys over its input. It stops at the
// first key that cannot be computed there, or that would have another value each time.
func (n *Project) KeysBelow(keys []physical.SortKey) []physical.SortKey {
	return InlineKeys(keys, n.Out, n.Exprs)
}

// InlineKeys is KeysBelow for any columns and their definitions.
func InlineKeys(keys []physical.SortKey, cols []Col, defs []expr.Expr) (below []physical.SortKey) {
	if len(keys) == 0 {
		return nil
	}
	inliner := NewInliner(cols, defs)
	for _, k := range keys {
		var ok bool
		if k.Expr, ok = inliner.InlineAll(k.Expr); !ok {
			break
		}
		below = append(below, k)
	}
	return below
}

// InlineAll is Inline, but also returns false if a column of e has no definition or a volatile one.
func (in *Inliner) InlineAll(e expr.Expr) (expr.Expr, bool) {
	if expr.Any(e, func(x expr.Expr) bool {
		c, ok := x.(expr.Column)
		return ok && in.Definition(c.Index) == nil
	}) {
		return nil, false
	}
	e, ok := in.Inline(e)
	return e, ok && expr.VolatilityOf(e) != function.Volatile
}

// LeadingKeys returns how many leading keys of a sort are the keys of n, or 0 if they are not.
func (n *DistinctOn) LeadingKeys(sort *Sort) int {
	left := Set{}
	for _, k := range n.Keys {
		c, ok := k.(expr.Column)
		if !ok {
			return 0
		}
		left.Add(c.Index)
	}
	for i, k := range sort.Keys {
		c, ok := k.Expr.(expr.Column)
		if !ok || !left.Has(c.Index) {
			return 0
		}
		if delete(left, c.Index); len(left) == 0 {
			return i + 1
		}
	}
	return 0
}

// MovableKeys returns the leading sort keys that may be computed below n.
func MovableKeys(n Node, keys []physical.SortKey) []physical.SortKey {
	for i, k := range keys {
		if _, isColumn := k.Expr.(expr.Column); !isColumn && !MayMoveBelow(n, k.Expr, AsValue) {
			return keys[:i]
		}
	}
	return keys
}
