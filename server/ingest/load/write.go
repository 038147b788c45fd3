package load

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// maxCells bounds the rows times the columns of a transaction. A sparse table could otherwise
	// turn a small request into gigabytes of NULLs.
	maxCells = 1 << 19
	// cellBytes is the length of tags that counts as one cell, and statementRows the number of rows
	// that a statement's own text counts as.
	cellBytes, statementRows = 32, 8
	// maxStatements bounds the tables of a transaction.
	maxStatements = 1000
	// maxRowSplits bounds the search for bad rows in a request. Beyond it, a range of rows that the
	// database refuses is rejected as a whole.
	maxRowSplits = 5000
	// copyBytes is the size of a CopyData message.
	copyBytes = 64 << 10
)

// rowRange is the rows [from, to) of a plan. One statement writes them.
type rowRange struct {
	*plan
	from, to int
}

func (r rowRange) points() int { return int(r.rows[r.to] - r.rows[r.from]) }

// writeTables writes the accepted points in as few transactions as the limits allow.
func (l *loader) writeTables(ctx context.Context, plans []*plan) error {
	var ranges []rowRange
	cells := 0
	for _, p := range plans {
		p.arrange()
		width := len(p.builtin) + len(p.written) + p.TagBytes/cellBytes
		for from, rows := 0, len(p.rows)-1; from < rows; {
			r := rowRange{p, from, min(rows, from+maxCells/width)}
			size := (r.to - r.from + statementRows) * width
			if cells+size > maxCells || len(ranges) == maxStatements {
				if err := l.write(ctx, ranges, false); err != nil {
					return err
				}
				ranges, cells = ranges[:0], 0
			}
			ranges, cells, from = append(ranges, r), cells+size, r.to
		}
	}
	return l.write(ctx, ranges, false)
}

// write stores rows in one transaction, or in several if some of the rows have to be rejected.
// mayExist says that some of their keys probably exist.
func (l *loader) write(ctx context.Context, ranges []rowRange, mayExist bool) (err error) {
	if len(ranges) == 0 {
		return nil
	}
	if !mayExist {
		err = l.copyRows(ranges)
		mayExist = sqlerr.Code(err) == sqlerr.UniqueViolation || isConflict(err)
	}
	for attempt := 0; mayExist; attempt++ {
		if err = l.upsertRows(ranges); !isConflict(err) || attempt == maxAttempts {
			break
		}
		if err := backOff(ctx, attempt); err != nil {
			return err
		}
	}
	r := ranges[0]
	switch {
	case err == nil:
		for _, r := range ranges {
			l.result.Stored += r.points()
		}
		return nil
	case !isPermanent(err):
		return err
	case len(ranges) > 1:
		return l.writeHalves(ctx, ranges[:len(ranges)/2], ranges[len(ranges)/2:], mayExist)
	case !l.isCurrent(r.plan):
		return errTableChanged // the rows may fit the new definition
	case isRowError(err) && r.to-r.from > 1 && l.rowSplits < maxRowSplits:
		l.rowSplits++
		middle := (r.from + r.to) / 2
		return l.writeHalves(ctx, []rowRange{{r.plan, r.from, middle}}, []rowRange{{r.plan, middle, r.to}}, mayExist)
	}
	l.reject(r.Name, r.points(), err)
	return nil
}

func (l *loader) writeHalves(ctx context.Context, first, second []rowRange, mayExist bool) error {
	if err := l.write(ctx, first, mayExist); err != nil {
		return err
	}
	return l.write(ctx, second, mayExist)
}

// isCurrent reports whether a plan's table still has the columns that it was planned with. Columns
// that were added since do not matter.
func (l *loader) isCurrent(p *plan) bool {
	now, then := l.db.View().Table(l.namespace, p.Name), p.target
	return now == then || now != nil && now.ID == then.ID && len(now.Columns) >= len(then.Columns) &&
		slices.EqualFunc(now.Columns[:len(then.Columns)], then.Columns, func(a, b schema.Column) bool {
			return a.Name == b.Name && a.Type.ID == b.Type.ID
		})
}

func columnList(columns []column) string {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = quote(c.name)
	}
	return strings.Join(names, ", ")
}

// copyRows inserts rows in one transaction, which fails if any of their keys exists.
func (l *loader) copyRows(ranges []rowRange) error {
	var sql strings.Builder
	for _, r := range ranges {
		fmt.Fprintf(&sql, "COPY %s (%s) FROM STDIN (FORMAT binary);", l.qualified(r.Name), columnList(r.writtenColumns()))
	}
	return l.session.copyIn(sql.String(), len(ranges), func(i int) error {
		r := ranges[i]
		// Binary COPY does not name types, so a column that has changed from bigint to float8 would
		// take the wrong bits. From here on the statement's lock keeps the table as it is.
		if !l.isCurrent(r.plan) {
			return errTableChanged
		}
		encoder := newRowEncoder(r.plan, l.batch)
		data := append(l.buffer[:0], make([]byte, copyHeader)...)
		data = append(data, "PGCOPY\n\xff\r\n\x00\x00\x00\x00\x00\x00\x00\x00\x00"...)
		for row := r.from; row < r.to; row++ {
			data = encoder.appendRow(binary.BigEndian.AppendUint16(data, uint16(len(r.builtin)+len(r.written))), row)
			if len(data) >= copyBytes {
				if err := l.session.copyData(data); err != nil {
					return err
				}
				data = data[:copyHeader]
			}
		}
		l.buffer = append(data, 0xff, 0xff)
		return l.session.copyData(l.buffer)
	})
}

// upsertRows writes rows in one transaction, and merges them into the rows that exist.
func (l *loader) upsertRows(ranges []rowRange) error {
	return l.session.execEach(len(ranges), func(i int) (string, [][]byte) {
		return l.upsertStatement(ranges[i].plan), l.columnArrays(ranges[i])
	})
}

// upsertStatement returns an INSERT that takes one array for each column.
func (l *loader) upsertStatement(p *plan) string {
	var key, arrays, updates []string
	for _, i := range p.target.Key {
		key = append(key, quote(p.target.Columns[i].Name))
	}
	columns := p.writtenColumns()
	for i, c := range columns {
		arrays = append(arrays, fmt.Sprintf("$%d::%s[]", i+1, types.Of(c.typ)))
		// As in InfluxDB, the row keeps the fields that the new point does not have.
		if name := quote(c.name); !slices.Contains(key, name) {
			updates = append(updates, fmt.Sprintf("%[1]s = coalesce(excluded.%[1]s, stored.%[1]s)", name))
		}
	}
	// A role that may only insert must still be able to repeat a request.
	action := "DO NOTHING"
	const needed = schema.Select | schema.Update
	if have, _ := privilege.Rights(l.db.View(), l.role, privilege.Table(p.target)); have&needed == needed && len(updates) > 0 {
		action = "(" + strings.Join(key, ", ") + ") DO UPDATE SET " + strings.Join(updates, ", ")
	}
	return fmt.Sprintf("INSERT INTO %s AS stored (%s) SELECT * FROM unnest(%s) ON CONFLICT %s",
		l.qualified(p.Name), columnList(columns), strings.Join(arrays, ", "), action)
}

// columnArrays returns the parameters of upsertStatement.
func (l *loader) columnArrays(r rowRange) [][]byte {
	columns := r.writtenColumns()
	arrays := make([][]byte, len(columns))
	for i, c := range columns {
		// The header has the dimensions, a flag for NULLs, the element type, the length and the lower bound.
		for _, n := range []uint32{1, 1, types.Of(c.typ).OID(), uint32(r.to - r.from), 1} {
			arrays[i] = binary.BigEndian.AppendUint32(arrays[i], n)
		}
	}
	encoder := newRowEncoder(r.plan, l.batch)
	for row := r.from; row < r.to; row++ {
		l.buffer = encoder.appendRow(l.buffer[:0], row)
		fields := l.buffer
		for i := range arrays {
			n := 4 + max(0, int(int32(binary.BigEndian.Uint32(fields))))
			arrays[i], fields = append(arrays[i], fields[:n]...), fields[n:]
		}
	}
	return arrays
}
