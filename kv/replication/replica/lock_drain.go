package replica

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/wire"
)

// This file empties a group of row locks before a handover. The locks are only in the leader's memory,
// so a transaction that still has some when the leader changes must fail.

// drainPoll is how often AwaitHolders looks at the locks.
const drainPoll = 2 * time.Millisecond

// HoldBack makes transactions without locks in the group wait for their first, until resume is called or
// the term ends. A busy group would otherwise never be without locks. Only one caller may do this at a time.
func (lk Locks) HoldBack() (resume func()) {
	g := lk.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	l, gate := g.leader, make(chan struct{})
	if l == nil {
		return func() {}
	}
	l.lockGate = gate
	return func() {
		g.m.mu.Lock()
		defer g.m.mu.Unlock()
		l.lockGate = nil
		close(gate)
	}
}

// AwaitHolders waits until the transactions that hold row locks now have released them, and reports
// whether they did so within limit.
func (lk Locks) AwaitHolders(ctx context.Context, limit time.Duration) bool {
	g := lk.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	l := g.leader
	if l == nil {
		return true
	}
	// Later holders do not count, or the wait would never end in a busy group.
	holders := slices.Collect(l.locks.Transactions())
	for end := time.Now().Add(limit); ; {
		holders = slices.DeleteFunc(holders, func(txn TxnID) bool { return l.locks.KeptBy(txn) == 0 })
		if len(holders) == 0 || !time.Now().Before(end) {
			return len(holders) == 0
		}
		g.m.mu.Unlock()
		err := l.sleep(ctx, drainPoll)
		g.m.mu.Lock()
		if err != nil {
			return false
		}
	}
}

// isHeldBack reports whether a transaction has to wait at the gate of HoldBack. The caller holds the group's mutex.
func (l *leader) isHeldBack(txn TxnID) bool { return l.lockGate != nil && l.locks.KeptBy(txn) == 0 }

// awaitLockGate waits until the gate opens. The caller holds the group's mutex, which this releases meanwhile.
func (l *leader) awaitLockGate(ctx context.Context) error {
	gate := l.lockGate
	l.g.m.mu.Unlock()
	defer l.g.m.mu.Lock()
	wire.WatchCaller(ctx) // for the same reason as in await
	admission.StepAside(ctx)
	return l.waitFor(ctx, gate)
}
