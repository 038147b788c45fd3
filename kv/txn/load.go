package txn

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"math"

	"github.com/dejaq/fasti/kv/admission"
	"github.com/dejaq/fasti/kv/internal/fill"
	"github.com/dejaq/fasti/kv/read"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Load inserts any number of rows into a table that has no committed rows.
//
// It begins as plain inserts of a transaction, because most loads are small. When the transaction nears
// MaxTxnBytes or MaxTxnKeys, the Load locks other writers out, copies the table's rows to a draft, and writes the rest
// there as DB.Fill does. The caller then makes that draft the table's storage, as after a rewrite, so
// the rows still appear all at once or not at all.
//
// Nothing else in the transaction may read or write the table between the first Insert and Finish,
// except as HasQuery allows. The table must not be published, because the switch undoes the change records.
type Load struct {
	// HasQuery says that the statement's own scans produce the rows. Copying the table's rows replaces
	// their snapshot, so it is left to Finish, before which the caller closes them.
	HasQuery bool

	t        *Txn
	newDraft NewDraft
	// largest is the most that one batch has added to the transaction.
	largest int64
	// nextTry is the size of the transaction below which the Load does not try to switch to a draft.
	nextTry int64
	// filler and draft are nil until the Load has switched.
	filler *fill.Filler
	draft  *schema.Table
	// moveLater is the copying that is left to Finish, or nil.
	moveLater func(context.Context) error
}

// NewDraft creates an empty draft of a table. The Derive computes the expressions of its indexes.
type NewDraft func(context.Context) (*schema.Table, Derive, error)

// NewLoad begins a Load within the current statement of t. The caller must close it.
func NewLoad(t *Txn, newDraft NewDraft) *Load {
	l := &Load{t: t, newDraft: newDraft}
	if t.isolation != ReadCommitted {
		l.ForbidDraft() // its snapshot would not show the rows of the draft
	}
	return l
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
	return fill.InPieces(tbl, l.t.db.opts.MaxTxnBytes, b, func(piece *vector.Batch) error {
		if piece != b && l.t.Keys == LastKeysAtCommit {
			l.t.Keys = KeysAtInsert // more pieces follow
		}
		return l.insertPiece(ctx, tbl, piece)
	})
}

func (l *Load) insertPiece(ctx context.Context, tbl *schema.Table, b *vector.Batch) error {
	written := l.t.buffered.Bytes()
	if l.filler == nil && written >= l.nextTry && l.needsDraft(written) {
		if err := l.trySwitch(ctx, tbl); err != nil {
			return err
		}
	}
	if l.filler != nil {
		return l.filler.Insert(ctx, b)
	}
	err := l.t.Insert(ctx, tbl, b)
	l.largest = max(l.largest, l.t.buffered.Bytes()-written)
	return err
}

// needsDraft reports whether the Load should switch. It does so late, because a draft takes stronger locks, and
// waiting for its packing makes a load about 1.6 times slower.
func (l *Load) needsDraft(written int64) bool {
	if limit := l.t.db.opts.MaxTxnBytes; written >= max(limit/2, limit-fill.MaxBytes-2*l.largest) {
		return true
	}
	// Keys count from half of their limit, because the draft's transactions need memory too.
	return l.largest > 0 && l.t.keyFullness() > 0.5
}

// trySwitch switches to a draft, unless the table has committed rows or another writer.
func (l *Load) trySwitch(ctx context.Context, tbl *schema.Table) error {
	if found, err := l.t.db.hasRows(ctx, tbl); found || err != nil {
		l.nextTry = math.MaxInt64
		return err
	}
	// Waiting would deadlock two loads of one table, each of which may still fit its transaction.
	err := l.t.LockTable(ctx, tbl.Storage(), tablelock.Exclusive, false)
	if errors.Is(err, replica.ErrLockTimeout) {
		const tries = 256
		l.nextTry = l.t.buffered.Bytes() + l.t.db.opts.MaxTxnBytes/tries
		return nil
	}
	if err != nil {
		return err
	}
	draft, derive, err := l.newDraft(ctx)
	if err != nil {
		return err
	}
	if err := l.t.Own(ctx, draft.Storage()); err != nil {
		return err
	}
	l.filler, l.draft = l.t.db.newFiller(draft, false), draft
	if !l.HasQuery {
		return l.moveRows(ctx, tbl, derive)
	}
	l.moveLater = func(ctx context.Context) error {
		// moveRows restarts the statement, which forgets whether its reads were valid.
		if l.t.outdated {
			return ErrConflict
		}
		if err := l.t.Confirm(ctx); err != nil {
			return err
		}
		return l.moveRows(ctx, tbl, derive)
	}
	return nil
}

// moveRows copies the table's rows to the draft. It undoes the statement's own writes, which would
// otherwise leave the rest of the transaction no room.
func (l *Load) moveRows(ctx context.Context, tbl *schema.Table, derive Derive) error {
	insert := func(b *vector.Batch) error {
		b, err := derive(b)
		if err != nil {
			return err
		}
		return l.filler.Insert(ctx, b)
	}
	if w := l.t.tables[tbl.Storage()]; w != nil {
		if err := l.eachLoaded(ctx, w, insert); err != nil {
			return err
		}
	}
	if err := l.t.Restart(); err != nil {
		return err
	}
	// The new snapshot shows the rows of earlier statements, and any that were committed just before the lock.
	if err := l.t.Statement(ctx); err != nil {
		return err
	}
	return l.t.EachBatch(ctx, tbl, insert)
}

// eachLoaded calls f with the rows that the statement has inserted. A scan would hold all those of a
// shard in memory.
func (l *Load) eachLoaded(ctx context.Context, w *table, f func(*vector.Batch) error) (err error) {
	written, err := w.inBuffers()
	if err != nil {
		return err
	}
	rows, err := l.t.db.local.NewFetcher(w.codec, l.t.readTS, allColumns(w.tbl))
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
	for _, buffer := range l.t.buffered.Buffers {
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

func allColumns(tbl *schema.Table) []int {
	ordinals := make([]int, len(tbl.Columns))
	for i := range ordinals {
		ordinals[i] = i
	}
	return ordinals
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

var errFoundRow = errors.New("found a row")

// hasRows reports whether a table has committed rows. The caller holds a lock on it.
func (db *DB) hasRows(ctx context.Context, tbl *schema.Table) (found bool, err error) {
	tx := db.Begin(ReadCommitted)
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
	return t.eachBatch(ctx, tbl, false, f)
}

// eachBatch is EachBatch, optionally with the locators as a last column.
func (t *Txn) eachBatch(ctx context.Context, tbl *schema.Table, withLocators bool, f func(*vector.Batch) error) (err error) {
	spec := read.Spec{Table: tbl, Columns: allColumns(tbl), Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}
	if withLocators {
		spec.Columns = append(spec.Columns, read.Locator)
	}
	scan, err := t.Scan(ctx, spec)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, scan.Close()) }()
	reader, err := scan.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	columns := make([]vector.Vector, len(spec.Columns))
	for {
		if err := cmp.Or(admission.Pace(ctx), ctx.Err()); err != nil {
			return err
		}
		morsel, err := reader.Next()
		if morsel == nil || err != nil {
			return err
		}
		b := &vector.Batch{Len: morsel.Rows()}
		if b.Len == 0 {
			continue
		}
		for i := range columns {
			if err := morsel.Decode(i, 0, b.Len, &columns[i]); err != nil {
				return err
			}
			b.Cols = append(b.Cols, &columns[i])
		}
		if err := f(b); err != nil {
			return err
		}
	}
}
