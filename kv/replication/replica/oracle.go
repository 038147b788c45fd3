package replica

import (
	"context"

	"github.com/dejaq/fasti/meta/schema"
)

// This file has what package tso needs from the system group. That is a bound in the replicated state,
// and a way to confirm that this replica leads.

// Serving returns the term in which this replica leads and serves, 0 if it does
// not. It costs one atomic load.
func (g *Group) Serving() uint64 { return g.serving.Load() }

// Leader returns the id of the replica that leads as far as this one knows, 0 for none. It
// costs one atomic load.
func (g *Group) Leader() uint64 { return g.leaderID.Load() }

// Sole reports whether this replica is the group's only voter.
func (g *Group) Sole() bool { return g.sole.Load() }

// Lead waits until this replica serves and returns the term, or ErrNotLeader.
func (g *Group) Lead(ctx context.Context) (term uint64, err error) {
	l, err := g.current(ctx)
	if err != nil {
		return 0, err
	}
	return l.term, nil
}

// Confirm returns nil if this replica has served in a term without a break, until some moment after the
// call began. It returns ErrNotLeader if it has not. A sole voter needs to ask no other replica.
func (g *Group) Confirm(ctx context.Context, term uint64) error {
	if g.sole.Load() && g.serving.Load() == term {
		return nil
	}
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	if l.term != term {
		return ErrNotLeader
	}
	return l.confirm(ctx)
}

// Bound returns the oracle's bound. No earlier leader has issued a timestamp at or above it.
func (g *Group) Bound() schema.Timestamp {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	return g.m.bound
}

// HasIssued reports whether a timestamp comes from the oracle of this replica's given term. The caller has
// requested it after that term began. Since the oracle confirms its term after it has reserved a timestamp,
// the term has then lasted beyond the request.
func (g *Group) HasIssued(term uint64, ts schema.Timestamp) bool {
	// Later terms start at the bound. While the replica still serves, none of them has raised it.
	return ts < g.Bound() && g.Serving() == term
}

// RaiseBound makes bound the oracle's bound if it is above the present one, on
// behalf of the leader of a term, and returns when that is applied.
func (g *Group) RaiseBound(ctx context.Context, term uint64, bound schema.Timestamp) error {
	l, err := g.current(ctx)
	if err != nil {
		return err
	}
	if l.term != term {
		return ErrNotLeader
	}
	_, err = l.submit(ctx, cmdBound, 8, func(b []byte) []byte { return appendTS(b, bound) })
	return err
}
