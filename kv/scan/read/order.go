package read

import (
	"github.com/dejaq/fasti/kv/column/vector"
)

// Order says in which order the rows of a scan come.
type Order struct {
	By OrderBy
	// Desc turns the order around.
	Desc bool
	// NullsFirst puts the rows whose time is NULL before the others, else they come
	// last, whatever Desc says. Only SliceOrder looks at it.
	NullsFirst bool
	// Skip is how many leading keys of the index have no part in IndexOrder. All of
	// Spec.Ranges fix them.
	Skip int
	// Groups, if not 0, is how many leading keys of the index or the primary key make
	// groups, of each of which only the first row is wanted.
	Groups int
	// Wanted is a guess how many rows will be read, 0 for none. Without the order of a key, it sizes only
	// the first morsels of row versions.
	Wanted int
}

// Merges reports whether one Reader merges the shards.
func (o Order) Merges() bool { return o.By == KeyOrder || o.By == IndexOrder }

// FirstRows returns how many rows to read before it is known whether more are wanted.
func (o Order) FirstRows() int {
	if o.Wanted > 0 {
		return min(o.Wanted, vector.MaxRows)
	}
	return defaultFirstRows
}

// OrderBy is what orders the rows of a scan.
type OrderBy uint8

const (
	// NoOrder leaves it to the scan.
	NoOrder OrderBy = iota
	// SliceOrder returns a time-partitioned table in scan windows of whole slices, in the order of
	// time. Morsel.Seq numbers the windows. The rows within a window have no order. Each Reader
	// takes whole windows, in ascending order.
	SliceOrder
	// KeyOrder returns the rows in the order of the primary key. One Reader merges the shards.
	KeyOrder
	// IndexOrder gives the rows of Spec.Ranges in the order of the entries of
	// Spec.Index: by its keys, and where rows agree in them, unless they are a unique
	// index's without a NULL, by the primary key. Of several Readers each takes a part,
	// ever later ones.
	IndexOrder
)

// defaultFirstRows is the result of Order.FirstRows if the caller has made no guess.
const defaultFirstRows = 64
