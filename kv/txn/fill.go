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
	for more := true; more; {
		var n int64
		n, more, err = db.fillSome(ctx, t, restores, next)
		if rows += n; err != nil {
			return rows, err
		}
	}
	return rows, nil
}

// fillSome writes the rows of one transaction; more is false at the end.
func (db *DB) fillSome(ctx context.Context, t *schema.Table, restores bool, next func() (*vector.Batch, error)) (rows int64, more bool, err error) {
	tx := db.Begin(ReadCommitted)
	tx.guarded, tx.restores = true, restores
	defer func() { err = errors.Join(err, tx.Rollback(ctx)) }()
	for tx.buffered.Bytes() < min(fillBytes, db.opts.MaxTxnBytes/2) {
		b, err := next()
		if err != nil {
			return rows, false, err
		}
		if b == nil {
			return rows, false, tx.Commit(ctx)
		}
		if err := tx.Insert(ctx, t, b); err != nil {
			return rows, false, err
		}
		rows += int64(b.Count())
	}
	return rows, true, tx.Commit(ctx)
}
