package piece

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
)

// roundBytes is the size of the edge rows at which a round ends, unless memory is short.
const roundBytes = 1 << 20

// edgeRows collects the edge rows of one round.
type edgeRows struct {
	account      *op.Account
	rows         *vector.Builder
	isUnfinished []bool // by row
	picked       []uint16
	total        int64 // the number of rows in all rounds
	taken        int

	window         vector.Window
	numbers, flags vector.Vector
	out            vector.Batch
}

// pick notes a row for copyPicked.
func (e *edgeRows) pick(row uint16, isUnfinished bool) {
	e.picked, e.isUnfinished = append(e.picked, row), append(e.isUnfinished, isUnfinished)
}

// copyPicked adds the picked rows of a window's batch, without the results of the calls.
func (e *edgeRows) copyPicked(b *vector.Batch) error {
	if len(e.picked) == 0 {
		return nil
	}
	err := e.rows.Append(&vector.Batch{Len: b.Len, Sel: e.picked, Cols: b.Cols[:len(e.rows.Columns())]})
	e.total, e.picked = e.total+int64(len(e.picked)), e.picked[:0]
	e.account.Overshoot(e.rows.Bytes())
	return err
}

func (e *edgeRows) isFull(q *op.Context) bool {
	return e.rows.Len() > 0 && e.rows.Used() >= min(roundBytes, q.WorkMem)
}

// take returns up to so many rows, with the columns of physical.Pieces. After the last row it returns nil,
// and e is empty.
func (e *edgeRows) take(most int) *vector.Batch {
	from, left := e.taken, e.rows.Len()-e.taken
	if left == 0 {
		e.rows.Reset()
		e.isUnfinished, e.taken = e.isUnfinished[:0], 0
		return nil
	}
	n := min(left, most)
	e.taken += n
	e.numbers = vector.Vector{Kind: vector.Int64, Len: n, I64: e.numbers.I64[:0]}
	e.flags = vector.Vector{Kind: vector.Bool, Len: n, Bits: make([]uint64, (n+63)/64)}
	for i, isUnfinished := range e.isUnfinished[from:e.taken] {
		if e.numbers.I64 = append(e.numbers.I64, e.total-int64(left-i)); isUnfinished {
			e.flags.Bits[i/64] |= 1 << (i % 64)
		}
	}
	cols := append(e.out.Cols[:0], e.window.Slice(e.rows.Columns(), from, e.taken).Cols...)
	e.out = vector.Batch{Len: n, Cols: append(cols, &e.numbers, &e.flags)}
	return &e.out
}
