package indexkey

import "github.com/dejaq/fasti/kv/column/vector"

// Derive appends to the columns of a table the values that its indexes need, as schema.Table.Derived
// lists them. It may be nil if there are none.
type Derive func(b *vector.Batch) (*vector.Batch, error)

// Split divides a batch of stored rows, whose last column has their locators. It returns all rows with
// their derived values, whatever the batch selects.
func (d Derive) Split(b *vector.Batch) (rows *vector.Batch, locators *vector.Vector, err error) {
	n := len(b.Cols) - 1
	if rows = (&vector.Batch{Len: b.Len, Cols: b.Cols[:n:n]}); d != nil {
		rows, err = d(rows)
	}
	return rows, b.Cols[n], err
}
