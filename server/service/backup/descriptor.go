package backup

import (
	"bytes"
	"fmt"
	"reflect"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// treatment says what a restore does with an object whose name is taken.
type treatment uint8

const (
	// replaced objects are a conflict. With Overwrite, the existing object is dropped.
	replaced treatment = iota
	// shared objects hold no data, and others may depend on the existing one. That one keeps its ID,
	// and takes the definition of the backup only with Overwrite.
	shared
)

// treatmentOf fails for an unknown kind, so that a backup cannot silently leave something out.
func treatmentOf(kind schema.ObjectKind) (treatment, error) {
	switch kind {
	case schema.ViewObject, schema.SequenceObject, schema.TypeObject, schema.FunctionObject, schema.JobObject:
		return replaced, nil
	case schema.NamespaceObject, schema.RoleObject, schema.DatabaseObject, schema.DefaultsObject, schema.PublicationObject:
		return shared, nil
	default:
		return 0, sqlerr.NotSupported("backing up objects of kind %d", uint8(kind))
	}
}

// descriptor is either a table or an object. The other field is nil.
type descriptor struct {
	table  *schema.Table
	object *schema.Object
}

func descriptorsOf(tables []*schema.Table, objects []*schema.Object) (all []descriptor) {
	for _, o := range objects {
		all = append(all, descriptor{object: o})
	}
	for _, t := range tables {
		all = append(all, descriptor{table: t})
	}
	return all
}

func indexByID(list []descriptor) map[schema.ObjectID]descriptor {
	byID := make(map[schema.ObjectID]descriptor, len(list))
	for _, d := range list {
		byID[d.id()] = d
	}
	return byID
}

func lookUp(view *catalog.View, id schema.ObjectID) descriptor {
	return descriptor{view.TableByID(schema.TableID(id)), view.ObjectByID(id)}
}

func (d descriptor) exists() bool { return d.table != nil || d.object != nil }

func (d descriptor) is(kind schema.ObjectKind) bool { return d.object != nil && d.object.Kind == kind }

func (d descriptor) id() schema.ObjectID {
	if d.table != nil {
		return schema.ObjectID(d.table.ID)
	}
	return d.object.ID
}

func (d descriptor) namespace() string {
	if d.table != nil {
		return d.table.Namespace
	}
	return d.object.Namespace
}

func (d descriptor) name() string {
	if d.table != nil {
		return d.table.Name
	}
	return d.object.Name
}

func (d descriptor) foreignKeys() []schema.ForeignKey {
	if d.table == nil {
		return nil
	}
	return d.table.ForeignKeys
}

func (d descriptor) indexes() []schema.Index {
	if d.table == nil {
		return nil
	}
	return d.table.Indexes
}

// record returns the stored encoding of d.
func (d descriptor) record() []byte {
	if d.table != nil {
		return schema.AppendTable(nil, d.table)
	}
	return schema.AppendObject(nil, d.object)
}

func (d descriptor) equal(other descriptor) bool { return bytes.Equal(d.record(), other.record()) }

func (d descriptor) addTo(change *schema.Change) {
	if d.table != nil {
		change.Tables = append(change.Tables, d.table)
	} else {
		change.Objects = append(change.Objects, d.object)
	}
}

// database returns the ID of the database that d is in, or 0 if all databases share d.
func (d descriptor) database() schema.ObjectID {
	switch {
	case d.table != nil:
		return d.table.DatabaseID()
	case catalog.IsShared(d.object):
		return 0
	}
	return d.object.DatabaseID()
}

func (d descriptor) moveTo(database schema.ObjectID) {
	if d.table != nil {
		d.table.Database = schema.StoredDatabase(database)
	} else {
		d.object.Database = schema.StoredDatabase(database)
	}
}

// partOf returns the table or view together with which d is dropped, or 0.
func (d descriptor) partOf() schema.ObjectID {
	switch {
	case d.table != nil:
		return d.table.RollupID()
	case d.object.Sequence != nil:
		return d.object.Sequence.OwnerTable
	}
	return 0
}

// needs calls f with the ID of everything that cannot be dropped while d exists.
func (d descriptor) needs(f func(schema.ObjectID)) {
	each := func(dep schema.Dependency) {
		if dep.ID != 0 {
			f(dep.ID)
		}
	}
	if d.table != nil {
		d.table.Needs(each)
	} else {
		d.object.Needs(each)
	}
}

// String names d for messages.
func (d descriptor) String() string {
	switch {
	case d.table != nil:
		return d.table.Kind() + " " + qualified(d.table.Namespace, d.table.Name)
	case d.object.Kind.Global():
		return fmt.Sprintf("%s %q", d.object.Kind, d.object.Name)
	}
	return d.object.Kind.String() + " " + qualified(d.object.Namespace, d.object.Name)
}

// fullName is String with the database, whose name it finds in view.
func (d descriptor) fullName(view *catalog.View) string {
	if database := view.ObjectByID(d.database()); database != nil {
		return fmt.Sprintf("database %q: %s", database.Name, d)
	}
	return d.String()
}

// walk calls visit with a pointer to each exported value in d, outer values first. It does not enter
// the definitions of types, because a descriptor stores only their OIDs.
func (d descriptor) walk(visit func(pointer any)) {
	walkValue(reflect.ValueOf(d.table), visit)
	walkValue(reflect.ValueOf(d.object), visit)
}

func walkValue(v reflect.Value, visit func(pointer any)) {
	if v.CanAddr() {
		visit(v.Addr().Interface())
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer && !v.IsNil() && v.Type() != reflect.TypeFor[*types.Def]():
		walkValue(v.Elem(), visit)
	case kind == reflect.Array || kind == reflect.Slice:
		for i := range v.Len() {
			walkValue(v.Index(i), visit)
		}
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanInterface() {
				walkValue(field, visit)
			}
		}
	}
}

// eachID calls f with every ID in d but 0, including d's own and those of its indexes.
func (d descriptor) eachID(f func(schema.ObjectID)) {
	d.renumber(func(id schema.ObjectID) schema.ObjectID { f(id); return id })
}

// renumber replaces every ID in d but 0. It writes only the IDs that change, so eachID is safe on
// the catalog's shared descriptors.
func (d descriptor) renumber(newID func(schema.ObjectID) schema.ObjectID) {
	renumberValue(reflect.ValueOf(d.table), newID)
	renumberValue(reflect.ValueOf(d.object), newID)
}

func renumberValue(v reflect.Value, newID func(schema.ObjectID) schema.ObjectID) {
	replace := func(id schema.ObjectID, set func(schema.ObjectID)) {
		if id == 0 {
			return
		}
		if n := newID(id); n != id {
			set(n)
		}
	}
	walkValue(v, func(pointer any) {
		switch p := pointer.(type) {
		case *schema.ObjectID:
			replace(*p, func(n schema.ObjectID) { *p = n })
		case *schema.TableID:
			replace(schema.ObjectID(*p), func(n schema.ObjectID) { *p = schema.TableID(n) })
		case **types.Def:
			if *p != nil {
				replace(schema.ObjectID((*p).OID), func(n schema.ObjectID) { *p = &types.Def{OID: uint32(n)} })
			}
		}
	})
}

// isFixed reports whether an ID means the same built-in object in every cluster.
func isFixed(id schema.ObjectID) bool { return id < schema.ObjectID(catalog.FirstTableID) }
