package write

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Keys hears how the rows of a table change, for foreign keys: whoever runs the statement looks
// afterwards what became of the keys in them.
type Keys interface {
	// Columns lists the ordinals that it needs of rows as they were.
	Columns() []int
	// Begin comes before the first change of a run.
	Begin()
	// Changed gets the columns of rows as they were, those of Columns alone, and as they are: nil for
	// rows that were not there, and for rows that are gone.
	Changed(q *op.Context, old, now []*vector.Vector, rows vector.Rows) error
}

// Watch has a writer tell k of all that it does. It comes before Open.
func (w *writer) Watch(k Keys) {
	if k == nil {
		return
	}
	w.keys = k
	w.old.also(w.table, k.Columns())
}

// changed reports rows that are about to change to triggers and foreign keys.
func (w *writer) changed(kind schema.TriggerEvent, old *vector.Batch, now []*vector.Vector, rows vector.Rows) error {
	if w.triggers != nil {
		if err := w.triggers.AfterRows(kind, w.oldForTriggers(old), now, rows); err != nil {
			return err
		}
	}
	if w.keys == nil {
		return nil
	}
	var before []*vector.Vector
	if old != nil {
		before = old.Cols[:len(w.table.Columns)]
	}
	return w.keys.Changed(w.q, before, now, rows)
}
