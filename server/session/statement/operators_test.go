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
		r, of := &Runner{}, &Plan{Prepared: &planner.Prepared{}, ran: true}
		q := op.NewContext(t.Context(), op.Options{Params: []vector.Datum{vector.StringDatum(strings.Repeat("x", size))}})
		o := operators{root: values.New(nil, nil), txn: executor.Over(nil)}
		r.Finish(&Execution{operators: o, Plan: of, statement: &Statement{LastPlan: of}, Context: q})
		require.Len(t, r.resting, kept, "%d bytes", size)
	}
}
