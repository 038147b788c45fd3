package window

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// rangeRanks computes ranking functions for one range of a partition's rows. An ordinary Window counts
// the rows within the range, and rangeRanks derives the results from those counts.
type rangeRanks struct {
	*Window
	calls         []*call
	before, total int64
	out           vector.Batch
}

// NewOverRange is New for an input that has a range of the only partition, and all peers of its rows. The
// partition has total rows, of which some come before the range. n.RanksOnly must hold.
func NewOverRange(input op.Operator, in []types.Type, n *physical.Window, before, total int64) (op.Operator, error) {
	r := &rangeRanks{before: before, total: total}
	counting := &physical.Window{Order: n.Order}
	for i := range n.Calls {
		c, err := newCall(&n.Calls[i])
		if err != nil {
			return nil, err
		}
		count := physical.WindowCall{Func: "row_number()", Frame: physical.DefaultFrame, T: types.Of(types.Int8)}
		switch c.name {
		case "rank", "percent_rank":
			count.Func = "rank()"
		case "cume_dist":
			count.Func = "count()"
		}
		r.calls, counting.Calls = append(r.calls, c), append(counting.Calls, count)
	}
	var err error
	if r.Window, err = New(input, in, counting); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *rangeRanks) Next() (*vector.Batch, error) {
	b, err := r.Window.Next()
	if b == nil || err != nil {
		return nil, err
	}
	r.out = vector.Batch{Len: b.Len, Cols: append(r.out.Cols[:0], b.Cols[:len(r.in)]...)}
	for i, c := range r.calls {
		if err := c.evaluate(r.q); err != nil {
			return nil, err
		}
		counts, v := b.Cols[len(r.in)+i].I64[:b.Len], c.column(vector.KindOf(c.n.T), b.Len)
		switch c.name {
		case "ntile":
			if err := r.tiles(c, r.before+counts[0]-1, v.I32); err != nil {
				return nil, err
			}
		case "percent_rank":
			for row, n := range counts {
				v.F64[row] = float64(r.before+n-1) / float64(max(r.total-1, 1))
			}
		case "cume_dist":
			for row, n := range counts {
				v.F64[row] = float64(r.before+n) / float64(r.total)
			}
		default:
			for row, n := range counts {
				v.I64[row] = r.before + n
			}
		}
		r.out.Cols = append(r.out.Cols, v)
	}
	return &r.out, nil
}

// tiles computes ntile for consecutive rows of the partition, which count from 0.
func (r *rangeRanks) tiles(c *call, row int64, out []int32) error {
	tiles := c.args[0].value
	if tiles.Null {
		clear(out)
		vector.SetBits(c.nulls(), 0, len(out))
		return nil
	}
	if tiles.I <= 0 {
		return invalidTiles()
	}
	size, larger := r.total/tiles.I, r.total%tiles.I // the first tiles have one more row
	for len(out) > 0 {
		tile := row/(size+1) + 1
		if tile > larger {
			tile = (row-larger)/size + 1
		}
		rows := min(tile*size+min(tile, larger)-row, int64(len(out)))
		fill(out[:rows], int32(tile))
		row, out = row+rows, out[rows:]
	}
	return nil
}

func invalidTiles() error {
	return sqlerr.New(sqlerr.InvalidArgumentForNtile, "argument of ntile must be greater than zero")
}
