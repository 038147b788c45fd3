package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// dropColumn binds DROP COLUMN on t, the copy that the change stores.
func (b *binder) dropColumn(c *bound.Change, st *bound.Statement, t *schema.Table, a *ast.AlterAction) error {
	i := t.Column(a.Name)
	switch {
	case i >= 0:
	case resolve.IsSystemColumn(a.Name):
		return sqlerr.New(sqlerr.FeatureNotSupported, "cannot drop system column \"%s\"", a.Name)
	case a.IfExists:
		st.Notice("column \"%s\" of relation \"%s\" does not exist, skipping", a.Name, t.Name)
		return nil
	default:
		return sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", a.Name, t.Name)
	}
	col := t.Columns[i]
	d := &dropper{Change: c, b: b, gone: map[schema.ObjectID]string{}}
	what := "column " + format.Ident(col.Name) + " of " + d.b.DescribeTable(t)
	d.targets = []string{what}
	gone, err := b.generatedFrom(t, i)
	if err != nil {
		return err
	}
	for _, g := range gone {
		d.blocked = append(d.blocked, dependent{"column " + format.Ident(t.Columns[g].Name) + " of " + d.b.DescribeTable(t), what})
	}
	for _, o := range c.View.OwnedSequences(schema.ObjectID(t.ID)) {
		if o.Sequence.OwnerColumn == col.ID {
			d.add(o.ID, d.b.DescribeObject(o)) // without a word: it is a part of the column
		}
	}
	// The partitions lose the column next, so their defaults must not keep its sequence.
	for _, child := range c.View.WithPartitions(t)[1:] {
		if o := c.Table(child).Column(col.Name); o >= 0 && !col.Generated {
			own := &c.Table(child).Columns[o]
			own.Sequence, own.Default, own.Depends = 0, "", nil
		}
	}
	gone = append(gone, i)
	for _, g := range gone {
		d.columnDependents(t, &t.Columns[g])
	}
	slices.Sort(gone)
	for _, g := range slices.Backward(gone) {
		if err := releaseDeadlineColumn(st, t, g, a.Cascade); err != nil {
			return err
		}
		if err := b.removeColumn(t, g, a.Pos); err != nil {
			return err
		}
	}
	d.lostKeys(t, what)
	made, err := d.finish(st.Tag, a.Cascade, nil) // of what the columns that are left need
	if err == nil {
		st.Notices = append(st.Notices, made.Notices...)
	}
	return err
}

// takeColumn takes along a column that depends on a dropped object, which on describes.
func (d *dropper) takeColumn(t *schema.Table, c *schema.Column, on string) {
	if d.takesColumn(t, c.ID) {
		return
	}
	d.columns = append(d.columns, schema.Dependency{ID: schema.ObjectID(t.ID), Column: c.ID})
	d.blocked = append(d.blocked, dependent{"column " + c.Name + " of " + d.b.DescribeTable(t), on})
	d.columnDependents(t, c)
}

func (d *dropper) takesColumn(t *schema.Table, id schema.ColumnID) bool {
	return slices.Contains(d.columns, schema.Dependency{ID: schema.ObjectID(t.ID), Column: id})
}

// columnDependents takes along the triggers, policies, views and functions that name a column.
func (d *dropper) columnDependents(t *schema.Table, c *schema.Column) {
	column, on := schema.Dependency{ID: schema.ObjectID(t.ID), Column: c.ID}, "column "+format.Ident(c.Name)+" of "+d.b.DescribeTable(t)
	d.dropTriggers(resolve.Relation{Table: t}, on, func(trigger *schema.Trigger) bool { return namesColumn(trigger, c.ID) })
	d.dropRowPolicies(column, on)
	for _, o := range slices.Concat(bind.StoredQueries(d.View), d.View.Objects(schema.FunctionObject)) {
		if slices.Contains(o.Depends, column) {
			d.blockedBy(o.ID, d.b.DescribeObject(o), on)
		}
	}
}

// removeColumn takes column i out of t, with the indexes and constraints that name it.
func (b *binder) removeColumn(t *schema.Table, i, pos int) error {
	if err := b.checkNotInPartitionKey(t, i, "drop"); err != nil {
		return err
	}
	var gone []string
	for k := range t.Indexes {
		x := &t.Indexes[k]
		named, err := b.textsNameColumn(t.Columns[i].ID, stored.OfIndex(t, x)...)
		if err != nil {
			return err
		}
		if named || slices.Contains(x.Columns(), i) || slices.Contains(x.Include, i) {
			gone = append(gone, t.Indexes[k].Name)
		}
	}
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x schema.Index) bool { return slices.Contains(gone, x.Name) })
	decides := func(list []int) bool { return slices.Contains(list, i) }
	if segmentBy, orderBy := t.CompressionOrder(); len(orderBy) > 0 && (decides(segmentBy) || decides(orderBy)) {
		isDropped := func(o int) bool { return o == i }
		setCompressionOrder(t, slices.DeleteFunc(slices.Clone(segmentBy), isDropped), slices.DeleteFunc(slices.Clone(orderBy), isDropped))
		b.altered.anew = true
	}
	if decides(t.OrderBy) && !t.HasExplicitOrder() {
		// The rewrite chooses an order from the remaining indexes, and fills those that it does not serve.
		t.OrderBy, t.OrderSource, b.altered.anew = nil, schema.OrderFromOption, true
	}
	if t.Time != i && !decides(t.Key) && !decides(t.PartitionBy) && !decides(t.OrderBy) {
		t.DropColumn(i)
		return nil
	}
	return b.layOut(b.altered, func() {
		if decides(t.Key) {
			dropKey(t)
		}
		if t.Time == i {
			t.Time = -1
		}
		without := func(list []int) []int { return slices.DeleteFunc(list, func(o int) bool { return o == i }) }
		t.PartitionBy, t.OrderBy = without(t.PartitionBy), without(t.OrderBy)
		t.DropColumn(i)
	}, func() error { return droppable(t, i, pos) })
}

// droppable refuses a column that was chosen to decide where rows lie.
func droppable(t *schema.Table, i, pos int) error {
	what := ""
	switch {
	case t.Time == i:
		what = "the time column"
	case slices.Contains(t.PartitionBy, i):
		what = "a partition column"
	case slices.Contains(t.OrderBy, i):
		what = "a column of order_by"
	default:
		return nil
	}
	return sqlerr.NotSupported("dropping column \"%s\", %s", t.Columns[i].Name, what).At(pos)
}

// generatedFrom returns the ordinals of the generated columns that name column i.
func (b *binder) generatedFrom(t *schema.Table, i int) (out []int, err error) {
	for k := range t.Columns {
		if !t.Columns[k].Generated {
			continue
		}
		named, err := b.textsNameColumn(t.Columns[i].ID, stored.OfColumn(t, k))
		if err != nil {
			return nil, err
		}
		if named {
			out = append(out, k)
		}
	}
	return out, nil
}
