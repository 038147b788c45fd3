package schema

import (
	"cmp"

	"google.golang.org/protobuf/encoding/protowire"
)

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

// Fields of the records of tables and objects.
const (
	tableDatabase = 90 // varint

	objectDatabase           = 90 // varint
	objectRefusesConnections = 91 // varint, 1
	objectIsTemplate         = 92 // varint, 1
	objectIsLimited          = 93 // varint, 1
	objectMaxSessions        = 94 // zigzag
)

func appendDatabaseFields(b []byte, o *Object) []byte {
	b = appendUint(b, objectDatabase, uint64(o.Database))
	b = appendBool(b, objectRefusesConnections, o.Options.RefusesConnections)
	b = appendBool(b, objectIsTemplate, o.Options.IsTemplate)
	b = appendBool(b, objectIsLimited, o.Options.IsLimited)
	return appendInt(b, objectMaxSessions, int64(o.Options.MaxSessions))
}

func (o *Object) setDatabaseField(num protowire.Number, f field) error {
	switch num {
	case objectDatabase:
		return setUint(&o.Database, f)
	case objectRefusesConnections:
		o.Options.RefusesConnections = f.num != 0
	case objectIsTemplate:
		o.Options.IsTemplate = f.num != 0
	case objectIsLimited:
		o.Options.IsLimited = f.num != 0
	case objectMaxSessions:
		return setInt(&o.Options.MaxSessions, f)
	default: // a field of a later release
	}
	return nil
}
