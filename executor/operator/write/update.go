package write

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Update stores new versions of rows.
type Update struct {
	writer
	once once
	rows vector.Batch // the table's columns of the input
}

// NewUpdate returns an Update of t. The input's columns, of the types in, are
// the locator, the new values of all columns of t, and what returning needs
// beyond. joined says that a locator may come more than once: then its first row
// counts, as in PostgreSQL's UPDATE … FROM.
func NewUpdate(input op.Operator, in []types.Type, store Store, t *schema.Table, derived []expr.Expr, checks []physical.Check, returning []expr.Expr, joined bool) (*Update, error) {
	w, err := newWriter(input, in, store, t, derived, checks, returning)
	if err != nil {
		return nil, err
	}
	u := &Update{writer: w, once: newOnce(joined)}
	u.apply, u.events = u.update, schema.OnUpdate
	return u, nil
}

// Reusable reports whether it has kept little.
func (u *Update) Reusable() bool { return u.reusable() }

// Close forgets the rows that it has changed, and closes the input.
func (u *Update) Close() error {
	u.once.forget()
	return u.writer.Close()
}

func (u *Update) update(b *vector.Batch) (*vector.Batch, error) {
	b, err := u.once.first(b, u.account)
	if err != nil || b.Count() == 0 {
		return b, err
	}
	old, err := u.old.of(&u.writer, b)
	if err != nil {
		return nil, err
	}
	if b, err = u.beforeRows(schema.OnUpdate, b, 1, old); err != nil || u.storesNothing(b) {
		return b, err
	}
	cols := b.Cols[1 : 1+len(u.table.Columns)]
	if err := u.rules.verify(u.q, cols, b.Rows()); err != nil {
		return nil, err
	}
	u.rows = vector.Batch{Len: b.Len, Sel: b.Sel, Cols: cols}
	if err := u.changed(schema.OnUpdate, old, cols, b.Rows()); err != nil {
		return nil, err
	}
	rows, err := u.storable(&u.rows, old)
	if err != nil {
		return nil, err
	}
	u.q.Rows.AddChanges(op.TableChanges{Table: u.table.ID, Updated: rows.Count()})
	return b, u.store.Update(u.q.Go, u.table, b.Cols[0], rows, old)
}

// Delete removes rows.
type Delete struct {
	writer
	once once
}

// NewDelete returns a Delete from t. The input's columns, of the types in, are
// the locator and what returning needs; joined as for NewUpdate.
func NewDelete(input op.Operator, in []types.Type, store Store, t *schema.Table, derived, returning []expr.Expr, joined bool) (*Delete, error) {
	w, err := newWriter(input, in, store, t, derived, nil, returning)
	if err != nil {
		return nil, err
	}
	d := &Delete{writer: w, once: newOnce(joined)}
	d.apply, d.events = d.delete, schema.OnDelete
	return d, nil
}

// Reusable reports whether it has kept little.
func (d *Delete) Reusable() bool { return d.reusable() }

// Close forgets the rows that it has changed, and closes the input.
func (d *Delete) Close() error {
	d.once.forget()
	return d.writer.Close()
}

func (d *Delete) delete(b *vector.Batch) (*vector.Batch, error) {
	b, err := d.once.first(b, d.account)
	if err != nil || b.Count() == 0 {
		return b, err
	}
	old, err := d.old.of(&d.writer, b)
	if err != nil {
		return nil, err
	}
	if b, err = d.beforeRows(schema.OnDelete, b, 0, old); err != nil || d.storesNothing(b) {
		return b, err
	}
	if err := d.changed(schema.OnDelete, old, nil, b.Rows()); err != nil {
		return nil, err
	}
	d.q.Rows.AddChanges(op.TableChanges{Table: d.table.ID, Deleted: b.Count()})
	return b, d.store.Delete(d.q.Go, d.table, b.Cols[0], b.Rows(), old)
}

// once lets each locator, column 0, through the first time it comes.
type once struct {
	seen *hash.Table // nil: none comes twice
	ids  []uint32
	sel  []uint16
	out  vector.Batch
}

func newOnce(joined bool) once {
	if !joined {
		return once{}
	}
	return onceIn(newLocators())
}

// onceIn returns one that lets none through that is in seen.
func onceIn(seen *hash.Table) once {
	return once{seen: seen, sel: []uint16{}} // nil would select all rows
}

func (o *once) forget() { empty(o.seen) }

func (o *once) first(b *vector.Batch, account *op.Account) (*vector.Batch, error) {
	if o.seen == nil {
		return b, nil
	}
	used := o.seen.Bytes()
	o.ids = slices.Grow(o.ids[:0], b.Len)[:b.Len]
	if err := o.seen.Map(o.ids, b.Cols[:1], b.Rows()); err != nil {
		return nil, err
	}
	if err := account.Set(account.Used() + o.seen.Bytes() - used); err != nil {
		return nil, err
	}
	o.sel = o.sel[:0]
	for _, r := range o.seen.Fresh() {
		o.sel = append(o.sel, uint16(r))
	}
	if len(o.sel) == b.Count() {
		return b, nil
	}
	o.out = vector.Batch{Len: b.Len, Sel: o.sel, Cols: b.Cols}
	return &o.out, nil
}
