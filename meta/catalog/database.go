package catalog

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// The names of the databases that a new cluster has.
const (
	// DefaultDatabase is the database of clients that name none.
	DefaultDatabase  = "fasti"
	PostgresDatabase = "postgres"
	Template0        = "template0"
	Template1        = "template1"
)

// fixedDatabases returns the databases that exist without a record in addition to DefaultDatabase,
// and their schemas.
func fixedDatabases() []*schema.Object {
	const owner = schema.BootstrapRole
	template := func(id schema.ObjectID, name, comment string) *schema.Object {
		return &schema.Object{
			ID: id, Kind: schema.DatabaseObject, Name: name, Comment: comment,
			Options: schema.DatabaseOptions{IsTemplate: true, RefusesConnections: name == Template0},
			ACL: []schema.Grant{
				{Grantor: owner, Privileges: schema.Connect},
				{Grantee: owner, Grantor: owner, Privileges: schema.DatabasePrivileges},
			},
		}
	}
	return []*schema.Object{
		{ID: schema.PostgresDatabase, Kind: schema.DatabaseObject, Name: PostgresDatabase, Comment: "default administrative connection database"},
		template(schema.Template0Database, Template0, "unmodifiable empty database"),
		template(schema.Template1Database, Template1, "default template for new databases"),
		PublicSchema(schema.PostgresPublic, schema.PostgresDatabase),
		PublicSchema(schema.Template0Public, schema.Template0Database),
		PublicSchema(schema.Template1Public, schema.Template1Database),
	}
}

// PublicSchema returns the schema public that a database begins with.
func PublicSchema(id, database schema.ObjectID) *schema.Object {
	const owner = schema.DatabaseOwner
	return &schema.Object{
		ID: id, Kind: schema.NamespaceObject, Database: schema.StoredDatabase(database), Name: Public, Comment: "standard public schema", Owner: owner,
		ACL: []schema.Grant{{Grantee: owner, Grantor: owner, Privileges: schema.NamespacePrivileges}, {Grantor: owner, Privileges: schema.Usage}},
	}
}

// IsShared reports whether every database shows the object: a role, a database or a virtual schema.
func IsShared(o *schema.Object) bool { return isSharedName(o.Kind, o.Name) }

func isSharedName(kind schema.ObjectKind, name string) bool {
	return kind.Shared() || kind == schema.NamespaceObject && isVirtual(name)
}

// homeDatabase returns the database under which a name is listed, which is 0 for a shared object.
func homeDatabase(kind schema.ObjectKind, database schema.ObjectID, name string) schema.ObjectID {
	if database == 0 || isSharedName(kind, name) {
		return 0
	}
	return database
}

// scopeCache holds the views that View.In has computed. Views with the same descriptors share it.
type scopeCache struct {
	views sync.Map // of *View, by the stored form of the database's ID
	// newest is the view that was stored last. A statement asks for its view several times, and most
	// servers use one database.
	newest atomic.Pointer[View]
}

// In returns the view of one database: its tables and objects, and the objects that all databases
// share. Nothing of another database can be found in it, not even by ID. The ID 0 stands for
// schema.FirstDatabase, so the field Database of a descriptor can be passed.
func (v *View) In(database schema.ObjectID) *View {
	database = schema.StoredDatabase(database)
	if v.all != nil && v.database == database {
		return v
	}
	v = v.All()
	if v.scopes == nil { // the zero view
		return v.restrict(database)
	}
	if newest := v.scopes.newest.Load(); newest != nil && newest.all == v && newest.database == database {
		return newest
	}
	cached, _ := v.scopes.views.Load(database)
	scoped, ok := cached.(*View)
	switch {
	case !ok:
		scoped = v.restrict(database)
	case scoped.all == v:
		return scoped
	default: // only the revision differs
		scoped = new(*scoped)
		scoped.rev, scoped.all = v.rev, v
	}
	v.scopes.views.Store(database, scoped)
	v.scopes.newest.Store(scoped)
	return scoped
}

// All returns the view of all databases. It lists the tables and objects of every database and
// finds them by ID. Its lookups by name search schema.FirstDatabase.
func (v *View) All() *View { return cmp.Or(v.all, v) }

// named returns the view in which v looks up names.
func (v *View) named() *View { return v.In(v.database) }

// DatabaseID returns the ID of the database in which the view looks up names.
func (v *View) DatabaseID() schema.ObjectID { return cmp.Or(v.database, schema.FirstDatabase) }

// Database returns the database in which the view looks up names, or nil if it has been dropped.
func (v *View) Database() *schema.Object { return v.ObjectByID(v.DatabaseID()) }

// DatabaseNamed returns the database with the name, or nil.
func (v *View) DatabaseNamed(name string) *schema.Object {
	return v.Object(schema.DatabaseObject, "", name)
}

// restrict computes the view of one database from the view of all.
func (v *View) restrict(database schema.ObjectID) *View {
	s := new(*v)
	s.all, s.database = v, database
	s.isDropped = !v.hasDatabase(database)
	// The descriptors and the definitions stay shared, and the lookups skip those of other databases.
	s.listed = listTables(v.byName, func(id schema.ObjectID) bool { return !s.isDropped && id == database })
	s.listedObjects = new(sync.Map)
	return s
}

// shows reports whether a stored object can be found by its ID in this view.
func (v *View) shows(o *schema.Object) bool {
	return v.all == nil || !v.isDropped && o.Database == v.database || IsShared(o)
}

// lists is shows without the contents of dropped databases.
func (v *View) lists(o *schema.Object) bool {
	return v.shows(o) && (v.all != nil || IsShared(o) || v.hasDatabase(o.Database))
}

// listTables returns a function that lists the tables of the wanted databases. Few views are ever asked
// for that list, and so it is made at the first call.
func listTables(byName sortedList[*schema.Table], isWanted func(database schema.ObjectID) bool) func() tableLists {
	return sync.OnceValue(func() tableLists {
		all := slices.AppendSeq(make([]*schema.Table, 0, byName.length), byName.all)
		var list []*schema.Table
		for rest := all; len(rest) > 0; {
			database := rest[0].Database
			n := sort.Search(len(rest), func(i int) bool { return rest[i].Database > database })
			if isWanted(database) {
				if n == len(all) {
					return listsOf(slices.Clip(all))
				}
				list = append(list, rest[:n]...)
			}
			rest = rest[n:]
		}
		return listsOf(slices.Clip(list))
	})
}

// filter returns the elements that keep accepts. It returns list itself if that is all of them.
func filter[T any](list []T, keep func(T) bool) []T {
	if !slices.ContainsFunc(list, func(x T) bool { return !keep(x) }) {
		return list
	}
	var kept []T
	for _, x := range list {
		if keep(x) {
			kept = append(kept, x)
		}
	}
	return kept
}

func (v *View) hasDatabase(database schema.ObjectID) bool {
	return v.ObjectByID(cmp.Or(database, schema.FirstDatabase)) != nil
}

// showsFixed reports whether the view shows a fixed object that has no record.
func (v *View) showsFixed(o *schema.Object) bool {
	switch {
	case o.ID == schema.PostgresDatabase:
		// Earlier releases connected the role postgres to DefaultDatabase when it named the database
		// postgres. Stores that they have written do not get an empty database of that name, which
		// would hide the data from such clients.
		return v.hasPostgres || v.All().isUnused()
	case IsShared(o):
		return true
	}
	return (v.all == nil || o.Database == v.database) && v.hasDatabase(o.Database)
}

// isUnused reports whether the catalog has never been changed.
func (v *View) isUnused() bool {
	return v.definitionsKeyRev == 0 && v.byID.length+v.objectsByID.length == 0
}

// list completes a view of all databases whose descriptors have changed. The lists leave out the
// contents of dropped databases, so that no background work starts on them.
func (v *View) list() {
	v.scopes, v.identity, v.listedObjects = &scopeCache{}, new(byte), new(sync.Map)
	exists := map[schema.ObjectID]bool{}
	for _, o := range v.Objects(schema.DatabaseObject) {
		exists[schema.StoredDatabase(o.ID)] = true
	}
	v.listed = listTables(v.byName, func(database schema.ObjectID) bool { return exists[database] })
}

func compareTables(a, b *schema.Table) int {
	return cmp.Or(cmp.Compare(a.Database, b.Database), strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name))
}

// keySegment returns the part of a name's key that identifies its database.
func keySegment(database schema.ObjectID) string {
	if database == 0 {
		return ""
	}
	return "@" + strconv.FormatUint(uint64(database), 10) + "/"
}

// BeginIn starts a change of one database. The Tx shows only that database, and puts the new
// tables and objects into it.
func (c *Catalog) BeginIn(database schema.ObjectID) *Tx {
	t := c.Begin()
	t.isScoped, t.database = true, schema.StoredDatabase(database)
	return t
}

// assignDatabase sets the database of the descriptors that name none.
func (t *Tx) assignDatabase(change *schema.Change) {
	for _, x := range change.Tables {
		x.Database = cmp.Or(x.Database, t.database)
		if old := t.view.TableByID(x.ID); old != nil {
			x.Database = old.Database
		}
	}
	for _, o := range change.Objects {
		if old := t.view.ObjectByID(o.ID); old != nil {
			o.Database = old.Database
		} else if !IsShared(o) {
			o.Database = cmp.Or(o.Database, t.database)
		}
	}
}

// PurgeDatabases removes the descriptors that dropped databases have left behind. Dropping a
// database removes only its own descriptor, because its contents may exceed what one etcd
// transaction can delete. It returns the storages of the removed tables, also after an error. The
// caller removes their rows.
func (c *Catalog) PurgeDatabases(ctx context.Context) (storages []schema.TableID, err error) {
	for {
		if drop, _ := c.View().orphans(); len(drop) == 0 {
			return storages, nil
		}
		var batch []schema.TableID
		_, err := c.alone(ctx, func(v *View) (*schema.Change, error) {
			var drop []schema.ObjectID
			if drop, batch = v.orphans(); len(drop) == 0 {
				return nil, nil
			}
			return &schema.Change{Drop: drop}, nil
		})
		if err != nil {
			return storages, err
		}
		storages = append(storages, batch...)
	}
}

// orphans returns as many objects and tables of dropped databases as one change can drop, and the
// storages of the tables.
func (v *View) orphans() (drop []schema.ObjectID, storages []schema.TableID) {
	const maxOps = etcd.MaxTxnOps / 2
	ops := 0
	for e := range v.objectsByID.all {
		if o := e.object; ops < maxOps && !o.Dropped && !IsShared(o) && !v.hasDatabase(o.Database) {
			drop, ops = append(drop, o.ID), ops+3 // the descriptor, the name and a sequence's counters
		}
	}
	for t := range v.byName.all {
		if ops < maxOps && !v.hasDatabase(t.Database) {
			drop, storages, ops = append(drop, schema.ObjectID(t.ID)), append(storages, t.Storage()), ops+2+len(t.Indexes)
		}
	}
	return drop, storages
}

// HasDatabase reports whether a database exists, as of a revision or later.
func (c *Catalog) HasDatabase(ctx context.Context, id schema.ObjectID, rev int64) (bool, error) {
	v, err := c.WaitRev(ctx, rev)
	return err == nil && v.In(id).Database() != nil, err
}
