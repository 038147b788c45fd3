package txn

import (
	"context"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn/internal/fill"
	"github.com/dejaq/fasti/kv/txn/internal/leadertask"
	"github.com/dejaq/fasti/meta/schema"
)

// MaxFillJobs bounds the concurrent transactions of Restore.
const MaxFillJobs = fill.MaxJobs

// DraftCloser closes the full shards of a draft; see Leaders.CloseDraftsWith.
type DraftCloser = leadertask.DraftCloser

// Fullness returns the share of MaxTxnBytes that an open transaction has written.
func (t *Txn) Fullness() float64 { return float64(t.buffered.Bytes()) / float64(t.db.opts.MaxTxnBytes) }

// Fill is DB.Fill of a table that the transaction makes. With an old snapshot, which would
// not show the rows of others, it writes them itself.
func (t *Txn) Fill(ctx context.Context, tbl *schema.Table, next func() (*vector.Batch, error)) (rows int64, err error) {
	if err := t.Own(ctx, tbl.Storage()); err != nil {
		return 0, err
	}
	if t.isolation == ReadCommitted {
		rows, err = t.db.fill(ctx, tbl, false, 1, next)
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
		if err := t.insertBatch(ctx, tbl, b); err != nil {
			return rows, t.Committer.explainDuplicate(ctx, err)
		}
		rows += int64(b.Count())
	}
}

// Fill writes rows into a draft of the catalog, which is a table that no other transaction can see yet.
// next returns batches as for Txn.Insert, and nil at the end. Fill uses as many transactions as it
// needs, so neither memory nor MaxTxnBytes bounds the rows.
//
// After an error the table may hold some of the rows, and the caller drops it. Rows may be as long as
// with Restore, because a repair copies stored rows with Fill.
func (db *DB) Fill(ctx context.Context, t *schema.Table, next func() (*vector.Batch, error)) (rows int64, err error) {
	return db.fill(ctx, t, true, 1, next)
}

// Restore is Txn.Fill for the rows of a backup, with 1 to MaxFillJobs concurrent transactions. t must
// be ReadCommitted, and next must read no tables. Rows may be somewhat longer than the usual limit. The
// original of such a row lacked the columns that were added later, and the descriptor supplied their
// defaults.
func (t *Txn) Restore(ctx context.Context, tbl *schema.Table, jobs int, next func() (*vector.Batch, error)) (rows int64, err error) {
	if err := t.Own(ctx, tbl.Storage()); err != nil {
		return 0, err
	}
	t.Snapshot.HoldOnly() // a restore can take hours
	rows, err = t.db.fill(ctx, tbl, true, jobs, next)
	if err == nil && t.outdated {
		err = ErrConflict
	}
	return rows, err
}

func (db *DB) fill(ctx context.Context, t *schema.Table, restores bool, jobs int, next func() (*vector.Batch, error)) (int64, error) {
	if db.closed.Load() {
		return 0, ErrClosed
	}
	return db.newFiller(t, restores).Fill(ctx, jobs, next)
}

// newFiller returns a Filler for a draft. restores allows the long rows of Restore.
func (db *DB) newFiller(t *schema.Table, restores bool) *fill.Filler {
	o := fill.Options{Table: t, MaxTxnBytes: db.opts.MaxTxnBytes, SurvivePanic: db.sites.SurvivePanic, Begin: func() fill.Txn {
		tx := db.Begin(ReadCommitted)
		tx.guarded, tx.restores = true, restores
		return fillTxn{tx}
	}}
	if db.opts.packRows > 0 {
		o.EndRound = db.Leaders.DraftPacker(t)
	}
	return fill.New(o)
}

// fillTxn implements fill.Txn.
type fillTxn struct{ *Txn }

func (t fillTxn) Bytes() int64         { return t.buffered.Bytes() }
func (t fillTxn) KeyFullness() float64 { return t.keyFullness() }
