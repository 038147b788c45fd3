package path

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// The branch for one value of a parameter repeats only those earlier tests that may hold together with its own.
func TestBranchesOfExclusiveTests(t *testing.T) {
	integer := types.Of(types.Int4)
	equals := func(param int, n int64) predicateSplit {
		args := []expr.Expr{expr.Param{N: param, T: integer}, expr.Const{Value: vector.IntDatum(n), T: integer}}
		return predicateSplit{tests: []expr.Expr{expr.Call{Func: function.Operator("=", types.Int4, types.Int4).ID, Args: args, T: expr.Bool}}}
	}
	var conditions []int
	for _, b := range predicateBranches(&logical.Scan{}, equals(1, 1), equals(1, 2), equals(1, 2), equals(2, 3)) {
		conditions = append(conditions, len(b.filter))
	}
	require.Equal(t, []int{1, 1, 2, 4, 4}, conditions)
}
