package path

import (
	"cmp"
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

// MissedDueIndexes returns the queues whose due index a plan would use if that index had entries. chosen is
// the result of Choose for root.
func MissedDueIndexes(root, chosen logical.Node, o Options) (tables []schema.TableID) {
	// A lease within one bucket, or a statement by key, is not planned a second time.
	built := map[schema.TableID]*schema.Table{}
	mapScans(chosen, func(n *logical.Scan) *logical.Scan {
		isFixed := func(spans []physical.Span) bool {
			return len(spans) > 0 && spans[0].Fixed() > 0 && !physical.VisitsEach(spans)
		}
		due, isQueue := n.Table.Due()
		if !isQueue || due.Index.Unbuilt == "" || n.ColumnID(due.Column) == 0 || isFixed(n.Path.KeySpans) || isFixed(n.Path.IndexSpans) {
			return n
		}
		if x := n.Table.DueSubstitute(); x != nil && x.Keys[0].Column == due.By {
			built[n.Table.ID] = n.Table.Clone()
			due, _ = built[n.Table.ID].Due()
			due.Index.Unbuilt, due.Index.State = "", schema.IndexReady
		}
		return n
	})
	if len(built) == 0 {
		return nil
	}
	root = mapScans(root, func(n *logical.Scan) *logical.Scan {
		c := *n
		c.Table = cmp.Or(built[n.Table.ID], n.Table)
		return &c
	})
	mapScans(Choose(root, o), func(n *logical.Scan) *logical.Scan {
		if x := n.Table.Index(n.Path.Index); x != nil && x.Purpose == schema.DueIndex && !n.Path.IsForMoments && built[n.Table.ID] != nil {
			tables = append(tables, n.Table.ID)
			delete(built, n.Table.ID)
		}
		return n
	})
	return tables
}

func mapScans(n logical.Node, f func(*logical.Scan) *logical.Scan) logical.Node {
	if s, ok := n.(*logical.Scan); ok {
		return f(s)
	}
	return logical.MapInputs(n, func(in logical.Node) logical.Node { return mapScans(in, f) })
}
