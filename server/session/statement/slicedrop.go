package statement

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/expiry"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/server/session/foreignkey"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// pendingDrop is a range of slices that drop_chunks has dropped in the open transaction.
//
// Removing a slice cannot be undone, so the slices are removed after the commit, before the client
// is told. If a later statement of the transaction uses the table, it must not find the rows, so
// they are first deleted one by one. If that statement may put rows into the range, the slices stay.
type pendingDrop struct {
	table *schema.Table
	// from and before are in µs as the time column counts them.
	from, before int64
	// deleted means that the transaction has deleted the rows. kept means that the slices stay, because
	// they may have new rows.
	deleted, kept bool
	// deletedBy is the number of the client's statement during which the rows were deleted.
	deletedBy int
	// selected is a timestamp from while the transaction held the table's lock. Later writes are not
	// the drop's to remove.
	selected schema.Timestamp
}

// dropRetryPause is the pause after writers have kept a committed drop from locking its table.
const dropRetryPause = 50 * time.Millisecond

// dropsOf returns the ranges that cover the given slices of t, and no other slice that has rows.
func dropsOf(t *schema.Table, starts []int64, selected schema.Timestamp) []pendingDrop {
	cover := func(starts []int64) pendingDrop {
		return pendingDrop{table: t, from: starts[0], before: t.SliceEnd(starts[len(starts)-1]), selected: selected}
	}
	// Only the slice of instant 0 can have been left out; see cluster.View.Slices.
	if i, found := slices.BinarySearch(starts, t.SliceStart(0)); !found && i > 0 && i < len(starts) {
		return []pendingDrop{cover(starts[:i]), cover(starts[i:])}
	}
	return []pendingDrop{cover(starts)}
}

// DropAtCommit removes neighbouring slices of t after the commit. starts are in order. selected is a
// timestamp from after LockForDrop.
func (tx *Transaction) DropAtCommit(t *schema.Table, starts []int64, selected schema.Timestamp) {
	tx.drops = append(tx.drops, dropsOf(t, starts, selected)...)
}

// DropsSlice implements syscat.Session.
func (tx *Transaction) DropsSlice(t *schema.Table, start int64) bool {
	return slices.ContainsFunc(tx.drops, func(d pendingDrop) bool {
		return !d.kept && d.table.Storage() == t.Storage() && d.from <= start && (start < d.before || d.before == math.MaxInt64)
	})
}

// LockForDrop waits for the writers of t, and keeps new ones out until the transaction ends.
func (tx *Transaction) LockForDrop(ctx context.Context, t *schema.Table) error {
	r := tx.runner
	x := tx.Txn()
	if err := x.ChangeTableYielding(ctx, t.Storage(), tablelock.AccessExclusive); err != nil && !errors.Is(err, txn.ErrTableGone) {
		return r.Translate(err)
	}
	if err := r.Engine.DB.Sync(ctx); err != nil {
		return r.Translate(err)
	}
	return tx.RefreshCatalog(ctx)
}

// deleteDropped deletes the rows of pending drops from the tables that p uses.
func (tx *Transaction) deleteDropped(ctx context.Context, p *Plan) error {
	for i := range tx.drops {
		d := &tx.drops[i]
		adds := slices.Contains(ChangedStorages(p.Plan, tx.View()), d.table.Storage())
		uses := adds
		for _, a := range p.Access {
			if d.concerns(tx.View(), a) {
				uses, adds = true, adds || a.Need&(schema.Insert|schema.Update) != 0
			}
		}
		d.kept = d.kept || adds
		if !uses || d.deleted {
			continue
		}
		if len(tx.View().RollupsOn(schema.ObjectID(d.table.ID))) > 0 || d.table.RollupID() != 0 {
			// Continuous aggregates outlive dropped slices, but would follow a DELETE.
			return sqlerr.NotSupported("using a table of a continuous aggregate after drop_chunks in the same transaction")
		}
		if t := tx.View().TableByID(d.table.ID); t.Archive != "" { // deleted rows never reach the archive
			return sqlerr.NotSupported("using a table with an archive after drop_chunks in the same transaction")
		}
		d.deleted, d.deletedBy = true, tx.statements // the DELETE comes here too
		statement := func() foreignkey.Statement { return d.deleteStatement(tx.View().TableByID(d.table.ID)) }
		if err := tx.runner.runInternal(ctx, statement, func(*vector.Batch) {}); err != nil {
			return err
		}
	}
	return nil
}

// hasJustDeletedFrom reports whether the client's current statement has deleted the rows of a pending
// drop from a table that p uses. The snapshot of that statement may still have them, so even a STABLE
// function needs a new one for p.
func (t *txState) hasJustDeletedFrom(view *catalog.View, p *Plan) bool {
	return slices.ContainsFunc(t.drops, func(d pendingDrop) bool {
		return d.deleted && d.deletedBy == t.statements &&
			slices.ContainsFunc(p.Access, func(a *privilege.Access) bool { return d.concerns(view, a) })
	})
}

// concerns reports whether a plan reaches the table of d by a, which may name a parent of it.
func (d *pendingDrop) concerns(view *catalog.View, a *privilege.Access) bool {
	return slices.ContainsFunc(tablesOf(view, a), func(t *schema.Table) bool { return t.ID == d.table.ID })
}

// deleteStatement returns the DELETE of the rows in d. t is the table's current descriptor.
func (d *pendingDrop) deleteStatement(t *schema.Table) foreignkey.Statement {
	sql := RangeParameters(t, d.from, d.before)
	sql.Text = fmt.Sprintf("DELETE FROM %s WHERE t.%s BETWEEN $1 AND $2", expiry.TableAs(t), lex.QuoteIdent(t.Columns[t.Time].Name))
	return sql
}

// RangeParameters returns a statement without a text, whose parameters are the first and the last value
// of the time column of t in [from, before), which are in µs.
func RangeParameters(t *schema.Table, from, before int64) foreignkey.Statement {
	boundType := types.Of(types.Timestamp)
	switch {
	case t.TimeUnit != 0:
		boundType = types.Of(types.Int8)
	case t.Columns[t.Time].Type.ID == types.Timestamptz:
		boundType = types.Of(types.Timestamptz)
	}
	last := int64(math.MaxInt64)
	if next := firstValueFrom(t, before); next != math.MaxInt64 {
		last = next - 1
	}
	return foreignkey.Statement{
		Types:  []types.Type{boundType, boundType},
		Params: []vector.Datum{vector.IntDatum(firstValueFrom(t, from)), vector.IntDatum(last)},
	}
}

// firstValueFrom returns the smallest value of the time column of t that is not before us. It returns
// math.MaxInt64 if there is none. For a date column, the value is a timestamp.
func firstValueFrom(t *schema.Table, us int64) int64 {
	perMicro := -t.TimeUnit
	switch {
	case t.TimeUnit == 0 || us == math.MaxInt64:
		return us
	case us == math.MinInt64+1, perMicro > 0 && us < math.MinInt64/perMicro:
		return math.MinInt64
	case perMicro > 0 && us > math.MaxInt64/perMicro:
		return math.MaxInt64
	case perMicro > 0:
		return us * perMicro
	case us%t.TimeUnit > 0:
		return us/t.TimeUnit + 1
	}
	return us / t.TimeUnit
}

// locksForDrops returns the storages that must stay locked from the commit until their slices are
// removed. Otherwise a writer that has waited for the lock could write to them, and the drop would fail.
func (tx *Transaction) locksForDrops() (storages []schema.TableID) {
	view := tx.View()
	for _, d := range tx.drops {
		// The commit itself locks a storage that it drops or empties.
		t := view.TableByID(d.table.ID)
		if d.kept || t == nil || t.Storage() != d.table.Storage() || t.Temporary != 0 {
			continue
		}
		// Freezing buckets before another table's slices are removed would wait for such a lock.
		several := slices.ContainsFunc(tx.drops, func(other pendingDrop) bool { return other.table.ID != t.ID })
		if t.RollupID() == 0 && (!several || len(rollup.Joiners(view, t)) == 0) {
			storages = append(storages, t.Storage())
		}
	}
	return storages
}

// removeDropped removes the slices that the committed transaction t has dropped. A failure is an
// error only if t did nothing else, because a client takes an error to mean that nothing was committed.
func (tx *Transaction) removeDropped(ctx context.Context, t *txState) error {
	r := tx.runner
	for i, d := range t.drops {
		var err error
		if !d.kept {
			err = tx.removeSlices(ctx, t.txn, d)
		}
		if i == len(t.drops)-1 {
			err = errors.Join(err, t.txn.ReleaseTables())
		}
		if err == nil {
			continue
		}
		failure := sqlerr.New(sqlerr.LockNotAvailable, "could not drop chunks of \"%s\"", d.table.Name).
			WithDetail("%v", r.Translate(err)).WithHint("The rest of the transaction is committed. Call drop_chunks again.")
		if errors.Is(err, txn.ErrTooLarge) {
			failure.Code, failure.Hint = sqlerr.ProgramLimitExceeded, "The rest of the transaction is committed. A continuous aggregate needs a higher --max-txn-bytes."
		}
		if t.status == Implicit && t.statements == 1 {
			if cause := r.Translate(err); sqlerr.Code(cause) == sqlerr.QueryCanceled {
				return cause // the cancellation has come before the slices were marked
			}
			return failure
		}
		failure.Severity = "WARNING"
		r.Notice(failure)
	}
	return nil
}

// removeSlices removes the slices of d, which the committed transaction x has dropped.
func (tx *Transaction) removeSlices(ctx context.Context, x *txn.Txn, d pendingDrop) error {
	ctx, cancel := context.WithTimeout(ctx, EndTimeout)
	defer cancel()
	since := d.selected
	if d.table.RollupID() != 0 || d.table.Temporary != 0 {
		since = 0 // refreshes do not count, and no other client writes a temporary table
	}
	for {
		_, err := x.DropSlices(ctx, d.table.ID, tx.runner.Engine.Catalog.Table, d.from, d.before, since)
		if d.deleted && errors.Is(err, txn.ErrWritten) {
			return nil // the dropped rows are gone, and the slices stay for the new ones
		}
		if !errors.Is(err, txn.ErrBusy) {
			return err
		}
		if err := x.ReleaseTables(); err != nil { // whoever is in the way may be waiting for them
			return err
		}
		if tick.Sleep(ctx, dropRetryPause) != nil {
			return err
		}
	}
}
