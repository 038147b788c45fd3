package catalog

import (
	"cmp"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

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
	// byName and byID are two orders of the tables of all databases.
	byName sortedList[*schema.Table] // by database, namespace and name
	byID   sortedList[entry]
	// rewritten has the present and former storages whose ID is not that of their table, in order.
	rewritten sortedList[storageRef]
	// objectsByID has the stored objects of all databases, and objectsByName those of them that are not
	// Dropped. Neither has the fixed objects that lack a record.
	objectsByID   sortedList[objectEntry]
	objectsByName sortedList[*schema.Object] // see seekObject
	// refs leads to the tables of all databases, and objectRefs to the other objects.
	refs, objectRefs sortedList[reference]
	// defs are the user-defined types and the row types of all databases, ordered by OID.
	defs sortedList[*types.Def]
	// required has at least the IDs of the definitions that other definitions refer to.
	required sortedList[schema.ObjectID]
	// dangling says that a definition refers to a type that the view does not have.
	dangling bool
	// definitionsKeyRev is the revision of revisionKey's last change, 0 for none.
	definitionsKeyRev int64

	// listed returns the lists of tables, which it computes at its first call. It is nil in the zero view.
	listed func() tableLists
	// listedObjects caches the results of Objects by kind. It is nil in the zero view.
	listedObjects *sync.Map
	// hasPostgres says that postgresKey exists.
	hasPostgres bool
	// A view of one database has its stored ID in database, and the view of all databases in all.
	database schema.ObjectID
	all      *View
	// isDropped is set in the view of a database that does not exist.
	isDropped bool
	scopes    *scopeCache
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

// uncommittedRev is the modRev of a descriptor that a view shows although it is not stored.
const uncommittedRev = math.MaxInt64

// storageRef leads from a storage ID to its table.
type storageRef struct{ storage, table schema.TableID }

// storageRefs returns the entries of View.rewritten for a table.
func storageRefs(t *schema.Table) (refs []storageRef) {
	for s := t; s != nil; s = s.Former {
		if s.Storage() != t.ID {
			refs = append(refs, storageRef{s.Storage(), t.ID})
		}
	}
	return refs
}

// These functions return the comparisons with which a sortedList seeks an element.

func seekID(id schema.TableID) func(entry) int {
	return func(e entry) int { return cmp.Compare(e.table.ID, id) }
}

func seekName(t *schema.Table) func(*schema.Table) int {
	return func(x *schema.Table) int { return compareTables(x, t) }
}

func seekStorage(id schema.TableID) func(storageRef) int {
	return func(r storageRef) int { return cmp.Compare(r.storage, id) }
}

func seekValue[T cmp.Ordered](sought T) func(T) int {
	return func(x T) int { return cmp.Compare(x, sought) }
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

// Table returns the named table, nil if there is none.
func (v *View) Table(namespace, name string) *schema.Table {
	if v = v.named(); v.isDropped {
		return nil
	}
	return v.byName.find(func(t *schema.Table) int {
		return cmp.Or(cmp.Compare(t.Database, v.database), strings.Compare(t.Namespace, namespace), strings.Compare(t.Name, name))
	})
}

// TableByID returns the table with the id, nil if there is none.
func (v *View) TableByID(id schema.TableID) *schema.Table {
	t := v.byID.find(seekID(id)).table
	if t == nil || v.all != nil && (v.isDropped || t.Database != v.database) {
		return nil
	}
	return t
}

// Stored returns the table whose rows are stored under the id, nil if there is none.
func (v *View) Stored(id schema.TableID) *schema.Table {
	if t := v.ownerOf(id); t != nil && t.Storage() == id {
		return t
	}
	return nil
}

// Former returns the table that has a storage as a former one, and the timestamp below which the storage
// has its rows. The table is nil if there is none.
func (v *View) Former(id schema.TableID) (*schema.Table, schema.Timestamp) {
	if t := v.ownerOf(id); t != nil {
		for storage, until := range t.FormerStorages() {
			if storage == id {
				return t, until
			}
		}
	}
	return nil, 0
}

// ownerOf returns the only table that can have a storage as its present or a former one, or nil.
func (v *View) ownerOf(storage schema.TableID) *schema.Table {
	t := v.TableByID(storage)
	if t != nil && t.Storage() == storage {
		return t
	}
	// A kept table may have the first storage of t, whose ID is that of t.
	return cmp.Or(v.TableByID(v.rewritten.find(seekStorage(storage)).table), t)
}

// HasChangedSince reports whether a committed change after a revision has created or altered a table or
// another object.
func (v *View) HasChangedSince(id schema.ObjectID, rev int64) bool {
	o, _ := v.findObject(id)
	changed := max(o.modRev, v.byID.find(seekID(schema.TableID(id))).modRev)
	return changed > rev && changed != uncommittedRev
}

// Stores reports whether the rows of a table are stored under the id.
func (v *View) Stores(id schema.TableID) bool { return v.Stored(id) != nil }

// Tables returns all tables but the kept ones, in order of database, namespace and name. The slice belongs
// to the view and must not be changed.
func (v *View) Tables() []*schema.Table { return v.tableLists().live }

// reset makes the view of all descriptors; see etcd.Feed.
func reset(kvs []etcd.KV, rev int64) (*View, error) {
	v := &View{rev: rev, tablesRev: rev}
	var byID []entry
	var byName []*schema.Table
	var refs []reference
	var rewritten []storageRef
	var objects []objectEntry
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
			objects = append(objects, objectEntry{o, kv.ModRev})
			continue
		}
		t, err := decode(kv.Key, kv.Value)
		if err != nil {
			return nil, err
		}
		byID, byName, refs = append(byID, entry{t, kv.ModRev}), append(byName, t), append(refs, tableRefs(t)...)
		rewritten = append(rewritten, storageRefs(t)...)
	}
	slices.Sort(refs)
	// The keys are in order of their digits, not of their numbers.
	slices.SortFunc(byID, func(a, b entry) int { return cmp.Compare(a.table.ID, b.table.ID) })
	slices.SortFunc(byName, compareTables)
	slices.SortFunc(rewritten, func(a, b storageRef) int { return cmp.Compare(a.storage, b.storage) })
	v.byID, v.byName, v.rewritten = newSortedList(byID), newSortedList(byName), newSortedList(rewritten)
	v.refs = newSortedList(refs)
	v.setObjects(objects)
	v.forgetDroppedPublications()
	v.link(&View{})
	v.list()
	return v, nil
}

// apply makes the view after the events; see etcd.Feed.
func apply(old *View, events []etcd.Event, rev int64) (*View, error) {
	v := new(View)
	*v = *old
	v.rev = rev
	if len(events) == 0 {
		return v, nil
	}
	v.tablesRev = rev
	hasDescriptors, hasPublished := false, false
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
			hasDescriptors = true
			if err := v.applyObject(e); err != nil {
				return nil, err
			}
			continue
		}
		hasDescriptors = true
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
		hasPublished = hasPublished || len(t.Feed.Publications) > 0
	}
	// A concurrent change may also store a table with a publication that is gone.
	if hasDescriptors && (hasPublished || old.HasObjects(schema.PublicationObject)) {
		v.forgetDroppedPublications()
	}
	if hasDescriptors && !v.linkChanged(old, events) {
		v.link(old)
	}
	v.list()
	return v, nil
}

func (v *View) remove(id schema.TableID) {
	old := v.TableByID(id)
	if old == nil {
		return
	}
	// No other table can have taken the name or the storage yet.
	v.byID, v.byName = v.byID.without(seekID(id)), v.byName.without(seekName(old))
	for _, ref := range storageRefs(old) {
		v.rewritten = v.rewritten.without(seekStorage(ref.storage))
	}
	for _, ref := range tableRefs(old) {
		v.refs = v.refs.without(seekValue(ref))
	}
}

func (v *View) insert(e entry) {
	t := e.table
	v.byID, v.byName = v.byID.with(e, seekID(t.ID)), v.byName.with(t, seekName(t))
	for _, ref := range storageRefs(t) {
		v.rewritten = v.rewritten.with(ref, seekStorage(ref.storage))
	}
	for _, ref := range tableRefs(t) {
		v.refs = v.refs.with(ref, seekValue(ref))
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
	for i := range events {
		events[i].ModRev = uncommittedRev
	}
	return apply(v, events, v.rev)
}

// keeps reports whether v has all that its descriptors need, as far as one of the others has it. It
// looks only at the descriptors that have changed since the view base.
func (v *View) keeps(base *View, others ...*View) bool {
	kept := true
	need := func(d schema.Dependency) {
		kept = kept && (v.has(d) || !slices.ContainsFunc(others, func(o *View) bool { return o.has(d) }))
	}
	in := func(database schema.ObjectID, namespace string) {
		holds := func(v *View) bool { return v.In(database).HoldsTables(namespace) }
		kept = kept && (holds(v) || !slices.ContainsFunc(others, holds))
	}
	for t := range v.tablesChangedSince(base) {
		if v.hasDatabase(t.Database) {
			in(t.Database, t.Namespace)
			t.Needs(need)
		}
	}
	for o := range v.objectsChangedSince(base) {
		if o.Dropped || !IsShared(o) && !v.hasDatabase(o.Database) {
			continue
		}
		if !o.Kind.Global() {
			in(o.Database, o.Namespace)
		}
		o.Needs(need)
	}
	return kept
}

// tablesChangedSince yields the tables that were created or changed after the committed view base.
func (v *View) tablesChangedSince(base *View) iter.Seq[*schema.Table] {
	return func(yield func(*schema.Table) bool) {
		for e := range v.byID.all {
			if e.modRev > base.definitionsKeyRev && !yield(e.table) {
				return
			}
		}
	}
}

// objectsChangedSince is tablesChangedSince for the stored objects.
func (v *View) objectsChangedSince(base *View) iter.Seq[*schema.Object] {
	return func(yield func(*schema.Object) bool) {
		for e := range v.objectsByID.all {
			if e.modRev > base.definitionsKeyRev && !yield(e.object) {
				return
			}
		}
	}
}

func (v *View) has(d schema.Dependency) bool {
	if t := v.TableByID(schema.TableID(d.ID)); t != nil {
		return d.Column == 0 || t.ColumnByID(d.Column) >= 0
	}
	return d.ID != 0 && v.ObjectByID(d.ID) != nil
}
