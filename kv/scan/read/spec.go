package read

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/meta/schema"
)

// Locator can be listed in Spec.Columns. It asks for the bytes by which Txn.Update and Txn.Delete
// find the row.
const Locator = mvcc.Locator

// Spec says what a scan reads.
type Spec struct {
	Table *schema.Table
	// Columns lists ordinals of Table.Columns, or Locator. Column i of a Morsel is
	// Columns[i].
	Columns []int
	// Decimals lists positions in Columns of floats that may come as vector.Scaled, Sums those of
	// them that may come as vector.Packed too.
	Decimals, Sums []int
	// Runs lists positions in Columns that may come as vector.Runs.
	Runs []int
	// Lo and Hi restrict a sliced table to the shards that may hold times in
	// [Lo, Hi), µs since 2000-01-01 UTC; math.MaxInt64 as Hi takes +infinity in. Rows
	// of those shards with other times may be left out, but need not be.
	Lo, Hi int64
	// Instants, if not nil, are the only wanted times, in ascending order. Rows with other times may be left
	// out. They are not sent to sites.
	Instants []int64
	// Nulls takes in the rows whose time is NULL.
	Nulls bool
	// Key fixes the leading columns of the primary key; only rows that have them
	// are read. Values are of the columns' types and not NULL.
	Key []vector.Datum
	// KeyRanges, if not nil, are the wanted ranges of the primary key, as keys.Format.Normalize returns
	// them. There is at least one, and all begin with Key. Where that costs less, the scan returns all
	// rows that have Key.
	KeyRanges []IndexRange
	// Locators, if not nil, name the only rows to read. Their groups are ignored, and a locator that
	// names no row of the table is no error. The scan then has no keys, no index and no order.
	Locators [][]byte
	// Leads, unless empty, are the wanted values of the first column of Table.SortedBy.
	// Rows with other values may be left out. The values are distinct, not NULL,
	// and sorted by CompareLeads.
	Leads []vector.Datum
	// MinLead and MaxLead, unless nil, bound the wanted values of that column instead.
	// They include their values, and are not sent to other nodes.
	MinLead, MaxLead *vector.Datum
	// Series estimates how many values that column has, or is 0. It is not sent to sites.
	Series int
	// Index, if not 0, is an index of the table through which rows are looked for: only
	// those in Ranges, which must not overlap, and within a shard in its order. When
	// it cannot be used yet at the statement's timestamp, all rows are read.
	Index  schema.TableID
	Ranges []IndexRange
	// IsProbe says that the rows only decide how a statement runs, so a change of them is no conflict for a
	// serializable transaction. It is not sent to sites.
	IsProbe bool
	// Order asks for the rows in an order; txn.ErrIndexNewer when that is an index's that
	// cannot be used yet.
	Order Order
	// Hints let a scan through Index leave rows out. They are not sent to sites.
	Hints EntryHints
	// Pieces, if not nil, asks a scan without an Order to be a PieceScan. The scan may ignore that. It is not
	// sent to sites.
	Pieces *PieceSize
	// AtEnd, if not nil, is the error that a Reader of a scan in SliceOrder returns after the last window. It is
	// for a caller that has left out further slices in the hope of not needing them. It is not sent to sites.
	AtEnd error
}

// Times returns the time bounds of a scan as the view of the shards takes them.
func (s *Spec) Times() (lo, hi int64, nulls bool) {
	switch {
	case !s.Table.Sliced():
		return math.MinInt64, math.MaxInt64, true
	case s.Lo >= s.Hi && s.Lo != math.MaxInt64:
		return math.MinInt64, math.MinInt64, s.Nulls // no time at all
	}
	return s.Lo, s.Hi, s.Nulls
}

// CompareLeads orders the values of Spec.Leads.
func CompareLeads(a, b vector.Datum) int {
	if a.I != b.I {
		return cmp.Compare(a.I, b.I)
	}
	if a.W != b.W {
		return slices.Compare(a.W[:], b.W[:])
	}
	return cmp.Or(cmp.Compare(a.S, b.S), cmp.Compare(a.F, b.F))
}

// KindsOf returns the kinds of the columns of a scan.
func KindsOf(t *schema.Table, columns []int) []vector.Kind {
	kinds := make([]vector.Kind, len(columns))
	for i, o := range columns {
		if kinds[i] = vector.Bytes; o != Locator {
			kinds[i] = vector.KindOf(t.Columns[o].Type)
		}
	}
	return kinds
}

// IndexRange is a range of an index or of the primary key. The ranges of an inverted index may
// overlap, and the scan still returns each row once.
type IndexRange = keys.Range

// IndexBound is one end of an IndexRange.
type IndexBound = keys.Bound

// HasKeys reports whether the scan restricts the primary key.
func (s *Spec) HasKeys() bool { return len(s.Key) > 0 || s.KeyRanges != nil }

// HasWholeKeys reports whether the scan asks for one or more complete primary keys.
func (s *Spec) HasWholeKeys() bool {
	if s.KeyRanges == nil {
		return len(s.Key) > 0 && len(s.Key) == len(s.Table.Key)
	}
	return !slices.ContainsFunc(s.KeyRanges, func(r IndexRange) bool { return len(r.Equal) < len(s.Table.Key) })
}

// RangesOfKey returns the wanted ranges of the primary key, also if KeyRanges is nil.
func (s *Spec) RangesOfKey() []IndexRange {
	if s.KeyRanges == nil {
		return []IndexRange{{Equal: s.Key}}
	}
	return s.KeyRanges
}

// EntryHints name rows that a scan through an index may leave out, judging by their index entries
// alone. The scan may also return them, so the caller must apply its conditions again.
type EntryHints struct {
	// Comparisons are ordered by Key.
	Comparisons []EntryComparison
	// SkipLocked leaves out rows that other transactions hold against a lock of this Strength.
	SkipLocked bool
	Strength   rowlock.Strength
	// OnSkip, if not nil, is called from Reader.Next while a scan in IndexOrder passes over many entries. Its
	// error ends the scan.
	OnSkip func() error
}

// EntryComparison is a condition on one value of an index entry.
type EntryComparison struct {
	// Key is a position among the keys of the index. The position after the last one stands for the
	// first column of the primary key, which the entries of a non-unique index end with.
	Key int
	// Value is not NULL. The flags say which entries are wanted, by how they compare with it.
	Value             vector.Datum
	Below, Same, Over bool
}
