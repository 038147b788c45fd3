package migrate

import (
	"fmt"
	"math"
	"strconv"
	"sync/atomic"
	"time"
)

// A table is a relation whose rows are copied. Its names are quoted for SQL.
type table struct {
	step *step
	// oid identifies the table on the source.
	oid  uint32
	name string
	// columns lists all but the generated ones.
	columns      string
	isHypertable bool
	// time is set if the pieces are ranges of time. Otherwise they are ranges of the source's pages,
	// which mean nothing on the target.
	time   *timeColumn
	pieces []*piece
	// counts are queries whose results add up to storedRows. They share nothing with the queries of
	// the pieces: they read each heap whole, and decompress nothing.
	counts     []string
	storedRows atomic.Int64
	// chunks is set for a hypertable, and a settle groups them into ranges.
	chunks []*chunk
	ranges []*timeRange
	// extent follows the name in the verification's report if the pieces are only a part of the table.
	extent string
	// isEqual means that the verification has found no difference.
	isEqual bool
	// isPostponed means that DDL has kept this round from reading the table.
	isPostponed atomic.Bool
}

// A span is the half-open range [from, to).
type span struct{ from, to int64 }

// The bounds of a span that is open at that end.
const (
	noStart = math.MinInt64
	noEnd   = math.MaxInt64
)

// A piece is the part of a table that one query reads. One worker uses it at a time.
type piece struct {
	span
	table *table
	// copied covers the first rows of the piece, which the target has committed.
	copied checksum
	// isComplete means that the source has no further rows, and isStale that it has changed the copied ones.
	isComplete, isStale bool
}

func (t *table) divide(bounds []int64) {
	t.pieces = nil
	for i := range len(bounds) - 1 {
		t.pieces = append(t.pieces, &piece{table: t, span: span{bounds[i], bounds[i+1]}})
	}
}

// copied returns the checksum of all pieces.
func (t *table) copied() (sum checksum) {
	for _, p := range t.pieces {
		sum.add(p.copied)
	}
	return sum
}

// followedOIDs returns the OIDs under which the journal of a following migration has the table's pieces.
func (t *table) followedOIDs() (oids []uint32) {
	if !t.isHypertable {
		return []uint32{t.oid}
	}
	for _, c := range t.chunks {
		oids = append(oids, c.oid)
	}
	return oids
}

// rowsIn returns the FROM and WHERE clauses for a span.
func (t *table) rowsIn(s span) string {
	sql := " FROM ONLY " + t.name + " WHERE true"
	if t.isHypertable {
		sql = " FROM " + t.name + " WHERE true"
	}
	column, bound := "ctid", func(page int64) string { return fmt.Sprintf("'(%d,0)'", page) }
	if t.time != nil {
		column, bound = t.time.name, t.time.literal
	}
	if s.from != noStart {
		sql += " AND " + column + " >= " + bound(s.from)
	}
	if s.to != noEnd {
		sql += " AND " + column + " < " + bound(s.to)
	}
	return sql
}

func (t *table) copyStatement() string {
	if t.columns == "" {
		return "COPY " + t.name + " FROM STDIN"
	}
	return "COPY " + t.name + " (" + t.columns + ") FROM STDIN"
}

func (p *piece) query() string { return "SELECT " + p.table.columns + p.table.rowsIn(p.span) }

// sourceQuery leaves out the chunks that were created after the snapshot. TimescaleDB reads those
// too, and once it has compressed them, every snapshot sees their rows.
func (p *piece) sourceQuery() string {
	if !p.table.isHypertable {
		return p.query()
	}
	// IS TRUE keeps the planner from making a join, which could change the order of the rows.
	return p.query() + " AND (tableoid IN (SELECT inhrelid FROM pg_inherits WHERE inhparent = " + literal(p.table.name) + "::regclass)) IS TRUE"
}

// A timeColumn prints the bounds of chunks, which are integers or microseconds since 1970.
type timeColumn struct {
	name string
	// layout is empty for integers.
	layout string
}

const (
	dateLayout      = time.DateOnly
	timestampLayout = time.DateTime + ".000000"
	zonedLayout     = timestampLayout + "-07"
)

// newTimeColumn returns nil for a type that is neither a time nor an integer.
func newTimeColumn(name, typeName string) *timeColumn {
	layout, ok := map[string]string{
		"smallint": "", "integer": "", "bigint": "",
		"date": dateLayout, "timestamp without time zone": timestampLayout, "timestamp with time zone": zonedLayout,
	}[typeName]
	if !ok {
		return nil
	}
	return &timeColumn{identifier(name), layout}
}

func (c *timeColumn) canPrint(n int64) bool {
	year := time.UnixMicro(n).UTC().Year()
	return n != noStart && n != noEnd && (c.layout == "" || year >= 1 && year <= 9999)
}

// number returns SQL that converts a value of the column into a bound.
func (c *timeColumn) number(value string) string {
	if c.layout == "" {
		return value
	}
	return "(extract(epoch FROM " + value + ") * 1000000)::int8"
}

func (c *timeColumn) literal(n int64) string {
	if c.layout == "" {
		return strconv.FormatInt(n, 10)
	}
	return literal(time.UnixMicro(n).UTC().Format(c.layout))
}
