package rollup

import (
	"context"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// maxGroupBytes bounds state.groups, to a few thousand values. Beyond it whole buckets are stale.
const maxGroupBytes = 512 << 10

// changes is what has happened to the tables of a continuous aggregate since some timestamp.
type changes struct {
	effect
	// ofJoined says that a joined table has been written, whatever the effect. ofOwn says that the
	// transaction itself has written one of the tables.
	ofJoined, ofOwn bool
}

// changedSince returns where the rows of r may differ between a timestamp and the statement, which also
// sees its transaction's own writes. It follows the changes of joined tables only into the buckets within.
func (s *snapshot) changedSince(ctx context.Context, r *rollup, since schema.Timestamp, within spans) (c changes, err error) {
	set, err := s.tx.Snapshot.ChangedSince(ctx, r.source, math.MinInt64, math.MaxInt64, since)
	if err != nil {
		return c, err
	}
	c.ofOwn = set.Newest() == txn.Uncommitted
	for _, x := range set.Ranges {
		if x.Newest > since {
			c.stale = append(c.stale, timesOf(r.source, x.Lo, x.Hi))
		}
	}
	for i, l := range r.levels {
		// A bucket's value is among its times, so the buckets of one level are the changed times of the next.
		c.stale = c.stale.union().aligned(l.covering)
		var written []*schema.Table
		for _, t := range l.joined {
			set, err := s.tx.Snapshot.ChangedSince(ctx, t, math.MinInt64, math.MaxInt64, since)
			if err != nil {
				return c, err
			}
			if set.Newest() > since {
				written, c.ofJoined, c.ofOwn = append(written, t), true, c.ofOwn || set.Newest() == txn.Uncommitted
			}
		}
		if len(written) == 0 {
			continue
		}
		needed := within
		for _, above := range slices.Backward(r.levels[i:]) {
			needed = needed.aligned(above.covering)
		}
		if needed = needed.minus(c.stale); len(needed) == 0 {
			continue
		}
		e, err := s.traceJoins(ctx, l, written, since, needed, l.view == r.view)
		if err != nil {
			return c, err
		}
		c.effect = effect{c.stale.union(e.stale...), e.partial, e.groups}
	}
	return c, nil
}

// advance returns what has become of an earlier state of r at the snapshot, and why.
func (s *snapshot) advance(ctx context.Context, r *rollup, old state) (state, changes, error) {
	now := state{at: s.tx.Snapshot.ReadTS(), inputs: r.inputs(), frozen: old.frozen}
	if len(old.current)+len(old.partial) == 0 || now.inputs == nil || !slices.Equal(now.inputs, old.inputs) {
		return now, changes{}, nil
	}
	c, err := s.changedSince(ctx, r, old.at, old.current.union(old.partial...).minus(old.frozen))
	now.current, now.partial, now.groups = old.current, old.partial, old.groups
	if len(c.partial) > 0 {
		now.current, now.partial, now.groups = now.current.minus(c.partial), now.partial.union(c.partial...), now.groups.union(c.groups)
		if now.groups.memory() > maxGroupBytes {
			now.dropPartial()
		}
	}
	now.markStale(c.stale)
	return now, c, err
}

// stateNow returns the state at the snapshot: the stored state without what has changed since it was stored.
func (s *snapshot) stateNow(ctx context.Context, r *rollup) (state, changes, error) {
	stored, err := r.readState(ctx, s.tx)
	if err != nil {
		return state{}, changes{}, err
	}
	return s.advance(ctx, r, stored)
}

func (s *state) markStale(times spans) {
	s.current, s.partial = s.current.minus(times), s.partial.minus(times)
}

// widenPartial closes gaps between the partial spans, so that few runs of the query cover them.
func (s *state) widenPartial() {
	wide := s.partial.bridged(maxJoinRuns)
	s.partial = s.partial.union(wide.intersect(s.current)...).minus(s.frozen).longest(maxCurrentSpans)
	s.current = s.current.minus(s.partial)
}

// dropPartial makes the buckets with stale groups stale as a whole.
func (s *state) dropPartial() {
	s.widenPartial()
	s.partial, s.groups = nil, nil
}
