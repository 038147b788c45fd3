package path

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
)

// This file searches a queue by its due time alone, although its due index stores nothing. The index that
// stands in for it begins with the due_by column, so the scan searches once for each value of that.

// guessedBuckets is the number of due_by values in a table without statistics.
const guessedBuckets = 16

// byDueTime returns the way through an index that the scan's conditions do not restrict, if that index stands
// in for the due index.
func (s *scanner) byDueTime(x *schema.Index) (_ option, ok bool) {
	t := s.n.Table
	due, isQueue := t.Due()
	// The slices of a time-partitioned queue already serve its due time.
	if !isQueue || due.Index.Unbuilt == "" || t.Sliced() || x != t.DueSubstitute() || x.Keys[0].Column != due.By {
		return option{}, false
	}
	if s.n.ColumnID(due.Column) == 0 || s.buckets(x) > span.MaxRanges {
		return option{}, false
	}
	key := span.Key{Columns: dueColumns(s.n, x)}
	spans := span.Conditions{Filter: s.n.Filter}.Build(span.Key{Columns: key.Columns[1:]})
	if spans == nil {
		spans = []physical.Span{nil} // the order may still be of use
	}
	for i, conds := range spans {
		for k := range conds {
			conds[k].Key++
		}
		spans[i] = slices.Insert(conds, 0, physical.KeyCond{Op: physical.KeyEach, Cond: -1})
	}
	o := option{index: x, spans: spans}
	s.estimate(&o, key, nil)
	return o, true
}

// buckets estimates the number of values in the first column of an index.
func (s *scanner) buckets(x *schema.Index) float64 {
	if n := s.Tables.Distinct(s.n.Table, x.Keys[0].Column); n > 0 {
		return float64(n)
	}
	return guessedBuckets
}

// dueColumns is indexColumns for spans that begin with physical.KeyEach. If the scan does not read the first
// column, that matches no expression.
func dueColumns(n *logical.Scan, x *schema.Index) []span.Column {
	by, _ := tableColumn(n, x.Keys[0].Column)
	at, _ := tableColumn(n, x.Keys[1].Column)
	return []span.Column{by, at}
}
