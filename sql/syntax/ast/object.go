package ast

// CreateSchema is CREATE SCHEMA. Name is "" when AUTHORIZATION gives it.
type CreateSchema struct {
	Pos         int
	Name        string
	Owner       string // of AUTHORIZATION, "" when not said
	IfNotExists bool
	// Elements are the statements inside.
	Elements []Stmt
	Source   string
}

// Drop is DROP of anything but a table.
type Drop struct {
	Pos      int
	Kind     string // "SCHEMA", "VIEW", "SEQUENCE", "TYPE", "ROLE", "MATERIALIZED VIEW", …
	Names    []Name
	IfExists bool
	Cascade  bool
	Force    bool // of a database
	Source   string
}

// Comment is COMMENT ON.
type Comment struct {
	Pos  int
	Kind string // "TABLE", "COLUMN", "CONSTRAINT", "SCHEMA", …
	// Name is the object; of a COLUMN its last part is the column.
	Name       Name
	Constraint string // of CONSTRAINT, where Name is its table, or of DOMAIN
	Text       *string
	Source     string
}

// CreateView is CREATE VIEW.
type CreateView struct {
	Pos       int
	Name      Name
	Replace   bool
	Temp      bool
	Recursive bool
	Cols      []string
	Options   []Option
	Query     Query
	Check     string // "", "LOCAL", "CASCADED"
	Source    string
}

// CreateSequence is CREATE SEQUENCE.
type CreateSequence struct {
	Pos         int
	Name        Name
	IfNotExists bool
	Temp        bool
	Unlogged    bool
	Options     []SequenceOption
	Source      string
}

// SequenceOption is one option of a sequence. Kind is "AS" (Type), "START",
// "RESTART", "INCREMENT", "MINVALUE", "MAXVALUE", "CACHE" (Value; nil for NO … and for
// RESTART alone), "CYCLE", "NO CYCLE", "OWNED BY" (Name; nil parts for NONE), "SEQUENCE
// NAME" (Name).
type SequenceOption struct {
	Pos   int
	Kind  string
	Value *Const
	Type  TypeName
	Name  Name
}

// CreateType is CREATE TYPE … AS ENUM, CREATE TYPE … AS (…) or CREATE DOMAIN.
type CreateType struct {
	Pos    int
	Name   Name
	Labels []string
	// Attributes is not nil for a composite type.
	Attributes []ColumnDef
	// Domain has the base type, the default and the constraints of a domain.
	Domain *ColumnDef
	Source string
}

// Alter is ALTER of a relation, a schema, a type or a database.
type Alter struct {
	Pos      int
	Kind     string // "TABLE", "VIEW", "SEQUENCE", "INDEX", "SCHEMA", …
	Name     Name
	Only     bool
	IfExists bool
	Actions  []AlterAction
	Source   string
}

// AlterAction is one action of ALTER. Kind is
//
//	"ADD COLUMN"       Column, IfExists for IF NOT EXISTS
//	"DROP COLUMN"      Name, IfExists, Cascade
//	"ALTER TYPE"       Name, Type, Collation, Expr of USING
//	"SET DEFAULT"      Name, Expr, Text
//	"SET EXPRESSION"   Name, Expr
//	"DROP DEFAULT", "SET NOT NULL", "DROP NOT NULL", "DROP EXPRESSION", "DROP IDENTITY"  Name, IfExists
//	"ADD IDENTITY"     Name, Always, Sequence
//	"SET IDENTITY"     Name, Sequence, Generated when it says which, and Always
//	"ADD CONSTRAINT"   Constraint
//	"DROP CONSTRAINT"  Name, IfExists, Cascade
//	"VALIDATE CONSTRAINT" Name
//	"RENAME"           To
//	"RENAME COLUMN", "RENAME CONSTRAINT"  Name, To
//	"OWNER", "SET SCHEMA"  To
//	"ENABLE TRIGGER", "DISABLE TRIGGER"  Name; or To "ALL"; or neither for USER
//	"ENABLE REPLICA TRIGGER", "ENABLE ALWAYS TRIGGER"  Name
//	"TUNE COLUMN"      Name, To "STATISTICS", "STORAGE" or "COMPRESSION"; or To "SET" or "RESET" and Options
//	"CLUSTER ON", "REPLICA IDENTITY"  Name of the index, if any
//	"SET ACCESS METHOD" to heap
//	"SET", "RESET"     Options
//	"SET LOGGED", "SET UNLOGGED", "SET WITHOUT OIDS", "SET WITHOUT CLUSTER", "SET TABLESPACE" to pg_default
//	"ENABLE ROW LEVEL SECURITY", "DISABLE ROW LEVEL SECURITY", "FORCE ROW LEVEL SECURITY", "NO FORCE ROW LEVEL SECURITY"
//	"SEQUENCE"         Sequence
//	"ADD VALUE"        Name, IfExists for IF NOT EXISTS; Text "BEFORE" or "AFTER" and To, or neither
//	"RENAME VALUE", "RENAME ATTRIBUTE"  Name, To
//	"ADD ATTRIBUTE", "ALTER ATTRIBUTE"  Name, Column
//	"DROP ATTRIBUTE"   Name, IfExists
//	"SETTING"          Setting, of a database
//	"UNSUPPORTED"      To names it
type AlterAction struct {
	Pos        int
	Kind       string
	Name       string
	To         string
	IfExists   bool
	Cascade    bool
	Column     *ColumnDef
	Constraint *Constraint
	Type       TypeName
	Collation  *Name
	Expr       Expr
	Text       string // source text of Expr
	Options    []Option
	Sequence   []SequenceOption
	Generated  bool
	Always     bool
	Partition  *Partition
	Setting    *SetVar
}

// CreateRole is CREATE ROLE, USER or GROUP; with Alter, ALTER ROLE.
type CreateRole struct {
	Pos         int
	Kind        string // "ROLE", "USER" or "GROUP", as written
	Alter       bool
	IfNotExists bool   // Cockroach's
	Name        string // "" for ALTER ROLE ALL
	Options     []RoleOption
	Source      string
}

// RoleOption is one option of a role. Kind is
//
//	"SUPERUSER", "NOSUPERUSER", … for the other attributes
//	"CONNECTION LIMIT"            Limit
//	"PASSWORD", "VALID UNTIL"     Text, nil for NULL
//	"IN ROLE", "ROLE", "ADMIN"    Roles
//	"ADD USER", "DROP USER"       Roles: members of ALTER GROUP
//	"RENAME"                      Roles[0]
//	"SET"                         Set, of ALTER ROLE … SET and RESET; Database of IN DATABASE
type RoleOption struct {
	Pos      int
	Kind     string
	Text     *string
	Limit    int
	Roles    []string
	Set      *SetVar
	Database string
}

// Grant is GRANT or, with Revoke, REVOKE.
type Grant struct {
	Pos    int
	Revoke bool
	// Privileges are those granted, none for ALL; without Kind they are roles.
	Privileges []PrivilegeItem
	// Cols are the columns of ALL (…).
	Cols []string
	// Kind is "TABLE", "SEQUENCE", "SCHEMA", "DATABASE", "TYPE", …, "TABLES" and
	// "SEQUENCES" for ALL … IN SCHEMA, whose Names are the schemas, or "" for the
	// membership in roles. Of ALTER DEFAULT PRIVILEGES it is "TABLES", "SEQUENCES",
	// "TYPES", "SCHEMAS" or "FUNCTIONS".
	Kind  string
	Names []Name
	// Functions has an entry for each of Names, which is its source text, if those are functions.
	Functions []FunctionRef
	// Grantees are roles: "public" is everybody.
	Grantees []string
	Option   bool // WITH GRANT OPTION; of REVOKE: … OPTION FOR
	// Membership has the options of a role's GRANT, or the one that REVOKE … OPTION FOR turns off.
	Membership MembershipOptions
	GrantedBy  string // "" when not said
	Cascade    bool
	Source     string
}

// MembershipOptions are the options of a membership in a role. Each is nil if it is not named.
type MembershipOptions struct{ Admin, Inherit, Set *bool }

// PrivilegeItem is one privilege with the columns it is for.
type PrivilegeItem struct {
	Pos  int
	Name string // lower case
	Cols []string
}

// DefaultPrivileges is ALTER DEFAULT PRIVILEGES.
type DefaultPrivileges struct {
	Pos     int
	Roles   []string // FOR ROLE; none: the current one
	Schemas []string // IN SCHEMA; none: all
	Grant   Grant
	Source  string
}

// Owned is DROP OWNED BY or, with To, REASSIGN OWNED BY.
type Owned struct {
	Pos     int
	Roles   []string
	To      string
	Cascade bool
	Source  string
}

func (*CreateSchema) stmt()      {}
func (*Drop) stmt()              {}
func (*Comment) stmt()           {}
func (*CreateView) stmt()        {}
func (*CreateSequence) stmt()    {}
func (*CreateType) stmt()        {}
func (*Alter) stmt()             {}
func (*CreateRole) stmt()        {}
func (*Grant) stmt()             {}
func (*DefaultPrivileges) stmt() {}
func (*Owned) stmt()             {}
