package demand

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// Only nodes with effects whose consumer may stop early lose their workers. The test asks about the
// nodes of a few small plans.
func TestAnalyze(t *testing.T) {
	limit := func(in physical.Node) physical.Node { return &physical.Limit{Input: in, Count: expr.Param{N: 1}} }
	pure := &physical.Gather{Input: &physical.Scan{}}
	require.Zero(t, Analyze(limit(pure), new(op.Demand)))

	lock := &physical.Lock{Input: pure}
	a := Analyze(limit(lock), nil)
	require.True(t, a.ForbidsReadAhead(lock))
	require.False(t, a.ForbidsReadAhead(pure))

	a = Analyze(limit(&physical.Sort{Input: lock}), nil)
	require.Nil(t, a.On(lock))

	a = Analyze(&physical.With{ID: 1, Query: lock, Input: &physical.CTEScan{ID: 1}}, nil)
	require.Nil(t, a.On(lock))
	a = Analyze(&physical.With{ID: 1, Query: lock, Input: limit(&physical.CTEScan{ID: 1})}, nil)
	require.NotNil(t, a.On(lock))
}

// Pace follows a demand that changes between calls, and returns every row once.
func TestPace(t *testing.T) {
	var rows []optest.Row
	for i := range int64(10) {
		rows = append(rows, optest.Row{vector.IntDatum(i)})
	}
	var d op.Demand
	p := Pace(optest.NewSource(nil, optest.Types(types.Int8), rows), &d)
	require.NoError(t, p.Open(optest.Context(t, op.Options{})))
	for _, step := range []struct{ wanted, first, count int64 }{{0, 0, 1}, {3, 1, 3}, {100, 4, 6}} {
		d.Set(step.wanted)
		b, err := p.Next()
		require.NoError(t, err)
		require.Equal(t, step.count, int64(b.Count()))
		require.Equal(t, step.first, vector.At(b.Cols[0], 0).I)
	}
	require.NoError(t, p.Close())
}
