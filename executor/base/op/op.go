package op

import "github.com/dejaq/fasti/kv/column/vector"

// Operator produces batches on demand. Open, Next and Close are called by one
// goroutine at a time.
//
//   - Next returns nil, nil at the end, and again after the end. It never
//     returns a batch without rows that count.
//   - The batch and everything it points to is valid until the next call of
//     Next or Close on the same operator. The caller must not modify vectors,
//     Sel or Runs. To narrow, it puts its own Sel into its own Batch that shares
//     Cols; to add columns, its own Cols slice. To keep rows it copies them with
//     a vector.Builder.
//   - After an error Next is not called again; Close is always called exactly
//     once, also after a failed Open or without one, and waits for goroutines. A
//     Reusable operator begins anew with the next Open.
//   - Long work inside one Next (build, sort, merge) calls q.Check every 64 k
//     rows.
type Operator interface {
	Open(q *Context) error
	Next() (*vector.Batch, error)
	Close() error
}

// Reusable is implemented by operators that can be opened again after Close when they had come to
// their end, or a LIMIT above them had. Reusable says whether this one can, with all below it, and keeps little memory meanwhile.
type Reusable interface{ Reusable() bool }

// CanReuse reports whether an operator is Reusable.
func CanReuse(o Operator) bool {
	r, ok := o.(Reusable)
	return ok && r.Reusable()
}

const (
	// ReusedRows is how many rows, at most, a Reusable operator has had at once.
	ReusedRows = 256
	// ReusedBytes is how much memory it may keep for rows or expressions.
	ReusedBytes = 16 << 10
	// ReusedRowBytes is how much memory a sort or a join may keep for the rows that it collects, and a
	// scan for the columns that it filters by.
	ReusedRowBytes = 48 << 10
)

// Lazy is implemented by operators that read the columns of a batch one after the other. Choose, before
// Open, has them ask keep which rows are wanted, by one column, before they read the others.
type Lazy interface{ Choose(column int, keep Keep) }

// Keep is an operator that wants only the first rows in the order of a column.
type Keep interface {
	// Wanted returns some of the rows of that column, which are valid until its next call.
	Wanted(v *vector.Vector, rows vector.Rows) vector.Rows
	// Missing returns by how many the rows that were wanted since Open fall short of the limit, or -1 if that is unknown.
	Missing() int64
}

// Choose calls that of an operator that is Lazy.
func Choose(o Operator, column int, keep Keep) {
	if l, ok := o.(Lazy); ok {
		l.Choose(column, keep)
	}
}

// Affected is implemented by the operators that change rows. RowsAffected is
// the number in the command tag; it is final when Next has returned nil.
type Affected interface{ RowsAffected() int64 }
