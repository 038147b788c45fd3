package txn

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/readset"
	"github.com/dejaq/fasti/kv/txn/tablelock"
)

// ErrReadChanged means that another transaction has changed what a serializable transaction has
// read. It wraps ErrConflict.
var ErrReadChanged = readset.ErrChanged

// shareWait is how long a serializable transaction with DDL waits for the writers of a table that
// it has read.
const shareWait = 3 * time.Second

// newValidator returns nil if the transaction has recorded no reads.
func (cm *Committer) newValidator() *readset.Validator {
	t := cm.txn
	return t.db.validation.NewValidator(t.Snapshot.reads, t.id, t.Snapshot.readsSince)
}

// readsOnlyWrittenRows reports whether the commit's own checks cover all reads.
func readsOnlyWrittenRows(v *readset.Validator, parts []participant) bool {
	writeSets := make([][]byte, len(parts))
	for i := range parts {
		writeSets[i] = parts[i].rest
	}
	return v.ReadsOnlyWrittenRows(writeSets)
}

// protectReads validates the reads of a transaction with DDL. Its commit point comes before its
// timestamp, so no anchor can validate it. Instead it locks the tables that it has read against
// writers, and then the reads stay valid until it ends.
func (cm *Committer) protectReads(ctx context.Context) error {
	t := cm.txn
	v := cm.newValidator()
	if v == nil || t.done {
		return nil
	}
	for _, storage := range v.Storages() {
		if t.locks.Has(storage, tablelock.Share) {
			continue
		}
		err := t.lockTable(ctx, storage, tablelock.Share, 0, lockWait{shareWait, ErrReadChanged})
		if errors.As(err, new(*replica.DeadlockError)) {
			return ErrReadChanged // each of two transactions has written a table that the other has read
		} else if err != nil {
			return err
		}
	}
	return v.ValidateNow(ctx)
}

// ValidateForDrop precedes the commit of a transaction that drops slices afterwards. Commit alone would take one
// that has written no row for a reader.
func (cm *Committer) ValidateForDrop(ctx context.Context) error { return cm.protectReads(ctx) }

// explainDuplicate handles the error of a write in a serializable transaction. Keys are checked
// against the newest rows, so a key that the transaction has found free may turn out to be taken.
// The client then has to get a serialization failure, which it retries, as in PostgreSQL.
func (cm *Committer) explainDuplicate(ctx context.Context, err error) error {
	duplicate, ok := errors.AsType[*DuplicateKeyError](err)
	if cm.txn.Snapshot.reads == nil || !ok {
		return err
	}
	tbl := duplicate.Table
	if v := cm.newValidator(); v != nil {
		v.Restrict(tbl.Storage())
		if errors.Is(v.ValidateNow(ctx), ErrReadChanged) {
			return ErrReadChanged
		}
	}
	// The client may roll back to a savepoint and rely on the key being taken, so that is a read.
	spec := read.Spec{Table: tbl, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true, Key: duplicate.Key}
	if duplicate.Index != nil {
		spec.Key, spec.Index, spec.Ranges = nil, duplicate.Index.ID, []read.IndexRange{{Equal: duplicate.Key}}
	}
	cm.txn.Snapshot.noteScan(&spec)
	return err
}
