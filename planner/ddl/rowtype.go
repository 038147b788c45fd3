package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// maxTypeNesting limits how deeply rows and domains nest, because code that handles their values
// recurses. maxTypeFields limits the fields at all depths, which can double with each level.
const (
	maxTypeNesting = 32
	maxTypeFields  = 1 << 16
)

// checkRowTypes checks the tables, views and types that a bound statement creates or changes, in
// their role as row types.
func (b *binder) checkRowTypes(st *bound.Statement) error {
	plan, ok := st.Plan.(*physical.Change)
	if !ok {
		return nil
	}
	for _, t := range plan.Change.Tables {
		var old []schema.Column
		if was := b.View().TableByID(t.ID); was != nil {
			old = was.Columns
		}
		if err := b.checkRowType(plan.Change, schema.ObjectID(t.ID), t.Namespace, t.Name, old, t.Columns); err != nil {
			return err
		}
	}
	for _, o := range plan.Change.Objects {
		var old []schema.Column
		if was := b.View().ObjectByID(o.ID); was != nil {
			old = was.TypedColumns()
		}
		if o.Kind != schema.ViewObject && o.Kind != schema.TypeObject {
			continue
		}
		if err := b.checkRowType(plan.Change, o.ID, o.Namespace, o.Name, old, o.TypedColumns()); err != nil {
			return err
		}
	}
	return nil
}

// checkRowType checks one descriptor whose columns change from old to cols.
func (b *binder) checkRowType(change *schema.Change, id schema.ObjectID, namespace, name string, old, cols []schema.Column) error {
	if o := b.View().Object(schema.TypeObject, namespace, name); o != nil && o.ID != id && !slices.Contains(change.Drop, o.ID) {
		return sqlerr.New(sqlerr.DuplicateObject, "type \"%s\" already exists", name)
	}
	fields := 0
	for _, c := range cols {
		if containsType(c.Type, id) {
			return sqlerr.New(sqlerr.InvalidTableDefinition, "composite type %s cannot be made a member of itself", b.DisplayName(namespace, name))
		}
		if !withinLimits(c.Type, maxTypeNesting, &fields) {
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "type of column \"%s\" is too complex", c.Name).
				WithDetail("Rows and domains can nest %d levels deep, with %d fields in all.", maxTypeNesting, maxTypeFields)
		}
	}
	if b.View().TypeDefByID(id) == nil {
		return nil // it is new, so nothing uses it
	}
	display := b.DisplayName(namespace, name)
	if !slices.EqualFunc(old, cols, func(a, b schema.Column) bool { return a.ID == b.ID && a.Type == b.Type }) {
		if user := b.shapeUser(change, id); user != "" {
			return sqlerr.NotSupported("changing the columns of %s while %s uses its row type", display, user)
		}
	}
	return nil
}

// containsType reports whether values of t are, or contain, values of the type with the id.
func containsType(t types.Type, id schema.ObjectID) bool {
	if d := t.Domain; d != nil {
		return schema.ObjectID(d.OID) == id || containsType(d.Base, id)
	}
	return t.Def != nil && id != 0 && (schema.ObjectID(t.Def.OID) == id ||
		slices.ContainsFunc(t.Def.Fields, func(f types.Field) bool { return containsType(f.Type, id) }))
}

// withinLimits reports whether t nests at most depth levels deep. It adds t's fields to the count.
func withinLimits(t types.Type, depth int, fields *int) bool {
	switch *fields++; {
	case depth < 0 || *fields > maxTypeFields:
		return false
	case t.Domain != nil:
		return withinLimits(t.Domain.Base, depth-1, fields)
	}
	return t.Def == nil || !slices.ContainsFunc(t.Def.Fields, func(f types.Field) bool { return !withinLimits(f.Type, depth-1, fields) })
}

// mentions reports whether one of the dependencies is a type that contains the type with the id.
func (b *binder) mentions(list []schema.Dependency, id schema.ObjectID) bool {
	return slices.ContainsFunc(list, func(d schema.Dependency) bool {
		def := b.View().TypeDefByID(d.ID)
		return def != nil && containsType(def.Type(), id)
	})
}

// shapeUser describes a column whose stored values have the fields of a row type, or returns "".
func (b *binder) shapeUser(change *schema.Change, id schema.ObjectID) string {
	for _, t := range b.View().Tables() {
		for _, c := range t.Columns {
			if containsType(c.Type, id) && !slices.Contains(change.Drop, schema.ObjectID(t.ID)) {
				return "column " + c.Name + " of " + b.DescribeTable(t)
			}
		}
	}
	return ""
}

// typeDependents takes along the types that need the object with the id, and the defaults and
// constraints of domains that do.
func (d *dropper) typeDependents(id schema.ObjectID) {
	on := d.gone[id]
	if def := d.View.TypeDefByID(id); def != nil {
		on = "type " + d.b.DisplayName(def.Namespace, def.Name)
	}
	for _, o := range d.View.ObjectsNeeding(schema.TypeObject, id) {
		if _, gone := d.gone[o.ID]; gone {
			continue
		}
		switch {
		case o.Composite != nil:
			for _, c := range o.Composite.Columns {
				if columnOf(&c, id) {
					d.blocked = append(d.blocked, dependent{"column " + c.Name + " of composite " + d.b.DescribeObject(o), on})
					n := d.Object(o).Composite
					n.Columns = slices.DeleteFunc(n.Columns, func(x schema.Column) bool { return x.ID == c.ID })
				}
			}
		case o.Domain == nil:
		case columnOf(&o.Domain.Value, id) || dependsOn(o.Domain.Value.Depends, id):
			d.blockedBy(o.ID, d.b.DescribeObject(o), on)
		case dependsOn(o.Depends, id):
			n := d.Object(o)
			n.Domain.Checks = slices.DeleteFunc(n.Domain.Checks, func(k schema.Check) bool {
				if dependsOn(k.Depends, id) {
					d.blocked = append(d.blocked, dependent{"constraint " + k.Name, on})
				}
				return dependsOn(k.Depends, id)
			})
			noteDomainDepends(n)
		}
	}
}

// dropTypedColumns drops the columns that CASCADE takes along. It refuses a column that
// decides where rows are stored, or whose removal would affect other objects.
func (d *dropper) dropTypedColumns(tag string) error {
	var rewrites []*alterRows
	for _, x := range d.columns {
		if _, gone := d.gone[x.ID]; gone {
			continue
		}
		t := d.Table(d.View.TableByID(schema.TableID(x.ID)))
		i := t.ColumnByID(x.Column)
		if slices.Contains(t.Key, i) && len(t.PrimaryKey()) == 0 && !t.AsDeclared().HasRequestedOrder() {
			// Nobody has asked for this row key, so it must not stand in the way.
			rewrites = append(rewrites, newAlterRows(d.Change, d.View.TableByID(t.ID)))
			t.OrderBy, t.OrderSource = nil, schema.OrderFromOption
		}
		generated, err := d.b.generatedFrom(t, i)
		if err != nil {
			return err
		}
		inKey := func(k schema.ForeignKey) bool { return slices.Contains(k.Columns, x.Column) }
		if t.Time == i || slices.Contains(slices.Concat(t.Key, t.PartitionBy, t.OrderBy), i) || len(generated)+len(t.Referrers) > 0 ||
			t.Columns[i].Sequence != 0 || releaseDeadlineColumn(nil, t, i, false) != nil || slices.ContainsFunc(t.ForeignKeys, inKey) {
			return sqlerr.NotSupported("%s CASCADE to column \"%s\"", tag, t.Columns[i].Name).WithHint("Drop the column first.")
		}
		if err := d.b.removeColumn(t, i, -1); err != nil {
			return err
		}
	}
	for _, r := range rewrites {
		if err := d.b.alterRows(d.Change, r); err != nil {
			return err
		}
	}
	if len(d.columns) == 0 {
		return nil
	}
	// A unique index that only includes a column is dropped with it, and may have been the row key.
	return d.b.replaceLostRowKeys(d.Change)
}
