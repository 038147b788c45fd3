package sort

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
)

// Merger merges inputs that are each sorted by the same keys, such as the results of several
// nodes. Rows with equal keys come in the order of their inputs. It asks an input for its next
// batch only when it cannot return another row without it, so a LIMIT above ends the reading.
type Merger struct {
	inputs  []*keyedInput
	merge   merge
	started bool
	drained bool // the first source of the heap has returned all rows of its batch
	whole   vector.Batch
}

// NewMerger returns the merge of inputs whose columns have the types in. Their batches must be as
// vector.BlockDecoder returns them: without a selection, and Flat or Scaled.
func NewMerger(inputs []op.Operator, in []types.Type, keys []physical.SortKey) (*Merger, error) {
	m := &Merger{merge: merge{width: len(in), sources: make([]source, len(inputs))}}
	for i, input := range inputs {
		// A Sort knows which keys need a column of their own, and how to compute it.
		s, err := newSort(input, in, &physical.Sort{Keys: keys})
		if err != nil {
			return nil, err
		}
		k := &keyedInput{input: input, keys: s.keys, exprs: s.exprs, extra: s.extra}
		m.inputs, m.merge.sources[i].reader = append(m.inputs, k), k
		m.merge.keys, m.merge.out = s.keys, s.rows
	}
	return m, nil
}

// Open opens the inputs.
func (m *Merger) Open(q *op.Context) error {
	m.merge.q, m.merge.account = q, q.Memory.Child("merge")
	for _, k := range m.inputs {
		k.q = q
		for i := range k.keys {
			k.keys[i].watch(q)
		}
		if err := k.input.Open(q); err != nil {
			return err
		}
	}
	return nil
}

// Next returns the next rows in order.
func (m *Merger) Next() (*vector.Batch, error) {
	b, err := m.next()
	return b, m.merge.q.Explain(err)
}

func (m *Merger) next() (*vector.Batch, error) {
	g := &m.merge
	if err := g.q.Check(); err != nil {
		return nil, err
	}
	if err := m.refill(); err != nil || len(g.heap) == 0 {
		return nil, err
	}
	// Inputs that are ordered by time take turns in long runs, which need no copy.
	if s := &g.sources[g.heap[0]]; s.row == 0 && m.leads(s.batch.Len-1) {
		m.whole, m.drained = vector.Batch{Len: s.batch.Len, Cols: s.batch.Cols[:g.width]}, true
		return &m.whole, nil
	}
	g.out.Reset()
	for !m.drained && g.out.Len()+len(g.rows) < g.q.BatchRows {
		if i := g.heap[0]; i != g.from {
			if err := g.flush(); err != nil {
				return nil, err
			}
			g.from = i
		}
		s := &g.sources[g.from]
		g.rows = append(g.rows, uint32(s.row))
		s.row++
		if m.drained = s.row == s.batch.Len; !m.drained {
			g.down(0)
		}
	}
	if err := g.flush(); err != nil {
		return nil, err
	}
	return g.out.Batch(), nil
}

// leads reports whether a row of the heap's first source comes before the rows of all others.
func (m *Merger) leads(row int) bool {
	heap := m.merge.heap
	for _, child := range heap[1:min(3, len(heap))] {
		if !m.merge.before(heap[0], row, child) {
			return false
		}
	}
	return true
}

// refill reads the batches that are needed to know the next row.
func (m *Merger) refill() error {
	g := &m.merge
	switch {
	case !m.started:
		m.started = true
		for i := range g.sources {
			if err := g.load(&g.sources[i]); err != nil {
				return err
			}
			if g.sources[i].batch != nil {
				g.heap = append(g.heap, i)
			}
		}
		g.heapify()
	case m.drained:
		m.drained = false
		s := &g.sources[g.heap[0]]
		if err := g.load(s); err != nil {
			return err
		}
		if last := len(g.heap) - 1; s.batch == nil {
			g.heap[0], g.heap = g.heap[last], g.heap[:last]
		}
		g.down(0)
	}
	return nil
}

// Reusable reports whether the inputs are, and it has copied few rows.
func (m *Merger) Reusable() bool {
	for _, k := range m.inputs {
		if k.exprs.Text() > op.ReusedBytes || !op.CanReuse(k.input) {
			return false
		}
	}
	return m.merge.out.Bytes() <= op.ReusedRowBytes
}

// Close closes the inputs, and forgets their batches.
func (m *Merger) Close() error {
	g := &m.merge
	g.account.Close()
	m.started, m.drained, m.whole, g.heap, g.rows = false, false, vector.Batch{}, g.heap[:0], g.rows[:0]
	for i, k := range m.inputs {
		g.sources[i] = source{reader: k}
	}
	var errs []error
	for _, k := range m.inputs {
		errs = append(errs, k.input.Close())
	}
	return errors.Join(errs...)
}

// keyedInput adds to each batch of an input the keys that are not among its columns.
type keyedInput struct {
	input op.Operator
	keys  []key
	exprs *compute.Program
	extra []*vector.Builder

	q   *op.Context
	out vector.Batch
}

// Next implements blockReader.
func (k *keyedInput) Next() (*vector.Batch, error) {
	b, err := k.input.Next()
	if b == nil || err != nil || len(k.extra) == 0 {
		return b, err
	}
	values, err := k.exprs.Run(k.q, b)
	if err != nil {
		return nil, err
	}
	k.out = vector.Batch{Len: b.Len, Cols: append(k.out.Cols[:0], b.Cols...)}
	for i := range k.keys {
		key := &k.keys[i]
		if key.column < len(b.Cols) {
			continue
		}
		extra := k.extra[key.column-len(b.Cols)]
		extra.Reset()
		if err := key.keep(extra, values[i], b.Len, b.Rows().Selection()); err != nil {
			return nil, err
		}
		k.out.Cols = append(k.out.Cols, extra.Columns()[0])
	}
	return &k.out, nil
}

// Memory implements blockReader.
func (k *keyedInput) Memory() int64 { return 0 }

// Flat returns the rows of input in batches that a Merger can read.
func Flat(input op.Operator) op.Operator { return &flattener{Operator: input} }

type flattener struct {
	op.Operator
	window vector.Window
	flat   []vector.Scratch
	out    vector.Batch
}

func (f *flattener) Reusable() bool { return op.CanReuse(f.Operator) }

func (f *flattener) Next() (*vector.Batch, error) {
	b, err := f.Operator.Next()
	if b == nil || err != nil {
		return nil, err
	}
	if b.Sel != nil {
		b = f.window.Select(b, b.Sel)
	}
	if f.flat == nil {
		f.flat = make([]vector.Scratch, len(b.Cols))
	}
	f.out = vector.Batch{Len: b.Len, Cols: f.out.Cols[:0]}
	for i, v := range b.Cols {
		f.out.Cols = append(f.out.Cols, f.flat[i].Flatten(v, b.Rows()))
	}
	return &f.out, nil
}
