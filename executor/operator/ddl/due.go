package ddl

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/schema"
)

// A queue has an index for its leases, on its bucket and its due time. The index of the option due_column
// would repeat it, and nearly double the cost of each message. So that one stores its entries only while
// the table has no substitute, or once it has been searched by the due time alone (KeepsEntries).

// NeedsDueSettled reports whether t's due index stores entries that it need not, or lacks them.
func NeedsDueSettled(t *schema.Table) bool {
	d, ok := t.Due()
	if !ok {
		return false
	}
	isSpare := t.DueSubstitute() != nil && !d.Index.KeepsEntries
	return isSpare != (d.Index.Unbuilt != "")
}

// ReconsiderDue lets the due index of t give up its entries again if the new index x has become its substitute.
func ReconsiderDue(t *schema.Table, x *schema.Index) {
	if d, ok := t.Due(); ok && t.DueSubstitute() == x {
		d.Index.KeepsEntries = false
	}
}

// settleDue gives up or builds the entries of t's due index, if NeedsDueSettled. It updates t.
func settleDue(q *op.Context, c Catalog, db DB, t *schema.Table) (err error) {
	if !NeedsDueSettled(t) {
		return nil
	}
	// With a new ID, the old entries are removed like those of any dropped index.
	d, _ := t.Due()
	x := d.Index
	if x.ID, err = c.NewIndexID(q.Go); err != nil {
		return err
	}
	if x.Unbuilt == "" {
		x.Unbuilt, x.State, x.Since = "btree", schema.IndexImplied, 0
		return nil
	}
	x.Unbuilt, x.State = "", schema.IndexReady
	return fillIndex(q, db, t, x, nil)
}

// SettleDue is settleDue for a table that the catalog has, and that the transaction has locked for a change.
func SettleDue(q *op.Context, c Catalog, db DB, t *schema.Table) error {
	if !NeedsDueSettled(t) {
		return nil
	}
	t = t.Clone()
	if err := settleDue(q, c, db, t); err != nil {
		return err
	}
	return change(q, c, t)
}
