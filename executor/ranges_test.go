package executor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

func TestMissingBoundsPruneOnlyEmptyBranches(t *testing.T) {
	scanFrom := func(param int) physical.Node {
		return &physical.Scan{Filter: []expr.Expr{expr.Call{Func: ">=(int8,int8)", Args: []expr.Expr{expr.Column{}, expr.Param{N: param}}}}}
	}
	// The Apply sets $2 and $3. $1 is NULL too, but a join may give it a value later.
	missing := missingBoundsOf(&physical.Apply{First: 2, Params: []int{0, 1}}, []vector.Datum{vector.NullDatum, vector.IntDatum(7), vector.NullDatum})
	grouped := &physical.Aggregate{Input: &physical.Gather{Input: scanFrom(3)}, Keys: []expr.Expr{expr.Column{}}}
	kept := []physical.Node{scanFrom(1), scanFrom(2), &physical.Aggregate{Input: scanFrom(3)}}
	require.Equal(t, kept, missing.prune(append([]physical.Node{scanFrom(3), grouped}, kept...)))
}
