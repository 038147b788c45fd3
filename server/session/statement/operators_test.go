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
	e, p := &Engine{PlanMemory: op.NewAccount(nil, 2*fitting*restingBytes(nil))}, &planner.Prepared{}
	busy, idle := &Runner{Engine: e}, make([]Runner, 100)
	busy.linkParts()
	busy.Plans.rest(p, operators{root: values.New(nil, nil)})
	for i := range idle {
		idle[i].linkParts()
		o, ok := busy.Plans.resting.take(p)
		require.True(t, ok)
		busy.Plans.rest(p, o)
		idle[i].Engine = e
		idle[i].Plans.rest(p, operators{root: values.New(nil, nil)})
	}
	kept := 0
	for i := range idle {
		if _, ok := idle[i].Plans.resting.take(p); ok {
			kept++
		}
	}
	require.Equal(t, fitting-1, kept)
}
