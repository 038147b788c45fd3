package write

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/operator/trigger"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// firing is what a writer needs to fire triggers.
type firing struct {
	triggers      *trigger.Set // nil without triggers
	afterConflict bool         // see physical.Triggers
	// partsFireRowTriggers says that the table is partitioned, and that a partition has row triggers.
	partsFireRowTriggers bool
	// events are the kinds of change that the operator makes.
	events    schema.TriggerEvent
	oneRow    vector.Window
	triggered vector.Batch
}

// Fire makes a writer fire the triggers of its plan, which may be nil. It comes before Open.
func (w *writer) Fire(queue *trigger.Queue, plan *physical.Triggers) (err error) {
	if plan == nil {
		return nil
	}
	if w.triggers, err = trigger.NewSet(queue, w.table, plan); err != nil {
		return err
	}
	w.afterConflict = plan.AfterConflict
	if w.triggers.NeedsOldRows() {
		all := make([]int, len(w.table.Columns))
		for i := range all {
			all[i] = i
		}
		w.old.also(w.table, all)
	}
	return nil
}

// goesRowByRow reports whether triggers could tell if the writer changed many rows at once. An
// operator with several kinds of change would queue their events by kind, and not in row order.
func (w *writer) goesRowByRow() bool {
	return w.partsFireRowTriggers || w.triggers.FiresBeforeRow(w.events) || w.triggers.FiresAfterRow() && len(w.events.Split()) > 1
}

// writeEach writes the rows of b one at a time.
func (w *writer) writeEach(b *vector.Batch) error {
	if isCurrent, err := w.lockForTriggers(b); !isCurrent || err != nil {
		return w.q.Explain(err)
	}
	for _, r := range b.Rows().Selection() {
		if err := w.write(w.oneRow.Gather(b.Cols, []uint32{uint32(r)})); err != nil {
			return atRow(err, int(r))
		}
	}
	return nil
}

// lockForTriggers locks the stored rows of b, so that BEFORE triggers see their latest versions.
// isCurrent is false if the statement has to restart. It then only collects locks.
func (w *writer) lockForTriggers(b *vector.Batch) (isCurrent bool, err error) {
	if w.triggers.IsInstead() || !w.triggers.FiresBeforeRow(w.events&^schema.OnInsert) {
		return true, nil
	}
	strength := replica.NoKeyUpdate
	if w.events == schema.OnDelete {
		strength = replica.Update
	}
	// Without the lock, a concurrent change makes the commit fail instead.
	_, err = w.store.Lock(w.q.Go, w.table, b.Cols[0], b.Rows(), strength, replica.WaitForLock, nil)
	if err != nil && !errors.Is(err, replica.ErrTooManyLocks) {
		return false, err
	}
	t, ok := w.store.(interface{ Outdated() bool })
	return !ok || !t.Outdated(), nil
}

// atRow makes FailingRow report a position in the operator's input for an error of a single row.
func atRow(err error, row int) error {
	if dup, ok := errors.AsType[*txn.DuplicateKeyError](err); ok {
		dup.Row = row
	} else if e, ok := errors.AsType[*sqlerr.Error](err); ok {
		if failing, ok := errors.AsType[failingRow](e.Cause); ok {
			e.Cause = failingRow{failing.table, row}
		}
	}
	return err
}

// beforeRows passes the rows of b through the BEFORE triggers. The new values are the columns of b
// from first on, and old has the stored rows. The result is empty if a trigger has skipped the row.
func (w *writer) beforeRows(kind schema.TriggerEvent, b *vector.Batch, first int, old *vector.Batch) (*vector.Batch, error) {
	if w.triggers == nil || kind == schema.OnInsert && w.afterConflict {
		return b, nil
	}
	var now []*vector.Vector
	if kind != schema.OnDelete {
		now = b.Cols[first : first+len(w.table.Columns)]
	}
	now, ok, err := w.triggers.BeforeRows(kind, w.oldForTriggers(old), now, b.Rows())
	if err != nil {
		return nil, err
	}
	w.triggered = vector.Batch{Len: b.Len, Sel: b.Sel, Cols: slices.Clone(b.Cols)}
	copy(w.triggered.Cols[first:], now)
	if !ok {
		w.triggered.Sel = []uint16{}
	}
	return &w.triggered, nil
}

func (w *writer) oldForTriggers(old *vector.Batch) []*vector.Vector {
	if old == nil || !w.triggers.NeedsOldRows() {
		return nil
	}
	return old.Cols[:len(w.table.Columns)]
}

// storesNothing reports whether the result of beforeRows is final.
func (w *writer) storesNothing(b *vector.Batch) bool {
	return b.Count() == 0 || w.triggers.IsInstead()
}
