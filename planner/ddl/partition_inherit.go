package ddl

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// This file passes the changes of a partitioned table on to its partitions. Actions on columns are
// repeated for each partition. Constraints, indexes and triggers follow from the difference between
// the parent's old and new descriptor. checkHierarchy then refuses whatever would let the two disagree.

// isRepeated reports whether an action on parent is repeated for its partitions.
func isRepeated(parent *schema.Table, a *ast.AlterAction) bool {
	switch a.Kind {
	case "RENAME COLUMN", "DROP COLUMN", "SET DEFAULT", "DROP DEFAULT", "ALTER TYPE", "SET NOT NULL", "DROP NOT NULL", "SET EXPRESSION", "DROP EXPRESSION":
		return true
	case "RENAME CONSTRAINT", "VALIDATE CONSTRAINT":
		k := partition.CheckNamed(parent, a.Name)
		return k != nil && !k.IsNotNull // a partition that has validated a NOT NULL has no such check
	}
	return false
}

// checkColumnActions refuses to change the columns of only a part of a hierarchy. Comparing the results
// is not enough, because a statement can give a column other values under the same name and type.
func (b *binder) checkColumnActions(t *schema.Table, s *ast.Alter) error {
	for _, a := range s.Actions {
		verb := map[string]string{"DROP COLUMN": "drop", "RENAME COLUMN": "rename", "ALTER TYPE": "alter", "SET EXPRESSION": "alter"}[a.Kind]
		switch {
		case t.PartitionOf != nil && a.Kind == "ADD COLUMN":
			return sqlerr.New(sqlerr.WrongObjectType, "cannot add column to a partition")
		case verb == "" || t.Column(a.Name) < 0:
		case a.Kind == "SET EXPRESSION" && (t.PartitionOf != nil || s.Only && len(b.View().PartitionsOf(t)) > 0):
			return sqlerr.NotSupported("SET EXPRESSION on only a part of a partitioned table").At(a.Pos)
		case t.PartitionOf != nil:
			return errDefinition("cannot %s inherited column \"%s\"", verb, a.Name)
		case s.Only && len(b.View().PartitionsOf(t)) > 0:
			return errDefinition("cannot %s column of only the partitioned table when partitions exist", verb)
		}
	}
	return nil
}

// passOn applies a change of a table to its partitions, if it has any.
func (b *binder) passOn(c *bound.Change, st *bound.Statement, parent *alterRows, actions []ast.AlterAction) error {
	concernsPartitions := func(a ast.AlterAction) bool { return a.Kind != "RENAME" && a.Kind != "OWNER" && a.Kind != "SET SCHEMA" }
	if actions != nil && !slices.ContainsFunc(actions, concernsPartitions) {
		return nil
	}
	notices := st.Notices // those of the partitions would repeat the parent's
	for _, child := range b.View().PartitionsOf(parent.old) {
		if err := b.CheckOwner("table", child.Name, child.Owner); err != nil && actions != nil {
			return err
		}
		if err := b.followParent(c, st, child, parent, actions); err != nil {
			return err
		}
	}
	st.Notices = notices
	return nil
}

// passOnChanges is passOn for the tables whose indexes or triggers a statement has changed.
func (b *binder) passOnChanges(c *bound.Change, st *bound.Statement) error {
	for _, t := range slices.Clone(c.Plan.Change.Tables) {
		if err := b.passOn(c, st, &alterRows{old: b.View().TableByID(t.ID), table: t}, nil); err != nil {
			return err
		}
	}
	return nil
}

// followParent applies a change of a partitioned table to one partition, and to those below it.
func (b *binder) followParent(c *bound.Change, st *bound.Statement, stored *schema.Table, parent *alterRows, actions []ast.AlterAction) (err error) {
	r := newAlterRows(c, stored)
	t := r.table
	b.altered = r
	for _, a := range actions {
		if a.Kind == "ADD COLUMN" {
			err = inheritColumn(r, parent, a.Column.Name)
		} else if a.IfExists = true; isRepeated(parent.old, &a) {
			err = b.alterTable(c, st, t, &a)
		}
		if err != nil {
			return err
		}
	}
	if err := b.disinherit(c, st, r, parent.old, parent.table); err != nil {
		return err
	}
	if err := b.inherit(c, st, t, parent.old, parent.table); err != nil {
		return err
	}
	if err := cmp.Or(b.stillImmutable(t, stored), recheckDeadlines(t)); err != nil {
		return err
	}
	r.anew = r.anew || newDeadlineIndexes(t) > 0
	release(c, t, stored.ForeignKeys)
	if err := b.alterRows(c, r); err != nil {
		return err
	}
	return b.passOn(c, st, r, actions)
}

// inheritColumn adds a new column of the parent to a partition. They share its sequence.
func inheritColumn(r, parent *alterRows, name string) error {
	t, i := r.table, parent.table.Column(name)
	if i < 0 || t.Column(name) >= 0 {
		return nil
	}
	col := parent.table.Columns[i]
	if col.Identity != schema.NoIdentity {
		return errDefinition("cannot recursively add identity column to table that has child tables")
	}
	value := parent.values[col.ID]
	col.ID, col.Depends = t.NextColumn(), slices.Clone(col.Depends)
	t.Columns, r.anew = append(t.Columns, col), r.anew || parent.anew
	if value != nil {
		r.values[col.ID] = value
	}
	if col.NotNull {
		r.noNulls(len(t.Columns) - 1)
	}
	return nil
}

func keyOf(t *schema.Table) ast.Constraint {
	k := ast.Constraint{Pos: -1, Kind: "PRIMARY KEY"}
	for _, o := range t.Key {
		k.Cols = append(k.Cols, t.Columns[o].Name)
	}
	return k
}

func keepsKey(before, after *schema.Table) bool {
	return slices.Equal(resolve.ColumnIDs(before, before.Key), resolve.ColumnIDs(after, after.Key))
}

// disinherit removes from a partition what its parent had before, and has no more.
func (b *binder) disinherit(c *bound.Change, st *bound.Statement, r *alterRows, before, after *schema.Table) error {
	t := r.table
	t.Checks = slices.DeleteFunc(t.Checks, func(k schema.Check) bool {
		now := partition.CheckNamed(after, k.Name)
		return partition.CheckNamed(before, k.Name) != nil && (now == nil || now.Text != k.Text)
	})
	t.Triggers = slices.DeleteFunc(t.Triggers, func(g schema.Trigger) bool {
		return partition.InheritedTrigger(before, g.Name) != nil && partition.InheritedTrigger(after, g.Name) == nil
	})
	for i, x := range partition.IndexesOf(before, r.old) {
		if x != nil && after.Index(before.Indexes[i].ID) == nil {
			t.Indexes = slices.DeleteFunc(t.Indexes, func(y schema.Index) bool { return y.ID == x.ID })
			if err := b.dropKeyed(c, st, t, "index "+format.Ident(x.Name), x.Name, false); err != nil {
				return err
			}
		}
	}
	if !keepsKey(before, after) && partition.SameKey(before, t) {
		return b.alterTable(c, st, t, &ast.AlterAction{Kind: "DROP CONSTRAINT", Name: t.KeyName})
	}
	return nil
}

// inherit gives a partition what its parent has gained, unless it has its own equivalent.
func (b *binder) inherit(c *bound.Change, st *bound.Statement, t, before, after *schema.Table) error {
	if len(after.Key) > 0 && !keepsKey(before, after) && !partition.SameKey(after, t) {
		key := keyOf(after)
		if repeatsEarlyKey(after, key) { // the dump will add the partition's key too
			key.Name = b.freeName(t, nil, earlyKeyLabel)
		}
		if err := b.addTableConstraint(c, st, t, key, ""); err != nil {
			return err
		}
		b.takeName(t, t.KeyName)
	}
	for i, own := range partition.IndexesOf(after, t) {
		if x := &after.Indexes[i]; own == nil && before.Index(x.ID) == nil {
			b.inheritIndex(t, after, x)
		}
	}
	for _, k := range after.Checks {
		if hasOwnNotNull(t, after, &k) {
			continue
		}
		if own := partition.CheckNamed(t, k.Name); own != nil && own.Text == k.Text && (k.NotValid || !own.NotValid) {
			continue
		} else if HasConstraint(t, k.Name) {
			return constraintTaken(t, k.Name)
		}
		k.Columns, k.Depends, k.Comment = partition.ColumnsIn(k.Columns, after, t), slices.Clone(k.Depends), ""
		if t.Checks = append(t.Checks, k); k.NotValid {
			continue
		}
		if err := b.checkRows(b.altered, k); err != nil {
			return err
		}
	}
	return b.inheritTriggers(t, before, after)
}

func (b *binder) inheritTriggers(t, before, after *schema.Table) error {
	for _, g := range after.Triggers {
		old := partition.InheritedTrigger(before, g.Name)
		if old != nil {
			g.Comment = old.Comment
		}
		if !g.ForEachRow || old != nil && reflect.DeepEqual(*old, g) {
			continue
		}
		// The trigger will also run for the roles that write the partition directly.
		if have, _ := privilege.Rights(b.View(), b.User(), privilege.Table(t)); have&schema.CreateTrigger == 0 {
			return privilege.Denied("table", t.Name)
		}
		g.UpdateOf, g.WhenColumns = partition.ColumnsIn(g.UpdateOf, after, t), partition.ColumnsIn(g.WhenColumns, after, t)
		g.Depends, g.Comment = slices.Clone(g.Depends), ""
		if own := schema.TriggerNamed(t.Triggers, g.Name); own != nil && old != nil {
			g.ID, g.Comment = own.ID, own.Comment
			*own = g
		} else if err := storeTrigger(&t.Triggers, t, g, false); err != nil {
			return err
		}
	}
	return nil
}

// inheritIndex adds a copy of an index of parent to t.
func (b *binder) inheritIndex(t, parent *schema.Table, x *schema.Index) {
	b.likeIndexes(t, &schema.Table{Columns: parent.Columns, Indexes: []schema.Index{*x}})
	added := &t.Indexes[len(t.Indexes)-1]
	added.Comment = ""
	b.takeName(t, added.Name)
}

// indexPartitions adds to a CREATE INDEX the builds for the partitions of t, which has the new index last.
func (b *binder) indexPartitions(plan *physical.CreateIndex, t *schema.Table) error {
	last := len(t.Indexes) - 1
	b.takeName(t, t.Indexes[last].Name)
	for _, child := range b.View().PartitionsOf(t) {
		if partition.IndexesOf(t, child)[last] != nil {
			continue
		}
		n := child.Clone()
		b.inheritIndex(n, t, &t.Indexes[last])
		derived, err := b.IndexExprs(n)
		if err := cmp.Or(err, checkPartitionRules(n)); err != nil {
			return err
		}
		plan.Partitions = append(plan.Partitions, physical.IndexBuild{Table: n, Derived: derived[len(child.Derived()):]})
		if err := b.indexPartitions(plan, n); err != nil {
			return err
		}
	}
	return nil
}

// checkHierarchy refuses a change after which a partition would disagree with its parent. It also adds
// the partitions to a change of their parent's foreign keys, which their writers enforce.
func (b *binder) checkHierarchy(change *schema.Change) error {
	if !slices.ContainsFunc(change.Tables, func(t *schema.Table) bool { return t.Partitioning != nil || t.PartitionOf != nil }) {
		return nil
	}
	view := b.View()
	c := newTextEditor(view, change).Change
	for _, t := range slices.Clone(change.Tables) {
		if err := checkPartitionRules(t); err != nil {
			return err
		}
		old := view.TableByID(t.ID)
		if old == nil {
			continue
		}
		if !slices.EqualFunc(old.ForeignKeys, t.ForeignKeys, func(x, y schema.ForeignKey) bool { return reflect.DeepEqual(x, y) }) {
			storeWithPartitions(c, t)
		}
		for _, child := range append(view.PartitionsOf(t), old) {
			parent, now := view.Parent(child), cmp.Or(c.Tables[child.ID], child)
			if parent == nil || now.PartitionOf == nil || slices.Contains(change.Drop, schema.ObjectID(child.ID)) {
				continue
			}
			if err := checkStillInherits(parent, cmp.Or(c.Tables[parent.ID], parent), child, now); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkStillInherits compares a partition with its parent, each before and after a change.
func checkStillInherits(oldParent, parent, old, t *schema.Table) error {
	if problem := cmp.Or(columnMismatch(parent, t), checkMismatch(parent, t)); problem != "" {
		return errDefinition("partition \"%s\" must keep the columns and constraints of \"%s\"", t.Name, parent.Name).
			WithDetail("After the change, %s.", problem).WithHint("Alter the partitioned table, without ONLY.")
	}
	if t == old {
		return nil
	}
	if len(parent.Key) > 0 && partition.SameKey(oldParent, old) && !partition.SameKey(parent, t) {
		return errDefinition("cannot drop inherited constraint \"%s\" of relation \"%s\"", old.KeyName, t.Name)
	}
	for i, x := range partition.IndexesOf(oldParent, old) {
		if needs := parent.Index(oldParent.Indexes[i].ID); x != nil && needs != nil && t.Index(x.ID) == nil {
			return sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot drop index %s because index %s requires it", format.Ident(x.Name), format.Ident(needs.Name))
		}
	}
	for _, g := range parent.Triggers {
		if own := schema.TriggerNamed(t.Triggers, g.Name); g.ForEachRow && (own == nil || own.Function != g.Function || own.Events != g.Events) {
			return sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot change trigger %[1]s on table %[2]s because trigger %[1]s on table %[3]s requires it",
				format.Ident(g.Name), format.Ident(t.Name), format.Ident(parent.Name))
		}
	}
	return nil
}

// columnMismatch says why the columns of t do not suit a partition of parent, or returns "".
func columnMismatch(parent, t *schema.Table) string {
	if i := slices.Index(t.OrdinalsIn(parent), -1); i >= 0 {
		return fmt.Sprintf("table %q contains column %q not found in parent %q", t.Name, t.Columns[i].Name, parent.Name)
	}
	for i, o := range parent.OrdinalsIn(t) {
		want := &parent.Columns[i]
		if o < 0 {
			return fmt.Sprintf("child table is missing column %q", want.Name)
		}
		switch have := &t.Columns[o]; {
		case have.Type.OID() != want.Type.OID() || have.Type.Mod != want.Type.Mod:
			return fmt.Sprintf("child table %q has different type for column %q", t.Name, want.Name)
		case want.NotNull && !have.NotNull:
			return fmt.Sprintf("column %q in child table must be marked NOT NULL", want.Name)
		case have.Generated != want.Generated || want.Generated && have.Default != want.Default:
			return fmt.Sprintf("column %q in child table has a conflicting generation expression", want.Name)
		}
	}
	return ""
}

// checkMismatch says which CHECK constraint of parent t lacks, or returns "".
func checkMismatch(parent, t *schema.Table) string {
	for _, k := range parent.Checks {
		switch own := partition.CheckNamed(t, k.Name); {
		case hasOwnNotNull(t, parent, &k):
		case own == nil:
			return fmt.Sprintf("child table is missing constraint %q", k.Name)
		case own.Text != k.Text || own.NotValid && !k.NotValid:
			return fmt.Sprintf("child table %q has different definition for check constraint %q", t.Name, k.Name)
		}
	}
	return ""
}
