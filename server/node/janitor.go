package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/pgwire"
)

// janitorEvery is how often the manager of a cluster looks for the remains of dead coordinators.
const janitorEvery = 2 * time.Second

// janitor is the manager's job that finishes or removes what dead coordinators have left halfway.
type janitor struct {
	n *Node
	c *coordinator
	// term and living are the manager's term and the coordinators at the last pass.
	term   uint64
	living []live.Coordinator
	// suspects are the storages that belonged to no table at the last pass.
	suspects []schema.TableID
	// clean is the last state in which no table or shard was left to remove.
	clean tableState
}

// tableState changes with the catalog, the shards and the manager. A job that has found nothing to
// do need not look at the tables again until then.
type tableState struct {
	tablesRev, shardsRev int64
	term                 uint64
}

func (n *Node) tableState() tableState {
	return tableState{n.catalog.View().TablesRev(), n.cluster.View().ShardsRev(), n.managerTerm.Load()}
}

func (j *janitor) run(ctx context.Context) error {
	if j.c.alone.Load() {
		return nil // the only earlier coordinator was cleaned up after at the start
	}
	return j.pass(ctx)
}

func (j *janitor) pass(ctx context.Context) error {
	n, c := j.n, j.c
	registry, term := n.registry.View(), n.managerTerm.Load()
	if term != j.term || slices.ContainsFunc(j.living, registry.Dead) {
		c.engine.FindIndexes()
	}
	j.term, j.living = term, registry.Coordinators()
	for _, l := range registry.OrphanedLocks() {
		if _, err := n.registry.DeleteLock(ctx, l.LockID); err != nil {
			return err
		}
	}
	// A decision whose anchor is lost holds up only its own tables, which DB.Recover leaves alone.
	return errors.Join(c.db.FinishDecisions(ctx), j.removeRemains(ctx))
}

// removeRemains removes the drafts, tables and shards that nobody will use again.
func (j *janitor) removeRemains(ctx context.Context) error {
	n, c := j.n, j.c
	if err := errors.Join(c.catalog.SweepDrafts(ctx), n.sweepTemporary(ctx, c, 0)); err != nil {
		return err
	}
	state := n.tableState()
	if state == j.clean {
		return nil
	}
	if _, err := c.catalog.PurgeDatabases(ctx); err != nil {
		return err
	}
	// Some of these belong to drafts, which can be abandoned without a change of the state.
	unlisted := slices.DeleteFunc(n.cluster.View().Tables(), c.catalog.View().Stores)
	abandoned, err := c.catalog.Abandoned(ctx, unlisted)
	if err != nil {
		return err
	}
	// A living coordinator removes the rows of a table that it has dropped. It gets one pass for that.
	suspects := j.suspects
	j.suspects = abandoned
	err = c.db.Recover(ctx, func(id schema.TableID) bool {
		return !slices.Contains(abandoned, id) || !c.alone.Load() && !slices.Contains(suspects, id)
	})
	if err == nil && len(unlisted) == 0 {
		j.clean = state
	}
	if errors.Is(err, txn.ErrBusy) {
		return nil
	}
	return err
}

// sweepTemporary drops the temporary tables of nodes that have no coordinator, and those of the node
// restarted, whose coordinator has no session yet.
func (n *Node) sweepTemporary(ctx context.Context, c *coordinator, restarted schema.NodeID) error {
	return c.catalog.SweepTemporary(ctx, func(session uint64, rev int64) bool {
		node := schema.NodeID(pgwire.NodeOfPID(uint32(session)))
		if node == restarted {
			return true
		}
		// An older view might not have the coordinator that created the tables.
		registry, err := n.registry.WaitRev(ctx, rev)
		if err != nil {
			return false
		}
		_, living := registry.Coordinator(node)
		return !living
	})
}
