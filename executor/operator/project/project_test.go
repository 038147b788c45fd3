package project_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/project"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
)

// counter is a session's only sequence.
type counter struct {
	op.Sequences
	last int64
}

func (c *counter) Next(_ context.Context, _ uint32, n int, give func(int, int64)) error {
	for i := range n {
		c.last++
		give(i, c.last)
	}
	return nil
}

func (c *counter) Last() (int64, error) { return c.last, nil }

// Expressions that need their rows one by one must not return them as selections of the whole batch, because
// DISTINCT ON and other operators take time for a batch's length. The test adds up those lengths.
func TestSingleRowsMakeShortBatches(t *testing.T) {
	rows := make([]optest.Row, 1000)
	for i := range rows {
		rows[i] = optest.Row{vector.IntDatum(int64(i)), vector.NullDatum}
	}
	sequence := expr.Const{Value: vector.IntDatum(1), T: types.Of(types.OID)}
	p, err := project.New(&optest.Batches{All: optest.Cut(setTypes, rows)}, setTypes, []expr.Expr{
		column(0),
		expr.Call{Func: "fasti_nextval(oid)", Args: []expr.Expr{sequence}, T: setTypes[0]},
		expr.Call{Func: "fasti_lastval()", T: setTypes[0]},
	})
	require.NoError(t, err)
	require.NoError(t, p.Open(optest.Context(t, op.Options{Session: op.Session{Sequences: &counter{}}})))
	length := 0
	for i := range rows {
		b, err := p.Next()
		require.NoError(t, err)
		require.Equal(t, 1, b.Count())
		at := int(b.Rows().Selection()[0])
		require.Equal(t, []int64{int64(i), int64(i + 1)}, []int64{vector.At(b.Cols[0], at).I, vector.At(b.Cols[2], at).I})
		length += b.Len
	}
	require.NoError(t, p.Close())
	require.Equal(t, len(rows), length)
}
