package statement

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/values"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner"
)

// Operators refer to the parameters of their last run: a session does not keep those of long ones.
func TestLongParametersAreNotKept(t *testing.T) {
	for size, kept := range map[int]int{100: 1, 1 << 20: 0} {
		r, of := &Runner{Engine: &Engine{PlanMemory: op.NewAccount(nil, 1<<20)}}, &Plan{Prepared: &planner.Prepared{}, ran: true}
		r.linkParts()
		q := op.NewContext(t.Context(), op.Options{Params: []vector.Datum{vector.StringDatum(strings.Repeat("x", size))}})
		o := operators{root: values.New(nil, nil), txn: executor.Over(nil)}
		r.Finish(&Execution{operators: o, Plan: of, statement: &Statement{LastPlan: of}, Context: q})
		require.Len(t, r.Plans.resting, kept, "%d bytes", size)
	}
}

// All sessions keep their operators within one budget. Those of idle sessions make room for those of a busy one.
func TestOperatorsShareABudget(t *testing.T) {
	const fitting = 10
	e, p := &Engine{PlanMemory: op.NewAccount(nil, 2*fitting*restingBytes(nil))}, &Plan{Prepared: &planner.Prepared{}}
	busy, idle := &Runner{Engine: e}, make([]Runner, 100)
	busy.linkParts()
	busy.Plans.rest(p, operators{root: values.New(nil, nil)})
	for i := range idle {
		idle[i].linkParts()
		o, ok := busy.Plans.slotOf(p).take()
		require.True(t, ok)
		busy.Plans.rest(p, o)
		idle[i].Engine = e
		idle[i].Plans.rest(p, operators{root: values.New(nil, nil)})
	}
	kept := 0
	for i := range idle {
		if _, ok := idle[i].Plans.slotOf(p).take(); ok {
			kept++
		}
	}
	require.Equal(t, fitting-1, kept)
}

// Sessions take the operators of a common plan that were closed last. A session that ends drops only those it has run last.
func TestSessionsShareOperators(t *testing.T) {
	e, p := &Engine{PlanMemory: op.NewAccount(nil, 1<<20)}, &Plan{Prepared: &planner.Prepared{}}
	p.commonSlot = newRestingSlot(nil)
	sessions, roots := make([]Runner, 3), make([]op.Operator, 3)
	for i := range sessions {
		sessions[i].Engine, roots[i] = e, values.New(nil, nil)
		sessions[i].linkParts()
		sessions[i].Plans.rest(p, operators{root: roots[i]})
	}
	for range 100 {
		o, _ := sessions[0].Plans.slotOf(p).take()
		require.Same(t, roots[2], o.root)
		sessions[0].Plans.rest(p, o)
	}
	require.Equal(t, 3*restingBytes(nil), e.resting.bytes)

	sessions[0].Plans.forgetAllOperators()
	o, _ := sessions[2].Plans.slotOf(p).take()
	require.Same(t, roots[1], o.root)
	_, ok := sessions[2].Plans.slotOf(p).take()
	require.False(t, ok)
}
