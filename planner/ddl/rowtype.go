package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/lex"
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
	for _, was := range old {
		if slices.ContainsFunc(cols, func(c schema.Column) bool { return c.ID == was.ID && c.Name == was.Name && c.Type == was.Type }) {
			continue
		}
		if user := b.fieldUser(change, id, was.Name); user != "" {
			return sqlerr.NotSupported("changing column \"%s\" of %s while %s may use it as a field", was.Name, display, user)
		}
	}
	return nil
}

// checkColumnType refuses a domain or row type for a column of t if older nodes could not read it,
// or if the type would disappear with its session while t stays.
func (b *binder) checkColumnType(t *schema.Table, typ types.Type) error {
	if typ.Domain == nil && typ.ID.Elem() != types.Record {
		return nil
	}
	if typ.Def != nil && b.IsTemporary(typ.Def.Namespace) && !b.IsTemporary(t.Namespace) {
		return sqlerr.NotSupported("row type of a temporary table in a permanent object")
	}
	return b.RequireLevel(cluster.LevelUserTypes, "a column of type "+typ.String())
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

// castsTo reports whether the text of a view names a type that contains the type with the id.
func (b *binder) castsTo(v *schema.View, id schema.ObjectID) bool {
	return slices.ContainsFunc(v.Refs, func(r schema.ViewRef) bool {
		return r.Columns == nil && b.mentions([]schema.Dependency{{ID: r.ID}}, id) // a relation has columns
	})
}

// shapeUser describes something that relies on the number and the types of a row type's fields, or
// returns "". Stored values have the old fields, and a stored cast may list them.
func (b *binder) shapeUser(change *schema.Change, id schema.ObjectID) string {
	for _, t := range b.View().Tables() {
		for _, c := range t.Columns {
			if (containsType(c.Type, id) || b.mentions(c.Depends, id)) && !slices.Contains(change.Drop, schema.ObjectID(t.ID)) {
				return "column " + c.Name + " of " + b.DescribeTable(t)
			}
		}
		for _, k := range t.Checks {
			if b.mentions(k.Depends, id) {
				return "constraint " + k.Name + " on " + b.DescribeTable(t)
			}
		}
	}
	for _, o := range bind.StoredQueries(b.View()) {
		if b.castsTo(o.View, id) && !slices.Contains(change.Drop, o.ID) {
			return b.DescribeObject(o)
		}
	}
	for _, o := range b.View().Objects(schema.TypeObject) {
		if o.Domain != nil && (b.mentions(o.Depends, id) || o.Domain.Value.Default != "" && containsType(o.Domain.Value.Type, id)) {
			return b.DescribeObject(o)
		}
	}
	return ""
}

// fieldUser describes something whose stored text may select the named field from a value of a row
// type, or returns "". It compares only names, so it can name an innocent object.
func (b *binder) fieldUser(change *schema.Change, id schema.ObjectID, field string) (user string) {
	uses := func(cols []schema.Column) bool {
		return slices.ContainsFunc(cols, func(c schema.Column) bool { return containsType(c.Type, id) })
	}
	for _, t := range b.View().Tables() {
		_ = texts(t, func(text *string) error { // the function never fails
			if uses(t.Columns) && selectsField(*text, field) {
				user = b.DescribeTable(t)
			}
			return nil
		})
	}
	for _, o := range bind.StoredQueries(b.View()) {
		// A view finds the fields of a table's whole row under their old names.
		reads := slices.ContainsFunc(o.Depends, func(d schema.Dependency) bool { return d.ID != id && b.mentions([]schema.Dependency{d}, id) })
		if (reads || b.castsTo(o.View, id)) && selectsField(o.View.Text, field) && !slices.Contains(change.Drop, o.ID) {
			user = b.DescribeObject(o)
		}
	}
	for _, o := range b.View().Objects(schema.TypeObject) {
		if o.Domain != nil && uses(o.TypedColumns()) && slices.ContainsFunc(o.Domain.Checks, func(k schema.Check) bool { return selectsField(k.Text, field) }) {
			user = b.DescribeObject(o)
		}
	}
	return user
}

// selectsField reports whether a stored text has the form (…).field or […].field.
func selectsField(text, field string) bool {
	for c := lex.Open(text); !c.Is(lex.EOF); c.Next() {
		if !c.Is(lex.RParen) && !c.Is(lex.RBracket) {
			continue
		}
		for k := 1; c.Ahead(k).Kind == lex.Dot; k += 2 {
			if c.Ahead(k+1).Text == field {
				return true
			}
		}
	}
	return false
}

// typeDependents takes along the types that need the object with the id, and the defaults and
// constraints of domains that do.
func (d *dropper) typeDependents(id schema.ObjectID) {
	on := d.gone[id]
	if def := d.View.TypeDefByID(id); def != nil {
		on = "type " + d.b.DisplayName(def.Namespace, def.Name)
	}
	for _, o := range d.View.Objects(schema.TypeObject) {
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

// dropTypedColumns drops the columns whose types are dropped with CASCADE. It refuses a column whose
// removal would take a rewrite of the table or affect other objects.
func (d *dropper) dropTypedColumns(tag string) error {
	for _, x := range d.columns {
		if _, gone := d.gone[x.ID]; gone {
			continue
		}
		t := d.Table(d.View.TableByID(schema.TableID(x.ID)))
		i := t.ColumnByID(x.Column)
		generated, err := d.b.generatedFrom(t, i)
		if err != nil {
			return err
		}
		inKey := func(k schema.ForeignKey) bool { return slices.Contains(k.Columns, x.Column) }
		if t.Time == i || slices.Contains(slices.Concat(t.Key, t.PartitionBy, t.OrderBy), i) || len(generated)+len(t.Referrers) > 0 ||
			t.Columns[i].Sequence != 0 || releaseDeadlineColumn(nil, t, i, false) != nil || slices.ContainsFunc(t.ForeignKeys, inKey) {
			return sqlerr.NotSupported("%s CASCADE of the type of column \"%s\"", tag, t.Columns[i].Name).WithHint("Drop the column first.")
		}
		if err := d.b.removeColumn(t, i, -1); err != nil {
			return err
		}
	}
	return nil
}
