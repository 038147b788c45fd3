package session

import (
	"context"
	"iter"
	"slices"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/shortcut"
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/server/session/statement"
)

// A request of a metrics agent can have a few rows for each of a thousand tables. A statement for
// each table would cost several times as much as the rows, so one statement inserts them all.

// TableRows is rows for some columns of a table.
type TableRows struct {
	Table *schema.Table
	// Ordinals has the position in Table.Columns of each of Values.
	Ordinals []int
	Values   []*vector.Vector
}

// NeedsPlan reports whether an insert into some columns of a table has to evaluate or check anything
// that the planner derives, such as a default, a cast, a policy or a trigger.
func (d *Direct) NeedsPlan(t *schema.Table, ordinals []int) bool {
	a, err := d.s.runner.Identity.Authority()
	if err != nil || !d.s.runner.Vars.Values().Off.Use(optimization.DirectInserts) {
		return true
	}
	// Two more demands are met if they ask nothing of this role and these columns.
	met := shortcut.DirectInsert | shortcut.Defaults
	if !privilege.RowSecurityApplies(a.View, a.Current.ID, t) {
		met |= shortcut.Policies
	}
	for i := range t.Columns {
		if t.Columns[i].Default != "" && !slices.Contains(ordinals, i) {
			met &^= shortcut.Defaults
		}
	}
	return !met.Allows(t)
}

// InsertAll inserts into tables that need no plan, in one statement. It keeps nothing of an element
// when it takes the next. If a table has changed, it fails with 40001 (serialization_failure).
func (d *Direct) InsertAll(ctx context.Context, tables iter.Seq[TableRows]) error {
	// The text only names the statement in the statistics and in pg_stat_activity.
	return d.run(ctx, `COPY "tables of a write request" FROM STDIN`, nil, func(ctx context.Context, _ *portal) error {
		d.s.runner.Tx.CountQuery()
		drain := func(e *statement.Execution) error { return d.insertEach(e.Context, tables) }
		if _, err := d.s.runner.Run(ctx, statement.Request{Origin: statement.FromClient, Plan: withoutOperators}, statement.Sink{Drain: drain}); err != nil {
			return err
		}
		return d.s.runner.Tx.CommitIfLast(ctx, true)
	})
}

// withoutOperators is the plan of InsertAll. It is never changed.
var withoutOperators = &statement.Plan{Prepared: &planner.Prepared{Tag: "COPY", Writes: true}}

func (d *Direct) insertEach(q *op.Context, tables iter.Seq[TableRows]) error {
	s, t := d.s, d.s.runner.Tx.CurrentTxn()
	s.runner.ExpectOnlyInserts()
	store, source := executor.Over(t), new(vectorSource)
	for rows := range tables {
		if err := d.checkInsert(rows); err != nil {
			return err
		}
		source.columns, source.at = rows.appendAllColumns(source.columns[:0]), 0
		err := insertRows(q, source, store, rows.Table)
		if s.runner.MustRestart() {
			return txn.ErrConflict
		}
		if err != nil {
			return err
		}
		s.taggedRows += int64(rows.Values[0].Len)
	}
	return nil
}

func insertRows(q *op.Context, source *vectorSource, store write.Store, t *schema.Table) error {
	if _, hasTTL := t.TTL(); !hasTTL {
		return write.InsertPlain(q, source, store, t)
	}
	insert, err := write.NewInsert(source, nil, store, t, nil, nil, nil)
	if err != nil {
		return err
	}
	return executor.Run(q, insert, func(*vector.Batch) error { return nil })
}

// checkInsert makes the checks of the planner. The transaction notices later changes of the table.
func (d *Direct) checkInsert(rows TableRows) error {
	a, err := d.s.runner.Identity.Authority()
	if err != nil {
		return err
	}
	t := rows.Table
	namespace := a.View.Object(schema.NamespaceObject, "", t.Namespace)
	if namespace == nil || a.View.TableByID(t.ID) != t || d.NeedsPlan(t, rows.Ordinals) {
		return errChangedDuringCopy(t)
	}
	if have, _ := privilege.Rights(a.View, a.Current.ID, privilege.Object(namespace)); have&schema.Usage == 0 {
		return privilege.Denied("schema", t.Namespace)
	}
	if have, _ := privilege.Rights(a.View, a.Current.ID, privilege.Table(t)); have&schema.Insert != 0 {
		return nil // the columns need not be listed
	}
	need := &privilege.Access{Relation: schema.ObjectID(t.ID), Kind: t.Kind(), Name: t.Name, Need: schema.Insert}
	need.Inserted = resolve.ColumnIDs(t, rows.Ordinals)
	return privilege.Check(a.View, a.Current.ID, []*privilege.Access{need})
}

// appendAllColumns appends a vector for each column of the table to an empty slice.
func (r TableRows) appendAllColumns(columns []*vector.Vector) []*vector.Vector {
	columns = append(columns, make([]*vector.Vector, len(r.Table.Columns))...)
	for i, ordinal := range r.Ordinals {
		columns[ordinal] = r.Values[i]
	}
	for i, v := range columns {
		if v == nil {
			columns[i] = vector.ConstOf(vector.KindOf(r.Table.Columns[i].Type), vector.NullDatum, r.Values[0].Len)
		}
	}
	return columns
}
