package txn

import (
	"cmp"
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/fill"
	"github.com/dejaq/fasti/meta/schema"
)

// Load inserts any number of rows into a table that has no committed rows.
type Load = fill.Load

// NewLoad begins a Load within the current statement of t. The caller must close it.
func NewLoad(t *Txn, newDraft fill.NewDraft) *Load {
	l := fill.NewLoad(loadTxn{fillTxn{t}}, t.db.opts.MaxTxnBytes, newDraft)
	if t.isolation != ReadCommitted {
		l.ForbidDraft() // its snapshot would not show the rows of the draft
	}
	return l
}

// loadTxn implements fill.Owner.
type loadTxn struct{ fillTxn }

func (t loadTxn) ExpectMoreInserts() {
	if t.Keys == LastKeysAtCommit {
		t.Keys = KeysAtInsert
	}
}

func (t loadTxn) Adopt(ctx context.Context, draft *schema.Table) (*fill.Filler, error) {
	if err := t.Own(ctx, draft.Storage()); err != nil {
		return nil, err
	}
	return t.db.newFiller(draft, false), nil
}

func (t loadTxn) ConfirmReads(ctx context.Context) error {
	if t.outdated {
		return ErrConflict
	}
	return t.Confirm(ctx)
}

func (t loadTxn) TakeRows(ctx context.Context, tbl *schema.Table, f func(*vector.Batch) error) error {
	if w := t.tables[tbl.Storage()]; w != nil {
		if err := t.eachLoaded(ctx, w, f); err != nil {
			return err
		}
	}
	if err := t.Restart(); err != nil {
		return err
	}
	// The new snapshot shows the rows of earlier statements, and any that were committed just before the lock.
	if err := t.Statement(ctx); err != nil {
		return err
	}
	return t.EachBatch(ctx, tbl, f)
}

// eachLoaded calls f with the rows that the statement has inserted. A scan would hold all those of a
// shard in memory.
func (t loadTxn) eachLoaded(ctx context.Context, w *table, f func(*vector.Batch) error) (err error) {
	written, err := w.inBuffers()
	if err != nil {
		return err
	}
	rows, err := t.db.local.NewFetcher(w.codec, t.Snapshot.readTS, read.Whole(w.tbl).Columns)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	flush := func() error {
		defer rows.Reset()
		b, err := rows.Batch()
		if b.Len == 0 || err != nil {
			return err
		}
		return cmp.Or(f(&b), admission.Pace(ctx), ctx.Err())
	}
	for _, buffer := range t.buffered.Buffers {
		start := buffer.Seen
		buffer.Seen = buffer.End()
		err := buffer.EachRowAfter(start, written, func(locator, value []byte) error {
			if err := rows.AddValue(locator, value); err != nil || !rows.Full() {
				return err
			}
			return flush()
		})
		if buffer.Seen = start; err != nil {
			return err
		}
	}
	return flush()
}

var errFoundRow = errors.New("found a row")

// HasCommittedRows relies on the lock that t holds on the table.
func (t loadTxn) HasCommittedRows(ctx context.Context, tbl *schema.Table) (found bool, err error) {
	tx := t.db.Begin(ReadCommitted)
	tx.guarded = true
	defer func() { err = errors.Join(err, tx.Rollback(ctx)) }()
	if err := tx.Statement(ctx); err != nil {
		return false, err
	}
	if err := tx.EachBatch(ctx, tbl, func(*vector.Batch) error { return errFoundRow }); !errors.Is(err, errFoundRow) {
		return false, err
	}
	return true, nil
}

// EachBatch calls f with all rows of a table that the current statement of t sees. A batch has at
// least one row, and is valid until f returns.
func (t *Txn) EachBatch(ctx context.Context, tbl *schema.Table, f func(*vector.Batch) error) error {
	return read.EachBatch(ctx, t, read.Whole(tbl), f)
}
