package write

import (
	"context"
	"iter"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/lock"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Store is the transaction that is written to.
type Store interface {
	lock.Store
	Insert(ctx context.Context, t *schema.Table, b *vector.Batch) error
	// Expect prepares for batches that Insert will get.
	Expect(ctx context.Context, t *schema.Table, batches iter.Seq[*vector.Batch]) error
	// Update and Delete get the rows as they are too, old, if the table has indexes.
	Update(ctx context.Context, t *schema.Table, locators *vector.Vector, b, old *vector.Batch) error
	Delete(ctx context.Context, t *schema.Table, locators *vector.Vector, rows vector.Rows, old *vector.Batch) error
	// Conflicts appends to dst, which has one column of bytes, the locator of the row
	// with an equal key for each row of b that counts, NULL for none. index is an
	// index of t, 0 for its primary key. If WrittenByFunction, it sees all writes so far, and
	// the locator is empty for a row that was written during the statement.
	Conflicts(ctx context.Context, t *schema.Table, index schema.TableID, b *vector.Batch, dst *vector.Builder) error
	// WrittenByFunction reports whether a function or trigger of the statement may have written t.
	WrittenByFunction(t *schema.Table) bool
	// KeyHolders is Conflicts for a caller without ON CONFLICT, to which a taken key stays an error.
	KeyHolders(ctx context.Context, t *schema.Table, index schema.TableID, b *vector.Batch, dst *vector.Builder) error
	// Fetch appends columns, by ordinals, of the rows that locators name to dst.
	Fetch(ctx context.Context, t *schema.Table, columns []int, locators *vector.Vector, rows vector.Rows, dst *vector.Builder) error
	// FetchSome is Fetch of as many of the first rows as take little memory, and returns how many.
	FetchSome(ctx context.Context, t *schema.Table, columns []int, locators *vector.Vector, rows []uint16, dst *vector.Builder) (int, error)
}

// writer is what the three operators share: it drives the input through apply
// and keeps what RETURNING gives.
type writer struct {
	input     op.Operator
	store     Store
	table     *schema.Table
	rules     constraints
	returning *compute.Program // nil without RETURNING
	kinds     []vector.Kind    // of its results
	// apply changes the rows of b, and returns those that were really changed.
	apply func(b *vector.Batch) (*vector.Batch, error)
	// finish stores what apply has only taken in; nil if there is never any.
	finish func() error

	q        *op.Context
	account  *op.Account
	affected int64
	done     bool
	kept     *vector.Builder
	given    int // rows of kept
	window   vector.Window
	order    resultOrder
	old      stored
	keys     Keys         // nil for nobody
	shared   *shared      // nil if it alone writes the table
	expired  *expiredRows // nil unless an expired row can hold a unique key
	// after derives for rows to be stored, before for stored ones.
	after, before *Deriver
	firing
}

func newWriter(input op.Operator, in []types.Type, store Store, t *schema.Table, derived []expr.Expr, checks []physical.Check, returning []expr.Expr) (writer, error) {
	w := writer{input: input, store: store, table: t, old: newStored(t, derived)}
	var err error
	if w.after, err = NewDeriver(t, derived); err != nil {
		return w, err
	}
	if w.before, err = NewDeriver(t, derived); err != nil {
		return w, err
	}
	if w.expired, err = newExpiredRows(store, t, derived); err != nil {
		return w, err
	}
	if w.expired != nil {
		w.old.also(t, t.Key) // to tell whether an update changes the primary key
	}
	if w.rules, err = newConstraints(t, checks); err != nil || len(returning) == 0 {
		return w, err
	}
	for _, e := range returning {
		w.kinds = append(w.kinds, vector.KindOf(e.Type()))
	}
	w.returning, err = compute.Compile(returning, in)
	return w, err
}

// Open opens the input.
func (w *writer) Open(q *op.Context) error {
	w.q, w.account = q, q.Memory.Child("result of RETURNING")
	w.affected, w.done, w.given, w.order.ranks = 0, false, 0, w.order.ranks[:0]
	if w.returning != nil {
		w.kept = vector.RecycledBuilder(w.kinds...)
	}
	if w.keys != nil {
		w.keys.Begin()
	}
	if w.triggers != nil {
		if err := w.triggers.Open(q); err != nil {
			return err
		}
	}
	return w.input.Open(q)
}

// Next changes all rows, the first time; then it gives the results.
func (w *writer) Next() (*vector.Batch, error) {
	if !w.done {
		w.done = true
		if err := w.run(); err != nil {
			return nil, err
		}
	}
	if w.kept == nil || w.given == w.kept.Len() {
		return nil, nil
	}
	from := w.given
	w.given = min(from+w.q.BatchRows, w.kept.Len())
	if len(w.order.ranks) > 1 {
		return w.window.Gather(w.kept.Columns(), w.order.between(from, w.given)), nil
	}
	return w.window.Of(w.kept, from, w.given), nil
}

func (w *writer) run() error {
	write := w.write
	if w.triggers != nil {
		if err := w.triggers.BeforeStatement(); err != nil {
			return err
		}
	}
	if w.goesRowByRow() {
		write = w.writeEach
	}
	for {
		if err := w.q.Check(); err != nil {
			return err
		}
		b, err := w.input.Next()
		if err != nil {
			return err
		}
		if b == nil {
			break
		}
		if err := write(b); err != nil {
			return err
		}
	}
	if w.finish != nil {
		if err := w.finish(); err != nil {
			return w.q.Explain(Error(err, w.q.Values))
		}
	}
	if w.triggers == nil {
		return nil
	}
	return w.triggers.AfterStatement()
}

// write changes the rows of b, counts them, and keeps their results.
func (w *writer) write(b *vector.Batch) error {
	b, err := w.apply(b)
	if err != nil {
		return w.q.Explain(Error(err, w.q.Values))
	}
	w.affected += int64(b.Count())
	if w.returning == nil || b.Count() == 0 {
		return nil
	}
	return w.keepResults(b)
}

// keepResults computes RETURNING for changed rows.
func (w *writer) keepResults(b *vector.Batch) error {
	cols, err := w.returning.Run(w.q, b)
	if err != nil {
		return err
	}
	used := w.keptBytes()
	w.order.note(b)
	if err := w.kept.Append(&vector.Batch{Len: b.Len, Sel: b.Sel, Cols: cols}); err != nil {
		return err
	}
	return w.account.Set(w.account.Used() + w.keptBytes() - used)
}

// keptBytes returns the memory of the results, without the surplus of a recycled Builder.
func (w *writer) keptBytes() int64 {
	return min(w.kept.Bytes(), 2*w.kept.Used()) + 8*int64(len(w.order.ranks))
}

// storable returns rows that are about to be stored as the Store takes them, and takes their keys
// from expired rows. For an update, old has the rows that b replaces.
func (w *writer) storable(b, old *vector.Batch) (*vector.Batch, error) {
	b, err := w.after.Derive(w.q, b)
	if err != nil {
		return nil, err
	}
	if err := w.freeKeys(b, old); err != nil {
		return nil, err
	}
	return b, w.shared.stored(b, w.account)
}

// reusable is Reusable of the operators that keep no rows.
func (w *writer) reusable() bool {
	return w.triggers.Reusable() && (w.returning == nil || w.returning.Text() <= op.ReusedBytes) && w.affected <= op.ReusedRows &&
		w.old.rows.Bytes() <= op.ReusedBytes && op.CanReuse(w.input)
}

// RowsAffected returns the number of rows changed.
func (w *writer) RowsAffected() int64 { return w.affected }

// Close closes the input and forgets the results.
func (w *writer) Close() error {
	w.account.Close()
	w.shared.forget()
	if w.expired != nil {
		w.expired.deleted = once{}
	}
	if w.kept != nil {
		w.kept.Recycle()
	}
	w.kept = nil
	w.window.Release()
	clear(w.old.out.Cols)
	return w.input.Close()
}
