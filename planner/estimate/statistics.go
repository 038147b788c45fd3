package estimate

import (
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
)

// Statistics describes the rows of a table at the time when it was sampled. It is immutable.
type Statistics struct {
	Rows    float64
	Columns map[schema.ColumnID]Values
}

// Values describes the values of one column.
type Values struct {
	// Distinct is the number of different values other than NULL, or 0 if that is unknown.
	Distinct float64
	// NullShare is the fraction of the rows that are NULL.
	NullShare float64
	// Min and Max are the Positions of the extreme values. The range is unknown unless Min < Max.
	Min, Max float64
	// Common has the most common values, the most frequent first.
	Common []Frequency
	// Histogram has values in ascending order. Between any two neighbours lie equally many of the rows
	// whose values are neither NULL nor in Common.
	Histogram []Value
	// IsEven says that the histogram shows no more than chance against an even spread from Min to Max.
	// Those two then give better estimates, because they come from many more rows.
	IsEven bool
	// TypeOID is the type that the column had when it was sampled.
	TypeOID uint32
}

// Value is a value of a column that is not NULL.
type Value struct {
	Datum vector.Datum
	// Key is the value as keys.Append encodes it, so that values of any type can be compared.
	Key string
}

// Frequency says which fraction of all rows have a value.
type Frequency struct {
	Value
	Share float64
}

// Position maps a number or a time to a number line, so that ranges can be compared by length. It
// returns false for NULL, for infinite values and for other types.
func Position(t types.ID, d vector.Datum) (float64, bool) {
	const day = 24 * 60 * 60 * 1e6 // timestamps count microseconds
	if d.Null {
		return 0, false
	}
	switch t {
	case types.Int2, types.Int4, types.Int8:
		return float64(d.I), true
	case types.Timestamp, types.Timestamptz:
		return float64(d.I), d.I != math.MinInt64 && d.I != math.MaxInt64
	case types.Date:
		return float64(d.I) * day, d.I > math.MinInt32 && d.I < math.MaxInt32
	case types.Float4, types.Float8:
		return d.F, math.Abs(d.F) < math.MaxFloat64/2 // the length of a range must be finite too
	default:
		return 0, false
	}
}

// Source is what the planner knows about the contents of tables. Each function may be nil.
type Source struct {
	// Rows returns the approximate number of rows that a table has now.
	Rows func(*schema.Table) (rows int64, ok bool)
	// Statistics returns nil for a table that has not been sampled.
	Statistics func(*schema.Table) *Statistics
	// Evaluate computes an immutable expression without columns.
	Evaluate func(expr.Expr) (vector.Datum, error)
	// Queries are the WITH queries that the statement can read. Their Input is not used.
	Queries []*logical.With
}

// minSampledRows is the size below which a table may soon look quite different from its sample.
const minSampledRows = 100

// UnknownRows is the assumed size of a table without a row count.
const UnknownRows = 100000

// TableRows returns the number of rows of t.
func (s Source) TableRows(t *schema.Table) float64 {
	rows, known := int64(0), false
	if s.Rows != nil {
		rows, known = s.Rows(t)
	}
	// The sample may be newer than the count, or include a transaction's own rows. Taking a table
	// for too large is the cheaper mistake.
	if stats := s.statistics(t); stats != nil {
		return max(float64(rows), stats.Rows)
	}
	if !known {
		return UnknownRows
	}
	return float64(rows)
}

// Series returns the number of distinct values in the first column of a table's order, or 0 if the
// table has no order or no statistics.
func (s Source) Series(t *schema.Table) int {
	if len(t.OrderBy) == 0 {
		return 0
	}
	return s.Distinct(t, t.OrderBy[0])
}

// Distinct estimates the number of values in the column of a table with an ordinal, or returns 0.
func (s Source) Distinct(t *schema.Table, ordinal int) int {
	stats := s.statistics(t)
	if stats == nil {
		return 0
	}
	return int(min(stats.Columns[t.Columns[ordinal].ID].Distinct, math.MaxInt32))
}

func (s Source) statistics(t *schema.Table) *Statistics {
	if s.Statistics == nil {
		return nil
	}
	return s.Statistics(t)
}

// table returns all rows of t. ordinal maps a column of the result to its ordinal in t, or to a
// negative number.
func (s Source) table(t *schema.Table, ordinal func(int) int) Relation {
	return s.grownTable(t, 1, ordinal)
}

// Table returns all rows of the table of a scan, as if there were at least so many.
func (s Source) Table(n *logical.Scan, atLeast float64) Relation {
	return s.grownTable(n.Table, atLeast, func(id int) int {
		if i := position(n.Out, id); i >= 0 {
			return n.Ordinals[i]
		}
		return -1
	})
}

func (s Source) grownTable(t *schema.Table, atLeast float64, ordinal func(int) int) Relation {
	rows, stats := max(atLeast, s.TableRows(t)), s.statistics(t)
	return Relation{Rows: rows, evaluate: s.Evaluate, column: func(i int) column {
		o := ordinal(i)
		if o < 0 {
			return column{}
		}
		c := column{sourceRows: rows, typ: t.Columns[o].Type.ID}
		if stats != nil {
			c.Values, c.isSampled = stats.Columns[t.Columns[o].ID]
			c.isSampled = c.isSampled && stats.Rows >= minSampledRows
			// A column with few repeated values gains new ones as the table grows.
			if c.Distinct > stats.Rows/10 {
				c.Distinct *= rows / max(1, stats.Rows)
			}
		}
		if isUnique(t, o) {
			c.Distinct = max(1, rows*(1-c.NullShare))
		}
		return c
	}}
}

// isUnique reports whether the column alone is the primary key or the key of a unique index.
func isUnique(t *schema.Table, ordinal int) bool {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Unique && x.Predicate == "" && len(x.Keys) == 1 && x.Keys[0].Column == ordinal {
			return true
		}
	}
	return len(t.Key) == 1 && t.Key[0] == ordinal
}
