package backup

import (
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// maxLockWait is how long LockTables waits for all tables together.
const maxLockWait = 10 * time.Second

// LockTables keeps DDL and retention from removing the rows of the tables in the current catalog.
// It goes without the locks that it cannot get in time, because any role can hold a table for ever.
func LockTables(ctx context.Context, tx *txn.Txn, current func() *catalog.View) error {
	defer func(timeout time.Duration) { tx.Timeout = timeout }(tx.Timeout)
	deadline := time.Now().Add(maxLockWait)
	locked := map[schema.TableID]bool{}
	// The statement for which a lock has waited has usually given its table another storage.
	for complete := false; !complete && time.Now().Before(deadline); {
		view := current()
		complete = true
		for _, t := range view.Tables() {
			if locked[t.Storage()] || !hasSavedRows(t) {
				continue
			}
			// Short waits give every table its turn.
			tx.Timeout = min(time.Until(deadline), maxLockWait/20)
			err := tx.LockTable(ctx, t.Storage(), tablelock.AccessShare, tx.Timeout > 0)
			_, isDeadlock := errors.AsType[*replica.DeadlockError](err)
			if err != nil && !isDeadlock && !errors.Is(err, replica.ErrLockTimeout) && !errors.Is(err, txn.ErrTableGone) {
				return err
			}
			locked[t.Storage()], complete = err == nil, false
		}
	}
	return nil
}
