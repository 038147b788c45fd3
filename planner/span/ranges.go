package span

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// MaxRanges bounds the ranges of one scan. Beyond it, the last columns of the spans are left to the filter.
const MaxRanges = 1 << 14

// maxValues bounds the values that one attempt to build ranges looks at. Lists multiply, and the ranges
// alone do not show that if their values repeat.
const maxValues = 16 * MaxRanges

// Ranges evaluates spans. The ranges do not overlap, and are in the order of the key. There are none if no
// row can match, and one without values or bounds if any row can. The first keep columns stay fixed,
// however many ranges that takes.
func Ranges(spans []physical.Span, format keys.Format, e *physical.Evaluator, keep int) []keys.Range {
	for columns := format.Len(); columns > 0 && len(spans) > 0; columns-- {
		b := rangeBuilder{format: format, eval: e, columns: columns, isLimited: columns > keep}
		if b.addAll(spans) {
			return format.Normalize(b.ranges)
		}
		e.IsInexact = true
	}
	return []keys.Range{{}}
}

// rangeBuilder collects the ranges over the first columns of a key.
type rangeBuilder struct {
	format    keys.Format
	eval      *physical.Evaluator
	columns   int
	isLimited bool
	ranges    []keys.Range
	values    int
	// arena has the values of the ranges. If it grows, the earlier ones stay valid in its old memory.
	arena []vector.Datum
}

// addAll adds the ranges of spans, and reports false if they are too many.
func (b *rangeBuilder) addAll(spans []physical.Span) bool {
	var prefix [4]vector.Datum
	for _, s := range spans {
		rows := 1
		if i := slices.IndexFunc(s, func(c physical.KeyCond) bool { return c.IsFed }); i >= 0 {
			if n, ok := b.eval.FedRows(&s[i]); ok {
				rows = n
			}
		}
		for b.eval.Row = 0; b.eval.Row < rows; b.eval.Row++ {
			if !b.add(s, prefix[:0]) {
				return false
			}
		}
	}
	return true
}

// add adds the ranges that begin with a prefix. conds are the conditions on the columns after it.
func (b *rangeBuilder) add(conds physical.Span, prefix []vector.Datum) bool {
	column := len(prefix)
	if len(conds) == 0 || column == b.columns {
		return b.emit(prefix, keys.Range{})
	}
	end := 1
	for end < len(conds) && conds[end].Key == column {
		end++
	}
	var one [1]vector.Datum
	for i := 0; i < end && conds[i].Op.Fixes(); i++ {
		values, isKnown := b.eval.Values(one[:0], &conds[i], b.format.Type(column))
		if !isKnown {
			continue
		}
		if b.values += max(len(values), len(conds[i].Values)); b.isLimited && b.values > maxValues {
			return false
		}
		if end > 1 { // as in q = $1 AND q > $2, which may leave nothing to read
			values = b.withinBounds(values, conds[:end], b.format.Type(column))
			values = b.equalToAll(values, conds[i+1:end], b.format.Type(column))
		}
		if end < len(conds) && len(values) > 1 {
			values = distinct(values)
		}
		for _, d := range values {
			if !b.add(conds[end:], append(prefix, d)) {
				return false
			}
		}
		return true
	}
	r, isPossible := Between(conds[:end], b.format.Type(column), b.eval)
	return !isPossible || b.emit(prefix, r)
}

// withinBounds removes the values that other conditions on their column rule out.
func (b *rangeBuilder) withinBounds(values []vector.Datum, conds []physical.KeyCond, t types.Type) []vector.Datum {
	r, isPossible := Between(conds, t, b.eval)
	if !isPossible {
		return nil
	}
	return slices.DeleteFunc(values, func(d vector.Datum) bool {
		// The value passes a bound if it is at least as tight a bound itself.
		own := &keys.Bound{Value: d}
		return !d.Null && (tighter(r.Lo, own, t, 1) != own || tighter(r.Hi, own, t, -1) != own)
	})
}

// equalToAll removes the values that further equalities on their column rule out, as in q = $1 AND q = $2.
func (b *rangeBuilder) equalToAll(values []vector.Datum, conds []physical.KeyCond, t types.Type) []vector.Datum {
	for i := range conds {
		if conds[i].Op != physical.KeyEqual {
			continue
		}
		if others, isKnown := b.eval.Values(nil, &conds[i], t); isKnown {
			values = slices.DeleteFunc(values, func(d vector.Datum) bool {
				key := keys.Append(nil, t, d)
				return !slices.ContainsFunc(others, func(o vector.Datum) bool { return bytes.Equal(key, keys.Append(nil, t, o)) })
			})
		}
	}
	return values
}

// distinct removes the repetitions from values.
func distinct(values []vector.Datum) []vector.Datum {
	seen := make(map[vector.Datum]bool, len(values))
	return slices.DeleteFunc(values, func(d vector.Datum) bool {
		isRepeated := seen[d]
		seen[d] = true
		return isRepeated
	})
}

func (b *rangeBuilder) emit(prefix []vector.Datum, r keys.Range) bool {
	// A list may repeat its values, so it gets one chance to shrink.
	if b.isLimited && len(b.ranges) == 2*MaxRanges {
		if b.ranges = b.format.Normalize(b.ranges); len(b.ranges) > MaxRanges {
			return false
		}
	}
	start := len(b.arena)
	b.arena = append(b.arena, prefix...)
	r.Equal = slices.Clip(b.arena[start:])
	b.ranges = append(b.ranges, r)
	return true
}

// Between returns the bounds that conditions leave of one column. It ignores those that fix the column or
// cannot be evaluated. isPossible is false if one compares with NULL.
func Between(conds []physical.KeyCond, t types.Type, e *physical.Evaluator) (r keys.Range, isPossible bool) {
	for i := range conds {
		switch c := &conds[i]; {
		case c.Op.Fixes():
		case c.Op == physical.KeyNotNull:
			r.NotNull = true
		case c.Op.IsPattern():
			d, isKnown := e.Operand(c, 0)
			if isKnown && d.Null {
				return r, false
			}
			if prefix := c.Op.Prefix(d.S); prefix != "" {
				r.Lo = tighter(r.Lo, &keys.Bound{Value: vector.StringDatum(prefix)}, t, 1)
				if next, ok := physical.AfterPrefix(prefix); ok {
					r.Hi = tighter(r.Hi, &keys.Bound{Value: vector.StringDatum(next), Strict: true}, t, -1)
				}
			}
		default:
			switch bound, isKnown := e.Bound(c, t); {
			case !isKnown:
			case bound == nil:
				return r, false
			case c.Op > physical.KeyEqual:
				r.Lo = tighter(r.Lo, bound, t, 1)
			default:
				r.Hi = tighter(r.Hi, bound, t, -1)
			}
		}
	}
	return r, true
}

// tighter returns the narrower of two bounds, of which a may be nil. side is 1 for lower bounds and -1 for
// upper ones.
func tighter(a, b *keys.Bound, t types.Type, side int) *keys.Bound {
	if a == nil {
		return b
	}
	if order := side * bytes.Compare(keys.Append(nil, t, a.Value), keys.Append(nil, t, b.Value)); order > 0 || order == 0 && a.Strict {
		return a
	}
	return b
}

// Values returns all values that a condition fixes its column to, for a fed condition those of all rows.
// They are in no order and may repeat. ok is false if they are not known.
func Values(c *physical.KeyCond, t types.Type, e *physical.Evaluator) (values []vector.Datum, ok bool) {
	rows := 1
	if c.IsFed {
		if rows, ok = e.FedRows(c); !ok {
			return nil, false
		}
	}
	values, ok = make([]vector.Datum, 0, rows), true
	for e.Row = 0; e.Row < rows && ok; e.Row++ {
		values, ok = e.Values(values, c, t)
	}
	return values, ok
}
