package schema

import "cmp"

// The IDs of the databases that a new cluster has in addition to FirstDatabase, and of their
// schemas public.
const (
	Template1Database ObjectID = 1
	Template0Database ObjectID = 4
	PostgresDatabase  ObjectID = 9010

	PostgresPublic  ObjectID = 9011
	Template1Public ObjectID = 9012
	Template0Public ObjectID = 9013
)

// DatabaseOptions are the options of a database. The zero value is PostgreSQL's default.
type DatabaseOptions struct {
	// RefusesConnections is the opposite of ALLOW_CONNECTIONS.
	RefusesConnections bool
	IsTemplate         bool
	// MaxSessions is the CONNECTION LIMIT. It applies only if IsLimited is set.
	IsLimited   bool
	MaxSessions int32
}

// ConnectionLimit returns the CONNECTION LIMIT, or -1 if there is none.
func (d DatabaseOptions) ConnectionLimit() int {
	if !d.IsLimited {
		return -1
	}
	return int(d.MaxSessions)
}

// Shared reports whether objects of the kind belong to the cluster instead of a database.
func (k ObjectKind) Shared() bool { return k == RoleObject || k == DatabaseObject }

// StoredDatabase returns the value of a descriptor's field Database for the database with the ID.
// FirstDatabase is stored as 0, because releases with only that database had no such field.
func StoredDatabase(id ObjectID) ObjectID {
	if id == FirstDatabase {
		return 0
	}
	return id
}

// DatabaseID returns the ID of the table's database.
func (t *Table) DatabaseID() ObjectID { return cmp.Or(t.Database, FirstDatabase) }

// DatabaseID returns the ID of the object's database. The kind must not be Shared.
func (o *Object) DatabaseID() ObjectID { return cmp.Or(o.Database, FirstDatabase) }
