package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"
)

// This file writes the net effect of a batch to the target.

const (
	// maxReturnedBytes bounds what one transaction reads back from the rows that it deletes.
	maxReturnedBytes = 32 << 20
	// maxLongRows is how many rows with omitted values one statement deletes. It keeps the target from
	// sending much more than maxReturnedBytes before we can stop.
	maxLongRows = 256
)

var errTooLarge = errors.New("the changes are too large for one transaction")

func isTooLarge(err error) bool { return errors.Is(err, errTooLarge) || hasState(err, "53200", "54") }

// applyBatch commits a batch together with its position. A short update can stand for a long row, so
// only an attempt shows whether the batch fits into one transaction. If not, it takes several.
func (r *round) applyBatch(ctx context.Context, b batch) error {
	for changes, limit := b.changes, len(b.changes); ; {
		n, end := len(changes), b.end
		if n > limit {
			n, end = limit, changes[limit-1].end
		}
		err := retryConflicts(func() error { return r.commitChanges(ctx, changes[:n], end) })
		if isTooLarge(err) && n > 1 {
			limit = n / 2
			continue
		}
		if err != nil {
			return err
		}
		r.applied.Add(int64(n))
		if changes = changes[n:]; len(changes) == 0 {
			return nil
		}
	}
}

func (r *round) commitChanges(ctx context.Context, changes []change, end position) error {
	tables, err := reduce(changes)
	if err != nil {
		return err
	}
	a := &applier{target: r.journal.target}
	err = a.target.exec(ctx, "BEGIN;"+ignoreForeignKeys)
	if err == nil {
		err = a.write(ctx, tables)
	}
	if err == nil {
		err = r.state.commit(ctx, end)
	}
	if err != nil {
		_ = a.target.exec(ctx, "ROLLBACK") // if the connection is lost, err or the next statement says so
	}
	return err
}

// An applier runs the statements of one transaction.
type applier struct {
	target        connection
	returnedBytes int
}

func (a *applier) write(ctx context.Context, tables []*netTable) error {
	if err := a.truncate(ctx, tables); err != nil {
		return err
	}
	for _, t := range tables {
		err := a.deleteRows(ctx, t)
		if err == nil {
			err = a.insertRows(ctx, t)
		}
		if err != nil {
			return blame(t, err)
		}
	}
	return nil
}

// blame makes a table stale for an error that every later attempt would meet too.
func blame(t *netTable, err error) error {
	if errors.Is(err, errInconsistent) || errors.Is(err, errTooLarge) || hasState(err, "23") || refusalOf(err) != "" {
		// The source may since have corrected a value that the target rejects, or dropped the constraint.
		return &staleError{table: t.followedTable, cause: err, isExpected: errors.Is(err, errTooLarge) || hasState(err, "22", "23")}
	}
	return fmt.Errorf("failed to apply the changes of %s: %w", t.Name, err)
}

// truncate empties tables in one statement, because foreign keys between them demand that.
func (a *applier) truncate(ctx context.Context, tables []*netTable) error {
	tables = slices.DeleteFunc(slices.Clone(tables), func(t *netTable) bool { return !t.isTruncated })
	if len(tables) == 0 {
		return nil
	}
	var names []string
	for _, t := range tables {
		names = append(names, "ONLY "+t.Name)
	}
	err := a.target.exec(ctx, "SAVEPOINT emptying; TRUNCATE "+strings.Join(names, ", "))
	if refusalOf(err) == "" {
		return err
	}
	// Another table refers to one of them. CASCADE would be wrong, because the source may have dropped
	// that foreign key for the moment.
	if err := a.target.exec(ctx, "ROLLBACK TO emptying"); err != nil {
		return err
	}
	for _, t := range tables {
		if err := a.target.exec(ctx, "DELETE FROM ONLY "+t.Name); isTooLarge(err) {
			return blame(t, errTooLarge)
		} else if err != nil {
			return blame(t, err)
		}
	}
	return nil
}

// deleteRows deletes the old rows, and keeps the long values that new rows lack.
func (a *applier) deleteRows(ctx context.Context, t *netTable) error {
	var omitted []int
	for _, r := range t.rows {
		if r.added == 0 || r.origin == nil {
			continue
		}
		r.origin.stored = make(row, len(t.Columns))
		for i, v := range r.values {
			if isOmitted(v) && !slices.Contains(omitted, i) {
				omitted = append(omitted, i)
			}
		}
	}
	var short, long []*netRow
	for _, r := range t.rows {
		if r.stored != nil {
			long = append(long, r)
		} else if r.removed > 0 {
			short = append(short, r)
		}
	}
	for rows := range slices.Chunk(long, maxLongRows) {
		if err := a.deleteKeys(ctx, t, rows, omitted); err != nil {
			return err
		}
	}
	if len(short) == 0 {
		return nil
	}
	return a.deleteKeys(ctx, t, short, nil)
}

// deleteKeys deletes the rows with some keys in one statement, and stores the given columns of each.
// It fails unless it finds all rows.
//
// Without a unique key, a statement cannot choose among equal rows. It deletes all of them, and the
// surplus is inserted again.
func (a *applier) deleteKeys(ctx context.Context, t *netTable, rows []*netRow, returned []int) error {
	sql, parameters := t.deleteStatement(rows, returned)
	found := make([]int, len(rows))
	result := a.target.ExecParams(ctx, sql, parameters, nil, nil, nil)
	for result.NextRow() {
		values := result.Values()
		n, err := strconv.Atoi(string(values[0]))
		if err != nil || n < 0 || n >= len(rows) {
			continue // its row counts as missing
		}
		found[n]++
		for i, value := range values[1:] {
			if a.returnedBytes += len(value); a.returnedBytes > maxReturnedBytes {
				break
			}
			stored := &pglogrepl.TupleDataColumn{DataType: pglogrepl.TupleDataTypeText, Data: bytes.Clone(value)}
			if value == nil {
				stored.DataType = pglogrepl.TupleDataTypeNull
			}
			rows[n].stored[returned[i]] = stored
		}
	}
	if _, err := result.Close(); err != nil {
		return err
	}
	for n, r := range rows {
		surplus := found[n] - r.removed
		if surplus < 0 || surplus > 0 && t.isUnique {
			return fmt.Errorf("%w: it has %d rows with a key of which the source had %d", errInconsistent, found[n], r.removed)
		}
		if surplus > 0 {
			r.added, r.values = r.added+surplus, r.key
			for _, v := range r.key {
				a.returnedBytes += surplus * (len(v.Data) + 2)
			}
		}
	}
	if a.returnedBytes > maxReturnedBytes {
		return errTooLarge
	}
	return nil
}

// filterTypes are types whose equal values have equal text, and by which the target can skip rows.
var filterTypes = []uint32{pgtype.Int4OID, pgtype.Int8OID, pgtype.DateOID, pgtype.TimestampOID, pgtype.TimestamptzOID, pgtype.UUIDOID}

// deleteStatement joins the table with arrays: one with the numbers of the keys, and one for each of their columns.
func (t *netTable) deleteStatement(rows []*netRow, returned []int) (sql string, parameters [][]byte) {
	numbers := []byte{'{'}
	for n := range rows {
		numbers = append(strconv.AppendInt(numbers, int64(n), 10), ',')
	}
	numbers[len(numbers)-1] = '}'
	parameters = append(parameters, numbers)
	arrays, aliases := "$1::int4[]", "n"
	var ours, theirs, conditions []string
	for _, i := range t.key {
		array, hasNull := textArray(rows, i)
		parameters = append(parameters, array)
		c, parameter := t.Columns[i], fmt.Sprintf("$%d::text[]", len(parameters))
		arrays, aliases = arrays+", "+parameter, fmt.Sprintf("%s, c%d", aliases, i)
		our, their := "t."+identifier(c.Name), fmt.Sprintf("k.c%d::%s", i, c.TypeName)
		ours, theirs = append(ours, our), append(theirs, their)
		if t.isUnique {
			conditions = append(conditions, our+" = "+their)
		} else if !hasNull && slices.Contains(filterTypes, c.Type) {
			conditions = append(conditions, our+" = ANY ("+parameter+"::"+c.TypeName+"[])")
		}
	}
	var limit string
	if !t.isUnique {
		// Some types have no equality, and that of others would confuse 1.0 with 1.00.
		conditions = append(conditions, "ROW("+strings.Join(ours, ", ")+")::text = ROW("+strings.Join(theirs, ", ")+")::text")
		if len(rows) == 1 { // so even one of very many equal rows can be deleted
			limit = fmt.Sprint(" LIMIT ", rows[0].removed)
		}
	}
	sql = fmt.Sprintf("DELETE FROM ONLY %s t USING unnest(%s) k (%s) WHERE %s%s RETURNING k.n", t.Name, arrays, aliases, strings.Join(conditions, " AND "), limit)
	for _, i := range returned {
		sql += ", t." + identifier(t.Columns[i].Name)
	}
	return sql, parameters
}

// textArray returns one column of the keys as the text of an array. There must be at least one key.
func textArray(rows []*netRow, column int) (array []byte, hasNull bool) {
	array = append(array, '{')
	for _, r := range rows {
		if isNull(r.key[column]) {
			array, hasNull = append(array, "NULL,"...), true
			continue
		}
		array = append(array, '"')
		for _, b := range r.key[column].Data {
			if b == '"' || b == '\\' {
				array = append(array, '\\')
			}
			array = append(array, b)
		}
		array = append(array, '"', ',')
	}
	array[len(array)-1] = '}'
	return array, hasNull
}

func (a *applier) insertRows(ctx context.Context, t *netTable) error {
	var lines []byte
	for _, r := range t.rows {
		lines = r.appendInserts(lines)
	}
	if len(lines) == 0 {
		return nil
	}
	var names []string
	for _, c := range t.Columns {
		names = append(names, identifier(c.Name))
	}
	_, err := a.target.CopyFrom(ctx, bytes.NewReader(lines), (&table{name: t.Name, columns: strings.Join(names, ", ")}).copyStatement())
	return err
}
