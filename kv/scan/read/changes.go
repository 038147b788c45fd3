package read

import (
	"errors"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
)

// ErrTooManyChanges says that a search for changed rows has reached one of its limits.
var ErrTooManyChanges = errors.New("read: too many changed rows")

// maxRowChangeBytes bounds the memory of RowChanges.
const maxRowChangeBytes = 16 << 20

// RowChanges has the old and the new values of the rows that differ between two snapshots.
type RowChanges struct {
	// Rows are in any order, and may repeat. An inserted or deleted row has one element.
	Rows [][]vector.Datum
	// IsUnknown says that any row may have changed.
	IsUnknown bool

	bytes int
}

// RowMemory returns about how many bytes a row of values takes in a list of rows.
func RowMemory(row []vector.Datum) int {
	const sliceBytes, datumBytes = 24, 56
	bytes := sliceBytes
	for _, d := range row {
		bytes += datumBytes + len(d.S)
	}
	return bytes
}

// Add appends a row, or returns ErrTooManyChanges.
func (c *RowChanges) Add(row []vector.Datum) error {
	if c.bytes += RowMemory(row); c.bytes > maxRowChangeBytes {
		return ErrTooManyChanges
	}
	c.Rows = append(c.Rows, row)
	return nil
}

// Merge adds other changes. The result is unknown if either part is, or if it is too large.
func (c *RowChanges) Merge(other RowChanges) {
	if c.bytes += other.bytes; c.IsUnknown || other.IsUnknown || c.bytes > maxRowChangeBytes {
		*c = RowChanges{IsUnknown: true}
		return
	}
	c.Rows = append(c.Rows, other.Rows...)
}

// Write encodes the changes for another node.
func (c *RowChanges) Write(w *wire.Writer) {
	w.Bool(c.IsUnknown)
	wire.WriteList(w, c.Rows, func(row []vector.Datum) { wire.WriteList(w, row, w.Datum) })
}

// DecodeRowChanges reads what Write has written for rows of so many columns.
func DecodeRowChanges(r *wire.Reader, columns int) RowChanges {
	c := RowChanges{IsUnknown: r.Bool()}
	c.Rows = wire.ReadList(r, func() []vector.Datum {
		row := wire.ReadList(r, r.Datum)
		if c.bytes += RowMemory(row); len(row) != columns {
			r.Fail("wrong number of columns")
		}
		return row
	})
	return c
}
