package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/kv/move"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/rollup"
)

// startMover lets a coordinator take part in moves of shards, and drive them while its node is the manager.
func (n *Node) startMover(c *coordinator) {
	log := n.log.With(slog.String("component", "move"))
	mover := move.New(move.Options{
		Cluster: n.cluster, Table: c.catalog.Stored, Router: n.routing.router, Oracle: n.routing.oracle, DB: c.db,
		Coordinator: c.registration.Coordinator, Logger: log, Counters: &n.counters.Moves, Data: n.data,
		IsAggregated: func(t *schema.Table) bool { return rollup.Follows(c.catalog.View(), t) },
	})
	c.onClose(func(context.Context) error { mover.Close(); return nil })
	c.engine.System.Mover = mover
	repeat := func(interval time.Duration, name string, job func(context.Context) error) {
		var failure repeatedFailure
		c.onClose(every(interval, n.asManager(func(ctx context.Context) {
			if err := job(ctx); failure.isNew(ctx, err) {
				log.Warn("failed to run a background job; trying again", slog.String("job", name), slog.Any("error", err))
			}
		})))
	}
	repeat(move.FinishEvery, "reopen the shards of interrupted moves", mover.Reopen)
	repeat(move.FinishEvery, "finish moves of shards", mover.Finish)
	repeat(move.BalanceEvery, "balance shards", move.NewBalancer(mover).Round)
	repeat(move.UpkeepEvery, "merge old shards", move.NewUpkeep(mover).Round)
}
