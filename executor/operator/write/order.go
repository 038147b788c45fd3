package write

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
)

// resultOrder returns the results of a write in the order in which its Fetch got the rows, which is
// the order of a lease's subquery. The rows are still read and written in the order of their
// locators, because that is faster.
type resultOrder struct {
	fetch *Fetch // nil if the results stay in the order of writing
	// ranks has a number for each result: its row's place in the Fetch's input, and its own place in
	// the low 32 bits.
	ranks  []uint64
	places []uint32
}

// ReturnInOrderOf makes an Update or Delete return its results in the order of f's input. Only
// operators that keep no rows may be between the two. f may be nil.
func (w *writer) ReturnInOrderOf(f *Fetch) { w.order.fetch = f }

// note records the rows of b, whose first column has locators of the Fetch's current batch.
func (o *resultOrder) note(b *vector.Batch) {
	f := o.fetch
	if f == nil {
		return
	}
	fetched := f.batch.Cols[f.node.Locator]
	for _, row := range b.Rows().Selection() {
		// The rows come in the Fetch's order, except for those that a filter or a trigger has dropped.
		for f.written < len(f.order)-1 && !bytes.Equal(fetched.Bytes(int(f.order[f.written])), b.Cols[0].Bytes(int(row))) {
			f.written++
		}
		o.ranks = append(o.ranks, uint64(f.seen-f.batch.Len+int(f.order[f.written]))<<32|uint64(len(o.ranks)))
	}
}

// between returns the places of the results that belong at the positions [from, to).
func (o *resultOrder) between(from, to int) []uint32 {
	if from == 0 {
		slices.Sort(o.ranks)
	}
	o.places = o.places[:0]
	for _, rank := range o.ranks[from:to] {
		o.places = append(o.places, uint32(rank))
	}
	return o.places
}
