package fill

import (
	"context"
	"errors"
	"iter"
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// Load inserts any number of rows into a table that has no committed rows.
//
// It begins as plain inserts of a transaction, because most loads are small. When the transaction nears
// MaxTxnBytes or MaxTxnKeys, the Load locks other writers out, copies the table's rows to a draft, and writes the rest
// there as a Filler does. The caller then makes that draft the table's storage, as after a rewrite, so
// the rows still appear all at once or not at all.
//
// Nothing else in the transaction may read or write the table between the first Insert and Finish,
// except as HasQuery allows. The table must not be published, because the switch undoes the change records.
type Load struct {
	// HasQuery says that the statement's own scans produce the rows. Copying the table's rows replaces
	// their snapshot, so it is left to Finish, before which the caller closes them.
	HasQuery bool

	t           Owner
	maxTxnBytes int64
	newDraft    NewDraft
	// largest is the most that one batch has added to the transaction.
	largest int64
	// nextTry is the size of the transaction below which the Load does not try to switch to a draft.
	nextTry int64
	// filler and draft are nil until the Load has switched.
	filler *Filler
	draft  *schema.Table
	// moveLater is the copying that is left to Finish, or nil.
	moveLater func(context.Context) error
}

// NewDraft creates an empty draft of a table. The Derive computes the expressions of its indexes.
type NewDraft func(context.Context) (*schema.Table, indexkey.Derive, error)

// Owner is the transaction in whose current statement a Load runs.
type Owner interface {
	Txn
	LockTable(ctx context.Context, storage schema.TableID, m tablelock.Mode, wait bool) error
	// HasCommittedRows reports whether a table has rows at a new snapshot.
	HasCommittedRows(context.Context, *schema.Table) (bool, error)
	// ExpectMoreInserts withdraws the promise that the next Insert is the statement's last.
	ExpectMoreInserts()
	// Adopt makes a draft the transaction's own, and returns its Filler.
	Adopt(ctx context.Context, draft *schema.Table) (*Filler, error)
	// ConfirmReads fails if the statement has read something that makes it restart.
	ConfirmReads(context.Context) error
	// TakeRows calls f with all rows of a table. It undoes the statement's own writes, which would
	// otherwise leave the rest of the transaction no room.
	TakeRows(ctx context.Context, tbl *schema.Table, f func(*vector.Batch) error) error
}

// NewLoad begins a Load in a transaction that may write maxTxnBytes. The caller must close it.
func NewLoad(t Owner, maxTxnBytes int64, newDraft NewDraft) *Load {
	return &Load{t: t, maxTxnBytes: maxTxnBytes, newDraft: newDraft}
}

// ForbidDraft keeps all rows in the transaction. It must precede the first Insert.
func (l *Load) ForbidDraft() { l.nextTry = math.MaxInt64 }

// HasDraft reports whether the Load has switched to a draft.
func (l *Load) HasDraft() bool { return l.filler != nil }

// Expect is like Txn.Expect.
func (l *Load) Expect(ctx context.Context, tbl *schema.Table, batches iter.Seq[*vector.Batch]) error {
	if l.filler != nil {
		return l.filler.Expect(ctx, batches)
	}
	return l.t.Expect(ctx, tbl, batches)
}

// Insert is like Txn.Insert. All calls must name the same table.
func (l *Load) Insert(ctx context.Context, tbl *schema.Table, b *vector.Batch) error {
	return InPieces(tbl, l.maxTxnBytes, b, func(piece *vector.Batch) error {
		if piece != b {
			l.t.ExpectMoreInserts()
		}
		return l.insertPiece(ctx, tbl, piece)
	})
}

func (l *Load) insertPiece(ctx context.Context, tbl *schema.Table, b *vector.Batch) error {
	written := l.t.Bytes()
	if l.filler == nil && written >= l.nextTry && l.needsDraft(written) {
		if err := l.trySwitch(ctx, tbl); err != nil {
			return err
		}
	}
	if l.filler != nil {
		return l.filler.Insert(ctx, b)
	}
	err := l.t.Insert(ctx, tbl, b)
	l.largest = max(l.largest, l.t.Bytes()-written)
	return err
}

// needsDraft reports whether the Load should switch. It does so late, because a draft takes stronger locks, and
// waiting for its packing makes a load about 1.6 times slower.
func (l *Load) needsDraft(written int64) bool {
	if limit := l.maxTxnBytes; written >= max(limit/2, limit-MaxBytes-2*l.largest) {
		return true
	}
	// Keys count from half of their limit, because the draft's transactions need memory too.
	return l.largest > 0 && l.t.KeyFullness() > 0.5
}

// trySwitch switches to a draft, unless the table has committed rows or another writer.
func (l *Load) trySwitch(ctx context.Context, tbl *schema.Table) error {
	if found, err := l.t.HasCommittedRows(ctx, tbl); found || err != nil {
		l.nextTry = math.MaxInt64
		return err
	}
	// Waiting would deadlock two loads of one table, each of which may still fit its transaction.
	err := l.t.LockTable(ctx, tbl.Storage(), tablelock.Exclusive, false)
	if errors.Is(err, replica.ErrLockTimeout) {
		const tries = 256
		l.nextTry = l.t.Bytes() + l.maxTxnBytes/tries
		return nil
	}
	if err != nil {
		return err
	}
	draft, derive, err := l.newDraft(ctx)
	if err != nil {
		return err
	}
	if l.filler, err = l.t.Adopt(ctx, draft); err != nil {
		return err
	}
	if l.draft = draft; !l.HasQuery {
		return l.moveRows(ctx, tbl, derive)
	}
	l.moveLater = func(ctx context.Context) error {
		// moveRows restarts the statement, which forgets whether its reads were valid.
		if err := l.t.ConfirmReads(ctx); err != nil {
			return err
		}
		return l.moveRows(ctx, tbl, derive)
	}
	return nil
}

// moveRows copies the table's rows to the draft.
func (l *Load) moveRows(ctx context.Context, tbl *schema.Table, derive indexkey.Derive) error {
	return l.t.TakeRows(ctx, tbl, func(b *vector.Batch) error {
		b, err := derive(b)
		if err != nil {
			return err
		}
		return l.filler.Insert(ctx, b)
	})
}

// Finish returns the draft that has all rows of the table, or nil if the Load has not needed one.
func (l *Load) Finish(ctx context.Context) (*schema.Table, error) {
	if l.filler == nil {
		return nil, nil
	}
	if l.moveLater != nil {
		if err := l.moveLater(ctx); err != nil {
			return nil, err
		}
	}
	return l.draft, l.filler.Commit(ctx)
}

// Close releases what an unfinished Load holds. Whoever has created the draft drops it.
func (l *Load) Close(ctx context.Context) error {
	if l.filler == nil {
		return nil
	}
	return l.filler.Rollback(ctx)
}
