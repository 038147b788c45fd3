package bucket

import (
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// Concurrent writers fill a store, in memory and in files. Each row must come back once, in the task of its
// bucket, and after the earlier rows of its writer and bucket.
func TestStoreReturnsRowsByBucket(t *testing.T) {
	optest.Sizes(t, func(t *testing.T, _ *rand.Rand, q *op.Context) {
		const writers, each = 3, 2000
		columns := optest.Types(types.Int8, types.Text)
		text := func(id int64) string { return strings.Repeat("x", int(id%400)) }
		s := NewStore(q, columns, 1)
		defer func() { require.NoError(t, s.Close()) }()
		require.NoError(t, q.InParallel(writers, func(_, n int) error {
			var rows []optest.Row
			for id := int64(n * each); len(rows) < each; id++ {
				rows = append(rows, optest.Row{vector.IntDatum(id), vector.StringDatum(text(id))})
			}
			w, source := s.Writer(), optest.NewSource(rand.New(rand.NewPCG(uint64(n), 1)), columns, rows)
			sink := func(q *op.Context, b *vector.Batch) error {
				to := make([]uint8, b.Len)
				ids := new(vector.Scratch).Flatten(b.Cols[0], b.Rows())
				for _, r := range b.Rows().Selection() {
					to[r] = uint8(ids.I64[r])
				}
				return w.Add(q, b, to)
			}
			return errors.Join(source.Open(q), op.Drain(q, source, func() (op.Sink, error) { return sink, nil }))
		}))
		require.NoError(t, s.Finish(q))
		require.Equal(t, q.Spool != nil, q.Spool.Written() > 0)
		var queue Queue
		queue.Init(q, s, Options{IsOrdered: true, IsForced: true})
		require.GreaterOrEqual(t, len(queue.tasks), forcedTasks)
		seen := map[int64]bool{}
		for _, task := range queue.tasks {
			require.Len(t, seen, int(task.Before))
			rows, err := optest.Drain(q, s.Rows(task))
			require.NoError(t, err)
			for _, row := range rows {
				id := row[0].I
				require.True(t, task.from <= int(id%buckets) && int(id%buckets) < task.to, id)
				require.True(t, !seen[id] && (id%each < buckets || seen[id-buckets]), id)
				require.Equal(t, text(id), row[1].S)
				seen[id] = true
			}
		}
		require.Len(t, seen, writers*each)
	})
}

// The workers of a queue share work_mem, so fewer of them run if one task is large.
func TestLargeTasksGetFewerWorkers(t *testing.T) {
	q := optest.Context(t, op.Options{Workers: 16, WorkMem: 64 << 20})
	for largest, workers := range map[int64]int{1 << 20: 16, 5 << 20: 4, 1 << 30: 1} {
		s := NewStore(q, nil, 1)
		for i := range s.sizes {
			s.sizes[i] = size{taskRows, 1 << 20}
		}
		s.sizes[7].bytes = largest
		var queue Queue
		queue.Init(q, s, Options{})
		require.Equal(t, workers, queue.Workers())
		require.Equal(t, q.WorkMem/int64(workers), queue.workMem)
		// An int takes 4 bytes in a partial state, and up to 24 while a percentile selects.
		queue.Init(q, s, Options{HasValues: true})
		require.GreaterOrEqual(t, queue.workMem, min(6*largest, q.WorkMem))
	}
}
