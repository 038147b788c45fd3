package node

import (
	"context"
	"log/slog"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/cluster/move"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/rollup"
)

// startMover lets a coordinator take part in moves of shards, and drive them while its node is the manager.
func (n *Node) startMover(c *coordinator) {
	log := n.log.With(slog.String("component", "move"))
	mover := move.New(move.Options{
		Cluster: n.cluster, Table: c.catalog.Stored, Router: n.routing.router, Oracle: n.routing.oracle, DB: c.db,
		Coordinator: c.registration.Coordinator, Logger: log, Counters: &n.counters.Moves, Data: n.data, CoreTimes: n.turns.CoreTimes,
		IsAggregated: func(t *schema.Table) bool { return rollup.Follows(c.catalog.View(), t) },
	})
	c.onClose(func(context.Context) error { mover.Close(); return nil })
	c.engine.System.Mover = mover
	n.startJobs(&c.closers,
		periodic("move_recovery", admission.Vital, move.FinishEvery, n.asManager(mover.Reopen)),
		periodic("move_cleanup", admission.Optional, move.FinishEvery, n.asManager(mover.Finish)),
		periodic("moves", admission.Optional, move.BalanceEvery, n.asManager(move.NewBalancer(mover).Round)),
		periodic("merges", admission.Optional, move.UpkeepEvery, n.asManager(move.NewUpkeep(mover).Round)))
}
