package rowstore

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/storage/directory"
)

// Trim raises the horizons if there is garbage below them, removes that of the directory, and counts those
// versions. ready returns when all commits up to h.All are applied. send, unless nil, passes the piece of a
// checkpoint to the followers; if it returns false, the rest of that checkpoint is dropped.
func (g *Group) Trim(ctx context.Context, h Horizons, ready func() error, send func([]byte) bool) (removed int, err error) {
	c := &g.collector
	return g.runPhase(ctx, c.trimTurn, func(r *collection) error {
		h.holdBack(g.s.dir.Pinned(h.All))
		if uint64(h.All) < c.horizon.Load() || !g.due(&h) {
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
		g.mu.Lock()
		c.trimmed, c.complete = h, max(c.complete, h.All)
		g.mu.Unlock()
		return g.sendCheckpoints(shards, &h, send)
	})
}

// runPhase calls a phase of garbage collection while it holds the lock of that phase.
func (g *Group) runPhase(ctx context.Context, turn *admission.Mutex, phase func(*collection) error) (removed int, err error) {
	if !turn.LockUnless(ctx, g.running.Done()) {
		return 0, cmp.Or(g.running.Err(), ctx.Err())
	}
	defer turn.Unlock()
	r := collection{ctx: ctx, g: g, batch: g.s.data.NewBatch()}
	if err = phase(&r); errors.Is(err, errPinned) {
		err = nil // the next collection holds that table back
	}
	return r.removed, errors.Join(err, r.batch.Close())
}

// trimJournals collects the garbage in the directory, and returns the shards that had some.
func (r *collection) trimJournals() ([]directory.Garbage, error) {
	due := slices.DeleteFunc(r.g.journal.Garbage(), func(g directory.Garbage) bool { return g.Oldest > r.Of(g.Shard.Table) })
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
		clean, _ := r.g.cleanOf(due[i].Shard)
		n, err = r.g.journal.Trim(due[i].Shard, r.Of(due[i].Shard.Table), clean)
		r.removed += n
	}
	return due, err
}

// Pause waits for running collections, and keeps others from beginning until Resume. It is false if done closes first.
func (g *Group) Pause(done <-chan struct{}) bool {
	return g.collector.turn.LockUnless(context.Background(), done) && g.collector.trimTurn.LockUnless(context.Background(), done)
}

// Resume ends Pause.
func (g *Group) Resume() {
	g.collector.trimTurn.Unlock()
	g.collector.turn.Unlock()
}

// NamePredecessors calls send with lists that save the followers a search for each stored version that they
// trim, until send returns false. All commits up to h.All must have been applied.
func (g *Group) NamePredecessors(h *Horizons, send func(list []byte) bool) {
	g.journal.NamePredecessors(h.Of, send)
}

// ApplyPredecessors applies such a list. The caller holds Lock.
func (g *Group) ApplyPredecessors(list []byte) error { return g.journal.ApplyPredecessors(list) }
