package scan

import (
	"context"

	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// Spec says what a scan reads; it is kv/txn's, field by field.
type Spec struct {
	Table *schema.Table
	// Columns lists ordinals of Table.Columns, or -1 for the locator. Column i of
	// a Morsel is Columns[i].
	Columns []int
	// Decimals lists positions in Columns of floats that may come as vector.Scaled, Sums those of
	// them that may come as vector.Packed too.
	Decimals, Sums []int
	// Runs lists positions in Columns that may come as vector.Runs.
	Runs []int
	// Lo and Hi restrict a sliced table to the shards that may hold times in
	// [Lo, Hi), µs since 2000-01-01 UTC; math.MaxInt64 as Hi takes +infinity in.
	// Rows of those shards with other times may be left out, but need not be.
	Lo, Hi int64
	// Nulls takes in the rows whose time is NULL.
	Nulls bool
	// Key fixes the leading columns of the primary key; only rows that have them
	// are read. Values are of the columns' types and not NULL.
	Key []vector.Datum
	// KeyIn, if not nil, are the values that the key column behind those that Key fixes
	// may have: different ones, not NULL.
	KeyIn []vector.Datum
	// Leads, unless empty, are the wanted values of the first column of the table's order. Rows with
	// other values may be left out.
	Leads []vector.Datum
	// Series estimates how many values that column has, or is 0. It is not sent to sites.
	Series int
	// Index, if not 0, is an index through which the rows in Ranges are looked for.
	Index  schema.TableID
	Ranges []txn.IndexRange
	// Order asks for the rows in an order.
	Order txn.Order
	// KeyLo and KeyHi restrict the key column behind Key.
	KeyLo, KeyHi *txn.IndexBound
	// FilterLo and FilterHi are bounds of that column which only the plan's filter applies.
	FilterLo, FilterHi *txn.IndexBound
	// Hints let a scan through Index leave rows out.
	Hints txn.EntryHints
}

// Store is what a scan reads from: a transaction.
type Store interface {
	Scan(ctx context.Context, s Spec) (Rows, error)
}

// Rows is one scan of a Store. Several goroutines may call Open.
type Rows interface {
	// Shards returns how many shards the scan reads, and how many the table has.
	Shards() (kept, known int)
	// Small reports whether to read it takes no longer than so many rows of one shard.
	Small(rows int64) bool
	// Begun returns how many of the shards the readers have come to.
	Begun() int
	Open() (Reader, error)
	// Close releases the scan; its readers are closed.
	Close() error
}

// Reader is one worker's part of a scan.
type Reader interface {
	// Next returns the next rows, nil at the end.
	Next() (Morsel, error)
	Close() error
}

// Morsel is a run of 1 to vector.MaxRows rows, valid until the Reader's next
// call.
type Morsel interface {
	Rows() int
	// Seq numbers the morsels of a scan in the order of shard and row key; in
	// txn.SliceOrder their stretches.
	Seq() uint64
	// Times returns what bounds the time column in all rows: [lo, hi), µs since 2000-01-01
	// UTC. ok is false when nothing is known.
	Times() (lo, hi int64, ok bool)
	// Bounds returns values between which those of column col lie in all rows where it is not
	// NULL; ok is false when none are known. It is for integers and floats.
	Bounds(col int) (lo, hi vector.Datum, ok bool, err error)
	// Segment returns the segment that has the rows; ok is false if they lie elsewhere.
	Segment() (id segment.ID, ok bool)
	// Sorted reports whether the rows are of one shard and come sorted by the table's SortedBy.
	Sorted() bool
	// Dictionary returns one that has the values of column col in all rows; nil when that is
	// not known without reading them, or some are NULL.
	Dictionary(col int) (*vector.Dictionary, error)
	// Decode gives rows [from, to) of column col (an index into Spec.Columns) in
	// out, whose memory it uses again. Text may alias the morsel.
	Decode(col int, from, to int, out *vector.Vector) error
	// DecodeSel is Decode of the named rows: row rows[i] becomes row i of out.
	DecodeSel(col int, rows []uint16, out *vector.Vector) error
}
