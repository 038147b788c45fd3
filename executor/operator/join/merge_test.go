package join_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/executor/operator/join"
	"github.com/dejaq/fasti/kv/base/invariants"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/vector/vectortest"
	"github.com/dejaq/fasti/planner/physical"
)

func newMerge(t testing.TB, left, right op.Operator, n *physical.Join, order physical.Merge) op.Operator {
	n.Merge = order
	m, err := join.NewMerge(left, right, n)
	require.NoError(t, err)
	return m
}

// inOrder sorts rows by keys, NULLs last.
func inOrder(rows []optest.Row, keys []int, desc bool) {
	slices.SortStableFunc(rows, func(a, b optest.Row) int {
		for _, k := range keys {
			if a[k].Null || b[k].Null {
				if a[k].Null != b[k].Null {
					return map[bool]int{true: 1, false: -1}[a[k].Null]
				}
				continue
			}
			c := cmp.Or(cmp.Compare(a[k].I, b[k].I), cmp.Compare(a[k].S, b[k].S))
			if desc {
				c = -c
			}
			if c != 0 {
				return c
			}
		}
		return 0
	})
}

// Every kind of merge join of ordered sides, over one or two keys, up or down, with few and
// with many rows a key on both sides, with and without a residual and NULLs, gives what
// nested loops give; and the left rows stay in order.
func TestMergeMatchesNestedLoops(t *testing.T) {
	kinds := []physical.JoinKind{physical.Inner, physical.Left, physical.Semi}
	optest.Sizes(t, func(t *testing.T, r *rand.Rand, q *op.Context) {
		for round := range 12 {
			left := rowsOf(r, r.IntN(80), 1+r.IntN(40), round%2 == 0)
			right := rowsOf(r, r.IntN([]int{1, 4, 90}[round%3]), 1+r.IntN(40), round%4 < 2)
			for _, keys := range [][]int{{0}, {1}, {0, 1}} {
				desc := r.IntN(2) == 0
				inOrder(left, keys, desc)
				inOrder(right, keys, desc)
				order := physical.MergeAscending
				if desc {
					order = physical.MergeDescending
				}
				for _, kind := range kinds {
					for _, more := range []bool{false, true} {
						if more && kind == physical.Left {
							_, err := join.NewMerge(nil, nil, node(kind, keys, more))
							require.ErrorContains(t, err, "XX000")
							continue
						}
						ts := optest.Types(side...)
						m := newMerge(t, optest.NewSource(r, ts, left), optest.NewSource(r, ts, right), node(kind, keys, more), order)
						got, err := optest.Drain(q, m)
						require.NoError(t, err)
						want := reference(kind, left, right, keys, more)
						require.Equal(t, optest.Sorted(want), optest.Sorted(got), "kind %d keys %v residual %v round %d", kind, keys, more, round)
						ordered := slices.Clone(got)
						inOrder(ordered, keys, desc)
						require.Equal(t, vectortest.Text(ordered), vectortest.Text(got), "kind %d keys %v residual %v round %d: order", kind, keys, more, round)
					}
				}
			}
		}
	})
}

// A merge join of sides much larger than its memory keeps a batch; one that is cancelled
// anywhere gives its memory back.
func TestMergeCancelAndMemory(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	ts := optest.Types(side...)
	left, right := rowsOf(r, 300, 10, true), rowsOf(r, 300, 10, true)
	inOrder(left, []int{0}, false)
	inOrder(right, []int{0}, false)
	optest.Cancel(t, 64, func() op.Operator {
		return newMerge(t, optest.NewSource(nil, ts, left), optest.NewSource(nil, ts, right), node(physical.Inner, []int{0}, true), physical.MergeAscending)
	})

	big := rowsOf(r, 60000, 60000, false)
	inOrder(big, []int{0}, false)
	q := optest.Context(t, op.Options{})
	rows := 0
	m := newMerge(t, &optest.Batches{All: optest.Cut(ts, big)}, &optest.Batches{All: optest.Cut(ts, big)}, node(physical.Inner, []int{0}, false), physical.MergeAscending)
	got, err := optest.Drain(q, m)
	require.NoError(t, err)
	rows += len(got)
	require.Greater(t, rows, len(big))
	require.Less(t, q.Memory.Peak(), int64(1<<20))

	// One key that all rows have does not fit.
	for i := range big {
		big[i][0] = vector.IntDatum(7)
	}
	q = optest.Context(t, op.Options{MemoryLimit: 512 << 10})
	m = newMerge(t, &optest.Batches{All: optest.Cut(ts, big)}, &optest.Batches{All: optest.Cut(ts, big)}, node(physical.Inner, []int{0}, false), physical.MergeAscending)
	_, err = optest.Drain(q, m)
	require.ErrorContains(t, err, "out of memory (SQLSTATE 53200)")
}

// Once it has its memory a merge join allocates nothing for a batch more.
func TestMergeAllocatesNothingPerBatch(t *testing.T) {
	if invariants.Enabled {
		t.Skip("test builds allocate in their checks")
	}
	const few, many = 4, 28
	ts := optest.Types(side...)
	rows := make([]optest.Row, many*vector.MaxRows)
	for i := range rows {
		rows[i] = optest.Row{vector.IntDatum(int64(i / 3)), vector.StringDatum("text"), vector.IntDatum(int64(i))}
	}
	batches := optest.Cut(ts, rows)
	run := func(n int) float64 {
		return testing.AllocsPerRun(1, func() {
			q := op.NewContext(t.Context(), op.Options{})
			m := newMerge(t, &optest.Batches{All: batches[:n]}, &optest.Batches{All: batches[:n]}, node(physical.Inner, []int{0}, false), physical.MergeAscending)
			require.NoError(t, m.Open(q))
			for {
				b, err := m.Next()
				require.NoError(t, err)
				if b == nil {
					break
				}
			}
			require.NoError(t, m.Close())
			q.Close()
		})
	}
	require.LessOrEqual(t, (run(many)-run(few))/(many-few), 0.4)
}
