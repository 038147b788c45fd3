package rowlock

import (
	"iter"
	"slices"
)

// This file has what a search for deadlocks needs.

// Waiters iterates over all waiters, including those that have been woken.
func (t *Table) Waiters() iter.Seq[*Waiter] {
	return func(yield func(*Waiter) bool) {
		for _, q := range t.queues {
			for _, w := range q {
				if !yield(w) {
					return
				}
			}
		}
	}
}

// Holders returns the owners that hold a key.
func (t *Table) Holders(h uint64) (holders []*Owner) {
	t.Any(h, func(o *Owner) bool {
		holders = append(holders, o)
		return false
	})
	return holders
}

// Blockers returns the owners whose locks conflict with a waiter, and the waiters ahead of it that
// it has to wait for. Both are empty if it has left its queue.
func (t *Table) Blockers(w *Waiter) (holders []*Owner, ahead []*Waiter) {
	queue := t.queues[w.Hash]
	at := slices.Index(queue, w)
	if at < 0 {
		return nil, nil
	}
	t.Any(w.Hash, func(o *Owner) bool {
		if !w.Owner.passes(o) && w.Owner.yieldsTo(o) {
			holders = append(holders, o)
		}
		return false
	})
	if w.Owner.Purpose == ToWatch || t.Any(w.Hash, w.Owner.passes) {
		return holders, nil // neither a watcher nor a transaction that has the key waits for the queue
	}
	for _, q := range slices.Backward(queue[:at]) {
		if !w.Owner.yieldsTo(q.Owner) {
			continue
		}
		ahead = append(ahead, q)
		if q.Owner.Strength >= w.Owner.Strength {
			break // q waits for all earlier waiters that w waits for
		}
	}
	return holders, ahead
}

// Overtake moves a waiter to the head of its queue.
func (t *Table) Overtake(w *Waiter) {
	q := t.queues[w.Hash]
	if i := slices.Index(q, w); i > 0 {
		copy(q[1:], q[:i])
		q[0] = w
		t.wake(w.Hash)
	}
}

// Delays reports whether o, which waits, keeps b from being released. A request that
// holds its locks waits for nothing, its PREP for the transaction's other requests.
func (o *Owner) Delays(b *Owner) bool {
	switch {
	case b.Lasting:
		return o.Session == b.Session
	case b.Prepared.Load():
		return o.Txn == b.Txn
	}
	return false
}

// Again makes a waiter whose turn passed without the key wait for the next.
func (w *Waiter) Again() { w.Woken, w.Ready = false, make(chan struct{}) }
