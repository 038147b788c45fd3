package replica

import (
	"context"
	"sync/atomic"
)

// Requests may use a leader first, and confirm its term afterwards. A handover in between would make them fail,
// although they have read nothing stale. So a leader that hands over confirms its term once for all of them.

// reliance is a group's state for that.
type reliance struct {
	// handovers counts the running calls of Transfer.
	handovers atomic.Int32
	// settled is a term that was confirmed after its last unconfirmed use, or 0.
	settled atomic.Uint64
}

// AllowsReliance reports whether a use of the leader that has just taken place may be confirmed later.
func (g *Group) AllowsReliance(term uint64) bool {
	return g.reliance.handovers.Load() == 0 && !g.HasSettled(term)
}

// HasSettled reports whether a term has lasted beyond all the uses that AllowsReliance has accepted.
func (g *Group) HasSettled(term uint64) bool { return g.reliance.settled.Load() == term }

// settleReliance precedes a handover. end follows it, whether or not it has taken place.
func (l *leader) settleReliance(ctx context.Context) (end func()) {
	r := &l.g.reliance
	r.handovers.Add(1)
	// A leader that gets no answer may still find a successor. Its requests then fail.
	ctx, cancel := context.WithTimeout(ctx, electionTicks*l.g.h.opts.Tick)
	defer cancel()
	if l.confirm(ctx) == nil {
		r.settled.Store(l.term)
	}
	return func() {
		if r.handovers.Add(-1) == 0 && l.g.Serving() == l.term {
			r.settled.CompareAndSwap(l.term, 0) // it stays, so new uses must be confirmed again
		}
	}
}
