package join

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/filter"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// matches is what becomes of the pairs of a left batch that a join finds, and of the
// rows that it finds no partner for.
type matches struct {
	kind     physical.JoinKind
	result   physical.RightRows
	residual *compute.Program // over the columns of both sides, of the left one with asof; nil for none
	q        *op.Context

	// The left batch in work.
	batch *vector.Batch
	sel   []uint16 // rows that count
	seen  []uint64 // rows that have found a partner

	// Pairs, and what comes of them.
	lefts, rights []uint32
	pairs         pairWindow
	kept          []uint16
	narrow        vector.Batch
	dense         vector.Window
	rows          []uint16

	seenRight []uint64 // right rows that have found a partner; nil: nobody asks
}

// begin takes a left batch up.
func (m *matches) begin(b *vector.Batch) {
	m.batch, m.sel = b, b.Rows().Selection()
	w := (b.Len + 63) / 64
	if cap(m.seen) < w {
		m.seen = make([]uint64, w)
	}
	m.seen = m.seen[:w]
	clear(m.seen)
}

// emit evaluates the residual on the pairs, whose right rows are of these columns, notes which rows have found a
// partner, and returns the pairs that hold, if the join gives pairs.
func (m *matches) emit(right []*vector.Vector) (*vector.Batch, error) {
	b := m.pairs.gather(m.batch.Cols, m.lefts, right, m.rights)
	sel := b.Rows().Selection()
	if m.residual != nil {
		var err error
		if m.kept, err = m.residual.Filter(m.q, b, m.kept[:0]); err != nil {
			return nil, err
		}
		sel = m.kept
	}
	if m.kind != physical.Inner {
		for _, p := range sel {
			l := m.lefts[p]
			m.seen[l>>6] |= 1 << (l & 63)
		}
	}
	if m.seenRight != nil {
		for _, p := range sel {
			r := m.rights[p]
			m.seenRight[r>>6] |= 1 << (r & 63)
		}
	}
	if m.kind >= physical.Semi || m.result != physical.AllRows {
		return nil, nil
	}
	return filter.Narrow(b, sel, &m.narrow, &m.dense), nil
}

// finish ends the left batch, and returns what is due of its rows now that all
// partners are known: Semi, Anti and the rows without one of Left and Full.
func (m *matches) finish() *vector.Batch {
	b := m.batch
	m.batch = nil
	var want uint64
	switch m.kind {
	case physical.Inner, physical.Right:
		return nil
	case physical.Semi:
		want = 1
	}
	m.rows = m.rows[:0]
	for _, r := range m.sel {
		if m.seen[r>>6]>>(r&63)&1 == want {
			m.rows = append(m.rows, r)
		}
	}
	out := filter.Narrow(b, m.rows, &m.narrow, &m.dense)
	if out == nil || m.kind >= physical.Semi {
		return out
	}
	return m.pairs.leftOnly(out)
}
