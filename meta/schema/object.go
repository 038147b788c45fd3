package schema

import (
	"fmt"
	"slices"
)

// ObjectID names anything of the catalog. Tables and all other objects share one
// sequence of ids, which are PostgreSQL's OIDs; those below 16384 are fixed.
type ObjectID uint32

// The ids of what always exists; PostgreSQL gives them the same.
const (
	BootstrapRole     ObjectID = 10
	FastiRole         ObjectID = 9001
	PublicNamespace   ObjectID = 2200
	CatalogNamespace  ObjectID = 11
	InformationSchema ObjectID = 13207
	FastiNamespace    ObjectID = 9000
	TimescaleSchema   ObjectID = 9003
	FirstDatabase     ObjectID = 5
)

// Roles that PostgreSQL has too, with rights that no list says: see planner/privilege.
const (
	Monitor         ObjectID = 3373
	ReadAllSettings ObjectID = 3374
	ReadAllStats    ObjectID = 3375
	StatScanTables  ObjectID = 3377
	SignalBackend   ObjectID = 4200
	DatabaseOwner   ObjectID = 6171
	ReadAllData     ObjectID = 6181
	WriteAllData    ObjectID = 6182
	MaintainAll     ObjectID = 6337
)

// NewID is the smallest placeholder of an object that a Change creates: the
// catalog gives it an id of its own when the change is applied.
const NewID ObjectID = 1 << 31

// ObjectKind says what an Object is. The numbers are stored: append only.
type ObjectKind uint8

const (
	NamespaceObject ObjectKind = iota + 1
	ViewObject
	SequenceObject
	TypeObject
	RoleObject
	DatabaseObject
	// DefaultsObject is a list of default privileges: what objects of a kind get when a
	// role, its owner, makes them, anywhere or in the namespace that it depends on.
	DefaultsObject
	// FunctionObject is a function, a procedure or an aggregate.
	FunctionObject
	// JobObject is a job of add_job. It runs as its owner, and calls the one function that it depends on.
	JobObject
	// PublicationObject is a set of tables whose changes a feed can deliver.
	PublicationObject
	objectKindEnd
)

// String names the kind as PostgreSQL's messages do.
func (k ObjectKind) String() string {
	return [...]string{"object", "schema", "view", "sequence", "type", "role", "database", "default privileges", "function", "job", "publication"}[k]
}

// Global reports whether objects of the kind are in no namespace.
func (k ObjectKind) Global() bool {
	return k == NamespaceObject || k == RoleObject || k == DatabaseObject || k == DefaultsObject || k == JobObject || k == PublicationObject
}

// DefaultsName returns the name of a DefaultsObject: of the role, the namespace, 0 for
// all, and the kind of objects, a letter as in pg_default_acl.
func DefaultsName(role, namespace ObjectID, letter byte) string {
	return fmt.Sprintf("%d/%d/%c", role, namespace, letter)
}

// DefaultsOf returns what a DefaultsObject is about.
func DefaultsOf(o *Object) (role, namespace ObjectID, letter byte) {
	if len(o.Depends) > 0 {
		namespace = o.Depends[0].ID
	}
	return o.Owner, namespace, o.Name[len(o.Name)-1]
}

// Relation reports whether the kind shares its names with tables.
func (k ObjectKind) Relation() bool { return k == ViewObject || k == SequenceObject }

// Object is the descriptor of anything in the catalog but a table: immutable,
// shared by all who hold a catalog view.
type Object struct {
	ID        ObjectID
	Kind      ObjectKind
	Database  ObjectID // 0 for FirstDatabase, and for a Shared kind
	Namespace string   // "" for a Global kind
	Name      string
	// Version grows with every change of the descriptor.
	Version uint32
	// Owner is a role; 0 stands for BootstrapRole.
	Owner   ObjectID
	ACL     []Grant
	Comment string
	// Dropped marks a fixed object that has been dropped: its record hides it.
	Dropped bool
	// Triggers are those of a view, ordered by name.
	Triggers []Trigger
	// Options are those of a database.
	Options DatabaseOptions
	// Depends lists what cannot be dropped while this object exists.
	Depends []Dependency
	// What the kind has beyond: one of these is set, or Labels.
	View        *View
	Sequence    *Sequence
	Role        *Role
	Function    *Function
	Job         *Policy
	Publication *Publication
	// Labels are the labels of an enum type in their order, Numbers what stands for
	// each in stored values: they increase.
	Labels  []string
	Numbers []int32
	// A type that is not an enum has one of these.
	Composite *Composite
	Domain    *Domain
	// Settings of a database are those of ALTER DATABASE … SET and ALTER ROLE … IN
	// DATABASE … SET.
	Settings []Setting
}

// Setting is a parameter with which the sessions of a role begin in a database.
type Setting struct {
	Role ObjectID // 0: all
	Text string   // name=value
}

// Dependency is a table or object, or with Column one column of it.
type Dependency struct {
	ID     ObjectID
	Column ColumnID // 0: the whole
}

// Grant is one entry of an access control list. Privileges and GrantOption are
// sets of Privilege bits.
type Grant struct {
	Grantee     ObjectID // 0: PUBLIC
	Grantor     ObjectID
	Privileges  Privilege
	GrantOption Privilege
}

// View is the body of a view.
type View struct {
	// Text is the query, normalized, every name qualified.
	Text string
	// Columns are the names and types of the columns, which the query gives in
	// this order; of Column the fields ID, Name, Type and Comment count.
	Columns []Column
	// Options are those of WITH (…), as "name=value", in order.
	Options []string
	// Check is "", "local" or "cascaded".
	Check string
	// Refs are the relations that Text names.
	Refs []ViewRef
	// GroupedKeys lists the tables whose primary key the query relies on, because it groups by
	// the key and selects other columns of the table. Views of format 1 do not have it.
	GroupedKeys []TableID
	// Rollup is set if the view is a continuous aggregate.
	Rollup *Rollup
}

// ViewRef says what a table reference in the text of a view stands for.
type ViewRef struct {
	Pos int // byte offset in the text
	ID  ObjectID
	// Namespace is the one that the relation was in when the view was made.
	Namespace string
	// Columns are those that the relation had when the view was made, in their
	// order, under the names of then.
	Columns []ViewColumn
}

// ViewColumn is a column as the text of a view names it; of a view the ID is its
// place from 1.
type ViewColumn struct {
	ID   ColumnID
	Name string
}

// Sequence is the body of a sequence; where it stands is kept apart, see
// meta/catalog.
type Sequence struct {
	// Type is "smallint", "integer" or "bigint".
	Type             string
	Start, Increment int64
	Min, Max         int64
	Cache            int64
	Cycle            bool
	OwnerTable       ObjectID // 0: owned by no column
	OwnerColumn      ColumnID
	Identity         bool   // it belongs to an identity column and goes with it
	Epoch            uint32 // another with each RESTART: a new counter begins
	Restart          int64  // first value of the counter of this epoch
	IsUnlogged       bool   // shown in the catalogs, and without another effect
}

// Role is the body of a role.
type Role struct {
	Superuser, Inherit, CreateRole, CreateDB, Login, Replication, BypassRLS bool
	// Limit is the connection limit, -1 for none.
	Limit int
	// Password is the stored verifier, "" if the role has never had one, or LockedPassword.
	Password string
	// ValidUntil is the text of VALID UNTIL.
	ValidUntil string
	// Members are the roles that this one has been granted to.
	Members []Member
	// Settings are those of ALTER ROLE … SET, as "name=value".
	Settings []string
}

// LockedPassword is the Role.Password that was cleared. Like any text that is no verifier, it matches no password.
const LockedPassword = "!"

// Member is one grant of a role to another.
type Member struct {
	Role, Grantor ObjectID
	Admin         bool
	// DeniesSet says that the member may not use SET ROLE through this grant.
	DeniesSet bool
	// HasOwnInherit says that Inherit replaces the attribute of the member's role; see Role.Inherits.
	HasOwnInherit, Inherit bool
}

// Inherits reports whether r gets the privileges of a role through one of its memberships.
func (r *Role) Inherits(m Member) bool {
	if m.HasOwnInherit {
		return m.Inherit
	}
	return r.Inherit
}

// SetInherits sets that option of a membership of r. It is stored only if it differs from the role's attribute,
// because every release can read the other memberships.
func (r *Role) SetInherits(m *Member, inherits bool) {
	m.HasOwnInherit, m.Inherit = inherits != r.Inherit, inherits && !r.Inherit
}

// Clone returns a copy of o that shares nothing with it.
func (o *Object) Clone() *Object {
	c := *o
	c.ACL, c.Depends = slices.Clone(o.ACL), slices.Clone(o.Depends)
	c.Labels, c.Numbers, c.Settings = slices.Clone(o.Labels), slices.Clone(o.Numbers), slices.Clone(o.Settings)
	c.Composite, c.Domain = o.Composite.clone(), o.Domain.clone()
	if o.View != nil {
		c.Triggers = cloneTriggers(o.Triggers)
		v := *o.View
		v.Columns, v.Options, v.Refs = slices.Clone(v.Columns), slices.Clone(v.Options), slices.Clone(v.Refs)
		v.GroupedKeys = slices.Clone(v.GroupedKeys)
		if v.Rollup != nil {
			v.Rollup = new(*v.Rollup)
		}
		c.View = &v
	}
	if o.Sequence != nil {
		s := *o.Sequence
		c.Sequence = &s
	}
	c.Function = o.Function.clone()
	if p := o.Publication; p != nil {
		c.Publication = &Publication{p.Operations, p.AllTables, p.IsViaRoot, slices.Clone(p.Namespaces)}
	}
	if o.Job != nil {
		c.Job = new(*o.Job)
	}
	if o.Role != nil {
		r := *o.Role
		r.Members, r.Settings = slices.Clone(r.Members), slices.Clone(r.Settings)
		c.Role = &r
	}
	return &c
}

// Validate checks what every reader of the descriptor relies on.
func (o *Object) Validate() error {
	bad := func(format string, args ...any) error {
		return fmt.Errorf("%w: %s %q: %s", ErrInvalid, o.Kind, o.Name, fmt.Sprintf(format, args...))
	}
	switch {
	case o.Kind == 0 || o.Kind >= objectKindEnd:
		return fmt.Errorf("%w: object of kind %d", ErrInvalid, o.Kind)
	case o.ID == 0:
		return bad("no id")
	case o.Name == "":
		return bad("no name")
	case (o.Namespace == "") != o.Kind.Global():
		return bad("in namespace %q", o.Namespace)
	case (o.View != nil) != (o.Kind == ViewObject), (o.Sequence != nil) != (o.Kind == SequenceObject), (o.Role != nil) != (o.Kind == RoleObject),
		(o.Publication != nil) != (o.Kind == PublicationObject):
		return bad("wrong body")
	case (o.Function != nil) != (o.Kind == FunctionObject), (o.Job != nil) != (o.Kind == JobObject), o.Job != nil && (len(o.Depends) != 1 || o.Job.Kind != JobProcedure):
		return bad("wrong body")
	}
	if err := o.validateUserType(); err != nil {
		return bad("%v", err)
	}
	if err := validateTriggers(o.Triggers); err != nil {
		return bad("%v", err)
	}
	if err := o.validateLabels(); err != nil {
		return bad("%v", err)
	}
	return nil
}

func (r *Role) flags() []*bool {
	// Level 16 has stored an eighth flag, which is no longer read. A new flag must not take its place.
	return []*bool{&r.Superuser, &r.Inherit, &r.CreateRole, &r.CreateDB, &r.Login, &r.Replication, &r.BypassRLS}
}
