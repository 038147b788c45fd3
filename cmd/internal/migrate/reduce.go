package migrate

import (
	"errors"
	"slices"

	"github.com/jackc/pglogrepl"
)

// This file reduces a series of changes to their net effect: rows to delete, and rows to insert
// afterwards. That order also handles rows that swap their unique keys, and identity columns.

var errInconsistent = errors.New("the changes do not fit the rows that the target has")

func isNull(v *pglogrepl.TupleDataColumn) bool { return v.DataType == pglogrepl.TupleDataTypeNull }

// isOmitted reports whether an update has left out a long value, because it has not changed it.
func isOmitted(v *pglogrepl.TupleDataColumn) bool { return v.DataType == pglogrepl.TupleDataTypeToast }

// A netRow is the net effect on the rows with one key. Only without a unique key can its counts exceed 1.
type netRow struct {
	// key is a row that has the key's values.
	key row
	// removed counts the target's rows that must be deleted, and added the copies of values to insert.
	removed, added int
	values         row
	// origin is the deleted row that has the values which are omitted from values.
	origin *netRow
	// stored receives the long values of the target's row, if another row has this one as its origin.
	stored row
}

// A netTable is the net effect on one table.
type netTable struct {
	*followedTable
	isTruncated bool
	// rows is in the order in which the keys have appeared.
	rows    []*netRow
	byKey   map[string]*netRow
	scratch []byte
}

// reduce returns the net effect on each table. It does not modify the changes.
func reduce(changes []change) ([]*netTable, error) {
	var tables []*netTable
	byTable := map[*followedTable]*netTable{}
	for _, c := range changes {
		t := byTable[c.table]
		if t == nil {
			t = &netTable{followedTable: c.table, byKey: map[string]*netRow{}}
			tables, byTable[c.table] = append(tables, t), t
		}
		if !t.add(c) {
			return nil, &staleError{table: c.table, cause: errInconsistent}
		}
	}
	return tables, nil
}

// add reports whether the change is possible after the earlier ones.
func (t *netTable) add(c change) bool {
	switch c.kind {
	case pglogrepl.MessageTypeTruncate:
		t.isTruncated, t.rows = true, nil
		clear(t.byKey)
		return true
	case pglogrepl.MessageTypeInsert:
		return t.insert(c.after, nil)
	case pglogrepl.MessageTypeDelete:
		_, _, ok := t.remove(c.before)
		return ok
	default:
		return t.update(c.before, c.after)
	}
}

func (t *netTable) update(before, after row) bool {
	key := before
	if key == nil {
		key = after
	}
	previous, origin, ok := t.remove(key)
	if !ok || !slices.ContainsFunc(after, isOmitted) {
		return ok && t.insert(after, nil)
	}
	after = slices.Clone(after)
	for i, v := range after {
		switch {
		case !isOmitted(v):
		case before != nil && (t.IsFull || t.Columns[i].IsKey):
			after[i] = before[i]
		case previous != nil:
			after[i] = previous[i]
		}
	}
	return t.insert(after, origin)
}

// remove takes a row away. If the batch has inserted that row, it returns its values and their origin.
// Otherwise the target has the row, which is then the origin.
func (t *netTable) remove(key row) (values row, origin *netRow, ok bool) {
	r := t.find(key)
	switch {
	case r == nil:
		return nil, nil, false
	case r.added > 0:
		r.added--
		return r.values, r.origin, true
	}
	r.removed++
	return nil, r, r.removed == 1 || !t.isUnique
}

func (t *netTable) insert(values row, origin *netRow) bool {
	if !slices.ContainsFunc(values, isOmitted) {
		origin = nil
	} else if origin == nil {
		return false
	}
	r := t.find(values)
	if r == nil {
		return false
	}
	r.added, r.values, r.origin = r.added+1, values, origin
	return r.added == 1 || !t.isUnique
}

// find returns the entry for a row's key, or nil if the row lacks a value of the key.
//
// Keys are compared as text. The stream names a row by the text with which it was stored, and sends
// the old key even if the new one is equal to it, as 1.0 is to 1.00.
func (t *netTable) find(values row) *netRow {
	t.scratch = t.scratch[:0]
	for _, i := range t.key {
		if isOmitted(values[i]) {
			return nil
		}
		t.scratch = append(appendCopyValue(t.scratch, values[i]), '\t')
	}
	r := t.byKey[string(t.scratch)]
	if r == nil {
		r = &netRow{key: values}
		t.rows, t.byKey[string(t.scratch)] = append(t.rows, r), r
	}
	return r
}

// appendCopyValue appends a value in the text format of COPY.
func appendCopyValue(line []byte, v *pglogrepl.TupleDataColumn) []byte {
	if isNull(v) {
		return append(line, `\N`...)
	}
	for _, b := range v.Data {
		switch b {
		case '\\':
			line = append(line, `\\`...)
		case '\t':
			line = append(line, `\t`...)
		case '\n':
			line = append(line, `\n`...)
		case '\r':
			line = append(line, `\r`...)
		default:
			line = append(line, b)
		}
	}
	return line
}

// appendInserts appends the lines of the rows that a netRow inserts. Its origin must have been deleted.
func (r *netRow) appendInserts(lines []byte) []byte {
	for range r.added {
		for i, v := range r.values {
			if i > 0 {
				lines = append(lines, '\t')
			}
			if isOmitted(v) {
				v = r.origin.stored[i]
			}
			lines = appendCopyValue(lines, v)
		}
		lines = append(lines, '\n')
	}
	return lines
}
