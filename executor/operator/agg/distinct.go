package agg

import (
	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
)

// sortedKeys is how many keys of a sorted input are remembered: a round number.
const sortedKeys = 1024

// DistinctOn keeps the first row of each key, in order of arrival. It streams.
type DistinctOn struct {
	input op.Operator
	// sorted says that rows with equal keys stand together: only the last key can come
	// again.
	sorted bool
	keys   *compute.Program
	table  *hash.Table

	q       *op.Context
	account *op.Account
	ids     []uint32
	sel     []uint16
	out     vector.Batch
}

// NewDistinctOn returns a DistinctOn over input, whose columns have the types in.
// sorted says that rows with equal keys stand together.
func NewDistinctOn(input op.Operator, in []types.Type, keys []expr.Expr, sorted bool) (*DistinctOn, error) {
	ts := expr.Types(keys)
	p, err := compute.Compile(keys, in)
	if err != nil {
		return nil, err
	}
	return &DistinctOn{input: input, sorted: sorted, keys: p, table: hash.New(ts)}, nil
}

// Open opens the input.
func (d *DistinctOn) Open(q *op.Context) error {
	d.q, d.account = q, q.Memory.Child("DISTINCT ON")
	d.keys.Feed(nil) // what a LIMIT has left of the last run
	d.table.Watch(q.Check)
	return d.input.Open(q)
}

// Next returns the next rows with new keys.
func (d *DistinctOn) Next() (*vector.Batch, error) {
	for {
		if err := d.q.Check(); err != nil {
			return nil, err
		}
		b, keys, err := d.keys.Next(d.q)
		if err != nil {
			return nil, err
		}
		if b == nil {
			if b, err = d.input.Next(); b == nil || err != nil {
				return nil, err
			}
			d.keys.Feed(b)
			continue
		}
		if len(d.ids) < b.Len {
			d.q.Pool.Put(d.ids)
			d.ids = d.q.Pool.Get(b.Len)
			d.ids = d.ids[:cap(d.ids)]
		}
		if err := d.table.Map(d.ids, keys, b.Rows()); err != nil {
			return nil, d.q.Explain(err)
		}
		if err := d.account.Set(d.table.Bytes()); err != nil {
			return nil, err
		}
		d.sel = d.sel[:0]
		for _, r := range d.table.Fresh() {
			d.sel = append(d.sel, uint16(r))
		}
		if d.sorted && d.table.Len() > sortedKeys {
			sel := b.Rows().Selection()
			d.table.Reset()
			if err := d.table.Map(d.ids, keys, vector.Rows{N: b.Len, Sel: sel[len(sel)-1:]}); err != nil {
				return nil, d.q.Explain(err)
			}
		}
		switch len(d.sel) {
		case 0:
			continue
		case b.Count():
			return b, nil
		}
		d.out = vector.Batch{Len: b.Len, Sel: d.sel, Cols: b.Cols, Seq: b.Seq}
		return &d.out, nil
	}
}

// Reusable reports whether the input is reusable and the keys keep little text.
func (d *DistinctOn) Reusable() bool { return d.keys.Text() <= op.ReusedBytes && op.CanReuse(d.input) }

// Close closes the input and forgets the keys.
func (d *DistinctOn) Close() error {
	d.account.Close()
	if d.ids != nil {
		d.q.Pool.Put(d.ids)
		d.ids = nil
	}
	d.table.Reset()
	return d.input.Close()
}
