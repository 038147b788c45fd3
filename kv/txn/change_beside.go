package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// ChangeTablesBeside calls change, which is a form of ChangeTable, for some storages. It also keeps other
// transactions from changing the related storages. It skips storages that are gone, which the caller
// learns from the catalog.
//
// It gives the new exclusive locks back while it waits for a related table, because the transaction that
// is changing that table may want to write the others next.
func (t *Txn) ChangeTablesBeside(ctx context.Context, storages, related []schema.TableID, change func(schema.TableID) error) error {
	fresh := slices.DeleteFunc(slices.Clone(storages), func(id schema.TableID) bool { return t.isChanging(id) })
	for {
		for _, id := range storages {
			if err := change(id); err != nil && !errors.Is(err, ErrTableGone) {
				return err
			}
		}
		busy, err := t.keepDefinitions(ctx, related)
		if busy == 0 || err != nil {
			return err
		}
		t.db.unlockTables(&t.locks, func(h tablelock.Held) bool {
			return h.Mode().AllowsChange() && slices.Contains(fresh, h.Storage)
		})
		if err := t.LockTable(ctx, busy, tablelock.AccessShare, true); err != nil && !errors.Is(err, ErrTableGone) {
			return err
		}
		t.UnlockRead(busy)
	}
}

// keepDefinitions locks storages against DDL. It stops at the first for which it would have to wait, and returns it.
func (t *Txn) keepDefinitions(ctx context.Context, storages []schema.TableID) (busy schema.TableID, err error) {
	for _, id := range storages {
		switch err := t.LockTable(ctx, id, tablelock.AccessShare, false); {
		case errors.Is(err, replica.ErrLockTimeout):
			return id, nil
		case err != nil && !errors.Is(err, ErrTableGone):
			return 0, err
		}
	}
	return 0, nil
}
