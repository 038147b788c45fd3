package session

import (
	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/sql/expr"
)

const (
	// idleMost bounds the operators that a session keeps, each within the limits of op.Reusable.
	idleMost = 32
	// idleText is how many bytes of text their expressions and the parameters may have had.
	idleText = 64 << 10
	// idlePlan bounds the plan behind kept operators, unless the plan is charged to the session.
	idlePlan = 256 << 10
)

// operators are those of a plan, with the transaction that they run in.
type operators struct {
	root op.Operator
	txn  *executor.Bound
	// demand is nil if the operators were built for a caller that reads all rows.
	demand *op.Demand
	// scalars is nil until the operators are kept for another run.
	scalars *compute.ScalarCache
}

// build makes the operators of a plan, or takes those that its last run has left. isSerial says that
// other statements use the transaction while they are open.
func (s *Session) build(e *execution, t *txn.Txn, how *opening, isSerial bool) (operators, error) {
	p := e.plan.Prepared
	// Side effects must not happen for rows that the sink may never read.
	isPartial := p.Effect != expr.Pure && !p.Writes && (how.lifetime != withinRun || how.limit > 0 || how.isStreamed)
	if o, ok := s.resting[p]; ok && e.statement != nil && e.onDemand == nil && isPartial == (o.demand != nil) {
		delete(s.resting, p)
		o.txn.Rebind(t)
		return o, nil
	}
	o := operators{txn: executor.Over(t)}
	env := s.env(o.txn)
	env.Input, env.Profile = how.input, how.profile
	if how.replaceTxn != nil {
		env.Txn = how.replaceTxn.replace(o.txn)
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

func (s *Session) env(t *executor.Bound) *executor.Env {
	env := &executor.Env{Txn: t, DB: t.Txn, Catalog: definitions{s}, Virtual: s.virtualTables(), Keys: s.foreign.Watch, Triggers: s.triggers}
	// A single node does not even look for parts of a plan that could run elsewhere.
	if e := s.engine; s.vars.Values().Pushdown && len(e.Cluster.View().Nodes()) > 1 {
		env.Pushdown = &fragment.Coordinator{Router: t, Network: e.DB.Network(), Version: e.Version}
	}
	return env
}

// little reports whether the operators have met little text in a run: they hold some of it until the next.
func little(q *op.Context) bool {
	n := q.Text.Used()
	for i := range q.Params {
		n += int64(len(q.Params[i].S))
	}
	return n <= idleText
}

// finishExecution closes an execution that has succeeded, and keeps its operators if they are of use.
func (s *Session) finishExecution(e *execution) {
	// Operators that fetch on demand are tied to this execution.
	o, isUseful := e.operators, e.statement != nil && e.statement.plan == e.plan && e.onDemand == nil && little(e.q)
	e.close()
	if isUseful {
		s.reuse(e.plan, o)
	}
}

// reuse keeps the operators of a closed execution for the next run of its
// plan. The first run keeps none, since most plans have no other.
func (s *Session) reuse(p *plan, o operators) {
	switch {
	case !p.ran:
		p.ran = true
		return
	case o.root == nil || !op.CanReuse(o.root), !p.isCharged && p.size() > idlePlan:
		return
	}
	if s.resting == nil {
		s.resting = make(map[*planner.Prepared]operators)
	}
	for old := range s.resting {
		if len(s.resting) < idleMost {
			break
		}
		delete(s.resting, old)
	}
	o.txn.Txn = nil
	if o.scalars == nil {
		o.scalars = new(compute.ScalarCache)
	}
	s.resting[p.Prepared] = o
}
