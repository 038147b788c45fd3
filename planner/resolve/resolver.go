package resolve

import (
	"cmp"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// Catalog is what a statement may name. It is one immutable view.
type Catalog interface {
	// Table returns a table, nil when there is none; virtual for a system table
	// that the server computes.
	Table(namespace, name string) (t *schema.Table, virtual bool)
}

// Archives is a Catalog that knows the archives of tables.
type Archives interface {
	// ArchivedTable returns the time-partitioned table whose archive a folder is, or nil.
	ArchivedTable(folder string) (*schema.Table, error)
}

// Options are the surroundings of a statement.
type Options struct {
	Catalog Catalog
	// SearchPath is the list of namespaces for unqualified names; pg_catalog is
	// searched first when it is not in it. nil: public.
	SearchPath []string
	// Database is the name that may stand before a namespace.
	Database string
	// View is what the catalog stores, for the objects beside tables; nil: nothing.
	View *catalog.View
	// User is the role that the statement runs as, SessionUser the one behind
	// SESSION_USER. Default: the bootstrap role, and User.
	User, SessionUser string
	// Accounts serves CREATE and ALTER ROLE; nil: passwords and settings of roles are
	// not supported.
	Accounts Accounts
	// Temporary is where the session's temporary objects are.
	Temporary Temporary
	// Params are the types given for $1, $2, …; an Invalid or Unknown one is
	// taken from the context.
	Params []types.Type
	// Variables resolves the names of a function that runs the statement. It is nil for a client's.
	Variables *routine.Binding
	// Values are the settings that decide what literals mean. Default:
	// value.Default().
	Values *value.Settings
	// Evaluate computes an immutable expression without columns. It may be nil.
	Evaluate func(expr.Expr) (vector.Datum, error)
	// EvaluateNow also takes stable built-in functions. It is for DDL, whose plans run once. It may be nil.
	EvaluateNow func(expr.Expr) (vector.Datum, error)
	// Setting returns the value of a run-time parameter, if it is set. It may be nil.
	Setting func(name string) (string, bool)
	// Check is asked now and then; its error ends the binding. nil: nothing does.
	Check func() error
	// HasShards reports whether rows may have been written to the storage of a table. It may be nil.
	HasShards func(*schema.Table) bool
	// Level is the cluster's level (see meta/cluster). 0 allows every feature.
	Level uint32
	// UntilLevelRises ends the message that refuses a feature of a higher level; see cluster.View.
	UntilLevelRises string
	// RawLocators makes ctid the whole locator, for a caller that feeds it into a write.
	RawLocators bool
	// Placeholders names the literals that are bound as parameters. It may be nil.
	Placeholders *Placeholders
}

// Resolver looks up the names of one statement and checks the current role's privileges.
// Stored SQL within the statement gets a copy with other fields.
type Resolver struct {
	*Needs
	Options Options
	// ViewOwner is the owner of the view whose text is being bound, and 0 where the current role's
	// privileges count.
	ViewOwner schema.ObjectID
	// Stored is set while stored SQL is being bound.
	Stored *Stored
	// Refreshing is the materialized view that REFRESH may write to, or 0.
	Refreshing schema.TableID
}

// Needs is shared by all Resolvers of a statement.
type Needs struct {
	// Access collects what the statement does with relations. It is checked each time that the
	// statement runs, because a prepared statement may run under another role.
	Access []*privilege.Access
}

// New returns a Resolver for one statement, with the defaults of o filled in.
func New(o Options) *Resolver {
	if o.Values == nil {
		o.Values = value.Default()
	}
	if o.SearchPath == nil {
		o.SearchPath = []string{"public"}
	}
	return &Resolver{Needs: new(Needs), Options: o}
}

// View returns what the catalog stores; empty when the options have none.
func (r *Resolver) View() *catalog.View {
	if r.Options.View == nil {
		return &catalog.View{}
	}
	return r.Options.View
}

// Accounts is what the definition of a role takes from the session.
type Accounts interface {
	// Verifier returns what is stored for a password: never the password itself.
	Verifier(password string) (string, error)
	// Setting checks the setting of ALTER ROLE … SET and returns the parameter's name and
	// value, of a RESET the name.
	Setting(s *ast.SetVar) (name, value string, err error)
}

// RequireLevel refuses a feature until the cluster has reached the feature's level.
func (r *Resolver) RequireLevel(level uint32, feature string) error {
	if have := r.Options.Level; have == 0 || have >= level {
		return nil
	}
	return sqlerr.New(sqlerr.FeatureNotSupported, "%s is not supported %s", feature, r.UntilLevelRises())
}

// UntilLevelRises returns the option of that name, or its default.
func (r *Resolver) UntilLevelRises() string {
	return cmp.Or(r.Options.UntilLevelRises, cluster.UntilUpgraded)
}
