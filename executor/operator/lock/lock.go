// Package lock holds the operator that locks rows for SELECT … FOR UPDATE.
package lock

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/limit"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
)

// Store is the transaction that locks.
type Store interface {
	// Lock appends to held those of the rows that are locked now; kv/txn says more.
	Lock(ctx context.Context, t *schema.Table, locators *vector.Vector, rows vector.Rows, s replica.Strength, wait replica.Wait, held []uint16) ([]uint16, error)
}

// chooser is a Store that can choose which rows to lock under SKIP LOCKED; see txn.Txn.LockFirst.
type chooser interface {
	LockFirst(ctx context.Context, t *schema.Table, locators *vector.Vector, rows []uint16, s replica.Strength, limit int, held []uint16) (_ []uint16, tried int, err error)
}

// Lock gives the rows of its input that it could lock. It locks no more rows than the
// LIMIT above asks for, and reads no more of its input.
type Lock struct {
	input  op.Operator
	store  Store
	node   *physical.Lock
	wanted *op.Demand
	resume *resumption // nil unless it runs under a cursor

	q    *op.Context
	left int64         // rows still to be given
	b    *vector.Batch // of input, with its rows before at done
	at   int
	all  []uint16 // the rows of b
	held []uint16
	// spare is how many candidates more than it wants the next request offers. It grows when rows are lost to others.
	spare int
	out   vector.Batch
}

// New returns a Lock over input, which locks only the rows that are wanted.
func New(input op.Operator, store Store, n *physical.Lock, wanted *op.Demand) *Lock {
	return &Lock{input: input, store: withPartitions(store, n), node: n, wanted: wanted}
}

// Open opens the input.
func (l *Lock) Open(q *op.Context) (err error) {
	l.q, l.b, l.spare = q, nil, 0
	if l.resume != nil {
		l.resume.memory = q.Memory.Child("locked rows of a cursor")
	}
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
			if l.resume != nil {
				l.all = slices.DeleteFunc(slices.Clone(l.all), l.wasReturned)
				continue
			}
		}
		rows, err := l.lockNext()
		if err == nil && l.resume != nil {
			rows, err = l.confirm(rows)
		}
		if err != nil {
			return nil, l.q.Explain(err)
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

// lockNext tries the next rows of the batch, and returns those that it has locked.
func (l *Lock) lockNext() (rows []uint16, err error) {
	rows = l.all[l.at:]
	wanted := int(min(int64(l.wanted.Of(len(rows))), l.left))
	if c, ok := l.store.(chooser); ok && len(l.node.Rows) == 1 && l.node.Rows[0].Wait == physical.SkipLocked {
		r, offered := &l.node.Rows[0], rows[:min(wanted+l.spare, len(rows))]
		held, tried, err := c.LockFirst(l.q.Go, r.Table, l.b.Cols[r.Locator], offered, replica.Strength(r.Strength), wanted, make([]uint16, 0, wanted))
		if l.at += tried; len(held) < wanted {
			l.spare = min(8*(l.spare+wanted), vector.MaxRows)
		}
		return held, err
	}
	rows, l.at = rows[:wanted], l.at+wanted
	for i := 0; i < len(l.node.Rows) && err == nil; i++ {
		r := &l.node.Rows[i]
		rows, err = l.store.Lock(l.q.Go, r.Table, l.b.Cols[r.Locator], vector.Rows{N: l.b.Len, Sel: rows}, replica.Strength(r.Strength), replica.Wait(r.Wait), make([]uint16, 0, len(rows)))
	}
	return rows, err
}

// Reusable reports whether the input is.
func (l *Lock) Reusable() bool { return l.resume == nil && op.CanReuse(l.input) }

// Close closes the input.
func (l *Lock) Close() error {
	if l.resume != nil {
		l.resume.memory.Close()
	}
	return l.input.Close()
}
