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

// Upsert stores new rows, and new versions of rows that a Conflict has found.
type Upsert struct {
	writer
	seen        *hash.Table // locators of the rows changed so far
	twice       error       // for a locator that comes again
	ids         []uint32
	fresh, have []uint16 // rows to be inserted, and to be changed
	rows        vector.Batch
}

// NewUpsert returns an Upsert into t. The input's columns are those of NewUpdate's;
// the locator is NULL in new rows.
func NewUpsert(input op.Operator, in []types.Type, store Store, t *schema.Table, derived []expr.Expr, checks []physical.Check, returning []expr.Expr) (*Upsert, error) {
	w, err := newWriter(input, in, store, t, derived, checks, returning)
	if err != nil {
		return nil, err
	}
	u := &Upsert{writer: w, seen: newLocators(), twice: secondTime()}
	u.apply, u.events = u.upsert, schema.OnInsert|schema.OnUpdate
	return u, nil
}

// Reusable reports whether it has kept little.
func (u *Upsert) Reusable() bool { return u.reusable() }

// Close forgets the rows that it has changed, and closes the input.
func (u *Upsert) Close() error {
	empty(u.seen)
	return u.writer.Close()
}

func (u *Upsert) upsert(b *vector.Batch) (*vector.Batch, error) {
	u.fresh, u.have = u.fresh[:0], u.have[:0]
	for _, r := range b.Rows().Selection() {
		if b.Cols[0].IsNull(int(r)) {
			u.fresh = append(u.fresh, r)
		} else {
			u.have = append(u.have, r)
		}
	}
	var old *vector.Batch
	var err error
	kind, have := schema.OnInsert, vector.Rows{N: b.Len, Sel: u.have}
	if len(u.have) > 0 {
		kind = schema.OnUpdate
		if old, err = u.old.read(&u.writer, b.Cols[0], have); err != nil {
			return nil, err
		}
	}
	// If a BEFORE trigger fires, b has one row. Otherwise this only computes generated columns.
	if b, err = u.beforeRows(kind, b, 1, old); err != nil || b.Count() == 0 {
		return b, err
	}
	cols := b.Cols[1 : 1+len(u.table.Columns)]
	u.rules.locators = b.Cols[0]
	if err := u.rules.verify(u.q, cols, b.Rows()); err != nil {
		return nil, err
	}
	if len(u.fresh) > 0 {
		u.rows = vector.Batch{Len: b.Len, Sel: u.fresh, Cols: cols}
		if err := u.changed(schema.OnInsert, nil, cols, u.rows.Rows()); err != nil {
			return nil, err
		}
		rows, err := u.storable(&u.rows, nil)
		if err != nil {
			return nil, err
		}
		u.q.Rows.AddChanges(op.TableChanges{Table: u.table.ID, Inserted: len(u.fresh)})
		if err := u.store.Insert(u.q.Go, u.table, rows); err != nil {
			return nil, err
		}
	}
	if len(u.have) == 0 {
		return b, nil
	}
	if err := u.once(b.Cols[0], have); err != nil {
		return nil, err
	}
	u.rows = vector.Batch{Len: b.Len, Sel: u.have, Cols: cols}
	if err := u.changed(schema.OnUpdate, old, cols, u.rows.Rows()); err != nil {
		return nil, err
	}
	rows, err := u.storable(&u.rows, old)
	if err != nil {
		return nil, err
	}
	u.q.Rows.AddChanges(op.TableChanges{Table: u.table.ID, Updated: len(u.have)})
	return b, u.store.Update(u.q.Go, u.table, b.Cols[0], rows, old)
}

// once notes that rows are changed, which none may be twice.
func (u *Upsert) once(locators *vector.Vector, rows vector.Rows) error {
	used := u.seen.Bytes()
	u.ids = slices.Grow(u.ids[:0], rows.N)[:rows.N]
	if err := u.seen.Map(u.ids, []*vector.Vector{locators}, rows); err != nil {
		return err
	}
	if err := u.account.Set(u.account.Used() + u.seen.Bytes() - used); err != nil {
		return err
	}
	if len(u.seen.Fresh()) < len(rows.Sel) {
		return u.twice
	}
	return nil
}
