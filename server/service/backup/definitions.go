package backup

import (
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// This file offers the steps of a restore that fasti.undrop needs too.

// EachID calls f with every ID but 0 in a table, or in an object if t is nil.
func EachID(t *schema.Table, o *schema.Object, f func(schema.ObjectID)) { descriptor{t, o}.eachID(f) }

// Renumber replaces every ID but 0 in a table, or in an object if t is nil. The descriptor must share
// nothing with another, like a decoded one.
func Renumber(t *schema.Table, o *schema.Object, newID func(schema.ObjectID) schema.ObjectID) {
	descriptor{t, o}.renumber(newID)
}

// Repair removes from the tables, types, sequences and schemas of a change whatever needs an object that is
// neither in the change nor in view. It returns a note for each such part.
func Repair(change *schema.Change, view *catalog.View) (notes []string, err error) {
	_, notes, err = repair(descriptorsOf(change.Tables, change.Objects), func(id schema.ObjectID) bool { return lookUp(view, id).exists() })
	return notes, err
}

// IndexDeriver returns what computes the expressions of an index of t, which is a table of view.
func IndexDeriver(view *catalog.View, t *schema.Table, x schema.Index) (*write.Deriver, error) {
	deriver, _, err := newDeriver(view, t.WithOnlyIndex(x))
	return deriver, err
}
