package replica

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/dejaq/fasti/kv/directory"
)

// Garbage collection has two phases. Trimming raises the horizon and removes the garbage in the
// directory, which takes milliseconds. The second phase removes the garbage in the store, which can
// take minutes (collect.go). Each has its own goroutine. If trimming had to wait for the second phase,
// the directory would move its garbage to the store meanwhile, and a busy queue would never recover.

// Trim is Collect, but it leaves the garbage in the store to the host's background goroutine.
func (g *Group) Trim(ctx context.Context, h Horizons) (removed int, err error) {
	defer signal(g.h.trimmed)
	return g.trimAsLeader(ctx, h)
}

// signal wakes the goroutine that waits on a channel of capacity 1.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (g *Group) trimAsLeader(ctx context.Context, h Horizons) (removed int, err error) {
	return g.trim(ctx, h, func() error {
		if err := g.ReadBarrier(ctx, h.All); err != nil || !g.followed.Load() {
			return err
		}
		l, err := g.current(ctx)
		if err != nil {
			return err
		}
		_, err = l.submit(ctx, cmdCollect, 8+12*len(h.Kept), func(b []byte) []byte { return appendHorizons(b, h) })
		return err
	})
}

// trimAsFollower trims at the horizons that the leader has logged.
func (g *Group) trimAsFollower(ctx context.Context) (removed int, err error) {
	g.m.mu.Lock()
	told, leads := g.m.collector.told, g.leader != nil
	g.m.mu.Unlock()
	if leads || told.All == 0 {
		return 0, nil
	}
	defer signal(g.h.trimmed)
	return g.trim(ctx, told, func() error { return nil })
}

// runCollector is a goroutine that runs one phase of garbage collection in all groups whenever it is woken.
func (h *Host) runCollector(wake <-chan struct{}, phase func(*Group, context.Context) (int, error)) {
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-wake:
		}
		for _, g := range h.list() {
			if _, err := phase(g, h.ctx); err != nil && g.ctx.Err() == nil {
				h.logger.Warn("failed to garbage-collect old row versions", slog.Uint64("group", uint64(g.id)), slog.Any("error", err))
			}
		}
	}
}

// trim is the first phase. ready returns when all commits up to the horizon are applied.
func (g *Group) trim(ctx context.Context, h Horizons, ready func() error) (removed int, err error) {
	c := &g.m.collector
	return g.runPhase(ctx, c.trimTurn, func(r *collection) error {
		h.holdBack(g.h.dir.Pinned(h.All))
		if uint64(h.All) < c.horizon.Load() || !g.m.due(&h) {
			return nil
		}
		if err := ready(); err != nil {
			return err
		}
		c.raise(h.All)
		r.Horizons = h
		shards, err := r.trimJournals()
		if err != nil {
			return err
		}
		g.m.mu.Lock()
		c.trimmed = h
		g.m.mu.Unlock()
		return g.sendCheckpoints(ctx, shards, &h)
	})
}

// runPhase calls a phase of garbage collection while it holds the token of that phase.
func (g *Group) runPhase(ctx context.Context, turn chan struct{}, phase func(*collection) error) (removed int, err error) {
	select {
	case turn <- struct{}{}:
	case <-g.ctx.Done():
		return 0, g.h.closedOr(ErrNotLeader)
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	defer func() { <-turn }()
	r := collection{ctx: ctx, m: g.m, batch: g.m.data.NewBatch(), logger: g.h.logger}
	switch err = phase(&r); {
	case g.ctx.Err() != nil:
		err = g.h.closedOr(ErrNotLeader)
	case errors.Is(err, errPinned):
		err = nil // the next collection holds that table back
	}
	return r.removed, errors.Join(err, r.batch.Close())
}

// trimJournals collects the garbage in the directory, and returns the shards that had some.
func (r *collection) trimJournals() ([]directory.Garbage, error) {
	due := slices.DeleteFunc(r.m.journal.Garbage(), func(g directory.Garbage) bool { return g.Oldest > r.Of(g.Shard.Table) })
	if len(due) == 0 {
		return nil, nil
	}
	// Reads below the horizon are refused before any version goes (I10).
	err := r.step(func() (_ int, err error) {
		for i := 0; i < len(due) && err == nil; i++ {
			err = r.forgetShard(due[i].Shard)
		}
		return 0, err
	})
	for i := 0; i < len(due) && err == nil; i++ {
		var n int
		clean, _ := r.m.cleanOf(due[i].Shard)
		n, err = r.m.journal.Trim(due[i].Shard, r.Of(due[i].Shard.Table), clean)
		r.removed += n
	}
	return due, err
}
