package ddl

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// tableOfOwner looks up a table that the current role must own.
func (b *binder) tableOfOwner(name ast.Name) (*schema.Table, error) {
	r, err := b.LookupRelation(name)
	switch {
	case err != nil:
		return nil, resolve.WithoutPosition(err)
	case r.Virtual:
		return nil, resolve.SystemTableError(r.Name())
	case r.Table == nil || r.Table.Materialized != nil:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a table", r.Name())
	}
	return r.Table, b.CheckRelationOwner(r)
}

// parentColumns is likes for CREATE TABLE … PARTITION OF. It returns the statement with the parent's
// columns and primary key.
func (b *binder) parentColumns(s *ast.CreateTable) (_ *ast.CreateTable, from []likeColumn, parent *schema.Table, err error) {
	if parent, err = b.tableOfOwner(s.PartitionOf.Table); err != nil {
		return nil, nil, nil, err
	}
	if parent.Partitioning == nil {
		return nil, nil, nil, sqlerr.New(sqlerr.InvalidObjectDefinition, "\"%s\" is not partitioned", parent.Name)
	}
	n := *s
	n.Columns = nil
	for _, c := range parent.Columns {
		n.Columns, from = append(n.Columns, ast.ColumnDef{Name: c.Name}), append(from, likeColumn{source: &c, include: ast.LikeDefaults | ast.LikeGenerated})
	}
	for k, d := range s.Columns {
		i := parent.Column(d.Name)
		switch {
		case i < 0:
			return nil, nil, nil, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" does not exist", d.Name)
		case slices.ContainsFunc(s.Columns[:k], func(o ast.ColumnDef) bool { return o.Name == d.Name }):
			return nil, nil, nil, sqlerr.New(sqlerr.DuplicateColumn, "column \"%s\" specified more than once", d.Name)
		case slices.ContainsFunc(d.Constraints, func(k ast.Constraint) bool { return k.Kind == "GENERATED" || k.Kind == "IDENTITY" }):
			return nil, nil, nil, sqlerr.NotSupported("a generated or identity column in PARTITION OF").At(d.Pos)
		}
		n.Columns[i] = d
		from[i].source.NotNull = from[i].source.NotNull || d.NotNull // the source is a copy
	}
	if len(parent.Key) > 0 {
		n.Constraints = append([]ast.Constraint{keyOf(parent)}, s.Constraints...)
	}
	return &n, from, parent, nil
}

// createPartition makes the new table t a partition.
func (b *binder) createPartition(c *bound.Change, st *bound.Statement, t, parent *schema.Table, s *ast.CreateTable) error {
	for i, d := range s.Columns {
		if d.Default == nil {
			continue
		}
		if err := b.alterDefault(t, i, d.Default); err != nil {
			return err
		}
	}
	if err := b.addPartition(c, t, parent, s.PartitionOf.Bound); err != nil {
		return err
	}
	b.widenSlices(t, parent)
	// The table has no rows, so the work that this would plan for them is dropped.
	b.altered = &alterRows{old: t, table: t}
	return b.inherit(c, st, t, &schema.Table{}, parent)
}

// addPartition does what CREATE and ATTACH have in common: it gives t its bound, and checks that the
// default partition has no rows within that bound.
func (b *binder) addPartition(c *bound.Change, t, parent *schema.Table, written *ast.PartitionBound) error {
	view := b.View()
	if t.Temporary != parent.Temporary {
		return sqlerr.New(sqlerr.WrongObjectType, "a partition and its parent \"%s\" must both be permanent or both be temporary", parent.Name)
	}
	for _, below := range view.WithPartitions(t) {
		if len(view.Lineage(parent))+len(view.Lineage(below)) >= catalog.MaxPartitionDepth {
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "partitions can be nested at most %d levels deep", catalog.MaxPartitionDepth-2)
		}
	}
	if err := b.setBound(t, parent, written); err != nil {
		return err
	}
	c.Table(parent) // so that two overlapping partitions cannot be added at once
	for _, sibling := range view.PartitionsOf(parent) {
		if sibling.PartitionOf.IsDefault {
			return b.checkStoredRows(c, sibling, t, false, "updated partition constraint for default partition \"%s\" would be violated by some row")
		}
	}
	return nil
}

// checkStoredRows makes the change fail unless all rows of t belong to the partition of, or unless
// none does. message takes the name of the table that has an offending row.
func (b *binder) checkStoredRows(c *bound.Change, t, of *schema.Table, belong bool, message string) error {
	for _, leaf := range b.View().WithPartitions(t) {
		if c.Table(leaf); leaf.Partitioning != nil {
			continue
		}
		offends, err := b.PartitionConstraint(of, leaf)
		if err != nil {
			return err
		}
		if belong {
			offends = expr.Not{X: offends}
		}
		if b.isRuledOut(leaf, offends) {
			continue
		}
		scan := scanAll(leaf)
		scan.Filter = []expr.Expr{offends}
		c.Plan.Checks = append(c.Plan.Checks, physical.RowCheck{Input: scan, RowError: physical.RowError{
			Code: sqlerr.CheckViolation, Message: fmt.Sprintf(message, leaf.Name), Schema: leaf.Namespace, Table: leaf.Name,
		}})
	}
	return nil
}

// alterPartition binds ATTACH PARTITION and DETACH PARTITION.
func (b *binder) alterPartition(c *bound.Change, st *bound.Statement, parent *schema.Table, a *ast.AlterAction) error {
	if parent.Partitioning == nil {
		return sqlerr.New(sqlerr.InvalidObjectDefinition, "table \"%s\" is not partitioned", parent.Name)
	}
	stored, err := b.tableOfOwner(a.Partition.Table)
	switch {
	case stored == nil:
		return err
	case a.Partition.Bound == nil: // the parent's owner may detach any partition
		return b.detach(c, st, parent, stored, a)
	case err != nil:
		return err
	case stored.PartitionOf != nil:
		return sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is already a partition", stored.Name)
	case slices.ContainsFunc(b.View().Lineage(parent), func(t *schema.Table) bool { return t.ID == stored.ID }):
		return sqlerr.New(sqlerr.DuplicateTable, "circular inheritance not allowed")
	}
	if problem := cmp.Or(columnMismatch(parent, stored), checkMismatch(parent, stored)); problem != "" {
		return sqlerr.New(sqlerr.DatatypeMismatch, "%s", problem)
	}
	t := c.Table(stored)
	if err := b.addPartition(c, t, parent, a.Partition.Bound); err != nil {
		return err
	}
	if err := b.checkStoredRows(c, stored, t, true, "partition constraint of relation \"%s\" is violated by some row"); err != nil {
		return err
	}
	for _, ancestor := range b.View().Lineage(parent) {
		for _, k := range ancestor.ForeignKeys {
			// The ancestor's foreign key takes the place of an equal one, which spares the validation.
			// Otherwise the writers of the referenced table must wait, because they cannot see t's rows yet.
			storeWithPartitions(c, b.View().TableByID(k.Table))
			if i := slices.IndexFunc(t.ForeignKeys, func(own schema.ForeignKey) bool { return sameForeignKey(own, copyForeignKey(k, ancestor, t)) }); i >= 0 {
				t.ForeignKeys = slices.Delete(t.ForeignKeys, i, i+1)
			} else {
				st.ValidatePart(ancestor, &k, bound.Validation{Attached: t.ID})
			}
		}
	}
	release(c, t, stored.ForeignKeys)
	return b.followParent(c, st, stored, &alterRows{old: &schema.Table{}, table: parent}, nil)
}

// storeWithPartitions adds t and its partitions to a change, which then waits for their writers and
// makes later ones plan again.
func storeWithPartitions(c *bound.Change, t *schema.Table) {
	for _, each := range c.View.WithPartitions(t) {
		if !slices.Contains(c.Plan.Change.Drop, schema.ObjectID(each.ID)) {
			c.Table(each)
		}
	}
}

// detach makes a partition an independent table. CONCURRENTLY changes nothing, because this blocks
// neither ordinary readers nor the writers of the other partitions.
func (b *binder) detach(c *bound.Change, st *bound.Statement, parent, stored *schema.Table, a *ast.AlterAction) error {
	switch {
	case stored.PartitionOf == nil || stored.PartitionOf.Parent != parent.ID:
		return sqlerr.New(sqlerr.UndefinedTable, "relation \"%s\" is not a partition of relation \"%s\"", stored.Name, parent.Name)
	case a.To == "FINALIZE":
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot complete detaching partition \"%s\"", stored.Name).
			WithDetail("There's no pending concurrent detach.")
	}
	c.Table(parent)
	for _, below := range b.View().WithPartitions(stored) {
		n := c.Table(below)
		n.Triggers = slices.DeleteFunc(n.Triggers, func(g schema.Trigger) bool { return partition.InheritedTrigger(parent, g.Name) != nil })
	}
	t := c.Table(stored)
	t.PartitionOf, t.Depends = nil, nil
	for _, ancestor := range b.View().Lineage(parent) {
		// No row may refer to one that leaves.
		eachReferrer(c, ancestor, func(from *schema.Table, k *schema.ForeignKey) bool {
			storeWithPartitions(c, from)
			st.ValidatePart(from, k, bound.Validation{Detached: t.ID})
			return false
		})
		for _, k := range ancestor.ForeignKeys {
			own := copyForeignKey(k, ancestor, t)
			own.Name = freeName(k.Name, func(name string) bool { return HasConstraint(t, name) })
			for t.ForeignKey(own.ID) != nil {
				own.ID++
			}
			t.ForeignKeys = append(t.ForeignKeys, own)
			if to := c.Table(b.View().TableByID(k.Table)); !slices.Contains(to.Referrers, t.ID) {
				to.Referrers = append(to.Referrers, t.ID)
			}
			if k.Table == ancestor.ID {
				st.ValidateLater(t, &own)
			}
		}
	}
	return nil
}

func copyForeignKey(k schema.ForeignKey, from, to *schema.Table) schema.ForeignKey {
	k.Columns, k.Sets, k.Comment = partition.ColumnsIn(k.Columns, from, to), partition.ColumnsIn(k.Sets, from, to), ""
	return k
}

func sameForeignKey(x, y schema.ForeignKey) bool {
	return x.Table == y.Table && slices.Equal(x.Columns, y.Columns) && slices.Equal(x.Referenced, y.Referenced) && slices.Equal(x.Sets, y.Sets) &&
		x.OnDelete == y.OnDelete && x.OnUpdate == y.OnUpdate && x.Full == y.Full && x.Deferrable == y.Deferrable && x.Deferred == y.Deferred &&
		x.NotValid == y.NotValid
}

// attachIndex binds ALTER INDEX … ATTACH PARTITION. An index of a partition belongs to the parent's
// as soon as it has the same definition, so the statement only checks that.
func (b *binder) attachIndex(s *ast.AttachIndex) (*bound.Statement, error) {
	var tables [2]*schema.Table
	var indexes [2]*schema.Index
	for i, name := range []ast.Name{s.Parent, s.Child} {
		t, x, err := b.lookupIndex(name)
		if t == nil {
			return nil, cmp.Or(err, error(sqlerr.New(sqlerr.UndefinedTable, "relation \"%s\" does not exist", resolve.JoinName(name.Parts))))
		}
		if err := b.CheckOwner("index", resolve.JoinName(name.Parts), t.Owner); err != nil {
			return nil, err
		}
		tables[i], indexes[i] = t, x
	}
	parent, child := tables[0], tables[1]
	refuse := func(code, detail string) (*bound.Statement, error) {
		return nil, sqlerr.New(code, "cannot attach index \"%s\" as a partition of index \"%s\"",
			resolve.JoinName(s.Child.Parts), resolve.JoinName(s.Parent.Parts)).WithDetail("%s", detail)
	}
	switch x, y := indexes[0], indexes[1]; {
	case child.PartitionOf == nil || child.PartitionOf.Parent != parent.ID:
		return refuse(sqlerr.ObjectNotInPrerequisiteState, "It is not an index on any partition of table \""+parent.Name+"\".")
	case x == nil && y == nil && partition.SameKey(parent, child), x != nil && y != nil && partition.SameIndex(parent, x, child, y):
		return bound.NewChange(b.View()).Statement("ALTER INDEX"), nil
	}
	return refuse(sqlerr.InvalidObjectDefinition, "The index definitions do not match.")
}
