package rollup

import (
	"context"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// lockTables locks the table of the stored rows for writing. It also keeps joined tables from losing
// slices during the refresh, since that would leave no trace from which to find the stale buckets.
func (c *change) lockTables(ctx context.Context) error {
	for _, t := range c.joined {
		if t.Sliced() {
			if err := c.tx.LockTable(ctx, t.Storage(), tablelock.AccessShare, true); err != nil {
				return err
			}
		}
	}
	return c.tx.LockTable(ctx, c.rows.Storage(), tablelock.RowExclusive, true)
}

// holdQuery keeps the query from being replaced. Readers could otherwise see the results of a new query in
// buckets that are then frozen with those of the old one.
func (c *change) holdQuery(ctx context.Context) error {
	if err := c.tx.LockTable(ctx, c.rows.Storage(), tablelock.RowExclusive, true); err != nil {
		return err
	}
	if err := c.service.DB.Sync(ctx); err != nil {
		return err
	}
	if now := c.service.Catalog.View().ObjectByID(c.view.ID).Rollup(); now != nil && now.Revision != c.view.Rollup().Revision {
		return txn.ErrConflict
	}
	return nil
}

// awaitDrop waits for a drop of the source's slices that is in progress. The drop may have left
// buckets stale, which must not be computed from the rows that are about to go. A later drop conflicts
// on the state's row, so the lock need not be kept.
func (c *change) awaitDrop(ctx context.Context, timeout time.Duration) error {
	return c.service.DB.FinishDrop(ctx, c.source.Storage(), txn.Locking{Timeout: timeout})
}

// LockedByJob returns the storages that a job of t locks for as long as it refreshes continuous aggregates.
func (s *Service) LockedByJob(t *schema.Table, kind schema.JobKind) (storages []schema.TableID) {
	view := s.Catalog.View()
	for _, o := range affectedBy(view, t) {
		// Retention refreshes the continuous aggregates that read t, and the other jobs the one that t stores.
		if o == nil || (o.ID == t.RollupID()) == (kind == schema.JobRetention) {
			continue
		}
		r, err := lookUp(view, o.ID, s.Values.Zones)
		if err != nil {
			continue
		}
		storages = append(storages, r.rows.Storage())
		for _, joined := range r.joined {
			if joined.Sliced() {
				storages = append(storages, joined.Storage())
			}
		}
	}
	return storages
}
