package catalog

import (
	"cmp"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// objectEntry is an object with the revision of its descriptor's last change.
type objectEntry struct {
	object *schema.Object
	modRev int64
}

func objectKey(id schema.ObjectID) string {
	return objectPrefix + strconv.FormatUint(uint64(id), 10)
}

// objectNameKey is the key that a name takes: relations share theirs with tables.
func objectNameKey(o *schema.Object) string {
	if o.Kind.Relation() {
		return nameKey(o.Database, o.Namespace, o.Name)
	}
	return objectNamePrefix + keySegment(o.Database) + strconv.Itoa(int(o.Kind)) + "/" + url.PathEscape(o.Namespace) + "/" + url.PathEscape(o.Name) + o.Overload()
}

// fixed are the objects that exist without a record, until one with their id is
// stored. Nobody changes them.
var fixed = func() []*schema.Object {
	superuser := func() *schema.Role {
		return &schema.Role{
			Superuser: true, Inherit: true, CreateRole: true, CreateDB: true, Login: true, Replication: true, BypassRLS: true, Limit: -1,
		}
	}
	predefined := func(id schema.ObjectID, name string, of ...schema.ObjectID) *schema.Object {
		r := &schema.Role{Inherit: true, Limit: -1}
		for _, role := range of {
			r.Members = append(r.Members, schema.Member{Role: role, Grantor: schema.BootstrapRole})
		}
		return &schema.Object{ID: id, Kind: schema.RoleObject, Name: name, Role: r}
	}
	return append(fixedDatabases(), []*schema.Object{
		predefined(schema.Monitor, "pg_monitor", schema.ReadAllSettings, schema.ReadAllStats, schema.StatScanTables),
		predefined(schema.ReadAllSettings, "pg_read_all_settings"),
		predefined(schema.ReadAllStats, "pg_read_all_stats"),
		predefined(schema.StatScanTables, "pg_stat_scan_tables"),
		predefined(schema.SignalBackend, "pg_signal_backend"),
		predefined(schema.DatabaseOwner, "pg_database_owner"),
		predefined(schema.ReadAllData, "pg_read_all_data"),
		predefined(schema.WriteAllData, "pg_write_all_data"),
		predefined(schema.MaintainAll, "pg_maintain"),
		{ID: schema.FirstDatabase, Kind: schema.DatabaseObject, Name: DefaultDatabase},
		{ID: schema.BootstrapRole, Kind: schema.RoleObject, Name: "postgres", Role: superuser()},
		{ID: schema.FastiRole, Kind: schema.RoleObject, Name: "fasti", Role: superuser()},
		{ID: schema.CatalogNamespace, Kind: schema.NamespaceObject, Name: "pg_catalog", Comment: "system catalog schema"},
		PublicSchema(schema.PublicNamespace, schema.FirstDatabase),
		{ID: schema.FastiNamespace, Kind: schema.NamespaceObject, Name: Fasti, Comment: "tables of the cluster"},
		{ID: schema.TimescaleSchema, Kind: schema.NamespaceObject, Name: Timescale, Comment: "views of TimescaleDB"},
		{ID: schema.InformationSchema, Kind: schema.NamespaceObject, Name: "information_schema"},
	}...)
}()

// Object returns the object of a kind with a name, nil if there is none. namespace
// is "" for kinds that are in none.
func (v *View) Object(kind schema.ObjectKind, namespace, name string) *schema.Object {
	v = v.named()
	if o := v.objectsByName.find(seekObjectName(kind, v.database, namespace, name)); o != nil && v.shows(o) {
		return o
	}
	for _, o := range fixed {
		if o.Kind == kind && o.Name == name && o.Namespace == namespace && v.ObjectByID(o.ID) == o {
			return o
		}
	}
	return nil
}

// Objects returns all objects of a kind in order of namespace and name. The slice
// belongs to the view and must not be changed. The first call after a change of the catalog makes the
// list, so DDL that concerns a few objects should find them with ObjectsNeeding.
func (v *View) Objects(kind schema.ObjectKind) []*schema.Object {
	if v.listedObjects != nil {
		cached, _ := v.listedObjects.Load(kind)
		if list, ok := cached.([]*schema.Object); ok {
			return list
		}
	}
	list := slices.Clip(objectsInOrder(slices.Collect(v.objectsOfKind(kind))))
	if v.listedObjects != nil {
		v.listedObjects.Store(kind, list)
	}
	return list
}

// HasObjects reports whether Objects would return any, without making the list.
func (v *View) HasObjects(kind schema.ObjectKind) bool {
	for range v.objectsOfKind(kind) {
		return true
	}
	return false
}

// objectsOfKind yields the elements of Objects in any order.
func (v *View) objectsOfKind(kind schema.ObjectKind) iter.Seq[*schema.Object] {
	return func(yield func(*schema.Object) bool) {
		for _, o := range fixed {
			if o.Kind == kind && v.ObjectByID(o.ID) == o && !yield(o) {
				return
			}
		}
		for o := range v.objectsByName.from(func(o *schema.Object) int { return cmp.Compare(o.Kind, kind) }) {
			if o.Kind != kind || v.lists(o) && !yield(o) {
				return
			}
		}
	}
}

// ObjectByID returns the object with the id, nil if there is none.
func (v *View) ObjectByID(id schema.ObjectID) *schema.Object {
	if e, ok := v.findObject(id); ok {
		if e.object.Dropped {
			return nil
		}
		return e.object
	}
	for _, o := range fixed {
		if o.ID == id && v.showsFixed(o) {
			return o
		}
	}
	return nil
}

// Relation returns the id of the table, index, view or sequence of a name, 0 if
// there is none: they share their names.
func (v *View) Relation(namespace, name string) schema.ObjectID {
	if t := v.Table(namespace, name); t != nil {
		return schema.ObjectID(t.ID)
	}
	for _, kind := range []schema.ObjectKind{schema.ViewObject, schema.SequenceObject} {
		if o := v.Object(kind, namespace, name); o != nil {
			return o.ID
		}
	}
	if _, x := v.Index(namespace, name); x != nil {
		return schema.ObjectID(x.ID)
	}
	return 0
}

// findObject returns the record of an object that the view shows.
func (v *View) findObject(id schema.ObjectID) (objectEntry, bool) {
	if e, ok := v.objectsByID.lookup(seekObjectID(id)); ok && v.shows(e.object) {
		return e, true
	}
	return objectEntry{}, false
}

func seekObjectID(id schema.ObjectID) func(objectEntry) int {
	return func(e objectEntry) int { return cmp.Compare(e.object.ID, id) }
}

// seekObjectName seeks the objects of a name. Only functions can have several in one database.
func seekObjectName(kind schema.ObjectKind, database schema.ObjectID, namespace, name string) func(*schema.Object) int {
	return func(o *schema.Object) int {
		if o.Kind != kind {
			return cmp.Compare(o.Kind, kind)
		}
		return cmp.Or(
			cmp.Compare(homeDatabase(kind, o.Database, o.Name), homeDatabase(kind, database, name)),
			strings.Compare(o.Namespace, namespace), strings.Compare(o.Name, name))
	}
}

// seekObject defines the order of objectsByName: by kind, database, namespace, name and ID.
func seekObject(sought *schema.Object) func(*schema.Object) int {
	byName := seekObjectName(sought.Kind, sought.Database, sought.Namespace, sought.Name)
	return func(o *schema.Object) int { return cmp.Or(byName(o), cmp.Compare(o.ID, sought.ID)) }
}

// objectsInOrder sorts some objects of one view by kind, namespace and name, and removes the duplicates.
// It reuses the slice.
func objectsInOrder(list []*schema.Object) []*schema.Object {
	slices.SortFunc(list, func(a, b *schema.Object) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return slices.Compact(list)
}

// setObjects gives a new view all its stored objects. It takes over the slice.
func (v *View) setObjects(entries []objectEntry) {
	var byName []*schema.Object
	var refs []reference
	for _, e := range entries {
		if !e.object.Dropped {
			byName, refs = append(byName, e.object), append(refs, objectRefs(e.object)...)
		}
	}
	slices.SortFunc(entries, func(a, b objectEntry) int { return cmp.Compare(a.object.ID, b.object.ID) })
	slices.SortFunc(byName, func(a, b *schema.Object) int { return seekObject(b)(a) })
	slices.Sort(refs)
	v.objectsByID, v.objectsByName, v.objectRefs = newSortedList(entries), newSortedList(byName), newSortedList(refs)
}

// applyObject takes one event of an object into v.
func (v *View) applyObject(e etcd.Event) error {
	id, err := parseID(e.Key, objectPrefix)
	if err != nil {
		return err
	}
	if old, ok := v.findObject(schema.ObjectID(id)); ok {
		v.objectsByID, v.objectsByName = v.objectsByID.without(seekObjectID(old.object.ID)), v.objectsByName.without(seekObject(old.object))
		for _, ref := range objectRefs(old.object) {
			v.objectRefs = v.objectRefs.without(seekValue(ref))
		}
	}
	if e.Deleted {
		return nil
	}
	o, err := decodeObject(e.Key, e.Value)
	if err != nil {
		return err
	}
	v.putObject(objectEntry{o, e.ModRev})
	if !o.Dropped {
		for _, ref := range objectRefs(o) {
			v.objectRefs = v.objectRefs.with(ref, seekValue(ref))
		}
	}
	return nil
}

// putObject adds an object to both lists, or replaces the object that has its ID and its name.
func (v *View) putObject(e objectEntry) {
	v.objectsByID = v.objectsByID.with(e, seekObjectID(e.object.ID))
	if !e.object.Dropped {
		v.objectsByName = v.objectsByName.with(e.object, seekObject(e.object))
	}
}

// decodeObject reads a descriptor and checks that it lies under its own key.
func decodeObject(key string, value []byte) (*schema.Object, error) {
	id, err := parseID(key, objectPrefix)
	if err != nil {
		return nil, err
	}
	o, err := schema.DecodeObject(value)
	if err != nil {
		return nil, fmt.Errorf("catalog: %s: %w", key, err)
	}
	if o.ID != schema.ObjectID(id) {
		return nil, fmt.Errorf("catalog: %s: %w: holds object %d", key, schema.ErrCorrupt, o.ID)
	}
	return o, nil
}
