package scan

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/value/inverted"
)

// termRanges returns the ranges of an inverted index, each with terms that a row must all have. There are
// none if all rows must be read, or if ok is false because no row can match.
func (r *request) termRanges(x *schema.Index, spans []physical.Span) (ranges []read.IndexRange, ok bool) {
	n := r.node
	r.eval.Row = 0 // a Feed of terms has a single row
	search := inverted.All()
	for _, c := range slices.Concat(spans...) {
		d, isKnown := r.eval.Operand(&c, 0)
		if !isKnown {
			continue // the filter reports the error if a row gets that far
		}
		if d.Null {
			return nil, false
		}
		search = search.And(searchOf(inverted.KeyOf(n.Table, x, c.Key), c.Op, []byte(d.S)))
	}
	if search.IsAll() {
		return nil, true
	}
	ranges = make([]read.IndexRange, len(search))
	for i, terms := range search {
		for _, term := range terms {
			ranges[i].Equal = append(ranges[i].Equal, vector.IntDatum(term))
		}
	}
	return ranges, len(ranges) > 0
}

func searchOf(key inverted.Key, operator physical.KeyOp, value []byte) inverted.Search {
	switch operator {
	case physical.KeyContains:
		return key.Contains(value)
	case physical.KeyOverlaps:
		return key.Overlaps(value)
	case physical.KeyHasKey:
		return key.HasKey(value)
	case physical.KeyHasAnyKey:
		return key.HasAnyKey(value)
	case physical.KeyHasAllKeys:
		return key.HasAllKeys(value)
	case physical.KeyMatches:
		return key.Matches(value)
	case physical.KeyHasPath:
		return key.HasPath(value)
	case physical.KeyMatchesPath:
		return key.MatchesPath(value)
	default:
		return inverted.All()
	}
}
