package scan

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// maxRanges bounds the ranges of one scan through an index: keys that would give more
// are left to the filter, but for those that the order of the rows depends on.
const maxRanges = 1 << 12

// rangesOf evaluates the conditions on the index of a plan's scan: disjoint ranges in
// the order of the index, none when all rows must be read. ok is false when no row can
// match.
func rangesOf(q *op.Context, n *physical.Scan) (ranges []read.IndexRange, ok bool) {
	x := n.Table.Index(n.Index)
	if x.Inverted {
		return termRanges(q, n, x)
	}
	ranges = []read.IndexRange{{}}
	conds := n.IndexConds
	for len(conds) > 0 {
		c := &conds[0]
		k := &x.Keys[c.Key]
		t, order := n.Table.KeyType(x, c.Key), keys.Order{Desc: k.Desc, NullsFirst: k.NullsFirst}
		if !c.Op.Fixes() {
			last, any := rangeOf(q, conds, t)
			if !any {
				return nil, false
			}
			if last.Lo == nil && last.Hi == nil && !last.NotNull {
				break
			}
			for i := range ranges {
				last.Equal = ranges[i].Equal
				ranges[i] = last
			}
			return ranges, true
		}
		values, known := valuesOf(q, c, t, order)
		if !known || len(values)*len(ranges) > maxRanges && c.Key >= n.Order.Skip {
			break
		}
		if len(values) == 0 {
			return nil, false
		}
		next := make([]read.IndexRange, 0, len(values)*len(ranges))
		for _, r := range ranges {
			for _, v := range values {
				next = append(next, read.IndexRange{Equal: append(slices.Clone(r.Equal), v)})
			}
		}
		ranges, conds = next, conds[1:]
	}
	if len(ranges[0].Equal) == 0 && n.Order.By != physical.IndexOrder {
		return nil, true
	}
	return ranges, true
}

// hintsOf evaluates what a scan can test on the entries of its index. It leaves a comparison with
// NULL, or with a value that cannot be evaluated, to the filter.
func hintsOf(q *op.Context, n *physical.Scan) read.EntryHints {
	hints := read.EntryHints{SkipLocked: n.SkipLocked, Strength: replica.Strength(n.LockStrength)}
	for _, c := range n.EntryConds {
		if d, err := compute.Eval(q, c.Values[0]); err == nil && !d.Null {
			hints.Comparisons = append(hints.Comparisons, read.EntryComparison{
				Key: c.Key, Value: d,
				Below: c.Op < physical.KeyEqual, Same: c.Op != physical.KeyLess && c.Op != physical.KeyGreater, Over: c.Op > physical.KeyEqual,
			})
		}
	}
	return hints
}

// valuesOf returns the different values that a condition leaves of a key, in the order
// of the index; known is false when it cannot be evaluated.
func valuesOf(q *op.Context, c *physical.KeyCond, t types.Type, order keys.Order) (values []vector.Datum, known bool) {
	if c.Op == physical.KeyNull {
		return []vector.Datum{vector.NullDatum}, true
	}
	if values, known = evaluate(q, c); len(values) < 2 {
		return values, known
	}
	type coded struct {
		key      []byte
		position int
	}
	all, arena := make([]coded, len(values)), make([]byte, 0, 24*len(values))
	for i, d := range values {
		from := len(arena)
		arena = keys.AppendIndexedDatum(arena, t, order, d)
		all[i] = coded{arena[from:], i}
	}
	slices.SortFunc(all, func(a, b coded) int { return bytes.Compare(a.key, b.key) })
	all = slices.CompactFunc(all, func(a, b coded) bool { return bytes.Equal(a.key, b.key) })
	sorted := make([]vector.Datum, len(all))
	for i, c := range all {
		sorted[i] = values[c.position]
	}
	return sorted, true
}

// evaluate returns the values of an equality, IN or ANY that are not NULL. known is false if one
// cannot be evaluated.
func evaluate(q *op.Context, c *physical.KeyCond) (values []vector.Datum, known bool) {
	return c.Evaluate(func(e expr.Expr) (vector.Datum, bool) {
		d, err := compute.Eval(q, e)
		return d, err == nil
	})
}

// rangeOf returns the narrowest range that conditions on one key leave, without what
// cannot be evaluated; ok is false when there is none.
func rangeOf(q *op.Context, conds []physical.KeyCond, t types.Type) (r read.IndexRange, ok bool) {
	lower := func(v vector.Datum, strict bool) { r.Lo = tighter(r.Lo, v, strict, t, 1) }
	upper := func(v vector.Datum, strict bool) { r.Hi = tighter(r.Hi, v, strict, t, -1) }
	for i := range conds {
		c := &conds[i]
		if c.Op == physical.KeyNotNull {
			r.NotNull = true
			continue
		}
		d, err := compute.Eval(q, c.Values[0])
		if err != nil {
			continue
		}
		if d.Null {
			return r, false
		}
		switch c.Op {
		case physical.KeyLess, physical.KeyAtMost:
			upper(d, c.Op == physical.KeyLess)
		case physical.KeyAtLeast, physical.KeyGreater:
			lower(d, c.Op == physical.KeyGreater)
		case physical.KeyLike:
			prefix := physical.LikePrefix(d.S)
			if r.NotNull = true; prefix == "" {
				continue
			}
			lower(vector.StringDatum(prefix), false)
			if next, ok := physical.AfterPrefix(prefix); ok {
				upper(vector.StringDatum(next), true)
			}
		}
	}
	return r, true
}

// tighter returns the narrower of a bound, which may be nil, and one at v; side is 1
// for lower bounds and -1 for upper ones.
func tighter(b *read.IndexBound, v vector.Datum, strict bool, t types.Type, side int) *read.IndexBound {
	if b != nil {
		switch side * bytes.Compare(keys.Append(nil, t, v), keys.Append(nil, t, b.Value)) {
		case -1:
			return b
		case 0:
			return &read.IndexBound{Value: v, Strict: strict || b.Strict}
		}
	}
	return &read.IndexBound{Value: v, Strict: strict}
}
