package statement

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dejaq/fasti/executor/footprint"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/server/protocol/copyio"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/server/session/udf"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// Plans is the part of a Runner that finds or makes the plan of a statement. It owns the session's
// caches of plans, templates, statement texts and closed operators.
type Plans struct {
	runner *Runner
	// fingerprint stands for the session's settings in the keys of shared plans.
	fingerprint settingsFingerprint
	cache       quota.Cache
	templates   planTemplates
	repeated    repeatedTexts
	// resting has the slots in which the session has left closed operators, at most idleMost.
	resting map[*planner.Prepared]*restingSlot
	// restsLongParams says that some of those refer to long values; see mayKeep.
	restsLongParams bool
	internal        map[string]*Statement // the server's own statements, by text and parameter types
}

// Statement is one parsed statement, prepared by name or part of a query string.
type Statement struct {
	Text string   // the whole query string: positions of errors speak of it
	AST  ast.Stmt // nil for an empty one
	// Text[Start:End] is the source of AST if the client has sent it as a statement. Otherwise End is 0,
	// and Start is where its PREPARE begins or, in a function, the number of the statement within Text.
	Start, End int
	// ParamTypes are the parameter types that the client has declared, with Invalid for one that it has
	// left open. From the first plan on, it has the types of all parameters.
	ParamTypes []types.Type
	LastPlan   *Plan           // of a statement that is planned, else nil
	at         time.Time       // when it was prepared, zero for a part of a query string
	IsSQL      bool            // by PREPARE
	Body       string          // the part of a PREPARE after AS
	literals   *value.Settings // settings of the first plan; see reading
	call       *ddl.Call       // instead of AST: a function call that runs as a statement
	inner      bool            // the server's own: it needs no privileges, and names everything in full
	Described  stats.Statement
	// IsWholeText says that Text has no other statement. Redacted is the text for the log, or "" until that is needed.
	IsWholeText bool
	Redacted    string
	// Variables are those of the function that runs the statement, if HasVariables is set.
	Variables    udf.Variables
	HasVariables bool
	// Kind says how its plans are charged. charged is its part of the session's stateMemory.
	Kind      quota.Kind
	charged   int64
	treeBytes int64 // see TreeSize
	// IsLasting says that the client will probably run the statement often, so its plan is worth sharing.
	IsLasting bool
	// repeated is nil unless the session keeps the text of an unnamed statement.
	repeated *repeatedText
}

// Plan is what the planner made of a statement, and when.
type Plan struct {
	*planner.Prepared
	origin
	key         planKey
	definitions int64 // the DefinitionsRev of the catalog that it was planned over
	ran         bool  // once at least, to its end
	isCharged   bool  // it is in the session's quota.Cache
	// provisional is nil unless the plan may run provisionally. isAnalyzed says whether that is known yet.
	provisional *footprint.Plan
	isAnalyzed  bool
	// query is nil until asQuery needs it.
	query *txn.Query
	// targets is nil until lockTargets needs it.
	targets []target
	// leased is the result of leasedTable, if knowsLeased is set.
	leased      *schema.Table
	knowsLeased bool
	described   []pgwire.Column // see Columns
	// The rest serves statements inside functions.
	examined *udf.Plan     // see Examine
	columns  []types.Field // see ResultFields
}

// origin says what a plan was made for. It belongs to no session.
type origin struct {
	// given are the types of the parameters as the planner got them.
	given []types.Type
	// binding supplies the parameters of a statement inside a function.
	binding *routine.Binding
	// basis is nil for a plan that any change of metadata outdates.
	basis *basis
	// isTimeless says that the plan is known not to contain the time at which it was made.
	isTimeless bool
	bytes      int64 // see Plan.size
	// commonSlot is nil unless all sessions that have the plan may run the same operators.
	commonSlot *restingSlot
}

// Columns describes the plan's rows to a client, or is nil if it gives none. The caller must not change
// the result, because Bind, Describe and Execute of every run share it.
func (p *Plan) Columns() []pgwire.Column {
	if p.described != nil || p.Fields == nil || p.Copy != nil {
		return p.described
	}
	p.described = make([]pgwire.Column, len(p.Fields))
	for i, f := range p.Fields {
		p.described[i] = pgwire.Column{Name: f.Name, Type: f.Type}
	}
	for i, source := range p.Sources {
		p.described[i].Table, p.described[i].Number = source.Relation, source.Column
	}
	return p.described
}

// planStatement plans st unless the plan it has still holds. Statements that are not
// planned get none.
func (ps *Plans) planStatement(st *Statement) (*Plan, error) {
	if st.call != nil {
		return ps.planCall(st.call)
	}
	if !IsPlanned(st.AST) {
		return nil, nil
	}
	if err := ps.runner.Temporary.makeFor(st.AST); err != nil {
		return nil, err
	}
	p, err := ps.planOver(st, ps.runner.Tx.View())
	if err != nil {
		return nil, err
	}
	return ps.planOverFormers(st, p)
}

// planOver is planStatement over a view, for a statement that IsPlanned.
func (ps *Plans) planOver(st *Statement, view *catalog.View) (*Plan, error) {
	r := ps.runner
	key, definitions := ps.planKeyOf(view), view.DefinitionsRev()
	isFirst := st.LastPlan == nil
	if !isFirst && ps.isCurrent(st.LastPlan, key, definitions) {
		return st.LastPlan, nil
	}
	// A text that the session has run before may have left its plan.
	if p := st.repeated.planFor(st.ParamTypes); isFirst && p != nil && ps.isCurrent(p, key, definitions) {
		r.Recorder.CountReusedPlan()
		st.LastPlan, st.ParamTypes, st.literals = p, p.Params, r.ValuesNow()
		return p, nil
	}
	p := &Plan{key: key, definitions: definitions}
	if err := ps.findOrMakePlan(st, view, p); err != nil {
		return nil, err
	}
	prepared := p.Prepared
	if _, ok := st.AST.(*ast.Declare); ok && prepared.DDL {
		return nil, sqlerr.New(sqlerr.SyntaxError, "SELECT ... INTO is not allowed here")
	}
	if _, ok := st.AST.(*ast.Declare); ok && prepared.Calls {
		return nil, sqlerr.NotSupported("a function that changes tables in DECLARE CURSOR")
	}
	// The client has the description of a prepared statement, and would misread other columns.
	if told := st.LastPlan != nil && !st.at.IsZero() && prepared.Copy == nil; told && !slices.EqualFunc(prepared.Fields, st.LastPlan.Fields, sameField) {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "cached plan must not change result type")
	}
	st.LastPlan, st.ParamTypes = p, prepared.Params
	st.chargePlan(r)
	if st.repeated != nil && isFirst && p.isTimeless {
		st.repeated.keep(r, p)
	}
	return p, nil
}

// findOrMakePlan completes p, which has only its key, with a plan that another session has made or else with a new one.
func (ps *Plans) findOrMakePlan(st *Statement, view *catalog.View, p *Plan) error {
	r := ps.runner
	now := r.ValuesNow()
	o := ps.Options(view, st.ParamTypes, st.reading(now))
	if st.inner {
		o.User, o.SessionUser, o.SearchPath = "", "", []string{"pg_catalog"}
	}
	if !isQueryOrWrite(st.AST) {
		return ps.makePlan(st, o, p)
	}
	cluster := ps.clusterBasis()
	cluster.level = o.Level // the view may have changed since the options were made
	key, isShareable := ps.sharedKeyOf(st, p.key)
	isShareable = isShareable && readsAlike(o.Values, now)
	shared, descriptors := &r.Engine.sharedPlans, p.key.catalog.OfDescriptors()
	if isShareable {
		for _, other := range shared.variants(descriptors, key) {
			if other.suits(st) && other.basis.holds(cluster, ps.Estimates()) {
				r.Recorder.CountReusedPlan()
				p.Prepared, p.origin = other.Prepared, other.origin
				return nil
			}
		}
	}
	p.basis = recordBasis(&o, cluster)
	if isShareable && (st.IsLasting || st.Kind != quota.NotCached) {
		// Without a clock, the planner refuses a literal that would put the time into the plan, such as '{today}'.
		timeless := o
		timeless.Values = new(*o.Values)
		timeless.Values.Now = time.Time{}
		p.isTimeless = ps.makePlan(st, timeless, p) == nil
	}
	if !p.isTimeless {
		if err := ps.makePlan(st, o, p); err != nil {
			return err
		}
	}
	// Such a plan depends on more than a basis records, so any change of metadata outdates it.
	if p.DDL || p.Calls || p.AsOf != nil {
		p.basis, p.isTimeless = nil, false
	}
	if p.isTimeless && p.size() <= maxSharedPlan {
		if r.needsNoSession(p) {
			p.commonSlot = newRestingSlot(p.Plan)
		}
		shared.add(descriptors, key, &sharedPlan{p.Prepared, p.origin}, func(old *sharedPlan) bool { return old.suits(st) })
	}
	return nil
}

// makePlan runs the planner, and puts the result into p.
func (ps *Plans) makePlan(st *Statement, o planner.Options, p *Plan) (err error) {
	stmt := st.AST
	if d, ok := stmt.(*ast.Declare); ok {
		stmt = d.Query
	}
	if v := st.Variables; st.HasVariables {
		o.Params, o.Variables = nil, routine.NewBinding(stmt, v.Scope, v.Values, v.Relations)
		defer o.Variables.Done()
	}
	p.given, p.binding = o.Params, o.Variables
	p.Prepared, p.bytes, err = ps.templates.plan(ps.runner, st, stmt, p.key, o)
	return err
}

// readsAlike reports whether a timeless literal means the same under two results of Statement.reading.
func readsAlike(a, b *value.Settings) bool {
	return a.Zone == b.Zone && a.DateOrder == b.DateOrder && a.IntervalStyle == b.IntervalStyle
}

// sameField reports whether two fields look the same to a client. It compares types by OID, because
// their definitions are created again for each plan.
func sameField(a, b physical.Field) bool {
	return a.Name == b.Name && a.Type.OID() == b.Type.OID() && a.Type.Mod == b.Type.Mod
}

// reading returns the settings with which the literals of a prepared statement are parsed. The literals
// keep the meaning that they had when the statement was first planned, except in DDL.
func (st *Statement) reading(now *value.Settings) *value.Settings {
	if st.LastPlan == nil || st.at.IsZero() || st.LastPlan.DDL {
		st.literals = now
		return now
	}
	v, first := *now, st.literals
	v.Zone, v.DateOrder, v.IntervalStyle, v.Now = first.Zone, first.DateOrder, first.IntervalStyle, first.Now
	return &v
}

// Options returns the options for planning over view, with the given types of parameters.
func (ps *Plans) Options(view *catalog.View, given []types.Type, values *value.Settings) planner.Options {
	r := ps.runner
	nodes, temporary := r.Engine.Cluster.View(), r.Temporary.Options()
	if r.Identity.hidesTemporary { // the SET clause of an inlined function would put it back on the path
		temporary = resolve.Temporary{}
	}
	return planner.Options{
		Catalog: tables{r.Engine, view, ps.indexesAt(), r.Vars.Values().IsDump}, SearchPath: r.Identity.SearchPath(), Database: r.database,
		Params: given, Values: values, Rows: r.Engine.rows, Statistics: r.Tx.statisticsOf, View: view,
		User: r.Identity.UserName(), SessionUser: r.Vars.Values().SessionUser, Accounts: accounts{r},
		Temporary:     temporary,
		ForcesBuckets: r.Vars.Values().ForcesBuckets,
		Off:           r.Vars.Values().Off,
		Check:         r.CheckCanceled,
		Setting:       r.Identity.Setting,
		HasShards:     r.Engine.hasShards,
		Evaluate:      r.Engine.evaluateConstant,
		EvaluateNow:   func(x expr.Expr) (vector.Datum, error) { return r.evaluateStable(x) },
		Level:         nodes.Level(), UntilLevelRises: nodes.UntilLevelRises(),
	}
}

// indexesAt returns the timestamp that indexes must not be newer than, 0 for any.
func (ps *Plans) indexesAt() schema.Timestamp {
	switch tx := &ps.runner.Tx; {
	case !tx.behind:
		return 0
	case tx.txn.HasReusedKeys():
		return beforeAllIndexes
	default:
		return tx.txn.Snapshot.FixedTS()
	}
}

// beforeAllIndexes is a result of indexesAt that hides every index, even one that is as old as its table.
const beforeAllIndexes schema.Timestamp = 1

// tables is what the planner sees of the catalog.
type tables struct {
	engine *Engine
	view   *catalog.View
	at     schema.Timestamp // indexes that are newer are not ready; 0: all are
	isDump bool
}

// Table resolves a name. virtual reports that the table is one of the server's system tables or views.
func (t tables) Table(namespace, name string) (table *schema.Table, virtual bool) {
	if table := t.engine.System.Find(t.view, namespace, name, t.isDump); table != nil {
		return table, true
	}
	if namespace == schema.RollupNamespace {
		return nil, false // users reach these tables only through their views
	}
	table = t.view.Table(namespace, name)
	newer := func(x schema.Index) bool {
		return x.State == schema.IndexReady && (x.Since > t.at || t.at == beforeAllIndexes)
	}
	if t.at == 0 || table == nil || !slices.ContainsFunc(table.Indexes, newer) {
		return table, false
	}
	table = table.Clone()
	for i := range table.Indexes {
		if newer(table.Indexes[i]) {
			table.Indexes[i].State = schema.IndexBuilding
		}
	}
	return table, false
}

// TableNamed returns the table that a statement would find under this name, or nil. virtual reports
// that it is one of the server's system tables or views.
func (r *Runner) TableNamed(namespace, name string) (t *schema.Table, virtual bool) {
	return tables{engine: r.Engine, view: r.Tx.View(), isDump: r.Vars.Values().IsDump}.Table(namespace, name)
}

// IsPlanned reports whether a statement goes to the planner.
func IsPlanned(stmt ast.Stmt) bool {
	switch stmt := stmt.(type) {
	case *ast.CreateTable:
		return stmt.Execute == nil
	case ast.Query, *ast.Declare, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.DropTable, *ast.Truncate, *ast.Copy,
		*ast.CreateIndex, *ast.DropIndex, *ast.RenameIndex, *ast.AttachIndex, *ast.Reindex, *ast.Statistics,
		*ast.CreateDatabase, *ast.CreateRole, *ast.Grant, *ast.DefaultPrivileges, *ast.Owned, *ast.RowPolicy,
		*ast.CreateTrigger, *ast.AlterTrigger, *ast.Publication,
		*ast.CreateMaterializedView, *ast.Refresh, *ast.Call,
		*ast.CreateFunction, *ast.CreateAggregate, *ast.DropFunction, *ast.AlterFunction, *ast.CommentFunction,
		*ast.CreateSchema, *ast.CreateView, *ast.CreateSequence, *ast.CreateType, *ast.Alter, *ast.Drop, *ast.Comment:
		return true
	}
	return false
}

// Examine returns what the runtime of functions keeps with p.
func (p *Plan) Examine() *udf.Plan {
	if p.examined == nil {
		p.examined = udf.NewPlan(p.Prepared, p.binding)
	}
	return p.examined
}

// Use makes vars the variables with which st is planned next, and drops a plan for other types.
func (st *Statement) Use(vars udf.Variables) {
	switch tree := st.AST.(type) {
	case ast.Query, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge, *ast.Call, *ast.Declare:
	case *ast.CreateTable:
		if tree.As == nil {
			return
		}
	default:
		return // as in PostgreSQL, other statements see no variables
	}
	st.Variables, st.HasVariables = vars, true
	if st.LastPlan != nil && !st.LastPlan.binding.Fits(vars.Values) {
		st.LastPlan = nil
	}
}

// Args returns the values of the plan's parameters, which come from the variables of a function.
func (p *Plan) Args(v udf.Variables) ([]vector.Datum, error) {
	if p.binding == nil {
		return nil, nil
	}
	return p.binding.AppendArgs(nil, v.Values)
}

// ResultFields returns the columns of a plan's rows, or nil if it returns none.
func (p *Plan) ResultFields() []types.Field {
	if p.columns == nil {
		p.columns = udf.ResultFields(p.Prepared)
	}
	return p.columns
}

// planCall plans a call over the catalog as it is now.
func (ps *Plans) planCall(c *ddl.Call) (*Plan, error) {
	view := ps.runner.Tx.View()
	prepared, err := planner.PlanCall(c, ps.Options(view, nil, ps.runner.ValuesNow()))
	if err != nil {
		return nil, err
	}
	return &Plan{Prepared: prepared, definitions: view.DefinitionsRev()}, nil
}

// PlanCopyFrom returns the plan of a COPY FROM, which cannot restart once the client has sent its rows.
// It therefore locks the table first. That waits for running DDL on the table, and blocks later DDL.
func (ps *Plans) PlanCopyFrom(ctx context.Context, st *Statement) (*Plan, error) {
	r := ps.runner
	r.Tx.ran++
	p, err := ps.ready(ctx, st)
	if err != nil {
		return nil, err
	}
	for {
		err := r.Tx.Txn().LockTable(ctx, p.Copy.Table.Storage(), tablelock.RowExclusive, true)
		if err != nil && !errors.Is(err, txn.ErrTableGone) {
			return nil, r.Translate(err)
		}
		now, err := ps.ready(ctx, st)
		if err != nil || now.definitions == p.definitions {
			return now, err
		}
		p = now
	}
}

// CopyOptions reads the options of a COPY.
func (r *Runner) CopyOptions(st *ast.Copy) (copyio.Options, error) {
	options, err := copyio.ParseOptions(st.Options, st.From, r.Vars.Values().ClientEncoding)
	if err == nil && options.Freeze {
		r.Notice(&sqlerr.Error{Severity: "NOTICE", Code: sqlerr.SuccessfulCompletion, Message: "COPY FREEZE has no effect"})
	}
	return options, err
}
