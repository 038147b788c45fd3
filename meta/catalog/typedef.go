package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// TypeDef returns the definition of the named enum, composite type or domain, or of the row type of
// the named table or view. It returns nil if there is none. Definitions are interned: while a type
// does not change, every view has the same pointer for it.
func (v *View) TypeDef(namespace, name string) *types.Def {
	if o := v.Object(schema.TypeObject, namespace, name); o != nil {
		return v.TypeDefByID(o.ID)
	}
	if t := v.Table(namespace, name); t != nil {
		return v.TypeDefByID(schema.ObjectID(t.ID))
	}
	if o := v.Object(schema.ViewObject, namespace, name); o != nil {
		return v.TypeDefByID(o.ID)
	}
	return nil
}

// TypeDefByID returns the definition of the type with the id, or of the row type of the table or
// view with the id. It returns nil if there is none.
func (v *View) TypeDefByID(id schema.ObjectID) *types.Def {
	i, ok := slices.BinarySearchFunc(v.defs, uint32(id), func(d *types.Def, oid uint32) int { return cmp.Compare(d.OID, oid) })
	if !ok {
		return nil
	}
	return v.defs[i]
}

// TypeByOID returns the user-defined type or row type, or the array type over one, that has this
// OID in pg_type.
func (v *View) TypeByOID(oid uint32) (t types.Type, ok bool) {
	if d := v.TypeDefByID(schema.ObjectID(oid)); d != nil {
		return d.Type(), true
	}
	for _, d := range v.defs {
		if t := d.Type(); oid == d.ArrayOID && !t.ID.IsArray() {
			return t.Array(), true
		}
	}
	return types.Type{}, false
}

// LinkType returns t with the definitions that this view has for it. A stored descriptor holds only
// their OIDs, and a type from an older view may have been altered.
func (v *View) LinkType(t types.Type) types.Type { return linkType(t, v.TypeDefByID) }

func linkType(t types.Type, find func(schema.ObjectID) *types.Def) types.Type {
	for _, p := range [...]**types.Def{&t.Def, &t.Domain} {
		if *p != nil {
			*p = cmp.Or(find(schema.ObjectID((*p).OID)), *p)
		}
	}
	return t
}

// definer builds the definitions of a new view. A definition refers to those of its fields or its
// base type, so they are built on demand.
type definer struct {
	view, old *View
	defs      map[schema.ObjectID]*types.Def
}

// define returns the definition for the descriptor with the id, or nil if it defines no type. It
// returns the old view's pointer if the definition is the same.
func (b *definer) define(id schema.ObjectID) *types.Def {
	if d, seen := b.defs[id]; seen {
		return d
	}
	b.defs[id] = nil // DDL refuses a type that contains itself, but a corrupt one must not loop.
	var d *types.Def
	if t := b.view.TableByID(schema.TableID(id)); t != nil {
		d = b.defineRow(id, t.Namespace, t.Name, t.Columns)
	} else if e, ok := b.view.findObject(id); ok && !e.object.Dropped {
		switch o := e.object; {
		case o.View != nil || o.Composite != nil:
			d = b.defineRow(id, o.Namespace, o.Name, o.TypedColumns())
		case o.Kind == schema.TypeObject:
			if d = o.TypeDef(); o.Domain != nil {
				d.Base = linkType(o.Domain.Value.Type, b.define)
			}
		}
	}
	if was := b.old.TypeDefByID(id); d != nil && was != nil && was.Namespace == d.Namespace && was.Name == d.Name &&
		was.Base == d.Base && slices.Equal(was.Labels, d.Labels) && slices.Equal(was.Fields, d.Fields) {
		d = was
	}
	b.defs[id] = d
	return d
}

func (b *definer) defineRow(id schema.ObjectID, namespace, name string, cols []schema.Column) *types.Def {
	d := &types.Def{OID: uint32(id), ArrayOID: id.ArrayOID(), Namespace: namespace, Name: name, Fields: make([]types.Field, len(cols))}
	for i := range cols {
		d.Fields[i] = types.Field{Name: cols[i].Name, Type: linkType(cols[i].Type, b.define)}
	}
	return d
}

// define gives the view its definitions, reusing those of old for types that have not changed.
func (v *View) define(old *View) {
	b := definer{view: v, old: old, defs: make(map[schema.ObjectID]*types.Def, len(old.defs))}
	for _, e := range v.byID {
		b.define(schema.ObjectID(e.table.ID))
	}
	for _, e := range v.objectsByID {
		b.define(e.object.ID)
	}
	maps.DeleteFunc(b.defs, func(_ schema.ObjectID, d *types.Def) bool { return d == nil })
	v.defs = slices.SortedFunc(maps.Values(b.defs), func(a, b *types.Def) int { return cmp.Compare(a.OID, b.OID) })
}

// link gives the view its definitions and puts them into the descriptors, which store only their
// OIDs. Both orders of the tables must be the view's own.
func (v *View) link(old *View) {
	v.define(old)
	v.linkFunctions()
	for i, e := range v.byID {
		if !v.unlinked(e.table.Columns) {
			continue
		}
		t := e.table.Clone()
		v.linkColumns(t.Columns)
		v.byID[i].table = t
		n, _ := v.findTable(t)
		v.byName[n] = t
	}
	for i, e := range v.objectsByID {
		if !v.unlinked(e.object.TypedColumns()) {
			continue
		}
		o := e.object.Clone()
		if v.linkColumns(o.TypedColumns()); o.Domain != nil {
			o.Domain.Value.Type = v.LinkType(o.Domain.Value.Type)
		}
		v.objectsByID[i].object = o
	}
}

// unlinked reports whether a column has another definition than the view's.
func (v *View) unlinked(cols []schema.Column) bool {
	return slices.ContainsFunc(cols, func(c schema.Column) bool { return v.LinkType(c.Type) != c.Type })
}

func (v *View) linkColumns(cols []schema.Column) {
	for i := range cols {
		cols[i].Type = v.LinkType(cols[i].Type)
	}
}
