package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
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
	if t := v.Table(namespace, name); t != nil && t.Kept == nil {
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
	d := v.defs.find(seekOID(id))
	if d == nil || v.all != nil && !v.has(schema.Dependency{ID: id}) { // it belongs to another database
		return nil
	}
	return d
}

func seekOID(id schema.ObjectID) func(*types.Def) int {
	return func(d *types.Def) int { return cmp.Compare(d.OID, uint32(id)) }
}

// TypeByOID returns the user-defined type or row type, or the array type over one, that has this
// OID in pg_type.
func (v *View) TypeByOID(oid uint32) (t types.Type, ok bool) {
	if d := v.TypeDefByID(schema.ObjectID(oid)); d != nil {
		return d.Type(), true
	}
	for d := range v.defs.all {
		if oid == d.ArrayOID && !d.Type().ID.IsArray() && v.TypeDefByID(schema.ObjectID(d.OID)) != nil {
			return d.Type().Array(), true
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
	// changed, unless nil, has the only descriptors whose definitions may differ from the old ones.
	changed map[schema.ObjectID]bool
}

// require is define for a type that another definition refers to.
func (b *definer) require(id schema.ObjectID) *types.Def {
	d := b.define(id)
	b.view.dangling = b.view.dangling || d == nil
	if b.view.required.find(seekValue(id)) != id {
		b.view.required = b.view.required.with(id, seekValue(id))
	}
	return d
}

// define returns the definition for the descriptor with the id, or nil if it defines no type. It
// returns the old view's pointer if the definition is the same.
func (b *definer) define(id schema.ObjectID) *types.Def {
	if b.changed != nil && !b.changed[id] {
		return b.old.TypeDefByID(id)
	}
	if d, seen := b.defs[id]; seen {
		return d
	}
	b.defs[id] = nil // DDL refuses a type that contains itself, but a corrupt one must not loop.
	var d *types.Def
	if t := b.view.TableByID(schema.TableID(id)); t != nil && t.Kept != nil {
		d = b.defineKeptRow(t)
	} else if t != nil {
		d = b.defineRow(id, t.Namespace, t.Name, t.Columns)
	} else if e, ok := b.view.findObject(id); ok && !e.object.Dropped {
		switch o := e.object; {
		case o.View != nil || o.Composite != nil:
			d = b.defineRow(id, o.Namespace, o.Name, o.TypedColumns())
		case o.Kind == schema.TypeObject:
			if d = o.TypeDef(); o.Domain != nil {
				d.Base = linkType(o.Domain.Value.Type, b.require)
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
		d.Fields[i] = types.Field{Name: cols[i].Name, Type: linkType(cols[i].Type, b.require)}
	}
	return d
}

// define gives the view its definitions, reusing those of old for types that have not changed.
func (v *View) define(old *View) {
	v.dangling, v.required = false, sortedList[schema.ObjectID]{}
	b := definer{view: v, old: old, defs: make(map[schema.ObjectID]*types.Def, old.defs.length)}
	for e := range v.byID.all {
		b.define(schema.ObjectID(e.table.ID))
	}
	for e := range v.objectsByID.all {
		b.define(e.object.ID)
	}
	maps.DeleteFunc(b.defs, func(_ schema.ObjectID, d *types.Def) bool { return d == nil })
	v.defs = newSortedList(slices.SortedFunc(maps.Values(b.defs), func(a, b *types.Def) int { return cmp.Compare(a.OID, b.OID) }))
}

// link gives the view its definitions and puts them into the descriptors, which store only their
// OIDs.
func (v *View) link(old *View) {
	v.define(old)
	unlinked := v.byID // linkTable replaces the list
	for e := range unlinked.all {
		v.linkTable(e)
	}
	objects := v.objectsByID
	for e := range objects.all {
		v.linkObject(e)
	}
}

// linkChanged is link for the usual events, which alter no definition that another one refers to. It
// looks only at the changed descriptors and the functions that use their types. For other events it returns
// false, and the caller has to call link.
func (v *View) linkChanged(old *View, events []etcd.Event) bool {
	if old.dangling {
		return false // a new type may be the one that was missing
	}
	b := definer{view: v, old: old, defs: map[schema.ObjectID]*types.Def{}, changed: map[schema.ObjectID]bool{}}
	for _, e := range events {
		// The keys that do not end with an ID hold no descriptor.
		if id, err := parseID(e.Key, e.Key[:strings.LastIndexByte(e.Key, '/')+1]); err == nil {
			b.changed[schema.ObjectID(id)] = true
		}
	}
	ids := slices.Sorted(maps.Keys(b.changed))
	var users []*schema.Object
	for _, id := range ids {
		switch d, was := b.define(id), old.TypeDefByID(id); {
		case d == was:
		case d == nil && !v.isNeeded(id):
			v.defs, v.required = v.defs.without(seekOID(id)), v.required.without(seekValue(id))
		case old.required.find(seekValue(id)) == id:
			return false
		case d == nil:
			v.defs = v.defs.without(seekOID(id))
		default:
			v.defs = v.defs.with(d, seekOID(id))
			// A function has no definition of its own, so required does not have the types that it uses.
			users = slices.AppendSeq(users, v.objectsUnder(uint32(id)))
		}
	}
	for _, o := range users {
		ids = append(ids, o.ID)
	}
	for _, id := range ids {
		if e := v.byID.find(seekID(schema.TableID(id))); e.table != nil {
			v.linkTable(e)
		} else if e, ok := v.findObject(id); ok {
			v.linkObject(e)
		}
	}
	return true
}

// linkTable puts the view's definitions into one of its tables.
func (v *View) linkTable(e entry) {
	if e.table.Kept != nil {
		v.linkKept(e)
		return
	}
	if !v.unlinked(e.table.Columns) {
		return
	}
	e.table = e.table.Clone()
	v.linkColumns(e.table.Columns)
	v.byID, v.byName = v.byID.with(e, seekID(e.table.ID)), v.byName.with(e.table, seekName(e.table))
}

// linkObject is linkTable for another object.
func (v *View) linkObject(e objectEntry) {
	if e.object.Function != nil {
		v.linkFunction(e)
		return
	}
	if !v.unlinked(e.object.TypedColumns()) {
		return
	}
	o := e.object.Clone()
	if v.linkColumns(o.TypedColumns()); o.Domain != nil {
		o.Domain.Value.Type = v.LinkType(o.Domain.Value.Type)
	}
	v.putObject(objectEntry{o, e.modRev})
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
