package statement

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file says which locks a statement takes on tables and other objects.

// target is a table whose rows a plan writes or locks.
type target struct {
	storage schema.TableID
	mode    tablelock.Mode
	// pruned, unless nil, stands for those of its partitions that the parameters of a run leave.
	pruned *physical.PartitionTree
}

// appendTargets appends the targets of a plan, those of a write before those of its input. As in PostgreSQL,
// a partition that only gets new rows is left to the first of them, because most statements touch few.
func appendTargets(list []target, n physical.Node) []target {
	add := func(t *schema.Table, m tablelock.Mode) {
		if !slices.ContainsFunc(list, func(x target) bool { return x.storage == t.Storage() && x.mode >= m }) {
			list = append(list, target{storage: t.Storage(), mode: m})
		}
	}
	addWithPartitions := func(t *schema.Table, m tablelock.Mode) {
		if add(t, m); t.Partitioning != nil {
			list = appendPartitions(list, n, m)
		}
	}
	switch n := n.(type) {
	case *physical.Insert:
		add(n.Table, tablelock.RowExclusive)
	case *physical.Upsert:
		addWithPartitions(n.Table, tablelock.RowExclusive)
	case *physical.Update:
		addWithPartitions(n.Table, tablelock.RowExclusive)
	case *physical.Delete:
		addWithPartitions(n.Table, tablelock.RowExclusive)
	case *physical.Lock:
		for _, rows := range n.Rows {
			addWithPartitions(rows.Table, tablelock.RowShare)
		}
	}
	for _, in := range n.Inputs() {
		list = appendTargets(list, in)
	}
	return list
}

// appendPartitions appends the tables in which the scans below n look for rows to change or lock.
func appendPartitions(list []target, n physical.Node, m tablelock.Mode) []target {
	switch n := n.(type) {
	case *physical.Scan:
		if slices.Contains(n.Columns, physical.LocatorColumn) {
			return append(list, target{storage: n.Table.Storage(), mode: m})
		}
	case *physical.Append:
		if n.Pruning != nil && len(n.All) > 0 && len(appendPartitions(nil, n.All[0], m)) > 0 {
			return append(list, target{mode: m, pruned: n.Pruning})
		}
	}
	for _, in := range n.Inputs() {
		list = appendPartitions(list, in, m)
	}
	return list
}

// lockedStorages returns the storages in which a query may lock rows, whatever its parameters are.
func lockedStorages(p *Plan) (storages []schema.TableID) {
	if p.Locks == "" {
		return nil
	}
	for _, x := range appendTargets(nil, p.Plan) {
		if x.pruned == nil {
			storages = append(storages, x.storage)
		} else {
			x.pruned.Walk(func(t *physical.PartitionTree) { storages = append(storages, t.Table.Storage()) })
		}
	}
	return storages
}

// lockTargets comes before a plan's snapshot, so that a statement which waits for LOCK TABLE sees what the
// holder commits. If the holder has changed a table, the snapshot shows that the plan is outdated.
func (r *Runner) lockTargets(ctx context.Context, p *Plan) error {
	// A plain EXPLAIN runs nothing, and a read-only transaction is about to refuse the statement.
	if p.Plan == nil || !p.Writes && p.Locks == "" || p.Explain != nil && !p.Explain.Analyze || r.Tx.IsReadOnly() {
		return nil
	}
	if err := r.lockRollups(ctx, p); err != nil {
		return err
	}
	if p.targets == nil {
		p.targets = appendTargets([]target{}, p.Plan)
	}
	var err error
	lock := func(storage schema.TableID, m tablelock.Mode) {
		if err == nil {
			if err = r.Tx.Txn().LockTable(ctx, storage, m, true); errors.Is(err, txn.ErrTableGone) {
				err = nil
			}
		}
	}
	// The commit of a purge waits for the table's other writers, so two concurrent purges would wait for
	// each other. A consumer locks its rows and has them returned. It must run concurrently with others,
	// and is rarely a purge.
	isConsumer := len(p.Fields) > 0 && p.Locks != ""
	for id, how := range p.Deletes {
		if t := r.Tx.View().TableByID(id); t != nil && (how.Choice == bound.ByAge || r.awaitsPurges) && !isConsumer && !r.bypass().Deletes {
			lock(t.Storage(), tablelock.ShareUpdateExclusive)
		}
	}
	for _, x := range p.targets {
		if x.pruned == nil {
			lock(x.storage, x.mode)
			continue
		}
		// A value that takes more than a parameter leaves all partitions.
		x.pruned.EachMatch(&physical.Evaluator{
			Compute: func(e expr.Expr) (vector.Datum, bool) { return logical.PlainValue(e, r.Tx.frame.params) },
			Zone:    func() *time.Location { return r.ValuesNow().Zone },
		}, func(leaf *physical.PartitionTree) {
			if leaf.Leaf != partition.None {
				lock(leaf.Table.Storage(), x.mode)
			}
		})
	}
	return err
}

// changeMode returns the mode in which DDL locks the tables that it changes. A statement that does not
// conflict with FOR UPDATE in PostgreSQL does not conflict with it here either. Otherwise all writers
// would queue behind that statement for as long as a worker holds its job.
func changeMode(stmt ast.Stmt) tablelock.Mode {
	switch stmt := stmt.(type) {
	case *ast.CreateTrigger, *ast.CreateIndex, *ast.Grant, *ast.Statistics:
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
		if stmt.Kind == "TABLE" && len(stmt.Actions) == 1 && setsOnlyMapping(stmt.Actions[0]) {
			return tablelock.Remap
		}
		if stmt.Kind == "TABLE" && !slices.ContainsFunc(stmt.Actions, waitsForRowLocks) {
			return tablelock.Redefine
		}
	}
	return tablelock.AccessExclusive
}

// modeFor returns the mode in which DDL with a changeMode locks one of the storages that it changes. DDL that changes only some
// partitions meets the writers at those, so ATTACH PARTITION does not stop the others. DDL that changes all partitions waits at
// their parent. It would otherwise hold one partition while it waits for a writer that is going to need it.
func modeFor(v *catalog.View, id schema.TableID, changed []schema.TableID, m tablelock.Mode) tablelock.Mode {
	t := v.Stored(id)
	if t == nil || t.Partitioning == nil {
		return m
	}
	if slices.ContainsFunc(v.PartitionsOf(t), func(p *schema.Table) bool { return !slices.Contains(changed, p.Storage()) }) {
		return tablelock.RedefineParent
	}
	return m
}

// setsOnlyMapping reports whether an action only sets the options that make up a schema.Mapping.
func setsOnlyMapping(a ast.AlterAction) bool {
	return a.Kind == "SET" && len(a.Options) > 0 && !slices.ContainsFunc(a.Options, func(o ast.Option) bool {
		return !slices.Contains([]string{"influx_database", "measurement", "point_time", "tag_columns", "field_columns"}, o.Name)
	})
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
