package kept

import (
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/backup"
)

// define returns the contents of schema.Kept.Definition for a table of view.
//
// The table, its schema, its sequences and its types are complete, because fasti.undrop may create them.
// So are the functions that are dropped with it and need no other object, such as those of triggers.
// So is the view of a continuous aggregate. Other tables, views and functions are outlines, which only serve to find them again by name. Roles,
// databases and publications are known only by their IDs.
func define(view *catalog.View, t *schema.Table, isDropped map[schema.ObjectID]bool) *schema.Change {
	t = t.Clone()
	t.StorageID, t.Since, t.Changed, t.Former, t.Dropped = 0, 0, 0, nil, nil // the kept table has these
	d := definition{view: view, table: t, isDropped: isDropped, seen: map[schema.ObjectID]bool{schema.ObjectID(t.ID): true}}
	d.Tables = append(d.Tables, t)
	d.addSchema(t.Namespace)
	backup.EachID(t, nil, d.add)
	for _, o := range view.OwnedSequences(schema.ObjectID(t.ID)) {
		d.add(o.ID)
		// Another user of the sequence brings it back if that user returns first.
		for _, user := range view.TablesNeeding(o.ID) {
			if id := schema.ObjectID(user.ID); isDropped[id] && user.PartitionOf == nil {
				d.add(id)
			}
		}
	}
	return &d.Change
}

type definition struct {
	schema.Change
	view            *catalog.View
	table           *schema.Table
	seen, isDropped map[schema.ObjectID]bool
}

func (d *definition) addSchema(name string) {
	if o := d.view.Object(schema.NamespaceObject, "", name); o != nil {
		d.add(o.ID)
	}
}

func (d *definition) add(id schema.ObjectID) {
	if d.seen[id] {
		return
	}
	d.seen[id] = true
	if t := d.view.TableByID(schema.TableID(id)); t != nil {
		d.Tables = append(d.Tables, d.outline(t))
		return
	}
	o := d.view.ObjectByID(id)
	if o == nil {
		return // such as the ID of an index
	}
	outline := &schema.Object{ID: o.ID, Kind: o.Kind, Namespace: o.Namespace, Name: o.Name, Owner: o.Owner}
	switch o.Kind {
	case schema.NamespaceObject:
		d.Objects = append(d.Objects, o)
	case schema.TypeObject, schema.SequenceObject:
		d.Objects = append(d.Objects, o)
		d.addSchema(o.Namespace)
		backup.EachID(nil, o, d.add)
	case schema.ViewObject:
		if id == d.table.RollupID() && d.table.StoresRollup() {
			d.Objects = append(d.Objects, o)
			d.addSchema(o.Namespace)
			backup.EachID(nil, o, d.add)
			return
		}
		outline.View = &schema.View{Columns: outlineColumns(o.View.Columns)}
		d.Objects = append(d.Objects, outline)
	case schema.FunctionObject:
		if d.isDropped[id] && d.needsOnlyRoles(o) {
			d.Objects = append(d.Objects, o)
			d.addSchema(o.Namespace)
			return
		}
		f := o.Function
		outline.Function = &schema.Function{Language: f.Language, Params: f.Params, Result: f.Result, Volatility: f.Volatility, Parallel: f.Parallel}
		d.Objects = append(d.Objects, outline)
		backup.EachID(nil, outline, d.add) // a function is found by the types of its parameters
	default:
	}
}

func (d *definition) needsOnlyRoles(o *schema.Object) bool {
	needsMore := false
	o.Needs(func(on schema.Dependency) {
		needed := d.view.ObjectByID(on.ID)
		needsMore = needsMore || on.ID != 0 && (needed == nil || needed.Role == nil)
	})
	return !needsMore
}

// outline returns the name and the columns of another table, with its foreign keys to the dropped one.
func (d *definition) outline(t *schema.Table) *schema.Table {
	outline := &schema.Table{ID: t.ID, Namespace: t.Namespace, Name: t.Name, Owner: t.Owner, Columns: outlineColumns(t.Columns), Time: -1, Partitions: 1}
	if d.table.StoresRollup() && t.Sliced() { // the buckets hold only for the same time column
		outline.Time, outline.TimeUnit, outline.Width = t.Time, t.TimeUnit, t.Width
	}
	for _, k := range t.ForeignKeys {
		if k.Table == d.table.ID {
			outline.ForeignKeys = append(outline.ForeignKeys, k)
		}
	}
	return outline
}

func outlineColumns(columns []schema.Column) (list []schema.Column) {
	for _, c := range columns {
		list = append(list, schema.Column{ID: c.ID, Name: c.Name, Type: c.Type})
	}
	return list
}
