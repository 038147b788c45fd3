package scan

import (
	"slices"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// coarse spares the times of rows that all lie in one bucket: time_bucket and its relatives
// are computed for the ends of a morsel, and when they agree one time stands for all.
type coarse struct {
	column int // position of the time column
	zoned  bool
	of     *compute.Program
	ends   vector.Batch
	same   bool          // for the morsel
	one    vector.Vector // Const
}

func newCoarse(n *physical.Scan, in []types.Type) (*coarse, error) {
	c := &coarse{column: slices.Index(n.Columns, n.Table.Time)}
	c.zoned = in[c.column].ID == types.Timestamptz
	c.one = vector.Vector{Kind: vector.Int64, Form: vector.Const, I64: make([]int64, 1)}
	c.ends = vector.Batch{Len: 2, Cols: make([]*vector.Vector, len(in))}
	for i, t := range in {
		c.ends.Cols[i] = vector.ConstOf(vector.KindOf(t), vector.NullDatum, 2)
	}
	c.ends.Cols[c.column] = &vector.Vector{Kind: vector.Int64, Len: 2, I64: make([]int64, 2)}
	var err error
	c.of, err = compute.Compile(n.Coarse, in)
	return c, err
}

// look finds out whether one time can stand for those of a morsel, which lie in [lo, hi), µs
// since 2000-01-01 UTC; ok is false when it cannot.
func (c *coarse) look(q *op.Context, lo, hi int64, ok bool) {
	if c.same = false; !ok {
		return
	}
	if c.zoned {
		// Where the offset changes the functions may decrease.
		epoch := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
		if _, end := time.UnixMicro(epoch + lo).In(q.Values.Zone).ZoneBounds(); !end.IsZero() && end.UnixMicro() < epoch+hi {
			return
		}
	}
	ends := c.ends.Cols[c.column].I64
	ends[0], ends[1] = lo, hi-1
	results, err := c.of.Run(q, &c.ends)
	if err != nil {
		return // the times themselves may be no problem
	}
	for _, v := range results {
		if v.Form != vector.Const && v.I64[0] != v.I64[1] {
			return
		}
	}
	c.same, c.one.I64[0] = true, lo
}

// times returns what stands for n rows of a column, nil when it must be decoded.
func (c *coarse) times(column, n int) *vector.Vector {
	if c == nil || !c.same || column != c.column {
		return nil
	}
	c.one.Len = n
	return &c.one
}
