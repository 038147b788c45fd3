package move

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// This file carries an operator's requests from any node to the manager.

const (
	methodRequest   = "move.request"
	methodBalancing = "move.balancing"
	methodTidy      = "move.tidy"
	// earlierMoveWait is how long a request waits for the end of its shards' previous move.
	earlierMoveWait = 10 * time.Second
)

func requestMethod(name string) route.Method {
	return route.Method{Name: name, Repeatable: true, Errors: func() wire.Errors {
		return route.Errors().With(wire.Errors{Sentinels: []error{cluster.ErrCannotMove}})
	}}
}

// Request has the manager move units to a group, and returns how many shards have moved.
// Many units take several moves, and an error does not undo the earlier ones.
func (m *Mover) Request(ctx context.Context, units []cluster.Unit, to schema.GroupID) (moved int, err error) {
	for _, u := range m.opts.Cluster.View().MergeUnits(units) {
		if u.Group == to {
			continue
		}
		err := m.opts.Router.Group(schema.SystemGroup).Call(ctx, requestMethod(methodRequest), func(w *wire.Writer) {
			w.Uint(uint64(u.Group))
			route.WriteShardIDs(w, u.Shards)
			w.Uint(uint64(to))
		}, nil)
		if err != nil {
			return moved, err
		}
		moved += len(u.Shards)
	}
	return moved, m.opts.DB.Sync(ctx) // so that this node's view shows the moves
}

func (m *Mover) serveRequest(ctx context.Context, _ *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	u, to := cluster.Unit{Group: route.ReadGroupID(in), Shards: route.ReadShardIDs(in)}, route.ReadGroupID(in)
	if len(u.Shards) == 0 {
		in.Fail("no shards")
	}
	if err := in.Done(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.open, cancel)()
	for began := time.Now(); time.Since(began) < earlierMoveWait && ctx.Err() == nil; time.Sleep(FinishEvery / 5) {
		view := m.opts.Cluster.View()
		if s, _ := view.Shard(u.Shards[0]); s.Group == to {
			return nil // the request has been repeated
		}
		if !isMoving(view, u) {
			break
		}
	}
	err := m.Move(ctx, u, to, cluster.MoveRequested)
	if err == nil {
		m.requested.Store(u.Shards[0].Table, nil)
	}
	return m.explain(err)
}

// explain logs an error that has no reason for the client, and replaces it. The caller must not take another
// group's failure for the manager's either.
func (m *Mover) explain(err error) error {
	if err == nil || errors.Is(err, cluster.ErrCannotMove) {
		return err
	}
	m.opts.Logger.Warn("failed to move shards", slog.Any("error", err))
	return fmt.Errorf("%w: a node or a group has failed or was too slow; the manager's log has the details", cluster.ErrCannotMove)
}

func isMoving(view *cluster.View, u cluster.Unit) bool {
	return slices.ContainsFunc(u.Shards, view.IsCopied)
}

// Tidy has the manager do now what Upkeep would do to a table later. It leaves the work that open
// transactions or a full disk prevent.
func (m *Mover) Tidy(ctx context.Context, t *schema.Table) error {
	if !needsUpkeep(m.opts.Cluster.View(), t) {
		return nil
	}
	err := m.opts.Router.Group(schema.SystemGroup).Call(ctx, requestMethod(methodTidy), func(w *wire.Writer) { w.Uint(uint64(t.Storage())) }, nil)
	if err != nil {
		return err
	}
	return m.opts.DB.Sync(ctx)
}

func (m *Mover) serveTidy(ctx context.Context, _ *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	storage := route.ReadTableID(in)
	if err := in.Done(); err != nil {
		return err
	}
	wire.WatchCaller(ctx) // a cancelled VACUUM must not go on
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.open, cancel)()
	err := m.opts.DB.Sync(ctx)
	if err == nil {
		err = m.tidy(ctx, storage)
	}
	return m.explain(err)
}

// SetBalancing says whether the manager starts moves by itself.
func (m *Mover) SetBalancing(ctx context.Context, on bool) error {
	return m.opts.Router.Group(schema.SystemGroup).Call(ctx, requestMethod(methodBalancing), func(w *wire.Writer) { w.Bool(on) }, nil)
}

func (m *Mover) serveBalancing(ctx context.Context, _ *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	on := in.Bool()
	if err := in.Done(); err != nil {
		return err
	}
	if err := m.opts.Cluster.SetBalancing(ctx, on); err != nil {
		return manager.Deposed(err)
	}
	return m.opts.Oracle.Announce(ctx, m.opts.Cluster.View().Rev()) // so that the next statement sees it
}
