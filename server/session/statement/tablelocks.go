package statement

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file says which locks a statement takes on tables and other objects.

// target is a table whose rows a plan writes or locks.
type target struct {
	storage schema.TableID
	mode    tablelock.Mode
}

// appendTargets appends the targets of a plan, those of a write before those of its input. The partitions of a
// table are left to their first rows, because most statements touch few of them, and LOCK TABLE locks the parent too.
func appendTargets(list []target, n physical.Node) []target {
	add := func(t *schema.Table, m tablelock.Mode) {
		if !slices.ContainsFunc(list, func(x target) bool { return x.storage == t.Storage() && x.mode >= m }) {
			list = append(list, target{t.Storage(), m})
		}
	}
	switch n := n.(type) {
	case *physical.Insert:
		add(n.Table, tablelock.RowExclusive)
	case *physical.Upsert:
		add(n.Table, tablelock.RowExclusive)
	case *physical.Update:
		add(n.Table, tablelock.RowExclusive)
	case *physical.Delete:
		add(n.Table, tablelock.RowExclusive)
	case *physical.Lock:
		for _, rows := range n.Rows {
			add(rows.Table, tablelock.RowShare)
		}
	}
	for _, in := range n.Inputs() {
		list = appendTargets(list, in)
	}
	return list
}

// lockTargets comes before a plan's snapshot, so that a statement which waits for LOCK TABLE sees what the
// holder commits. If the holder has changed a table, the snapshot shows that the plan is outdated.
func (r *Runner) lockTargets(ctx context.Context, p *Plan) error {
	if p.Plan == nil || !p.Writes && p.Locks == "" || p.Explain != nil && !p.Explain.Analyze || r.IsReadOnly() {
		return nil
	}
	if err := r.lockRollups(ctx, p); err != nil {
		return err
	}
	if p.targets == nil {
		p.targets = appendTargets([]target{}, p.Plan)
	}
	t := r.Txn()
	for _, x := range p.targets {
		if err := t.LockTable(ctx, x.storage, x.mode, true); err != nil && !errors.Is(err, txn.ErrTableGone) {
			return err
		}
	}
	return nil
}

// changeMode returns the mode in which DDL locks the tables that it changes. The statements that PostgreSQL runs beside
// FOR UPDATE do so here too. Otherwise all writers would queue behind them for as long as a worker holds its job.
func changeMode(stmt ast.Stmt) tablelock.Mode {
	switch stmt := stmt.(type) {
	case *ast.CreateTrigger, *ast.CreateIndex, *ast.Comment, *ast.Grant, *ast.Statistics:
		return tablelock.Redefine
	case *ast.CreateTable: // it changes the tables that its foreign keys refer to
		if stmt.PartitionOf == nil {
			return tablelock.Redefine
		}
	case *ast.DropIndex:
		if stmt.Concurrently {
			return tablelock.Redefine
		}
	case *ast.Alter:
		if stmt.Kind == "TABLE" && !slices.ContainsFunc(stmt.Actions, waitsForRowLocks) {
			return tablelock.Redefine
		}
	}
	return tablelock.AccessExclusive
}

// modeFor returns the mode in which DDL with a changeMode locks one table, which may be nil. Writers lock a partitioned
// table only to meet LOCK TABLE. DDL meets them at the partitions that it changes, so ATTACH PARTITION does not stop them.
func modeFor(t *schema.Table, m tablelock.Mode) tablelock.Mode {
	if t != nil && t.Partitioning != nil {
		return tablelock.RedefineParent
	}
	return m
}

func waitsForRowLocks(a ast.AlterAction) bool {
	switch a.Kind {
	case "VALIDATE CONSTRAINT", "ENABLE TRIGGER", "DISABLE TRIGGER", "ENABLE REPLICA TRIGGER", "ENABLE ALWAYS TRIGGER", "TUNE COLUMN":
		return false
	case "ADD CONSTRAINT":
		return a.Constraint.Kind != "FOREIGN KEY"
	}
	return true
}

// objectLock is the lock for a change of an object that is no table; see txn.Txn.ChangeObject.
type objectLock struct {
	id          schema.ObjectID
	excludesUse bool
}

// objectLocks returns the locks for the committed objects that a plan alters. Without them, the first of two
// transactions that alter one object would fail at its commit, and a sequence would repeat values after a RESTART.
func (r *Runner) objectLocks(n physical.Node) (locks []objectLock) {
	change, ok := n.(*physical.Change)
	if !ok {
		return nil
	}
	committed := r.Engine.Catalog.View().In(r.databaseID)
	for _, o := range change.Change.Objects {
		if old := committed.ObjectByID(o.ID); old != nil && !schema.TemporaryNamespace(old.Namespace) {
			locks = append(locks, objectLock{o.ID, old.Sequence != nil && !hasSameValues(*old.Sequence, *o.Sequence)})
		}
	}
	return locks
}

// hasSameValues reports whether nextval goes on alike under two definitions of a sequence.
func hasSameValues(a, b schema.Sequence) bool {
	a.OwnerTable, a.OwnerColumn = b.OwnerTable, b.OwnerColumn
	return a == b
}
