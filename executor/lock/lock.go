// Package lock holds the operator that locks rows for SELECT … FOR UPDATE.
package lock

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/executor/limit"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
)

// Store is the transaction that locks.
type Store interface {
	// Lock appends to held those of the rows that are locked now; kv/txn says more.
	Lock(ctx context.Context, t *schema.Table, locators *vector.Vector, rows vector.Rows, s replica.Strength, wait replica.Wait, held []uint16) ([]uint16, error)
}

// Lock gives the rows of its input that it could lock. It locks no more rows than the
// LIMIT above asks for, and reads no more of its input.
type Lock struct {
	input op.Operator
	store Store
	node  *physical.Lock

	q    *op.Context
	left int64         // rows still to be given
	b    *vector.Batch // of input, with its rows before at done
	at   int
	all  []uint16 // the rows of b
	held []uint16
	out  vector.Batch
}

// New returns a Lock over input.
func New(input op.Operator, store Store, n *physical.Lock) *Lock {
	return &Lock{input: input, store: store, node: n}
}

// Open opens the input.
func (l *Lock) Open(q *op.Context) (err error) {
	l.q, l.b = q, nil
	if l.left, err = limit.Wanted(q, l.node.Count, l.node.Offset); err != nil {
		return err
	}
	return l.input.Open(q)
}

// Next returns the next rows that are locked.
func (l *Lock) Next() (*vector.Batch, error) {
	for l.left > 0 {
		if err := l.q.Check(); err != nil {
			return nil, err
		}
		if l.b == nil || l.at == len(l.all) {
			b, err := l.input.Next()
			if b == nil || err != nil {
				return nil, err
			}
			l.b, l.at, l.all = b, 0, b.Rows().Selection()
		}
		end := int(min(int64(len(l.all)), int64(l.at)+l.left))
		rows := l.all[l.at:end]
		l.at = end
		for i := range l.node.Rows {
			r := &l.node.Rows[i]
			held, err := l.store.Lock(l.q.Go, r.Table, l.b.Cols[r.Locator], vector.Rows{N: l.b.Len, Sel: rows}, replica.Strength(r.Strength), replica.Wait(r.Wait), make([]uint16, 0, len(rows)))
			if err != nil {
				return nil, l.q.Explain(err)
			}
			rows = held
		}
		if len(rows) == 0 {
			continue
		}
		l.left -= int64(len(rows))
		l.held = append(l.held[:0], rows...)
		l.out = vector.Batch{Len: l.b.Len, Sel: slices.Clip(l.held), Cols: l.b.Cols, Seq: l.b.Seq}
		return &l.out, nil
	}
	return nil, nil
}

// Reusable reports whether the input is.
func (l *Lock) Reusable() bool { return op.CanReuse(l.input) }

// Close closes the input.
func (l *Lock) Close() error { return l.input.Close() }
