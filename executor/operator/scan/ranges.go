package scan

import (
	"slices"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/span"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
)

// This file evaluates the conditions of a scan's path on keys. Each restrict method reports false if no
// row can match.

// NewEvaluator returns an Evaluator for the parameters and the time zone of a statement. It ignores an
// error, because the filter reports that if a row gets far enough.
func NewEvaluator(q *op.Context) physical.Evaluator {
	return physical.Evaluator{
		Compute: func(e expr.Expr) (vector.Datum, bool) {
			d, err := compute.Eval(q, e)
			return d, err == nil
		},
		Zone: func() *time.Location { return q.Values.Zone },
	}
}

func (r *request) restrictKey() bool {
	n := r.node
	if n.KeySpans == nil {
		return true
	}
	r.eval.IsInexact = false
	ranges := span.Ranges(n.KeySpans, keys.FormatOf(n.Table, nil), &r.eval, 0)
	if r.hasExactKeys = !r.eval.IsInexact; len(ranges) == 0 {
		return false
	}
	ranges = joinRuns(ranges, n.Table, nil)
	// The ranges are sorted, so what the first and the last have in common is common to all.
	first, last := ranges[0].Equal, ranges[len(ranges)-1].Equal
	common := 0
	for common < min(len(first), len(last)) && (len(ranges) == 1 || first[common] == last[common]) {
		common++
	}
	if r.Key = first[:common:common]; len(ranges) > 1 || ranges[0].IsBounded() {
		r.KeyRanges = ranges
	}
	return true
}

// restrictIndex leaves the index out if its spans have all rows, as they do if a Feed has given up.
func (r *request) restrictIndex() (isPossible bool) {
	n := r.node
	if n.Index == 0 {
		return true
	}
	x := n.Table.Index(n.Index)
	var ranges []read.IndexRange
	if x.Inverted {
		if ranges, isPossible = r.termRanges(x, n.IndexSpans); len(ranges) == 0 {
			return isPossible
		}
	} else {
		if ranges = span.Ranges(n.IndexSpans, keys.FormatOf(n.Table, x), &r.eval, n.Order.Skip); len(ranges) == 0 {
			return false
		}
		if isAll := len(ranges[0].Equal) == 0 && !ranges[0].IsBounded(); isAll && x.Predicate == "" && n.Order.By != physical.IndexOrder {
			return true
		}
		if n.IsForMoments && !areMoments(ranges, n.Table) {
			return true
		}
		if n.Order.Skip == 0 {
			ranges = joinRuns(ranges, n.Table, x)
		}
	}
	r.Index, r.Ranges, r.Hints = x.ID, ranges, r.hints()
	return true
}

// areMoments reports whether all ranges of an index on the time are single times, or small parts of a slice.
func areMoments(ranges []keys.Range, t *schema.Table) bool {
	const momentsPerSlice = 16
	return !slices.ContainsFunc(ranges, func(r keys.Range) bool {
		return len(r.Equal) == 0 && (r.Lo == nil || r.Hi == nil || uint64(micros(t, r.Hi.Value.I)-micros(t, r.Lo.Value.I)) > uint64(t.Width/momentsPerSlice))
	})
}

// joinRuns replaces ranges that fix a column to consecutive integers by one range. A regular table has to
// seek each range in all its shards, unless the range is a whole unique key. Such runs are common, because
// a page or a lease takes rows in the order of their IDs. x is nil for the primary key.
func joinRuns(ranges []keys.Range, t *schema.Table, x *schema.Index) []keys.Range {
	if len(ranges) < 2 || t.Sliced() || len(t.PartitionBy) > 0 {
		return ranges
	}
	format, joined := keys.FormatOf(t, x), ranges[:0]
	for from, to := 0, 0; from < len(ranges); from = to {
		for to = from + 1; to < len(ranges) && areAdjacent(&ranges[to-1], &ranges[to], format); {
			to++
		}
		r := ranges[from]
		if last := len(r.Equal) - 1; to-from > 1 {
			a, b := r.Equal[last].I, ranges[to-1].Equal[last].I
			r = keys.Range{Equal: r.Equal[:last], Lo: &keys.Bound{Value: vector.IntDatum(min(a, b))}, Hi: &keys.Bound{Value: vector.IntDatum(max(a, b))}}
		}
		joined = append(joined, r)
	}
	return joined
}

// areAdjacent reports whether two ranges differ only in their last values, which are consecutive integers.
func areAdjacent(a, b *keys.Range, format keys.Format) bool {
	last := len(a.Equal) - 1
	if last < 0 || len(b.Equal) != last+1 || a.IsBounded() || b.IsBounded() || format.IsUnique() && last+1 == format.Len() {
		return false
	}
	x, y := a.Equal[last], b.Equal[last]
	isInteger := slices.Contains([]types.ID{types.Int2, types.Int4, types.Int8}, format.Type(last).ID)
	return isInteger && !x.Null && !y.Null && max(x.I, y.I)-min(x.I, y.I) == 1 && slices.Equal(a.Equal[:last], b.Equal[:last])
}

// hints evaluates what a scan can test on the entries of its index.
func (r *request) hints() read.EntryHints {
	n := r.node
	hints := read.EntryHints{SkipLocked: n.SkipLocked, Strength: replica.Strength(n.LockStrength)}
	index := keys.FormatOf(n.Table, n.Table.Index(n.Index))
	for i := range n.EntryConds {
		c := &n.EntryConds[i]
		var t types.Type
		if c.Key < index.Len() {
			t = index.Type(c.Key)
		} else {
			t = keys.FormatOf(n.Table, nil).Type(0)
		}
		r.eval.IsInexact = false
		if b, _ := r.eval.Bound(c, t); b != nil && (c.Op != physical.KeyEqual || !r.eval.IsInexact) {
			hints.Comparisons = append(hints.Comparisons, read.EntryComparison{
				Key: c.Key, Value: b.Value, Below: c.Op < physical.KeyEqual, Same: !b.Strict, Over: c.Op > physical.KeyEqual,
			})
		}
	}
	return hints
}

func (r *request) restrictLeads() bool {
	n := r.node
	if n.Lead == nil {
		r.boundLeads()
		return true
	}
	values, isKnown := span.Values(n.Lead, n.Table.Columns[n.Table.SortedBy()[0]].Type, &r.eval)
	if !isKnown {
		return true
	}
	slices.SortFunc(values, read.CompareLeads)
	r.Leads, r.Series = slices.Compact(values), n.Series
	return len(values) > 0
}

// boundLeads passes on a range of the first column of the table's order, such as the addresses of a network.
// Only some types need that. The stored bounds and dictionaries of the others serve the filter as well,
// unless the scan needs so few series that testing those would take most of its time.
func (r *request) boundLeads() {
	n := r.node
	if len(n.Filter) == 0 || !n.Table.Searched() {
		return
	}
	lead := n.Table.SortedBy()[0]
	t, at := n.Table.Columns[lead].Type, slices.Index(n.Columns, lead)
	if at < 0 || n.SeriesLimit == nil && !slices.Contains([]types.ID{types.UUID, types.Inet, types.Cidr, types.Numeric, types.Interval}, t.ID) {
		return
	}
	for _, c := range (span.Conditions{Filter: n.Filter}).On(span.Column{Expr: expr.Column{Index: at, T: n.Out[at].Type}, Type: t}, 0) {
		if c.Op.IsPattern() {
			r.boundLeadsByPrefix(&c)
		}
		if c.Op > physical.KeyGreater || c.Op == physical.KeyEqual {
			continue
		}
		switch b, ok := r.eval.Bound(&c, t); {
		case !ok || b == nil:
		case c.Op < physical.KeyEqual:
			r.MaxLead = &b.Value
		default:
			r.MinLead = &b.Value
		}
	}
}

// boundLeadsByPrefix is boundLeads for a pattern, such as LIKE 'web%'.
func (r *request) boundLeadsByPrefix(c *physical.KeyCond) {
	pattern, isKnown := r.eval.Operand(c, 0)
	if !isKnown || pattern.Null {
		return
	}
	prefix := c.Op.Prefix(pattern.S)
	if r.MinLead == nil {
		r.MinLead = new(vector.StringDatum(prefix))
	}
	if next, ok := physical.AfterPrefix(prefix); ok && r.MaxLead == nil {
		r.MaxLead = new(vector.StringDatum(next))
	}
}

func (r *request) restrictLocators() bool {
	if r.node.Locators == nil {
		return !slices.ContainsFunc(r.node.Filter, r.skipsFirstBlock)
	}
	values, isKnown := span.Values(r.node.Locators, types.Of(types.Tid), &r.eval)
	if !isKnown {
		return true
	}
	for _, d := range values {
		r.Locators = append(r.Locators, []byte(d.S))
	}
	return len(values) > 0
}

// skipsFirstBlock reports whether a condition wants a ctid beyond block 0, which has all rows. A program that
// copies a table in many ranges of blocks would otherwise scan it once for each.
func (r *request) skipsFirstBlock(cond expr.Expr) bool {
	compare, ok := cond.(expr.Call)
	if !ok || compare.Func != ">=(tid,tid)" && compare.Func != ">(tid,tid)" {
		return false
	}
	ctid, ok := compare.Args[0].(expr.Call)
	if !ok || ctid.Func != function.CTID && ctid.Func != function.SliceCTID || !expr.IsConstant(compare.Args[1]) {
		return false
	}
	bound, isKnown := r.eval.Compute(compare.Args[1])
	return isKnown && value.TidFollowsRows(bound.S)
}

// findsOneRow reports whether a scan has exactly one value for each column of the primary key.
func findsOneRow(n *physical.Scan) bool {
	if len(n.KeySpans) != 1 || n.Index != 0 || len(n.KeySpans[0]) != len(n.Table.Key) {
		return false
	}
	for i, c := range n.KeySpans[0] {
		if c.Key != i || c.Op != physical.KeyEqual {
			return false
		}
	}
	return true
}

// listConds returns the positions of the conditions of a scan's filter that are lists of keys, or one whole key. A scan that
// has looked those keys up need not test them, which spares it compiling the lists.
func listConds(n *physical.Scan) (positions []int) {
	if len(n.KeySpans) != 1 || n.Index != 0 {
		return nil
	}
	conds, isOneRow := n.KeySpans[0], findsOneRow(n)
	for i := range conds {
		c := &conds[i]
		isUsed := i == 0 || conds[i-1].Key != c.Key
		if isUsed && (c.Op == physical.KeyIn || c.Op == physical.KeyAny || isOneRow && !c.IsFed) && c.Cond >= 0 && c.Cond < len(n.Filter) && !c.IsInexact {
			positions = append(positions, c.Cond)
		}
	}
	return positions
}
