package scan

import (
	"bytes"
	"slices"
	"sort"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/limit"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// maxRepeats is how often a seriesCounter may meet all its series again before it stops counting.
// Otherwise a table with fewer series than the limit would pay for the counting in every shard.
const maxRepeats = 4

// seriesCounter keeps the first series that one reader has returned, for a physical.SeriesLimit.
// Once they fill the limit, the reader skips all later series. Leaving rows uncounted is always
// correct, because the reader then skips less.
type seriesCounter struct {
	*physical.SeriesLimit
	reader read.Narrower
	column int
	typ    types.Type
	// first is in the order of the limit. total is the sum of its counts.
	first         []*seenSeries
	total, enough int
	// repeats counts the known series that have been met since the last new one.
	repeats    int
	key, other []byte
}

// seenSeries is a series, and how many rows of the limit it accounts for.
type seenSeries struct {
	key   []byte
	value vector.Datum
	count int
}

// newSeriesCounter returns nil unless the scan has a small limit and its reader can skip rows.
func newSeriesCounter(q *op.Context, n *physical.Scan, reader read.Reader) *seriesCounter {
	narrower, ok := reader.(read.Narrower)
	if !ok || n.SeriesLimit == nil {
		return nil
	}
	// The Limit above the scan reports invalid numbers.
	enough, err := limit.Wanted(q, n.SeriesLimit.Count, n.SeriesLimit.Offset)
	if err != nil || enough <= 0 || enough > physical.MaxSeriesLimit {
		return nil
	}
	lead := n.Table.SortedBy()[0]
	return &seriesCounter{
		SeriesLimit: n.SeriesLimit, reader: narrower, enough: int(enough),
		column: slices.Index(n.Columns, lead), typ: n.Table.Columns[lead].Type,
	}
}

// count notes the series of a batch that is sorted by them.
func (c *seriesCounter) count(b *vector.Batch) {
	if c.repeats > maxRepeats*c.enough {
		return
	}
	v, rows := b.Cols[c.column], b.Rows().Selection()
	values := v.RunValues()
	// at returns the position in values of the batch's row i, in the order of the limit.
	at := func(i int) int {
		if c.Desc {
			i = len(rows) - 1 - i
		}
		if v.Form == vector.Runs {
			return sort.Search(len(v.Ends), func(run int) bool { return v.Ends[run] > rows[i] })
		}
		return int(rows[i])
	}
	before := c.last()
	c.repeats-- // a long series is the first of many batches, which costs little
	for i := 0; i < len(rows); {
		c.key = keys.AppendRow(c.key[:0], c.typ, true, values, at(i))
		length := sort.Search(len(rows)-i, func(n int) bool {
			c.other = keys.AppendRow(c.other[:0], c.typ, true, values, at(i+n))
			return !bytes.Equal(c.key, c.other)
		})
		if !values.IsNull(at(i)) && !c.add(values, at(i), length) {
			break
		}
		i += length
	}
	switch last := c.last(); {
	case last == before:
	case c.Desc:
		c.reader.BoundLeads(&last.value, nil)
	default:
		c.reader.BoundLeads(nil, &last.value)
	}
}

// last returns the last series that may be needed, or nil while the limit is not filled.
func (c *seriesCounter) last() *seenSeries {
	if c.total < c.enough {
		return nil
	}
	return c.first[len(c.first)-1]
}

// add counts some rows of the series c.key, whose value is at a position of values. It reports false if
// the series is beyond the limit.
func (c *seriesCounter) add(values *vector.Vector, position, rows int) bool {
	i, isKnown := slices.BinarySearchFunc(c.first, c.key, func(s *seenSeries, key []byte) int {
		if c.Desc {
			return bytes.Compare(key, s.key)
		}
		return bytes.Compare(s.key, key)
	})
	if i == len(c.first) && c.total >= c.enough {
		return false
	}
	if c.repeats++; !isKnown {
		c.first, c.repeats = slices.Insert(c.first, i, &seenSeries{key: bytes.Clone(c.key), value: vector.At(values, position)}), 0
	}
	if c.IsDistinct {
		rows = 1 - c.first[i].count
	}
	c.first[i].count += rows
	c.total += rows
	// Forget the last series as long as the others fill the limit.
	for n := len(c.first) - 1; c.total-c.first[n].count >= c.enough; n-- {
		c.total -= c.first[n].count
		c.first = c.first[:n]
	}
	return true
}
