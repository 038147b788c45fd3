package write

import (
	"bytes"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
)

// Fetch adds stored columns to the rows of its input, which names them by their locators.
type Fetch struct {
	input op.Operator
	store Store
	node  *physical.Fetch
	kinds []vector.Kind

	q       *op.Context
	account *op.Account
	batch   *vector.Batch
	// order has the rows of batch, and next is the first of them that has not been fetched.
	order   []uint16
	next    int
	fetched *vector.Builder
	places  []uint32
	window  vector.Window
	out     vector.Batch
	// seen is the total length of the batches so far, and written is how far resultOrder has got in order.
	seen, written int
}

// prefetcher is a Store that can read rows as it locks them; see txn.Txn.ExpectFetch.
type prefetcher interface {
	ExpectFetch(t *schema.Table, columns []int)
}

// NewFetch returns a Fetch over input.
func NewFetch(input op.Operator, store Store, n *physical.Fetch) *Fetch {
	f := &Fetch{input: input, store: store, node: n}
	for _, c := range n.Columns {
		f.kinds = append(f.kinds, vector.KindOf(n.Table.Columns[c].Type))
	}
	return f
}

// Open opens the input.
func (f *Fetch) Open(q *op.Context) error {
	f.q, f.account, f.fetched = q, q.Memory.Child("fetched rows"), vector.RecycledBuilder(f.kinds...)
	f.order, f.next, f.seen = f.order[:0], 0, 0
	if s, ok := f.store.(prefetcher); ok {
		s.ExpectFetch(f.node.Table, f.node.Columns)
	}
	return f.input.Open(q)
}

// Next returns the next rows.
func (f *Fetch) Next() (*vector.Batch, error) {
	if err := f.q.Check(); err != nil {
		return nil, err
	}
	if f.next == len(f.order) {
		b, err := f.input.Next()
		if b == nil || err != nil {
			return nil, err
		}
		// In the order of their locators, the rows of a group share calls and blocks of the write set.
		locators := b.Cols[f.node.Locator]
		f.seen, f.written = f.seen+b.Len, 0
		f.batch, f.order, f.next = b, append(f.order[:0], b.Rows().Selection()...), 0
		slices.SortFunc(f.order, func(i, j uint16) int { return bytes.Compare(locators.Bytes(int(i)), locators.Bytes(int(j))) })
	}
	f.fetched.Reset()
	rows := f.order[f.next:]
	n, err := f.store.FetchSome(f.q.Go, f.node.Table, f.node.Columns, f.batch.Cols[f.node.Locator], rows, f.fetched)
	if err != nil {
		return nil, f.q.Explain(err)
	}
	f.next, f.places = f.next+n, f.places[:0]
	for _, row := range rows[:n] {
		f.places = append(f.places, uint32(row))
	}
	cols := append(f.out.Cols[:0], f.window.Gather(f.batch.Cols, f.places).Cols...)
	f.out = vector.Batch{Len: n, Cols: append(cols, f.fetched.Columns()...), Seq: f.batch.Seq}
	return &f.out, f.account.Set(f.fetched.Used())
}

// Reusable reports whether the input is.
func (f *Fetch) Reusable() bool { return op.CanReuse(f.input) }

// Close closes the input and releases the rows.
func (f *Fetch) Close() error {
	f.account.Close()
	if f.fetched != nil {
		f.fetched.Recycle()
	}
	f.batch, f.fetched, f.out = nil, nil, vector.Batch{}
	f.window.Release()
	return f.input.Close()
}
