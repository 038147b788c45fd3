package write

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/expr"
)

// expiredRows finds and deletes the expired rows that hold unique keys of a table with a
// ttl_column. The storage layer knows nothing of expiry, so such a row keeps its keys until it is
// deleted. A statement that wants one of the keys deletes the row in its own transaction. Two
// statements that want the same key therefore conflict like any two that delete the same row.
type expiredRows struct {
	ttl  schema.Deadline
	keys []uniqueKey // the primary key and the unique indexes; without types
	// reader reads the rows that hold keys. It has its own buffers, because an UPDATE is still
	// using those of its writer.
	reader  writer
	holders *vector.Builder
	// deleted has the rows that the statement has deleted. The statement does not see its own
	// writes, so it finds such a row again, and a second delete would remove the key's new row.
	deleted once

	changed, held, expired []uint16
}

// newExpiredRows returns nil for a table whose rows do not expire or have no unique keys.
func newExpiredRows(store Store, t *schema.Table, derived []expr.Expr) (*expiredRows, error) {
	ttl, ok := t.TTL()
	if !ok {
		return nil, nil
	}
	var keys []uniqueKey
	if len(t.Key) > 0 {
		keys = append(keys, uniqueKey{cols: t.Key, pred: -1})
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && x.State != schema.IndexImplied {
			k := uniqueKey{index: x.ID}
			k.cols, k.pred = t.Places(x)
			keys = append(keys, k)
		}
	}
	if len(keys) == 0 {
		return nil, nil
	}
	e := &expiredRows{ttl: ttl, keys: keys, holders: vector.NewBuilder(vector.Bytes)}
	e.reader = writer{store: store, table: t, old: newStored(t, derived)}
	e.reader.old.also(t, []int{ttl.Column})
	var err error
	e.reader.before, err = NewDeriver(t, derived)
	return e, err
}

// among returns the positions of the locators that name expired rows, and a batch that has those
// rows at the same positions. A locator may be NULL. The results are valid until the next call.
func (e *expiredRows) among(q *op.Context, locators *vector.Vector, n int) ([]uint16, *vector.Batch, error) {
	e.held, e.expired = e.held[:0], e.expired[:0]
	for i := range n {
		if !locators.IsNull(i) && len(locators.Bytes(i)) > 0 { // see Store.Conflicts for an empty one
			e.held = append(e.held, uint16(i))
		}
	}
	reached, expires := q.ExpiredUpTo(e.ttl)
	if len(e.held) == 0 || !expires {
		return nil, nil, nil
	}
	e.reader.q = q
	rows, err := e.reader.old.read(&e.reader, locators, vector.Rows{N: n, Sel: e.held})
	if err != nil {
		return nil, nil, err
	}
	deadlines := rows.Cols[e.ttl.Column]
	for _, i := range e.held {
		if !deadlines.IsNull(int(i)) && deadlines.Int(int(i)) <= reached {
			e.expired = append(e.expired, i)
		}
	}
	return e.expired, rows, nil
}

// freeKeys deletes the expired rows that hold a unique key of a row in b, which is about to be
// stored. For an update, old has the rows that b replaces.
func (w *writer) freeKeys(b, old *vector.Batch) error {
	e := w.expired
	if e == nil {
		return nil
	}
	for i := range e.keys {
		k, wanting := &e.keys[i], *b
		if old != nil {
			// An update that keeps a key, as a lease or an extension does, needs no lookup.
			e.changed = e.changed[:0]
			for _, r := range b.Rows().Selection() {
				if k.differs(old.Cols, b.Cols, int(r)) {
					e.changed = append(e.changed, r)
				}
			}
			if wanting.Sel = e.changed; len(e.changed) == 0 {
				continue
			}
		}
		e.holders.Reset()
		if err := w.store.KeyHolders(w.q.Go, w.table, k.index, &wanting, e.holders); err != nil {
			return err
		}
		if err := w.deleteExpired(e.holders.Columns()[0], e.holders.Len()); err != nil {
			return err
		}
	}
	return nil
}

// deleteExpired deletes those of the rows named by n locators that have expired.
func (w *writer) deleteExpired(locators *vector.Vector, n int) error {
	e := w.expired
	expired, rows, err := e.among(w.q, locators, n)
	if len(expired) == 0 || err != nil {
		return err
	}
	switch {
	case e.deleted.seen != nil:
	case w.shared != nil:
		e.deleted = onceIn(w.shared.changed)
	default:
		e.deleted = onceIn(newLocators())
	}
	b, err := e.deleted.first(&vector.Batch{Len: n, Sel: expired, Cols: []*vector.Vector{locators}}, w.account)
	if err != nil || b.Count() == 0 {
		return err
	}
	return w.store.Delete(w.q.Go, w.table, locators, b.Rows(), rows)
}

// differs reports whether a row's key may differ between two versions of the row.
func (k *uniqueKey) differs(old, now []*vector.Vector, row int) bool {
	differs := func(c int) bool { return old[c] == nil || vector.At(old[c], row) != vector.At(now[c], row) }
	return slices.ContainsFunc(k.cols, differs) || k.pred >= 0 && differs(k.pred)
}

// ignoreExpired unblocks the rows of a batch that collide with an expired row. The writer that
// follows deletes that row.
func (c *Conflict) ignoreExpired(a *arbiter) error {
	if c.expired == nil {
		return nil
	}
	expired, _, err := c.expired.among(c.q, a.in.Columns()[0], len(a.blocked))
	for _, r := range expired {
		a.blocked[r] = false
	}
	return err
}
