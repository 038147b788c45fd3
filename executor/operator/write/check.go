package write

import (
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/value"
)

// checkNotNull returns the 23502 of the first row that counts, and its first
// column, that is NULL and may not be.
func checkNotNull(t *schema.Table, cols []*vector.Vector, rows vector.Rows, s *value.Settings) error {
	if t.Partitioning != nil {
		return nil // the partition checks the row, and the error names it
	}
	row, column := rows.N, 0
	for c := range t.Columns {
		if cols[c].Nulls == nil || !notNull(t, c) {
			continue
		}
		for _, r := range rows.Selection() {
			if int(r) >= row {
				break
			}
			if cols[c].IsNull(int(r)) {
				row, column = int(r), c
				break
			}
		}
	}
	if row == rows.N {
		return nil
	}
	name := t.Columns[column].Name
	e := sqlerr.New(sqlerr.NotNullViolation, "null value in column \"%s\" of relation \"%s\" violates not-null constraint", name, t.Name).
		WithDetail("Failing row contains (%s).", rowText(t, cols, row, s))
	e.Schema, e.Table, e.Column, e.Cause = t.Namespace, t.Name, name, failingRow{t, row}
	return e
}

// failingRow is the cause of an error that shows a row of the table.
type failingRow struct {
	table *schema.Table
	row   int // position in its batch
}

func (f failingRow) Error() string { return "a row of " + f.table.Name + " fails a constraint" }

// FailingRow returns the position, in the last batch of an Insert's input, of the row that
// violated a constraint. ok is false if err is no such error.
func FailingRow(err error) (row int, ok bool) {
	var failing failingRow
	var dup *txn.DuplicateKeyError
	switch {
	case errors.As(err, &failing):
		return failing.row, true
	case errors.As(err, &dup):
		return dup.Row, dup.InBatch
	}
	return 0, false
}

// Shown returns the columns whose values the detail of err, an error of this package, shows,
// and their table; nil if it shows none. They are not for those who may not read them.
func Shown(err error) (*schema.Table, []schema.ColumnID) {
	var row failingRow
	var dup *txn.DuplicateKeyError
	var places []int // nil: all
	switch {
	case errors.As(err, &row):
	case !errors.As(err, &dup):
		return nil, nil
	case dup.Index == nil:
		row.table, places = dup.Table, dup.Table.Key
	default:
		row.table = dup.Table
		for _, k := range dup.Index.Keys {
			places = append(places, k.Column)
		}
	}
	all := places == nil || slices.Min(places) < 0 // an expression may read any
	var columns []schema.ColumnID
	for i, c := range row.table.Columns {
		if all || slices.Contains(places, i) {
			columns = append(columns, c.ID)
		}
	}
	return row.table, columns
}

func notNull(t *schema.Table, c int) bool {
	if t.Columns[c].NotNull || t.UnvalidatedNotNull(t.Columns[c].ID) != nil {
		return true
	}
	for _, k := range t.Key {
		if k == c {
			return true
		}
	}
	return false
}

// fieldMax is how many bytes of a value PostgreSQL shows of a failing row
// (ExecConstraints: maxfieldlen).
const fieldMax = 64

// rowText prints a row as PostgreSQL's ExecBuildSlotValueDescription does.
func rowText(t *schema.Table, cols []*vector.Vector, row int, s *value.Settings) string {
	var b []byte
	for c := range t.Columns {
		if c > 0 {
			b = append(b, ", "...)
		}
		d := vector.At(cols[c], row)
		if d.Null {
			b = append(b, "null"...)
			continue
		}
		at := len(b)
		b = value.Append(b, t.Columns[c].Type, d, s)
		if len(b)-at > fieldMax {
			end := at + fieldMax
			for end > at && !utf8.RuneStart(b[end]) {
				end--
			}
			b = append(b[:end], "..."...)
		}
	}
	return string(b)
}

// Error maps what a write or a commit returns to what the client sees: a
// *txn.DuplicateKeyError to 23505. Other errors it returns as they are.
func Error(err error, s *value.Settings) error {
	var dup *txn.DuplicateKeyError
	if !errors.As(err, &dup) {
		return err
	}
	t := dup.Table
	constraint, _ := t.KeyConstraint()
	if dup.Index != nil {
		constraint = dup.Index.Name
	}
	e := sqlerr.New(sqlerr.UniqueViolation, "duplicate key value violates unique constraint \"%s\"", constraint)
	if len(dup.Key) > 0 {
		e = e.WithDetail("Key %s already exists.", KeyText(dup, s))
	}
	e.Schema, e.Table, e.Constraint, e.Cause = t.Namespace, t.Name, constraint, err
	return e
}

// KeyText prints the key of an error as PostgreSQL's BuildIndexValueDescription does:
// (a, b)=(1, x).
func KeyText(dup *txn.DuplicateKeyError, s *value.Settings) string {
	t := dup.Table
	_, declared := t.KeyConstraint()
	keys := make([]schema.IndexKey, len(declared))
	for i, c := range declared {
		keys[i].Column = c
	}
	if dup.Index != nil {
		keys = dup.Index.Keys
	}
	var names, values []string
	for i, k := range keys {
		typ, name := k.Type, k.Expr
		if k.Column >= 0 {
			typ, name = t.Columns[k.Column].Type, lex.QuoteIdent(t.Columns[k.Column].Name)
		}
		names = append(names, name)
		if dup.Index == nil { // the values are in the order of the row key
			i = slices.Index(t.Key, k.Column)
		}
		text := "null"
		if i < len(dup.Key) && !dup.Key[i].Null {
			text = string(value.Append(nil, typ, dup.Key[i], s))
		}
		values = append(values, text)
	}
	return "(" + strings.Join(names, ", ") + ")=(" + strings.Join(values, ", ") + ")"
}
