package replica

import (
	"context"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// This file runs the two phases of garbage collection (package rowstore), each in its own goroutine, and
// passes the leader's horizons on to the followers.

// Horizons say what may be collected.
type Horizons = rowstore.Horizons

// Trim is Collect, but it leaves the garbage in the store to the host's background goroutine.
func (g *Group) Trim(ctx context.Context, h Horizons) (removed int, err error) {
	defer background.Signal(g.h.trimmed)
	return g.trimAsLeader(ctx, h)
}

func (g *Group) trimAsLeader(ctx context.Context, h Horizons) (removed int, err error) {
	return g.collected(g.m.rows.Trim(ctx, h, func() error {
		if !g.followed.Load() {
			return g.ReadBarrier(ctx, h.All)
		}
		l, err := g.current(ctx)
		if err != nil {
			return err
		}
		// The barrier need not ask a follower, because the entry below confirms the term before anything is removed.
		vouched := &Vouched{UpTo: h.All, Terms: []GroupTerm{{Group: g.id, Term: l.term}}}
		if err := g.ReadBarrier(WithVouched(ctx, vouched), h.All); err != nil {
			return err
		}
		g.m.rows.NamePredecessors(&h, l.optionalSender(ctx, cmdPredecessors))
		_, err = l.submit(ctx, cmdCollect, 8+12*len(h.Kept), func(b []byte) []byte { return appendHorizons(b, h) })
		return err
	}, g.checkpointSender(ctx)))
}

// applyPredecessors applies a cmdPredecessors, unless this replica leads.
func (m *machine) applyPredecessors(list []byte) error {
	if !m.IsFollower() {
		return nil
	}
	return m.rows.ApplyPredecessors(list)
}

// trimAsFollower trims at the horizons that the leader has logged.
func (g *Group) trimAsFollower(ctx context.Context) (removed int, err error) {
	g.m.mu.Lock()
	told, leads := g.m.toldHorizons, g.leader != nil
	g.m.mu.Unlock()
	if leads || told.All == 0 {
		return 0, nil
	}
	defer background.Signal(g.h.trimmed)
	return g.m.rows.Trim(ctx, told, func() error { return nil }, nil)
}

// GarbageJob is the name of the jobs that remove old row versions.
const GarbageJob = "garbage"

// collectorJob returns the job that runs one phase of garbage collection in all groups whenever it is woken.
func (h *Host) collectorJob(wake chan struct{}, phase func(*Group, context.Context) (int, error)) background.Job {
	run := func(ctx context.Context) (failures error) {
		for _, g := range h.list() {
			if background.ShouldStop(ctx) {
				break
			}
			if _, err := phase(g, ctx); err != nil && g.ctx.Err() == nil {
				failures = errors.Join(failures, fmt.Errorf("group %d: %w", g.id, err))
			}
		}
		return failures
	}
	return background.Job{Name: GarbageJob, Class: admission.Owed, Wake: wake, Debt: h.rows.GarbageDebt, Run: background.Step(run)}
}

// Collect removes from this replica the versions that no read at or above the horizons needs, and
// returns their number. The horizons must come from the oracle. Transactions that read below h.All must
// be over, and their late requests are refused as conflicts. Shards with damaged blocks are left for
// later. The leader also passes the horizons on to the other replicas.
func (g *Group) Collect(ctx context.Context, h Horizons) (removed int, err error) {
	trimmed, err := g.trimAsLeader(ctx, h)
	if err == nil {
		removed, err = g.collectStored(ctx)
	}
	return trimmed + removed, err
}

// Horizon returns the highest timestamp at which the groups of this node have collected. A snapshot
// of the data store that was taken before has all that reads at or above it need.
func (h *Host) Horizon() schema.Timestamp {
	var at schema.Timestamp
	for _, g := range h.list() {
		at = max(at, g.Horizon())
	}
	return at
}

// collectable lets this replica collect at the horizons in body. The leader had applied all commits at
// or below them before it proposed this entry.
func (m *machine) collectable(body []byte) (func(), error) {
	h, err := decodeHorizons(body)
	return func() {
		if h.All >= m.toldHorizons.All {
			m.toldHorizons = h
		}
		m.told()
	}, err
}

// Horizon is Host.Horizon for one group.
func (g *Group) Horizon() schema.Timestamp { return g.m.rows.Horizon() }

// Forgot is rowstore.Group.Forgot.
func (g *Group) Forgot(storage schema.TableID) schema.Timestamp { return g.m.rows.Forgot(storage) }

func (g *Group) collectStored(ctx context.Context) (int, error) {
	return g.collected(g.m.rows.Collect(ctx))
}

// collected returns the result of a phase, which the end of the replica may have cut short.
func (g *Group) collected(removed int, err error) (int, error) {
	if g.ctx.Err() != nil {
		err = g.h.closedOr(ErrNotLeader)
	}
	return removed, err
}
