package planner

import (
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/acl"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/lower"
	"github.com/dejaq/fasti/planner/path"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/rules"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// Catalog is what a statement may name: one immutable view.
type Catalog = resolve.Catalog

// Options are the surroundings of a statement. Catalog is required.
type Options struct {
	Catalog Catalog
	// SearchPath is the list of namespaces for unqualified names. pg_catalog is
	// searched first unless it is in the list. nil: public.
	SearchPath []string
	// Database is the name that may stand before a namespace; "" allows any.
	Database string
	// View is what the catalog stores, for the objects beside tables; nil: nothing.
	View *catalog.View
	// User is the role that the statement runs as, SessionUser the one behind
	// SESSION_USER. Default: the bootstrap role, and User.
	User, SessionUser string
	// Accounts serves CREATE and ALTER ROLE; nil: passwords and settings of roles are
	// not supported.
	Accounts resolve.Accounts
	// Temporary is where the session's temporary objects are.
	Temporary resolve.Temporary
	// Params are the types given for $1, $2, … (the Parse message's OIDs); the
	// zero Type and Unknown ask for the type from the context. May be short.
	Params []types.Type
	// Variables resolves the names of a function that runs the statement. Params must be empty then.
	Variables *routine.Binding
	// Values are the settings by which literals are read: a plan is valid for
	// them only as PostgreSQL's prepared statements are, that is literals stay
	// as they were read. Default: value.Default().
	Values *value.Settings
	// Rows estimates how many rows a table has; nil or ok false: unknown.
	Rows func(*schema.Table) (rows int64, ok bool)
	// Statistics returns what a sample has shown about a table. It must do no I/O. Both the
	// function and its result may be nil.
	Statistics func(*schema.Table) *estimate.Statistics
	// Evaluate computes an immutable expression without columns. It may be nil.
	Evaluate func(expr.Expr) (vector.Datum, error)
	// EvaluateNow also takes stable built-in functions. It is for DDL, whose plans run once. It may be nil.
	EvaluateNow func(expr.Expr) (vector.Datum, error)
	// Setting returns the value of a run-time parameter, if it is set. It may be nil.
	Setting func(name string) (string, bool)
	// Check is asked now and then; its error ends the planning. nil: nothing does.
	Check func() error
	// HasShards reports whether rows may have been written to the storage of a table. It may be nil.
	HasShards func(*schema.Table) bool
	// Level is the cluster's level (see meta/cluster). 0 allows every feature.
	Level uint32
	// UntilLevelRises ends the message that refuses a feature of a higher level; see cluster.View.
	UntilLevelRises string
	// ForcesBuckets plans every sort, window and aggregation as if its input were large, for tests.
	ForcesBuckets bool
	// Off has the optimizations that the plan does without.
	Off optimization.Set
	// RawLocators makes ctid the whole locator, for a caller that feeds it into a write.
	RawLocators bool
	// Placeholders names the literals that are bound as parameters. It may be nil.
	Placeholders *resolve.Placeholders
}

// Prepared is a planned statement. It is immutable and may be executed many
// times as long as the catalog view is the one it was planned with.
type Prepared struct {
	Plan physical.Node
	// Params are the types of $1, $2, …, all known.
	Params []types.Type
	// Fields are the columns that the client gets; nil when the statement
	// returns no rows. For COPY FROM they are the columns of the rows that
	// physical.Input stands for, with their modifiers.
	Fields []physical.Field
	// Sources says where each of the Fields comes from. It is nil if they are all computed.
	Sources []bound.Source
	// Tag is the command tag without row counts: "SELECT", "INSERT", "UPDATE",
	// "DELETE", "COPY", "CREATE TABLE", "DROP TABLE", "TRUNCATE TABLE",
	// "EXPLAIN".
	Tag string
	// Writes reports that the statement changes data or the catalog.
	Writes bool
	// Locks is "SELECT FOR UPDATE" or so if the statement locks rows that it reads.
	Locks string
	// DDL reports that it changes the catalog (TRUNCATE too).
	DDL bool
	// Calls reports that it calls functions that change tables, such as create_hypertable. The
	// session plans each of those calls with PlanCall.
	Calls bool
	// Routines reports that it calls user-defined functions or fires triggers.
	Routines bool
	// WrittenRollups, Deletes and Periods are as in bound.Statement.
	WrittenRollups []schema.ObjectID
	Deletes        map[schema.TableID]bound.Deleting
	Periods        map[int]string
	// HidesRows reports that it reads through policies or a security_barrier view. The counts of its operators
	// then include rows that the role must not know of.
	HidesRows bool
	// Effect is the greatest effect of computing its rows.
	Effect expr.Effect
	// ChangesSettings and ChangesSettingsPerRow are the results of logical.ChangesSettings.
	ChangesSettings, ChangesSettingsPerRow bool
	// RecallsValues reports that it may call currval or lastval.
	RecallsValues bool
	// Procedure is set for a CALL of a user-defined procedure. Plan then returns one row with the
	// input arguments, and Fields are the output parameters.
	Procedure *bound.Procedure
	// Temporary is the temporary object that the statement makes, nil for none.
	Temporary *bound.MadeTemporary
	// Validate lists the foreign keys that stored rows must fulfil when the statement has run.
	Validate []bound.Validation
	// Populate is the schema and name of a new continuous aggregate to refresh after the commit.
	Populate []string
	// Reindex lists the indexes to rebuild after the commit.
	Reindex []bound.Index
	// MissedDueIndexes lists the queues whose due index the plan would use if that index had entries.
	MissedDueIndexes []schema.TableID
	// Copy is set for COPY.
	Copy *bound.Copy
	// Explain is set for EXPLAIN; Plan is then that of the explained statement,
	// to be printed by Explain and not to be run unless Analyze.
	Explain *ast.Explain
	// Access is what the role that runs the statement needs: privilege.Check.
	Access []*privilege.Access
	// RunAs is the role that current_user returns while the statement runs, or 0 for the session's.
	RunAs schema.ObjectID
	// AsOf is the past time at which the statement reads, nil for the present.
	AsOf ast.Expr
	// Notices are sent before the result.
	Notices []*sqlerr.Error
}

// Plan binds and plans stmt: a query, INSERT, UPDATE, DELETE, COPY, CREATE TABLE,
// DROP TABLE, TRUNCATE or EXPLAIN of one of them. Errors are *sqlerr.Error.
func Plan(stmt ast.Stmt, o Options) (*Prepared, error) {
	if e, ok := stmt.(*ast.Explain); ok {
		return planExplain(e, o)
	}
	var asOf ast.Expr
	if s, ok := stmt.(*ast.Select); ok && s.AsOf != nil {
		present := *s
		asOf, present.AsOf = s.AsOf, nil
		stmt = &present
	}
	st, err := bindStatement(stmt, o)
	if err != nil {
		return nil, err
	}
	return prepare(st, asOf, o)
}

// PlanCall plans one call of a function that changes definitions, such as create_hypertable. The
// plan returns the function's result as one row.
func PlanCall(c *ddl.Call, o Options) (*Prepared, error) {
	b := bind.New(surroundings(o))
	st, err := ddl.BindCall(b, c)
	if err == nil {
		err = b.Finish(st)
	}
	if err != nil {
		return nil, err
	}
	return prepare(st, nil, o)
}

// prepare turns a bound statement into a plan.
func prepare(st *bound.Statement, asOf ast.Expr, o Options) (*Prepared, error) {
	p := &Prepared{
		Routines: st.Routines, WrittenRollups: st.WrittenRollups, Deletes: st.Deletes, Periods: st.Periods, Procedure: st.Procedure,
		Calls: st.Calls, AsOf: asOf, RunAs: st.RunAs, Sources: st.Sources, Populate: st.Populate, Reindex: st.Reindex,
		Plan: st.Plan, Params: st.Params, Tag: st.Tag, Writes: st.Writes, Copy: st.Copy, Notices: st.Notices, Access: st.Access,
		DDL: st.Plan != nil && st.Writes, Temporary: st.Temporary, Locks: st.Locks, Validate: st.Validate,
	}
	if st.Rows || st.Copy != nil {
		for _, c := range st.Out {
			p.Fields = append(p.Fields, physical.Field{Name: c.Name, Type: c.T})
		}
		if p.Fields == nil {
			p.Fields = []physical.Field{} // SELECT without columns still gives rows
		}
	}
	if st.Procedure != nil {
		p.Fields = st.Procedure.Outputs
	}
	if st.Root != nil {
		if err := p.optimize(st, o); err != nil {
			return nil, err
		}
	}
	if st.Input != nil {
		*st.Input, p.Plan = p.Plan, st.Plan
	}
	if st.Into != nil {
		st.Into.Input = p.Plan
		p.Plan, p.DDL = st.Into, true
	}
	if err := protectKeptTables(p, o.View); err != nil {
		return nil, err
	}
	return p, nil
}

// Type resolves a type as written, as in PREPARE name (type, …). Errors are
// *sqlerr.Error: 42704 for an unknown type, 0A000 for one that Fasti has not.
func Type(name ast.TypeName, o Options) (types.Type, error) {
	return resolve.New(surroundings(o)).LookupType(name, nil)
}

// AssignmentCast returns the expression that converts $1 for an assignment in a function.
func AssignmentCast(from, to types.Type, o Options) (expr.Expr, error) {
	return bind.New(surroundings(o)).AssignmentCast(expr.Param{N: 1, T: from}, to)
}

// CheckStoredCalls refuses a change of the catalog that alters what a function computes for an index,
// a generated column or a continuous aggregate.
func CheckStoredCalls(before, after Options) error {
	return bind.CheckStoredCalls(surroundings(before), surroundings(after))
}

// bindStatement passes stmt to the package that binds its kind of statement.
func bindStatement(stmt ast.Stmt, o Options) (*bound.Statement, error) {
	b := bind.New(surroundings(o))
	st, ok, err := acl.Bind(b.Resolver, stmt)
	if !ok {
		st, ok, err = ddl.Bind(b, stmt)
	}
	if !ok {
		if st, err = b.Statement(stmt); err == nil {
			err = b.CheckSQLResult(stmt, st)
		}
	}
	if err != nil {
		return nil, err
	}
	return st, b.Finish(st)
}

// surroundings are the options that the binder takes.
func surroundings(o Options) resolve.Options {
	return resolve.Options{
		HasShards: o.HasShards, Level: o.Level, UntilLevelRises: o.UntilLevelRises, RawLocators: o.RawLocators, Placeholders: o.Placeholders,
		Catalog: o.Catalog, SearchPath: o.SearchPath, Database: o.Database, Params: o.Params, Values: o.Values,
		View: o.View, User: o.User, SessionUser: o.SessionUser, Accounts: o.Accounts, Temporary: o.Temporary,
		Check: o.Check, Setting: o.Setting, Evaluate: o.Evaluate, EvaluateNow: o.EvaluateNow, Variables: o.Variables,
	}
}

// optimize sets the plan of a statement with a logical tree.
func (p *Prepared) optimize(st *bound.Statement, o Options) (err error) {
	options := rules.Options{Rows: o.Rows, Statistics: o.Statistics, NextID: st.NextID, Params: len(st.Params), Check: o.Check, Evaluate: o.Evaluate, Off: o.Off}
	options.Partitions = func() rules.Partitions { return bind.NewPartitions(bind.New(surroundings(o))) }
	p.ChangesSettings, p.ChangesSettingsPerRow = logical.ChangesSettings(st.Root)
	options.ChangesSettings, p.RecallsValues = p.ChangesSettings, mayRecallValues(st, o.View)
	if p.HidesRows = logical.HasBarrier(st.Root); p.HidesRows && isChecking() {
		noteOwnCalls(st.Root)
	}
	if p.Plan, err = p.planTree(st.Root, st.Out, options, o); err != nil || !p.HidesRows || !o.Off.Allows(optimization.PrecomputedValues) {
		return err
	}
	if root, values := rules.Precompute(st.Root, &options); values != nil {
		optimization.PrecomputedValues.Count()
		n := &physical.Precompute{Otherwise: p.Plan, First: len(st.Params) + 1, Values: values}
		n.Input, err = p.planTree(root, st.Out, options, o)
		p.Plan = n
	}
	return err
}

// planTree applies the rules to a tree, and chooses its access paths.
func (p *Prepared) planTree(root logical.Node, out []logical.Col, options rules.Options, o Options) (physical.Node, error) {
	need := logical.Set{}
	for _, c := range out {
		need.Add(c.ID)
	}
	root, err := rules.Apply(root, need, options)
	if err != nil {
		return nil, err
	}
	if p.ChangesSettings {
		return p.choosePaths(root, out, options, o)
	}
	var first int
	var values []expr.Expr
	bounded := options.Optional(optimization.WindowBounds, root, func(n logical.Node) logical.Node {
		n, first, values = rules.BoundWindows(n, &options)
		return n
	})
	plan, err := p.choosePaths(bounded, out, options, o)
	if values == nil || err != nil {
		return plan, err
	}
	unbounded, err := p.choosePaths(root, out, options, o)
	return &physical.Precompute{Input: plan, Otherwise: unbounded, First: first, Values: values}, err
}

// choosePaths completes the plan of a tree to which the rules have been applied.
func (p *Prepared) choosePaths(root logical.Node, out []logical.Col, options rules.Options, o Options) (physical.Node, error) {
	if !p.ChangesSettingsPerRow { // a kept table would keep the rows of the first setting
		root = options.Optional(optimization.KeptSmallTables, root, func(n logical.Node) logical.Node { return rules.KeepSmallTables(n, &options) })
	}
	precomputes := p.HidesRows && o.Off.Allows(optimization.PrecomputedValues)
	if precomputes {
		root = rules.PrecomputePerRow(root, &options)
	}
	if precomputes && p.ChangesSettings && !p.ChangesSettingsPerRow {
		root = rules.PrecomputeLate(root, &options)
	}
	if o.Placeholders != nil {
		findDecisive(root, o.Placeholders)
	}
	paths := path.Options{
		Tables: estimate.Source{Rows: o.Rows, Statistics: o.Statistics, Evaluate: o.Evaluate},
		NextID: options.NextID, Params: options.Params,
		ChangesSettings: options.ChangesSettings, Off: o.Off,
	}
	chosen := path.Choose(root, paths)
	p.MissedDueIndexes = path.MissedDueIndexes(root, chosen, paths)
	if isChecking() {
		if err := checkBarriers(chosen, nil); err != nil {
			return nil, err
		}
	}
	chosen = withoutBarriers(chosen)
	p.Effect = logical.EffectOf(chosen)
	plan := lower.Plan(chosen, out)
	isSerial := p.Effect >= expr.Raises || p.Routines || p.ChangesSettings || logical.Volatile(chosen)
	if !isSerial && o.Off.Use(optimization.ParallelSteps) {
		isUpgraded := o.Level == 0 || o.Level >= cluster.LevelAnalytics
		plan = lower.Parallelize(plan, lower.ParallelOptions{
			Tables: paths.Tables, IsTemplate: o.Placeholders != nil && len(o.Placeholders.Uses) > 0, IsForced: o.ForcesBuckets,
			TriesRuns: isUpgraded && o.Off.Allows(optimization.TimeRuns), CountsFirstRows: isUpgraded && o.Off.Allows(optimization.SeriesEnds),
		})
	}
	if o.Off != (optimization.Set{}) || optimization.IsCounting() {
		switchHints(plan, o.Off)
	}
	return plan, nil
}

func planExplain(e *ast.Explain, o Options) (*Prepared, error) {
	p, err := Plan(e.Stmt, o)
	if err != nil {
		return nil, err
	}
	p.Explain, p.Tag, p.DDL = e, "EXPLAIN", p.DDL && e.Analyze
	p.Writes = p.Writes && e.Analyze
	p.Fields, p.Sources = []physical.Field{{Name: "QUERY PLAN", Type: types.Of(types.Text)}}, nil
	return p, nil
}
