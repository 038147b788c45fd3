package dump

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/protocol/copyio"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	sqlformat "github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// namesFrozenRows reports whether a COPY names syscat.FrozenRows as pg_dump does: by the name of a continuous
// aggregate with the columns of that table, or by a name that no relation of a user has.
func namesFrozenRows(st *ast.Copy, view Names) bool {
	if st.Table == nil || len(st.Table.Parts) != 2 {
		return false
	}
	namespace, name := st.Table.Parts[0], st.Table.Parts[1]
	if view.Object(schema.ViewObject, namespace, name).Rollup() != nil {
		return slices.EqualFunc(st.Cols, []string{"view_schema", "view_name", "range_first", "range_last", "row_values"},
			func(n ast.Name, column string) bool { return n.Parts[0] == column })
	}
	return syscat.IsFrozenRows(name) && view.Relation(namespace, name) == 0
}

// copyFrozenRows runs COPY to or from syscat.FrozenRows, by which a dump carries the rows of
// continuous aggregates whose source rows have been dropped.
func (s *Session) copyFrozenRows(ctx context.Context, st *ast.Copy, options copyio.Options, w *pgwire.Writer) (int64, error) {
	table := s.Engine.System.Table("pg_catalog", syscat.FrozenRows)
	listsAll := slices.EqualFunc(st.Cols, table.Columns, func(n ast.Name, c schema.Column) bool { return n.Parts[0] == c.Name })
	if st.Where != nil || st.Cols != nil && !listsAll {
		return 0, sqlerr.NotSupported("COPY of a part of %s", table.Name)
	}
	if err := s.Tx.SyncCatalog(ctx); err != nil {
		return 0, err
	}
	if st.From {
		return s.restoreFrozenRows(ctx, table, options, w)
	}
	return s.dumpFrozenRows(ctx, st.Table.Parts[0], st.Table.Parts[1], options, w)
}

// dumpFrozenRows reads the frozen ranges with an ordinary query, which needs SELECT on their views. It reads
// those of the view or the schema that a table belongs to, or all for pg_catalog.
func (s *Session) dumpFrozenRows(ctx context.Context, namespace, table string, options copyio.Options, w *pgwire.Writer) (int64, error) {
	t, err := s.Tx.TxnAtSnapshot(ctx)
	if err != nil {
		return 0, err
	}
	ranges, err := s.Engine.Rollups.Frozen(ctx, t, s.Tx.View())
	if err != nil {
		return 0, err
	}
	ranges = slices.DeleteFunc(ranges, func(f rollup.FrozenRange) bool {
		o := s.Tx.View().ObjectByID(f.Rollup)
		return o != nil && (namespace != "pg_catalog" && o.Namespace != namespace || table != syscat.FrozenRows && table != o.Name)
	})
	a, err := s.Identity.Authority()
	if err != nil {
		return 0, err
	}
	// A superuser's dump must not depend on the privileges of the views' owners.
	for i := 0; i < len(ranges) && !a.IsSuperuser; i++ {
		read, _, err := s.planBackupQuery(ctx, func(view *catalog.View) (backup.Query, error) {
			o := view.ObjectByID(ranges[i].Rollup)
			if o == nil {
				return backup.Query{}, txn.ErrTableGone
			}
			return backup.Query{Text: "TABLE " + sqlformat.Ident(o.Namespace) + "." + sqlformat.Ident(o.Name)}, nil
		})
		if err == nil {
			err = s.Identity.Authorize(read.Prepared)
		}
		if err != nil {
			return 0, err
		}
	}
	plan, params, err := s.planBackupQuery(ctx, func(view *catalog.View) (backup.Query, error) { return frozenRowsQuery(view, ranges), nil })
	if err != nil {
		return 0, err
	}
	plan.Access = nil // the hidden tables have no grants, and their views have been checked
	return s.SendRows(ctx, plan, params, options, w)
}

// frozenRowsQuery returns the query for the rows of syscat.FrozenRows. It reads the stored rows
// directly, because a view need not show its bucket.
func frozenRowsQuery(view *catalog.View, ranges []rollup.FrozenRange) backup.Query {
	q := backup.Query{ReadsRollups: true}
	parts := []string{"SELECT '' AS view_schema, '' AS view_name, 0::int8 AS range_first, 0::int8 AS range_last, NULL::text[] AS row_values WHERE false"}
	for _, f := range ranges {
		o := view.ObjectByID(f.Rollup)
		if o == nil {
			continue // it has just been dropped
		}
		rows := view.TableByID(o.Rollup().Rows)
		namespace, name, columns := rows.Namespace, rows.Name, rows.Columns
		bucket := columns[rows.Time]
		q.Types = append(q.Types, bucket.Type, bucket.Type)
		q.Params = append(q.Params, vector.IntDatum(f.From), vector.IntDatum(f.To))
		var texts []string
		for _, c := range columns {
			texts = append(texts, sqlformat.Ident(c.Name)+"::text")
		}
		head := fmt.Sprintf("SELECT %s, %s, '%d', '%d'", sqlformat.String(o.Namespace), sqlformat.String(o.Name), f.From, f.To)
		parts = append(parts, head+", NULL", fmt.Sprintf("%s, ARRAY[%s] FROM %s.%s WHERE %s BETWEEN $%d AND $%d",
			head, strings.Join(texts, ", "), sqlformat.Ident(namespace), sqlformat.Ident(name), sqlformat.Ident(bucket.Name), len(q.Params)-1, len(q.Params)))
	}
	q.Text = strings.Join(parts, " UNION ALL ")
	return q
}

// restoreFrozenRows reads the client's rows and stores them in the session's transaction.
func (s *Session) restoreFrozenRows(ctx context.Context, table *schema.Table, options copyio.Options, w *pgwire.Writer) (rows int64, err error) {
	if err := s.Tx.BeginWrite("COPY FROM"); err != nil {
		return 0, err
	}
	r := frozenRestorer{s: s, values: s.ValuesNow(), frozen: map[rollup.FrozenRange]bool{}}
	if err := s.Tx.OpenDrafts(ctx); err != nil {
		return 0, err
	}
	if r.tx, err = s.Tx.TxnAtSnapshot(ctx); err != nil {
		return 0, err
	}
	s.Tx.LockEagerly()
	r.view = s.Tx.View()
	reader, err := receiveRows(ctx, table, options, r.values, w)
	if err != nil {
		return 0, err
	}
	defer reader.Close()
	for {
		b, err := reader.Next()
		if b == nil || err != nil {
			return rows, err
		}
		if err := r.restoreBatch(ctx, b); err != nil {
			return rows, err
		}
		rows += int64(b.Count())
	}
}

// maxRestoredRanges bounds frozenRestorer.frozen.
const maxRestoredRanges = 100_000

// frozenRestorer stores the rows of one COPY into syscat.FrozenRows.
type frozenRestorer struct {
	s      *Session
	tx     *txn.Txn
	view   *catalog.View
	values *value.Settings
	// frozen holds the ranges that the COPY has frozen and emptied so far.
	frozen map[rollup.FrozenRange]bool
}

func (r *frozenRestorer) restoreBatch(ctx context.Context, b *vector.Batch) error {
	batches := map[*schema.Table]*vector.Builder{}
	for _, i := range b.Rows().Selection() {
		field := func(column int) vector.Datum { return vector.At(b.Cols[column], int(i)) }
		namespace, name, first, last, texts := field(0), field(1), field(2), field(3), field(4)
		o := r.view.Object(schema.ViewObject, namespace.S, name.S)
		switch {
		case namespace.Null || name.Null || first.Null || last.Null:
			return sqlerr.New(sqlerr.NotNullViolation, "only the column \"row_values\" of %s may be null", syscat.FrozenRows)
		case o.Rollup() == nil:
			return sqlerr.New(sqlerr.UndefinedTable, "continuous aggregate \"%s.%s\" does not exist", namespace.S, name.S)
		}
		f := rollup.FrozenRange{Rollup: o.ID, From: first.I, To: last.I}
		if err := r.freeze(ctx, o, f); err != nil {
			return err
		}
		if texts.Null { // the range itself, which may have no rows
			continue
		}
		table := r.view.TableByID(o.Rollup().Rows)
		row, err := r.parseRow(o, table, texts)
		if err != nil {
			return err
		}
		if bucket := row[table.Time]; bucket.Null || bucket.I < f.From || bucket.I > f.To {
			return sqlerr.New(sqlerr.InvalidParameterValue, "row of continuous aggregate \"%s\" is outside its frozen range", o.Name)
		}
		if batches[table] == nil {
			var kinds []vector.Kind
			for _, c := range table.Columns {
				kinds = append(kinds, vector.KindOf(c.Type))
			}
			batches[table] = vector.NewBuilder(kinds...)
		}
		if err := batches[table].AppendDatums(row); err != nil {
			return err
		}
	}
	for table, rows := range batches {
		if err := r.tx.Insert(ctx, table, rows.Batch()); err != nil {
			return err
		}
	}
	return nil
}

// freeze freezes and empties a range of the continuous aggregate o when the COPY first names it.
func (r *frozenRestorer) freeze(ctx context.Context, o *schema.Object, f rollup.FrozenRange) error {
	if r.frozen[f] {
		return nil
	}
	a, err := r.s.Identity.Authority()
	switch {
	case err != nil:
		return err
	case !privilege.Owns(r.view, a.Current.ID, o.Owner):
		return sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of continuous aggregate \"%s\"", o.Name)
	case len(r.frozen) == maxRestoredRanges:
		return sqlerr.New(sqlerr.ProgramLimitExceeded, "one COPY restores at most %d frozen ranges", maxRestoredRanges)
	}
	r.frozen[f] = true
	return r.s.Engine.Rollups.RestoreFrozen(ctx, r.tx, r.view, f)
}

// parseRow converts an array with the text of each column to a row of the table of o.
func (r *frozenRestorer) parseRow(o *schema.Object, table *schema.Table, texts vector.Datum) ([]vector.Datum, error) {
	array, err := nested.OpenArray([]byte(texts.S))
	if err != nil {
		return nil, err
	}
	if array.Len() != len(table.Columns) {
		return nil, sqlerr.New(sqlerr.BadCopyFileFormat, "continuous aggregate \"%s\" has %d columns, but a row has %d values", o.Name, len(table.Columns), array.Len())
	}
	row := make([]vector.Datum, array.Len())
	for i := range row {
		if row[i] = array.Datum(i); row[i].Null {
			continue
		}
		if row[i], err = value.Parse(table.Columns[i].Type, row[i].S, r.values); err != nil {
			return nil, err
		}
	}
	return row, nil
}
