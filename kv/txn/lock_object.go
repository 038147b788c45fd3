package txn

import (
	"context"

	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// Sequences, jobs and other objects of the catalog have IDs that no storage has, so the table locks serve them too.

// UseSequence keeps others from changing a sequence. As the values that the transaction takes outlast a
// rollback to a savepoint, so does the lock.
func (t *Txn) UseSequence(ctx context.Context, id schema.ObjectID) error {
	if err := t.usable(); err != nil {
		return err
	}
	if err := t.Loans.lockBorrowed(ctx, schema.TableID(id), tablelock.RowExclusive, 0, t.lockWait(true)); err != nil {
		return err
	}
	return t.db.lockHere(ctx, t.holder(), schema.TableID(id), tablelock.RowExclusive, 0, t.lockWait(true))
}

// ChangeObject keeps others from changing an object that all nodes know. With excludesUse, it also waits for the
// transactions that have called UseSequence, and blocks further ones. Errors are those of LockTable.
func (t *Txn) ChangeObject(ctx context.Context, id schema.ObjectID, excludesUse bool) error {
	m := tablelock.ShareUpdateExclusive
	if excludesUse {
		m = tablelock.ShareRowExclusive
	}
	if err := t.usable(); err != nil || t.locks.Has(schema.TableID(id), m) {
		return err
	}
	return t.db.lockByClaim(ctx, t.holder(), schema.TableID(id), m, t.level, t.lockWait(true))
}
