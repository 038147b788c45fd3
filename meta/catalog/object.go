package catalog

import (
	"cmp"
	"fmt"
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
	list := v.named().objects()
	i, ok := slices.BinarySearchFunc(list, name, func(o *schema.Object, name string) int {
		return cmp.Or(cmp.Compare(o.Kind, kind), strings.Compare(o.Namespace, namespace), strings.Compare(o.Name, name))
	})
	if ok {
		return list[i]
	}
	return nil
}

// Objects returns all objects of a kind in order of namespace and name. The slice
// belongs to the view and must not be changed.
func (v *View) Objects(kind schema.ObjectKind) []*schema.Object {
	list := v.objects()
	find := func(k schema.ObjectKind) int {
		i, _ := slices.BinarySearchFunc(list, k, func(o *schema.Object, k schema.ObjectKind) int { return cmp.Compare(o.Kind, k) })
		return i
	}
	return list[find(kind):find(kind+1)]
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

// objects returns the objects by kind, namespace and name.
func (v *View) objects() []*schema.Object {
	if v.objectsByName == nil {
		return v.orderObjects() // the zero view
	}
	return v.objectsByName
}

func (v *View) findObject(id schema.ObjectID) (objectEntry, bool) {
	if i, ok := v.placeOfObject(id); ok {
		return v.objectsByID[i], true
	}
	return objectEntry{}, false
}

func (v *View) placeOfObject(id schema.ObjectID) (int, bool) {
	return slices.BinarySearchFunc(v.objectsByID, id, func(e objectEntry, id schema.ObjectID) int {
		return cmp.Compare(e.object.ID, id)
	})
}

// orderObjects returns the stored objects, and the fixed objects that they do not
// hide, by kind, namespace and name.
func (v *View) orderObjects() []*schema.Object {
	entries := v.objectsByID
	list := make([]*schema.Object, 0, len(entries)+6)
	stored := make(map[schema.ObjectID]bool, len(entries))
	for _, e := range entries {
		stored[e.object.ID] = true
		if !e.object.Dropped {
			list = append(list, e.object)
		}
	}
	for _, o := range fixed {
		if !stored[o.ID] && v.showsFixed(o) {
			list = append(list, o)
		}
	}
	slices.SortStableFunc(list, compareObjects)
	return list
}

func compareObjects(a, b *schema.Object) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
}

// maxPatchedObjects is the number of differences from which on sorting all objects is cheaper than a patch.
const maxPatchedObjects = 256

// patchObjects derives objectsByName from that of an earlier view, which spares a sort for each table
// that comes with a sequence. It returns false if it cannot, because other objects than the changed ones
// may have appeared or vanished.
func (v *View) patchObjects(old *View, isListed func(*schema.Object) bool) bool {
	if old.objectsByName == nil || old.isUnused() || v.isUnused() || old.hasPostgres != v.hasPostgres {
		return false
	}
	var removed, added []*schema.Object
	for was, now := old.objectsByID, v.objectsByID; len(was)+len(now) > 0; {
		switch {
		case len(was) > 0 && len(now) > 0 && was[0].object == now[0].object:
			was, now = was[1:], now[1:]
		case len(now) == 0 || len(was) > 0 && was[0].object.ID <= now[0].object.ID:
			removed, was = append(removed, was[0].object), was[1:]
		default:
			added, now = append(added, now[0].object), now[1:]
		}
	}
	changed := slices.Concat(removed, added)
	if len(changed) > maxPatchedObjects || slices.ContainsFunc(changed, func(o *schema.Object) bool { return fixedID(o.ID) || o.Kind == schema.DatabaseObject }) {
		return false
	}
	list := old.objectsByName
	if len(changed) > 0 {
		list = slices.Clone(list)
	}
	for _, o := range removed {
		if i, ok := slices.BinarySearchFunc(list, o, compareObjects); ok {
			list = slices.Delete(list, i, i+1)
		}
	}
	for _, o := range added {
		if i, _ := slices.BinarySearchFunc(list, o, compareObjects); !o.Dropped && isListed(o) {
			list = slices.Insert(list, i, o)
		}
	}
	v.objectsByName = list
	return true
}

// applyObject takes one event of an object into v, whose slices are its own.
func (v *View) applyObject(e etcd.Event) error {
	id, err := parseID(e.Key, objectPrefix)
	if err != nil {
		return err
	}
	i, have := v.placeOfObject(schema.ObjectID(id))
	if e.Deleted {
		if have {
			v.objectsByID = slices.Delete(v.objectsByID, i, i+1)
		}
		return nil
	}
	o, err := decodeObject(e.Key, e.Value)
	if err != nil {
		return err
	}
	if have {
		v.objectsByID[i] = objectEntry{o, e.ModRev}
		return nil
	}
	v.objectsByID = slices.Insert(v.objectsByID, i, objectEntry{o, e.ModRev})
	return nil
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
