package session

import (
	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner"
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

// build makes the operators of a plan, or takes those that its last run has left.
func (s *Session) build(p *planner.Prepared, t *txn.Txn, input op.Operator, profile *executor.Profile) (operators, error) {
	partial, cursor := s.nest.partial, s.nest.onDemand
	s.nest.partial, s.nest.onDemand = false, nil // functions that the plan calls must not inherit them
	if o, ok := s.resting[p]; ok && profile == nil && cursor == nil && partial == (o.demand != nil) {
		delete(s.resting, p)
		o.txn.Rebind(t)
		return o, nil
	}
	o := operators{txn: executor.Over(t)}
	env := s.env(o.txn, input)
	env.Profile = profile
	if partial {
		o.demand = new(op.Demand)
		env.Demand = o.demand
	}
	if cursor != nil {
		env.Cursor = cursor
	}
	if p.Routines || s.nest.serial {
		env.Pushdown = nil // its goroutines would use the transaction while a function does
	}
	var err error
	o.root, err = executor.Build(p.Plan, env)
	return o, err
}

func (s *Session) env(t *executor.Bound, input op.Operator) *executor.Env {
	env := &executor.Env{Txn: t, DB: t.Txn, Catalog: definitions{s}, Virtual: s.virtualTables(), Keys: s.foreign.Watch, Triggers: s.triggers, Input: input}
	if source, ok := input.(*copySource); ok && source.load != nil {
		source.load.Bound, env.Txn = t, source.load
	}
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

// reuse keeps the operators of a cursor at its end, which is closed, for the next run of its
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
