package replica

import (
	"context"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// This file has the leader's side of scheduled commits, whose timestamps lie in the future while their
// versions are written. docs/commit-protocol.md has the rules B1 to B6 and their proof.

const (
	// writeAheadFor is about how long one call of WriteAhead works.
	writeAheadFor = 250 * time.Millisecond
	// timestampPoll is how often a leader asks whether the oracle has passed a timestamp.
	timestampPoll = 20 * time.Millisecond
)

// WriteAhead writes some more versions of a scheduled transaction that has committed at ts, without
// publishing them. It returns how many chunks are left. Resolve does the rest.
func (g *Group) WriteAhead(ctx context.Context, txn TxnID, ts schema.Timestamp) (left uint32, err error) {
	l, err := g.current(ctx)
	if err != nil {
		return 0, err
	}
	return l.takeSteps(ctx, txn, ts, writeAheadFor)
}

// scheduledAt reports whether a transaction is prepared here for a scheduled commit. ts is its commit
// timestamp if this group knows that, and otherwise 0.
func (l *leader) scheduledAt(txn TxnID) (ts schema.Timestamp, isScheduled bool) {
	g := l.g
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if p := g.m.preps[txn]; p == nil || !p.isScheduled {
		return 0, false
	}
	o, _ := g.m.record(txn)
	return max(o.TS, g.m.progress[txn].ts, l.scheduled[txn]), true
}

// noteScheduled remembers what the anchor has said, so that further readers need not ask it.
func (l *leader) noteScheduled(txn TxnID, ts schema.Timestamp) {
	l.g.m.mu.Lock()
	defer l.g.m.mu.Unlock()
	if l.prepared[txn] != nil {
		l.scheduled[txn] = ts
	}
}

// awaitCommitTime returns when a transaction may be published and unlocked, which for a scheduled
// commit is when the oracle has passed its timestamp (B2).
func (l *leader) awaitCommitTime(ctx context.Context, txn TxnID, o Outcome) error {
	ts, isScheduled := l.scheduledAt(txn)
	if ts = max(ts, o.TS); !isScheduled || ts == 0 {
		return nil
	}
	for {
		now, _, err := l.g.h.now(ctx, 1)
		if err != nil {
			return err
		}
		if now > ts {
			l.g.h.NoteVisible(ts)
			return nil
		}
		if err := l.sleep(ctx, timestampPoll); err != nil {
			return err
		}
	}
}

// endEarlierBookings is called before a leader grants a lock. A scheduled commit may rely on locks of an
// earlier term, which this leader does not know. Such a commit must become visible first (B5).
func (l *leader) endEarlierBookings(ctx context.Context) error {
	end := l.g.h.endBookings.Load()
	// A new term of the system group has a new oracle, which starts above all bookings.
	if l.hasEndedBookings.Load() || end == nil || l.g.id == schema.SystemGroup {
		return nil
	}
	if err := (*end)(ctx, l.g.id); err != nil {
		return err
	}
	l.hasEndedBookings.Store(true)
	return nil
}

// SetEndBookings sets the function that ends the bookings of all transactions with locks in a group.
// A node that can join a cluster calls it before it serves requests.
func (h *Host) SetEndBookings(end func(context.Context, schema.GroupID) error) {
	h.endBookings.Store(&end)
}
