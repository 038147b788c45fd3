package write

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// gatherRows and gatherBytes bound the rows that an Insert has taken in and not stored.
const (
	gatherRows  = 16 * vector.MaxRows
	gatherBytes = 8 << 20
)

// Insert stores the rows of its input. From the second batch on it stores many at a time, so that
// the shards of all are made at once.
type Insert struct {
	writer
	gathers  bool            // a row that is stored refuses no other
	gathered *vector.Builder // nil before the second batch
	cut      vector.Window
}

// NewInsert returns an Insert into t of the rows of input, whose columns, of the
// types in, are all columns of t. returning may be empty.
func NewInsert(input op.Operator, in []types.Type, store Store, t *schema.Table, derived []expr.Expr, checks []physical.Check, returning []expr.Expr) (*Insert, error) {
	w, err := newWriter(input, in, store, t, derived, checks, returning)
	if err != nil {
		return nil, err
	}
	i := &Insert{writer: w, gathers: len(t.Key) == 0 && !slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return x.Unique })}
	i.apply, i.finish, i.events = i.insert, i.flush, schema.OnInsert
	return i, nil
}

// InsertPlain stores the rows of an open input without an Insert, which costs more to build than a few
// rows cost to store. The table must have no checks, triggers, foreign keys, derived values or TTL.
func InsertPlain(q *op.Context, input op.Operator, store Store, t *schema.Table) error {
	for {
		if err := q.Check(); err != nil {
			return err
		}
		b, err := input.Next()
		if b == nil || err != nil {
			return err
		}
		if err = checkNotNull(t, b.Cols, b.Rows(), q.Values); err == nil {
			q.Rows.AddChanges(op.TableChanges{Table: t.ID, Inserted: b.Count()})
			err = store.Insert(q.Go, t, b)
		}
		if err != nil {
			return q.Explain(Error(err, q.Values))
		}
	}
}

// Reusable reports whether it has kept nothing.
func (i *Insert) Reusable() bool { return i.gathered == nil && i.reusable() }

func (i *Insert) insert(b *vector.Batch) (*vector.Batch, error) {
	b, err := i.beforeRows(schema.OnInsert, b, 0, nil)
	if err != nil || i.storesNothing(b) {
		return b, err
	}
	if err := i.rules.verify(i.q, b.Cols, b.Rows()); err != nil {
		return nil, err
	}
	if err := i.changed(schema.OnInsert, nil, b.Cols[:len(i.table.Columns)], b.Rows()); err != nil {
		return nil, err
	}
	rows, err := i.storable(b, nil)
	if err != nil {
		return nil, err
	}
	i.q.Rows.AddChanges(op.TableChanges{Table: i.table.ID, Inserted: b.Count()})
	if !i.gathers || i.affected == 0 || i.q.CallsRoutines { // a function must see the rows so far
		return b, i.store.Insert(i.q.Go, i.table, rows)
	}
	if i.gathered == nil {
		kinds := make([]vector.Kind, len(rows.Cols))
		for c, v := range rows.Cols {
			kinds[c] = v.Kind
		}
		i.gathered = vector.NewBuilder(kinds...)
	}
	if err := i.gathered.Append(rows); err != nil {
		return nil, err
	}
	if i.gathered.Len() >= gatherRows || i.gathered.Bytes() >= gatherBytes {
		return b, i.flush()
	}
	return b, nil
}

// flush stores the rows that were gathered.
func (i *Insert) flush() error {
	if i.gathered == nil || i.gathered.Len() == 0 {
		return nil
	}
	batches := func(yield func(*vector.Batch) bool) {
		for from, n := 0, i.gathered.Len(); from < n; from += vector.MaxRows {
			if !yield(i.cut.Slice(i.gathered.Columns(), from, min(from+vector.MaxRows, n))) {
				return
			}
		}
	}
	if err := i.store.Expect(i.q.Go, i.table, batches); err != nil {
		return err
	}
	for b := range batches {
		if err := i.store.Insert(i.q.Go, i.table, b); err != nil {
			return err
		}
	}
	i.gathered.Reset()
	return nil
}
