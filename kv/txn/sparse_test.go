package txn

import (
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// blockWidth is the length of a block, and of a run, of the test tables.
const blockWidth = 96e6

// sparseRows returns one row in each of n blocks, around the instant 0.
func sparseRows(n int64) (rows []row) {
	for i := range n {
		rows = append(rows, row{(i - n/2) * blockWidth, i, "a", i})
	}
	return rows
}

// A scan of a series with one row in each block keeps their order.
// It finds each row once when some of the blocks have segments, parts or changes.
func TestSparseScan(t *testing.T) {
	gotest.Slow(t)
	for name, key := range map[string][]int{"no key": nil, "key": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			e := newEnv(t, func(o *Options) { o.SealQuiet, o.SealRows = -1, 4 })
			tbl := e.table(func(tbl *schema.Table) { tbl.Key, tbl.Origin = key, 40*blockWidth })
			rows := sparseRows(2048)
			e.insert(tbl, rows...)

			tx := e.begin(ReadCommitted)
			inOrder, err := readInOrder(tx, read.Spec{Table: tbl})
			require.NoError(t, err)
			require.True(t, slices.Equal(rows, inOrder))
			require.NoError(t, tx.Commit(bg))

			require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
			require.True(t, slices.Equal(rows, e.all(tbl)))

			tx = e.begin(ReadCommitted)
			var some []found
			for i, f := range scan(t, tx, read.Spec{Table: tbl}) {
				if i%16 == 7 {
					some = append(some, f)
				}
			}
			require.NoError(t, tx.Update(bg, tbl, locatorsOf(some), batchOf(rowsOf(some)), batchOf(rowsOf(some))))
			require.NoError(t, tx.Commit(bg))
			require.True(t, slices.Equal(rows, e.all(tbl)))

			// Some blocks get enough rows for a part, and others, neighbours among them, for a segment.
			var more []row
			for block, n := range map[int]int64{0: 5, 3: 2, 4: 5, 5: 6, 700: 2, 1023: 5, 1024: 5, 2047: 5} {
				for i := range n {
					more = append(more, row{rows[block].ts, 5000 + i, "b", i})
				}
			}
			if key == nil {
				more = append(more, row{null, 1, "c", 1})
			}
			more = append(more, row{vector.TimeNegInfinity, 1, "c", 1}, row{vector.TimeInfinity, 1, "c", 1})
			e.insert(tbl, more...)
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
			late := []row{{rows[4].ts, 6000, "d", 1}, {rows[5].ts + tbl.Width, 6000, "d", 1}, {rows[900].ts, 6000, "d", 1}}
			e.insert(tbl, late...)
			want := slices.SortedFunc(slices.Values(slices.Concat(rows, more, late)), compareRows)
			before := fromSegments.Load()
			require.True(t, slices.Equal(want, e.all(tbl)))
			require.Greater(t, fromSegments.Load(), before)
			require.Empty(t, e.check(tbl))

			tx = e.begin(ReadCommitted)
			lo, hi := rows[4].ts, rows[1500].ts+1
			within := slices.DeleteFunc(want, func(r row) bool { return r.ts < lo || r.ts >= hi })
			require.True(t, slices.Equal(within, rowsOf(scan(t, tx, read.Spec{Table: tbl, Lo: lo, Hi: hi}))))
			require.NoError(t, tx.Commit(bg))
		})
	}
}

// An ordered scan of a sparse series keeps its order in long stretches, and a
// lookup by index reads the rows instead of seeking in every shard.
func TestSparseOrderAndIndex(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.lookupRows = -1, 0 })
	tbl := e.table(func(tbl *schema.Table) { tbl.Indexes = testIndexes()[:1] })
	rows := sparseRows(2048)
	e.insert(tbl, rows...)
	require.NoError(t, e.db.Leaders.CatchUp(bg))
	counts := []cluster.ShardCount{{ID: schema.ShardID{Table: tbl.ID}, Rows: int64(len(rows))}}
	require.NoError(t, e.cluster.ReportGroup(bg, &cluster.GroupStatus{Group: 1, Leader: 1, Term: 1, Shards: counts}))

	tx := e.begin(ReadCommitted)
	all := read.Spec{Table: tbl, Columns: []int{3}, Lo: math.MinInt64, Hi: math.MaxInt64}
	ordered := all
	ordered.Order.By = read.SliceOrder
	got, err := readInOrder(tx, ordered)
	require.NoError(t, err)
	require.True(t, slices.Equal(rows, got))

	indexed := all
	indexed.Index, indexed.Ranges = tbl.Indexes[0].ID, []read.IndexRange{{Equal: []vector.Datum{vector.StringDatum("none")}}}
	require.Equal(t, countMorsels(t, tx, all), countMorsels(t, tx, indexed), "all rows are read")
	require.NoError(t, tx.Commit(bg))
}

func countMorsels(t *testing.T, tx *Txn, s read.Spec) (morsels int) {
	sc, err := tx.Scan(bg, s)
	require.NoError(t, err)
	r, err := sc.Open()
	require.NoError(t, err)
	for m, err := r.Next(); m != nil || err != nil; m, err = r.Next() {
		require.NoError(t, err)
		morsels++
	}
	require.NoError(t, r.Close())
	require.NoError(t, sc.Close())
	return morsels
}

// The shards that a failed load has created are removed, but not while it runs, and not those that
// other transactions have written meanwhile or that an overflow shard follows.
func TestDropUnwrittenShards(t *testing.T) { simulate(t, testDropUnwrittenShards) }

func testDropUnwrittenShards(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(func(tbl *schema.Table) { tbl.MaxRows = 2 })
	rows := sparseRows(300)
	load := e.begin(ReadCommitted)
	require.NoError(t, load.Insert(bg, tbl, batchOf(append(rows, rows[9]))))
	kept := []row{rows[5], rows[9], rows[200]} // the load has reserved all of slice 9, so it overflows
	e.insert(tbl, kept...)
	_, err := e.db.Shards.DropUnwrittenShards(bg, tbl)
	require.ErrorIs(t, err, ErrBusy)

	require.NoError(t, load.Rollback(bg))
	require.Eventually(t, func() bool {
		_, err = e.db.Shards.DropUnwrittenShards(bg, tbl)
		return !errors.Is(err, ErrBusy)
	}, time.Minute, time.Millisecond)
	require.NoError(t, err)
	require.Equal(t, len(kept)+1, e.cluster.View().ShardCount(tbl.ID))
	inGroups := 0
	for _, g := range e.host.Groups() {
		inGroups += len(g.Shards(tbl.ID))
	}
	require.Equal(t, len(kept)+1, inGroups)
	require.Equal(t, kept, e.all(tbl))

	// Right after a commit in several groups, none of its shards counts as unwritten.
	e.insert(tbl, rows...)
	if removed, err := e.db.Shards.DropUnwrittenShards(bg, tbl); !errors.Is(err, ErrBusy) {
		require.NoError(t, err)
		require.LessOrEqual(t, removed, 1)
	}
	require.Len(t, e.all(tbl), len(kept)+len(rows))
}
