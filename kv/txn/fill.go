package txn

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// fillBytes is how much Fill writes in one transaction, unless MaxTxnBytes is lower.
const fillBytes = 64 << 20

// AllowRestoredRows lets Fill write rows that are somewhat above the limit. The original of such a
// row lacked the columns that were added later, whose defaults the descriptor supplied.
func (t *Txn) AllowRestoredRows() {
	t.restores = t.db.opts.Cluster.View().Level() >= cluster.LevelLongRestoredRows
}

// Fill is DB.Fill of a table that the transaction makes. With an old snapshot, which would
// not show the rows of others, it writes them itself.
func (t *Txn) Fill(ctx context.Context, tbl *schema.Table, next func() (*vector.Batch, error)) (rows int64, err error) {
	if err := t.Own(ctx, tbl.Storage()); err != nil {
		return 0, err
	}
	if t.isolation == ReadCommitted {
		rows, err = t.db.fill(ctx, tbl, t.restores, next)
		if err == nil && t.outdated { // Restart would not undo what the caller makes of the table
			err = ErrConflict
		}
		return rows, err
	}
	for {
		b, err := next()
		if b == nil || err != nil {
			return rows, err
		}
		if err := t.Insert(ctx, tbl, b); err != nil {
			return rows, err
		}
		rows += int64(b.Count())
	}
}

// Fill writes the rows that next gives, nil at the end, into a table that nobody else
// can see yet: a draft of the catalog. It takes as many transactions as it needs, so
// that neither memory nor MaxTxnBytes bounds the rows. Batches are as for Txn.Insert.
// After an error the table may hold some of the rows: the caller drops it.
func (db *DB) Fill(ctx context.Context, t *schema.Table, next func() (*vector.Batch, error)) (rows int64, err error) {
	return db.fill(ctx, t, false, next)
}

func (db *DB) fill(ctx context.Context, t *schema.Table, restores bool, next func() (*vector.Batch, error)) (rows int64, err error) {
	if db.closed.Load() {
		return 0, ErrClosed
	}
	f := filler{db: db, table: t, restores: restores}
	defer func() { err = errors.Join(err, f.rollback(ctx)) }()
	for {
		b, err := next()
		if err != nil {
			return rows, err
		}
		if b == nil {
			return rows, f.commit(ctx)
		}
		if err := f.insert(ctx, b); err != nil {
			return rows, err
		}
		rows += int64(b.Count())
	}
}

// filler writes the rows of a draft in a series of transactions.
type filler struct {
	db       *DB
	table    *schema.Table
	restores bool
	tx       *Txn // nil between two transactions
}

func (f *filler) current() *Txn {
	if f.tx == nil {
		f.tx = f.db.Begin(ReadCommitted)
		f.tx.guarded, f.tx.restores = true, f.restores
	}
	return f.tx
}

func (f *filler) insert(ctx context.Context, b *vector.Batch) error {
	if err := f.current().Insert(ctx, f.table, b); err != nil {
		return err
	}
	if f.tx.buffered.Bytes() < min(fillBytes, f.db.opts.MaxTxnBytes/2) {
		return nil
	}
	return f.commit(ctx)
}

func (f *filler) commit(ctx context.Context) error {
	return errors.Join(f.current().Commit(ctx), f.rollback(ctx))
}

// rollback ends the current transaction, if there is one. The rows of earlier ones stay.
func (f *filler) rollback(ctx context.Context) error {
	tx := f.tx
	if f.tx = nil; tx == nil {
		return nil
	}
	return tx.Rollback(ctx)
}
