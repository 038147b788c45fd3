package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// The namespaces that always exist.
const (
	Public = "public"
	Fasti  = "fasti" // virtual: holds no stored table
	// Timescale is virtual too: what TimescaleDB tells of its tables.
	Timescale = "timescaledb_information"
)

// View is the catalog at one revision of the metadata store. It shows either all databases or one;
// see All and In.
type View struct {
	rev, tablesRev int64
	// Two orders of the same tables; both are replaced, never changed.
	byName []*schema.Table // by database, namespace and name
	byID   []entry
	// The same for objects: objectsByName holds what exists, fixed ones too;
	// objectsByID what is stored.
	objectsByName []*schema.Object // by kind, namespace, name
	objectsByID   []objectEntry
	// indexes is sorted, and covers all databases.
	indexes []indexRef
	// defs are the user-defined types and the row types, ordered by OID.
	defs []*types.Def
	// dangling says that a definition refers to a type that the view does not have.
	dangling bool
	// definitionsKeyRev is the revision of revisionKey's last change, 0 for none.
	definitionsKeyRev int64

	// listed is byName without the tables of dropped databases.
	listed []*schema.Table
	// hasPostgres says that postgresKey exists.
	hasPostgres bool
	// A view of one database has its stored ID in database, and the view of all databases in all.
	database schema.ObjectID
	all      *View
	scopes   *scopeCache
	// identity is an address that only views with the same descriptors share.
	identity *byte
}

// Stamp identifies a state of the catalog without keeping its descriptors in memory. Unlike a
// revision, it also tells apart the uncommitted states of transactions.
type Stamp struct {
	rev      int64
	identity *byte
}

// Stamp returns the stamp of the view. All databases of one state have the same stamp.
func (v *View) Stamp() Stamp { return Stamp{v.rev, v.identity} }

// OfDescriptors returns a stamp that stays equal while only the rest of the metadata changes.
func (s Stamp) OfDescriptors() Stamp { return Stamp{identity: s.identity} }

// entry is a table with the revision of its descriptor's last change.
type entry struct {
	table  *schema.Table
	modRev int64
}

// Rev returns the revision of the metadata store that the view shows.
func (v *View) Rev() int64 { return v.rev }

// TablesRev returns the revision of the last change of anything in the catalog,
// or a later one: what was derived from one view holds for every other with the
// same TablesRev.
func (v *View) TablesRev() int64 { return v.tablesRev }

// DefinitionsRev returns the revision that a schema.Change is made from.
func (v *View) DefinitionsRev() int64 { return v.definitionsKeyRev }

// Namespaces returns the names of all namespaces in order.
func (v *View) Namespaces() []string {
	var names []string
	for _, o := range v.named().Objects(schema.NamespaceObject) {
		names = append(names, o.Name)
	}
	return names
}

// Namespace reports whether a namespace exists and whether it is virtual: its
// relations are made by the server.
func (v *View) Namespace(name string) (virtual, ok bool) {
	virtual = isVirtual(name)
	return virtual, virtual || v.Object(schema.NamespaceObject, "", name) != nil
}

func isVirtual(name string) bool {
	return name == Fasti || name == Timescale || name == "pg_catalog" || name == "information_schema"
}

// HoldsTables reports whether a namespace exists in which tables can be created.
func (v *View) HoldsTables(name string) bool {
	virtual, ok := v.Namespace(name)
	return ok && !virtual
}

// modRev returns what a condition on the table's descriptor compares with: 0
// when there is no such table.
func (v *View) modRev(id schema.TableID) int64 {
	if i, ok := v.findID(id); ok {
		return v.byID[i].modRev
	}
	return 0
}

// Table returns the named table, nil if there is none.
func (v *View) Table(namespace, name string) *schema.Table {
	v = v.named()
	if i, ok := v.findName(namespace, name); ok {
		return v.byName[i]
	}
	return nil
}

// TableByID returns the table with the id, nil if there is none.
func (v *View) TableByID(id schema.TableID) *schema.Table {
	if i, ok := v.findID(id); ok {
		return v.byID[i].table
	}
	return nil
}

// Stored returns the table whose rows are stored under the id, nil if there is none.
func (v *View) Stored(id schema.TableID) *schema.Table {
	if t := v.TableByID(id); t != nil && t.Storage() == id {
		return t
	}
	if i := slices.IndexFunc(v.byName, func(t *schema.Table) bool { return t.Storage() == id }); i >= 0 {
		return v.byName[i]
	}
	return nil
}

// Stores reports whether the rows of a table are stored under the id.
func (v *View) Stores(id schema.TableID) bool { return v.Stored(id) != nil }

// Tables returns all tables in order of database, namespace and name. The slice belongs
// to the view and must not be changed.
func (v *View) Tables() []*schema.Table { return v.listed }

func (v *View) findTable(t *schema.Table) (int, bool) {
	return slices.BinarySearchFunc(v.byName, t, compareTables)
}

// findName searches the view of one database.
func (v *View) findName(namespace, name string) (int, bool) {
	return slices.BinarySearchFunc(v.byName, name, func(t *schema.Table, name string) int {
		return cmp.Or(strings.Compare(t.Namespace, namespace), strings.Compare(t.Name, name))
	})
}

func (v *View) findID(id schema.TableID) (int, bool) {
	return slices.BinarySearchFunc(v.byID, id, func(e entry, id schema.TableID) int {
		return cmp.Compare(e.table.ID, id)
	})
}

// reset makes the view of all descriptors; see etcd.Feed.
func reset(kvs []etcd.KV, rev int64) (*View, error) {
	v := &View{rev: rev, tablesRev: rev}
	for _, kv := range kvs {
		switch {
		case kv.Key == postgresKey:
			v.hasPostgres = true
			continue
		case kv.Key == revisionKey:
			v.definitionsKeyRev = kv.ModRev
			continue
		case strings.HasPrefix(kv.Key, objectPrefix):
			o, err := decodeObject(kv.Key, kv.Value)
			if err != nil {
				return nil, err
			}
			v.objectsByID = append(v.objectsByID, objectEntry{o, kv.ModRev})
			continue
		}
		t, err := decode(kv.Key, kv.Value)
		if err != nil {
			return nil, err
		}
		v.byID = append(v.byID, entry{t, kv.ModRev})
		v.byName = append(v.byName, t)
		v.indexes = append(v.indexes, indexRefs(t)...)
	}
	slices.Sort(v.indexes)
	// The keys are in order of their digits, not of their numbers.
	slices.SortFunc(v.byID, func(a, b entry) int { return cmp.Compare(a.table.ID, b.table.ID) })
	slices.SortFunc(v.byName, compareTables)
	slices.SortFunc(v.objectsByID, func(a, b objectEntry) int { return cmp.Compare(a.object.ID, b.object.ID) })
	v.link(&View{})
	v.list()
	return v, nil
}

// apply makes the view after the events; see etcd.Feed. It copies slices of
// pointers however many tables there are.
func apply(old *View, events []etcd.Event, rev int64) (*View, error) {
	v := new(View)
	*v = *old
	v.rev = rev
	if len(events) == 0 {
		return v, nil
	}
	v.tablesRev = rev
	tables, objects := false, false
	// The old tables go first: in one step a name may pass from one to another.
	for _, e := range events {
		switch {
		case e.Key == postgresKey:
			v.hasPostgres = !e.Deleted
			continue
		case e.Key == revisionKey:
			v.definitionsKeyRev = e.ModRev
			if e.Deleted {
				v.definitionsKeyRev = 0
			}
			continue
		case strings.HasPrefix(e.Key, objectPrefix):
			if !objects {
				v.objectsByID, objects = slices.Clone(old.objectsByID), true
			}
			if err := v.applyObject(e); err != nil {
				return nil, err
			}
			continue
		}
		if !tables {
			v.byName, v.byID, tables = slices.Clone(old.byName), slices.Clone(old.byID), true
			v.indexes = slices.Clone(old.indexes)
		}
		id, err := parseKey(e.Key)
		if err != nil {
			return nil, err
		}
		v.remove(id)
	}
	last := make(map[string]int, len(events))
	for i, e := range events {
		last[e.Key] = i
	}
	for i, e := range events {
		if e.Deleted || last[e.Key] != i || !strings.HasPrefix(e.Key, tablePrefix) {
			continue
		}
		t, err := decode(e.Key, e.Value)
		if err != nil {
			return nil, err
		}
		v.insert(entry{t, e.ModRev})
	}
	if tables || objects {
		if !tables {
			v.byName, v.byID = slices.Clone(old.byName), slices.Clone(old.byID)
		}
		if !objects {
			v.objectsByID = slices.Clone(old.objectsByID)
		}
		if !v.linkChanged(old, events) {
			v.link(old)
		}
	}
	v.list()
	return v, nil
}

func (v *View) remove(id schema.TableID) {
	i, ok := v.findID(id)
	if !ok {
		return
	}
	// No other table can have taken the name yet.
	old := v.byID[i].table
	n, _ := v.findTable(old)
	v.byName = slices.Delete(v.byName, n, n+1)
	v.byID = slices.Delete(v.byID, i, i+1)
	for _, ref := range indexRefs(old) {
		if i, ok := slices.BinarySearch(v.indexes, ref); ok {
			v.indexes = slices.Delete(v.indexes, i, i+1)
		}
	}
}

func (v *View) insert(e entry) {
	i, _ := v.findID(e.table.ID)
	v.byID = slices.Insert(v.byID, i, e)
	i, _ = v.findTable(e.table)
	v.byName = slices.Insert(v.byName, i, e.table)
	for _, ref := range indexRefs(e.table) {
		i, _ = slices.BinarySearch(v.indexes, ref)
		v.indexes = slices.Insert(v.indexes, i, ref)
	}
}

// decode reads a descriptor and checks that it lies under its own key.
func decode(key string, value []byte) (*schema.Table, error) {
	id, err := parseKey(key)
	if err != nil {
		return nil, err
	}
	t, err := schema.DecodeTable(value)
	if err != nil {
		return nil, fmt.Errorf("catalog: %s: %w", key, err)
	}
	if t.ID != id {
		return nil, fmt.Errorf("catalog: %s: %w: holds table %d", key, schema.ErrCorrupt, t.ID)
	}
	return t, nil
}

func parseKey(key string) (schema.TableID, error) {
	id, err := parseID(key, tablePrefix)
	return schema.TableID(id), err
}

func parseID(key, prefix string) (uint32, error) {
	id, err := strconv.ParseUint(strings.TrimPrefix(key, prefix), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("catalog: key %q: %w", key, schema.ErrCorrupt)
	}
	return uint32(id), nil
}

// With returns the view of all databases as it would be after a change whose tables and objects have
// their IDs. It stores nothing, and does not check that the names are free.
func (v *View) With(change *schema.Change) (*View, error) { return v.All().with(change) }

// with returns the view after a change, whose tables and objects have their ids.
func (v *View) with(change *schema.Change) (*View, error) {
	var events []etcd.Event
	if v.isUnused() {
		events = append(events, etcd.Event{Key: postgresKey})
	}
	for _, id := range change.Drop {
		key := objectKey(id)
		if v.TableByID(schema.TableID(id)) != nil {
			key = Key(schema.TableID(id))
		} else if o := v.ObjectByID(id); o != nil && fixedID(id) {
			events = append(events, etcd.Event{Key: key, Value: schema.AppendObject(nil, hidden(o))})
			continue
		}
		events = append(events, etcd.Event{Key: key, Deleted: true})
	}
	for _, t := range change.Tables {
		events = append(events, etcd.Event{Key: Key(t.ID), Value: schema.AppendTable(nil, t)})
	}
	for _, o := range change.Objects {
		events = append(events, etcd.Event{Key: objectKey(o.ID), Value: schema.AppendObject(nil, o)})
	}
	return apply(v, events, v.rev)
}

// keeps reports whether v has all that its descriptors need, as far as old has it.
func (v *View) keeps(old *View) bool {
	kept := true
	need := func(d schema.Dependency) { kept = kept && (v.has(d) || !old.has(d)) }
	in := func(database schema.ObjectID, namespace string) {
		kept = kept && (v.In(database).HoldsTables(namespace) || !old.In(database).HoldsTables(namespace))
	}
	for _, t := range v.listed {
		in(t.Database, t.Namespace)
		t.Needs(need)
	}
	for _, o := range v.objectsByName {
		if !o.Kind.Global() {
			in(o.Database, o.Namespace)
		}
		o.Needs(need)
	}
	return kept
}

func (v *View) has(d schema.Dependency) bool {
	if t := v.TableByID(schema.TableID(d.ID)); t != nil {
		return d.Column == 0 || t.ColumnByID(d.Column) >= 0
	}
	return d.ID != 0 && v.ObjectByID(d.ID) != nil
}
