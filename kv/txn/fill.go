package txn

import (
	"context"
	"errors"
	"math"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// fillBytes is the most that Fill writes in one transaction, unless MaxTxnBytes is lower.
	fillBytes = 64 << 20
	// A draft is filled in rounds, after each of which it is packed. A round adds 1/roundShare to what has
	// been written, but at least minRoundBytes. Its versions then take less space than the packed rows.
	roundShare, minRoundBytes = 16, 4 << 20
)

// Fullness returns the share of MaxTxnBytes that an open transaction has written.
func (t *Txn) Fullness() float64 { return float64(t.buffered.Bytes()) / float64(t.db.opts.MaxTxnBytes) }

// Fill is DB.Fill of a table that the transaction makes. With an old snapshot, which would
// not show the rows of others, it writes them itself.
func (t *Txn) Fill(ctx context.Context, tbl *schema.Table, next func() (*vector.Batch, error)) (rows int64, err error) {
	if err := t.Own(ctx, tbl.Storage()); err != nil {
		return 0, err
	}
	if t.isolation == ReadCommitted {
		rows, err = t.db.newFiller(tbl).fill(ctx, next)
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
			return rows, t.explainDuplicate(ctx, err)
		}
		rows += int64(b.Count())
	}
}

// Fill writes the rows that next gives, nil at the end, into a table that nobody else
// can see yet: a draft of the catalog. It takes as many transactions as it needs, so
// that neither memory nor MaxTxnBytes bounds the rows. Batches are as for Txn.Insert.
// After an error the table may hold some of the rows: the caller drops it.
// The rows may be as long as with Restore, because a repair copies stored rows with it.
func (db *DB) Fill(ctx context.Context, t *schema.Table, next func() (*vector.Batch, error)) (rows int64, err error) {
	f := db.newFiller(t)
	f.restores = db.opts.Cluster.View().Level() >= cluster.LevelLongRestoredRows
	return f.fill(ctx, next)
}

func (f *filler) fill(ctx context.Context, next func() (*vector.Batch, error)) (rows int64, err error) {
	if f.db.closed.Load() {
		return 0, ErrClosed
	}
	defer func() { err = errors.Join(err, f.rollback(ctx)) }()
	for {
		b, err := next()
		if err != nil {
			return f.rows, err
		}
		if b == nil {
			return f.rows, f.commit(ctx)
		}
		if err := f.insert(ctx, b); err != nil {
			return f.rows, err
		}
	}
}

// filler writes the rows of a draft in a series of transactions.
type filler struct {
	db        *DB
	table     *schema.Table
	restores  bool
	tx        *Txn // nil between two transactions
	packs     bool
	rows      int64       // inserted so far
	closeFull DraftCloser // or nil
	// written counts the bytes of the committed transactions, and roundStart those before the current round.
	written, roundStart int64
	// packedUntil is the timestamp of the last round that has packed all of its shards.
	packedUntil schema.Timestamp
}

func (db *DB) newFiller(t *schema.Table) *filler {
	f := &filler{db: db, table: t, packs: db.packsDraft(t)}
	if newCloser := db.newCloser.Load(); newCloser != nil && f.packs {
		f.closeFull = (*newCloser)(t)
	}
	return f
}

// leftInRound returns how many more bytes are to be committed before the draft is packed.
func (f *filler) leftInRound() int64 {
	if !f.packs {
		return math.MaxInt64
	}
	return f.roundStart + max(f.roundStart/roundShare, min(minRoundBytes, f.db.opts.MaxTxnBytes)) - f.written
}

func (f *filler) current() *Txn {
	if f.tx == nil {
		f.tx = f.db.Begin(ReadCommitted)
		f.tx.guarded, f.tx.restores = true, f.restores
	}
	return f.tx
}

func (f *filler) insert(ctx context.Context, b *vector.Batch) error {
	return f.db.inPieces(f.table, b, func(b *vector.Batch) error {
		if err := f.current().Insert(ctx, f.table, b); err != nil {
			return err
		}
		f.rows += int64(b.Count())
		if f.tx.buffered.Bytes() < min(fillBytes, f.db.opts.MaxTxnBytes/2, f.leftInRound()) && f.tx.keyFullness() < 0.25 {
			return nil
		}
		return f.commit(ctx)
	})
}

func (f *filler) commit(ctx context.Context) error {
	f.written += f.current().buffered.Bytes()
	err := errors.Join(f.tx.Commit(ctx), f.rollback(ctx))
	if err == nil && f.leftInRound() <= 0 {
		err = f.endRound(ctx, 1)
	}
	return err
}

// rollback ends the current transaction, if there is one. The rows of earlier ones stay.
func (f *filler) rollback(ctx context.Context) error {
	tx := f.tx
	if f.tx = nil; tx == nil {
		return nil
	}
	return tx.Rollback(ctx)
}

// inPieces divides a batch that might not fit into a transaction that is half full.
func (db *DB) inPieces(t *schema.Table, b *vector.Batch, insert func(*vector.Batch) error) error {
	// Each index may repeat the values. The rest of the half is a margin for this estimate.
	limit, fixed := int(db.opts.MaxTxnBytes/4)/(1+len(t.Indexes)), 48+16*len(b.Cols)
	whole := b.Count() * fixed
	for _, v := range b.Cols {
		whole += len(v.Arena)
	}
	if whole <= limit {
		return insert(b)
	}
	for rows := b.Rows().Selection(); len(rows) > 0; {
		n := 0
		for size := 0; n < len(rows) && size <= limit; n++ {
			size += fixed
			for _, v := range b.Cols {
				if row := int(rows[n]); len(v.Arena) > 0 && v.Kind == vector.Bytes && !v.IsNull(row) {
					size += len(v.Bytes(row))
				}
			}
		}
		if err := insert(&vector.Batch{Len: b.Len, Cols: b.Cols, Sel: rows[:n:n]}); err != nil {
			return err
		}
		rows = rows[n:]
	}
	return nil
}
