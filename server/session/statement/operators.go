package statement

import (
	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/expr"
)

const (
	// idleMost bounds the operators that a session keeps, each within the limits of op.Reusable.
	idleMost = 64
	// idleText bounds the bytes of strings that the expressions and parameters of kept operators may have
	// used.
	idleText = 64 << 10
	// idlePlan bounds the size of a plan whose operators are kept, unless the plan is charged to the
	// session.
	idlePlan = 256 << 10
)

// operators are those of a plan, with the transaction that they run in.
type operators struct {
	root op.Operator
	txn  *executor.Bound
	// load stands between the operators of INSERT … SELECT and txn. It is nil for other plans.
	load *Load
	// demand is nil if the operators were built for a caller that reads all rows.
	demand *op.Demand
	// scalars is nil until the operators are kept for another run.
	scalars *compute.ScalarCache
}

// build makes the operators of a plan, or takes those that an earlier run has left. isSerial says that
// other statements use the transaction while they are open.
func (r *Runner) build(e *Execution, t *txn.Txn, how *Opening, isSerial bool) (operators, error) {
	p := e.Plan.Prepared
	// Side effects must not happen for rows that the sink may never read.
	mayEndEarly := !p.Writes && (how.Lifetime != WithinRun || how.Limit > 0 || how.IsStreamed)
	isPartial := p.Effect != expr.Pure && mayEndEarly
	if e.statement != nil && e.onDemand == nil {
		if o, ok := r.Plans.slotOf(e.Plan).take(); ok && isPartial == (o.demand != nil) {
			o.txn.Rebind(t)
			return o, nil
		}
	}
	o := operators{txn: executor.Over(t)}
	env := r.Env(o.txn)
	env.Input, env.Profile, env.ChangesSettings, env.MayEndEarly = how.Input, how.Profile, p.ChangesSettings, mayEndEarly
	env.RecallsValues = p.RecallsValues
	if p.DDL {
		env.Catalog = definitions{runner: r, tag: p.Tag}
	}
	if p.WrittenRollups != nil {
		e.statement, env.Txn = nil, rollupTxn{o.txn, r} // the operators are tied to this session
	} else if how.ReplaceTxn != nil {
		env.Txn = how.ReplaceTxn.Replace(o.txn)
	} else if o.load = newQueryLoad(r, e.Plan); o.load != nil {
		env.Txn = o.load.Replace(o.txn)
	}
	if o.load == nil && how.ReplaceTxn == nil && r.needsNoSession(e.Plan) {
		// Another session may run these operators next, so they must not be able to reach this one.
		env.DB, env.Catalog, env.Virtual, env.Keys, env.Triggers = nil, nil, nil, nil, nil
	} else if e.Plan.commonSlot != nil {
		e.statement = nil
	}
	if how.skipsTriggers {
		env.Triggers = nil
	}
	if isPartial {
		o.demand = new(op.Demand)
		env.Demand = o.demand
	}
	if e.onDemand != nil {
		env.Cursor = e.onDemand
	}
	if isSerial {
		env.Pushdown = nil // its goroutines would use the transaction too
	}
	var err error
	o.root, err = executor.Build(p.Plan, env)
	return o, err
}

// Env returns the surroundings of operators that run in t.
func (r *Runner) Env(t *executor.Bound) *executor.Env {
	env := &executor.Env{Txn: t, DB: t.Txn, Catalog: definitions{runner: r}, Virtual: r.virtualTables(), Keys: r.Tx.foreign.Watch, Triggers: r.Tx.triggers}
	env.Tables, env.ForcesBuckets = r.Engine, r.Vars.Values().ForcesBuckets
	env.Archives = func(n *physical.ArchiveScan) op.Operator { return r.Engine.Archives.Scan(n, t.Txn) }
	// A single node does not even look for parts of a plan that could run elsewhere.
	if e := r.Engine; len(e.Cluster.View().Nodes()) > 1 && r.Vars.Values().Off.Use(optimization.Pushdown) {
		env.Pushdown = &fragment.Coordinator{Router: t, Network: e.DB.Network(), Version: e.Version}
	}
	return env
}

// mayKeep reports whether the operators of a run may be kept for the next. They retain some of the
// run's strings, so those must be short. But a function may pass a long variable in a loop, so its
// operators are kept until the client's statement ends.
func (ps *Plans) mayKeep(q *op.Context) bool {
	n := q.Text.Used()
	for i := range q.Params {
		n += int64(len(q.Params[i].S))
	}
	// Only the parameters are long, and the statement runs inside a function.
	if n > idleText && q.Text.Used() <= idleText && ps.runner.Tx.frame.outer != nil {
		ps.restsLongParams = true
		return true
	}
	return n <= idleText
}

// Finish closes an execution that has succeeded, and keeps its operators if they are of use.
func (r *Runner) Finish(e *Execution) {
	// Operators that fetch on demand are tied to this execution.
	o, isUseful := e.operators, e.statement != nil && e.statement.LastPlan == e.Plan && e.onDemand == nil && r.Plans.mayKeep(e.Context)
	e.Close()
	if isUseful {
		// A client names a statement in order to run it again, so its first run counts like a second.
		e.Plan.ran = e.Plan.ran || e.statement.Kind == quota.Prepared
		r.Plans.reuse(e.Plan, o)
	}
}

// reuse keeps the operators of a closed execution for the next run of its
// plan. The first run keeps none, since most plans have no other.
func (ps *Plans) reuse(p *Plan, o operators) {
	switch {
	case !p.ran:
		p.ran = true
		return
	// A large plan keeps its operators only if their memory counts against the session's quota.
	case o.root == nil || !op.CanReuse(o.root), !p.isCharged && p.size() > idlePlan:
		return
	}
	o.txn.Txn = nil
	if o.scalars == nil {
		o.scalars = new(compute.ScalarCache)
	}
	ps.rest(p, o)
}
