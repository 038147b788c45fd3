package logical_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// truthTable has a condition's values for the integers 0 to 4 and for NULL: 1 is TRUE, 0 NULL and -1 FALSE.
type truthTable [6]int

func randomCondition(r *rand.Rand, depth int) (e expr.Expr, table truthTable) {
	column := expr.Column{T: types.Of(types.Int4)}
	if depth == 0 {
		if r.IntN(4) == 0 {
			return expr.IsNull{X: column}, truthTable{-1, -1, -1, -1, -1, 1}
		}
		op, n := r.IntN(6), 1+r.IntN(3)
		for x := range 5 {
			if table[x] = -1; []bool{x == n, x != n, x < n, x <= n, x > n, x >= n}[op] {
				table[x] = 1
			}
		}
		id := function.MakeID([]string{"=", "<>", "<", "<=", ">", ">="}[op], []types.ID{types.Int4, types.Int4}, false)
		return expr.Call{Func: id, Args: []expr.Expr{column, expr.Const{Value: vector.IntDatum(int64(n)), T: column.T}}, T: expr.Bool}, table
	}
	a, ofA := randomCondition(r, depth-1)
	b, ofB := randomCondition(r, r.IntN(depth))
	kind := r.IntN(3)
	for x := range table {
		table[x] = []int{-ofA[x], min(ofA[x], ofB[x]), max(ofA[x], ofB[x])}[kind]
	}
	return []expr.Expr{expr.Not{X: a}, expr.And{Args: []expr.Expr{a, b}}, expr.Or{Args: []expr.Expr{a, b}}}[kind], table
}

// Every proof that Refutes finds for random conditions agrees with their truth tables.
func TestRefutesIsSound(t *testing.T) {
	r, proofs := rand.New(rand.NewPCG(1, 2)), 0
	for range 5000 {
		cond, ofCond := randomCondition(r, r.IntN(4))
		constraint, ofConstraint := randomCondition(r, r.IntN(4))
		if !logical.Refutes(cond, constraint) {
			continue
		}
		proofs++
		for x := range ofCond {
			require.False(t, ofCond[x] == 1 && ofConstraint[x] != -1, "%+v and %+v in row %d", cond, constraint, x)
		}
	}
	require.Greater(t, proofs, 300)
}
