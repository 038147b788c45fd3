package chunk_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/chunk"
	"github.com/dejaq/fasti/executor/operator/limit"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
)

var columns = optest.Types(types.Int8)

// groupsOfSeven returns 100 rows, of which the first group is NULL.
func groupsOfSeven(r *rand.Rand) op.Operator {
	rows := make([]optest.Row, 100)
	for i := range rows {
		rows[i] = optest.Row{{I: int64(i / 7), Null: i < 7}}
	}
	return optest.NewSource(r, columns, rows)
}

func plainBody(s *chunk.Source) (op.Operator, error) { return s, nil }

// chunkSizes derives the sizes from the numbers of the rows.
func chunkSizes(t *testing.T, rows []optest.Row) (sizes []int64) {
	for _, row := range rows {
		if row[1].I == 0 {
			sizes = append(sizes, 0)
		}
		require.Equal(t, sizes[len(sizes)-1], row[1].I)
		sizes[len(sizes)-1]++
	}
	return sizes
}

func TestChunks(t *testing.T) {
	optest.Sizes(t, func(t *testing.T, r *rand.Rand, q *op.Context) {
		for _, c := range []struct {
			groups []expr.Expr
			want   []int64
		}{
			{nil, []int64{2, 4, 8, 16, 32, 38}},
			{[]expr.Expr{expr.Column{T: columns[0]}}, []int64{7, 7, 14, 21, 35, 16}},
		} {
			o, err := chunk.New(groupsOfSeven(r), columns, &physical.Chunked{Rows: 2, Groups: c.groups}, plainBody)
			require.NoError(t, err)
			rows, err := optest.Drain(q, o)
			require.NoError(t, err)
			require.Equal(t, c.want, chunkSizes(t, rows))
		}
	})
}

// The rows that a body leaves unread do not pass into the next chunk.
func TestBodyEndsEarly(t *testing.T) {
	optest.Sizes(t, func(t *testing.T, r *rand.Rand, q *op.Context) {
		o, err := chunk.New(groupsOfSeven(r), columns, &physical.Chunked{Rows: 14}, func(s *chunk.Source) (op.Operator, error) {
			return limit.New(s, expr.Const{Value: vector.IntDatum(1), T: columns[0]}, nil), nil
		})
		require.NoError(t, err)
		rows, err := optest.Drain(q, o)
		require.NoError(t, err)
		require.Len(t, rows, 4)
		require.EqualValues(t, (14+28)/7, rows[2][0].I)
	})
}

// failing ends with a division by zero.
type failing struct{ op.Operator }

func (f failing) Next() (*vector.Batch, error) {
	b, err := f.Operator.Next()
	if b == nil && err == nil {
		err = sqlerr.New(sqlerr.DivisionByZero, "division by zero")
	}
	return b, err
}

// A body must see the end of its chunk before the error, because its rows may satisfy a LIMIT.
func TestErrorAfterTheChunk(t *testing.T) {
	optest.Sizes(t, func(t *testing.T, r *rand.Rand, q *op.Context) {
		o, err := chunk.New(failing{groupsOfSeven(r)}, columns, &physical.Chunked{Rows: 1000}, func(s *chunk.Source) (op.Operator, error) {
			return limit.NewCount(s), nil
		})
		require.NoError(t, err)
		require.NoError(t, o.Open(q))
		b, err := o.Next()
		require.NoError(t, err)
		require.EqualValues(t, 100, vector.At(b.Cols[0], 0).I)
		_, err = o.Next()
		require.Equal(t, sqlerr.DivisionByZero, sqlerr.Code(err))
		require.NoError(t, o.Close())
	})
}
