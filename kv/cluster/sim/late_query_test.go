package sim

import (
	"context"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// A forwarded query does not see the rows of a transaction with DDL while it uses the plan from before that
// DDL. The transaction commits after the coordinator has confirmed its metadata and before the site reads,
// and both nodes' copies of the metadata lag.
func (c troupe) lateQuery() {
	// An anchor waits for its metadata, so the site must not be one. The anchor is the lowest group.
	if c.group.ID() == 1 {
		require.NoError(c.t, c.move(c.units()[0], c.groups))
	}
	by, b := c.heir.enterCoordinator()
	defer by.users.Done()
	tables := b.roles.catalog.As(by.Coordinator)
	defer tables.Halt()
	wide, err := tables.CreateTable(by.ctx, schema.Table{
		Namespace: "public", Name: "wide", Time: -1, Partitions: 8, PartitionBy: []int{0}, Replicas: 1, Columns: slices.Clone(c.meta.table.Columns),
	})
	require.NoError(c.t, err)

	for _, row := range []byte{2, 4} { // both are confirmed while the site works
		c = c.newTroupeBesideManager()
		answer, resume := make(chan outcomeOf, 1), make(chan struct{})
		ended := c.transactAt(c.heir, txn.ReadCommitted, false, func(r *runner) (fate, error) {
			require.NoError(c.t, r.statement(1, write))
			for k := range int64(32) {
				require.NoError(c.t, r.x.Insert(r.ctx, wide, batch(wide, k, 0, vector.StringDatum(""))))
			}
			c.jobHook.Store(new(func() { <-resume }))
			go func() { answer <- c.autocommit(c.follower, readAll, row) }()
			time.Sleep(10 * time.Millisecond)
			return end(r.x.CommitWith(r.ctx, func(ctx context.Context, with txn.With) error {
				c.net.stall(c.leader.id, 300*time.Millisecond)
				c.net.stall(c.follower.id, 300*time.Millisecond)
				roles := c.heir.up().roles
				changes := roles.catalog.As(roles.coordinator.Coordinator)
				defer changes.Halt()
				_, err := changes.Begin().Commit(ctx, catalog.Rows(with))
				return err
			}))
		})
		time.Sleep(20 * time.Millisecond) // until the site has resolved the transaction
		c.jobHook.Store(nil)
		close(resume)
		require.Equal(c.t, committed, ended)
		if o := <-answer; o.isForwarded {
			c.expect(txn.ErrConflict, o)
		}
	}
}
