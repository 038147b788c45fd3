package txn

import (
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// A statement of a long transaction has few writes to walk through and few runs to search, whether there is a
// savepoint before each or not, and finds what was not rolled back. That also holds without memory for runs.
func TestLongTransaction(t *testing.T) {
	e := newEnv(t, nil)
	for _, memory := range []int64{e.data.CacheBytes(), 0} {
		cache := store.NewCache(16 * memory)
		e.db.buffers.Space.Memory = cache.Share(store.WriteIndexes, nil, nil)
		cache.Close()
		tbl := e.table(func(t *schema.Table) { t.Time, t.Width, t.Key = -1, 0, []int{1} })
		tx := e.begin(ReadCommitted)
		find := func(id int64) []found {
			require.NoError(t, tx.Statement(bg))
			return scan(t, tx, read.Spec{Table: tbl, Key: []vector.Datum{vector.IntDatum(id)}})
		}
		var want []row
		for i := range int64(300) {
			want = append(want, row{0, i, "new", i})
			require.NoError(t, tx.Insert(bg, tbl, batchOf(want[i:])))
			mark, changed := tx.Savepoint(), row{0, i / 2, "changed", i}
			require.NoError(t, tx.Update(bg, tbl, locatorsOf(find(i/2)), batchOf([]row{changed}), nil))
			require.Equal(t, []row{changed}, rowsOf(find(i/2)))
			if i%5 == 0 {
				require.NoError(t, tx.RollbackTo(mark))
			} else {
				want[i/2] = changed
			}
			require.Equal(t, want[i/2:i/2+1], rowsOf(find(i/2)))
			require.Equal(t, want[i/3:i/3+1], rowsOf(find(i/3)))
		}
		require.Equal(t, want, rowsOf(scan(t, tx, read.Spec{Table: tbl})))
		buf := tx.buffered.Buffers[0]
		open, err := buf.Room(0)
		require.NoError(t, err)
		require.EqualValues(t, tx.buffered.Bytes(), open.Len(), "one chunk has all writes")
		views, err := tx.statement().OwnWrites(bg, tbl.Storage())
		require.NoError(t, err)
		runs, unsorted := views[buf.Group.ID()].Backlog()
		require.Less(t, runs, 10)
		require.Less(t, unsorted, 200)
		require.NoError(t, tx.Commit(bg))
		require.Equal(t, want, e.all(tbl))
		require.Zero(t, e.db.buffers.Space.Used(), "memory is given back")
	}
}

// Rows that a transaction has packed keep a column that it drops and gets back, whether they were sorted meanwhile
// or not.
func TestOwnPartsKeepColumns(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.StageBytes = 1 })
	for _, scans := range []int{0, 5} {
		tbl, tx := e.table(nil), e.begin(ReadCommitted)
		var want []row
		for i := range int64(10) {
			want = append(want, row{1, i, "a", 7})
		}
		require.NoError(t, tx.Insert(bg, tbl, batchOf(want)))
		mark := tx.Savepoint()
		require.NoError(t, tx.ChangeTable(bg, tbl.Storage()))
		less := *tbl
		less.Columns = slices.Clone(tbl.Columns)
		less.DropColumn(3)
		less.Version++
		b := batchOf(want[:1])
		b.Cols = b.Cols[:3]
		require.NoError(t, tx.Insert(bg, &less, b))
		for range scans {
			require.NoError(t, tx.Statement(bg))
			_, err := tx.statement().OwnWrites(bg, tbl.Storage())
			require.NoError(t, err)
		}
		require.NoError(t, tx.RollbackTo(mark))
		require.NoError(t, tx.Statement(bg))
		got := rowsOf(scan(t, tx, read.Spec{Table: tbl}))
		require.NoError(t, tx.Rollback(bg))
		require.Equal(t, want, got)
	}
}

// A load that is small only as long as it is packed is not sorted.
func TestLoadStaysPacked(t *testing.T) {
	e := newEnv(t, nil)
	tbl, tx := e.table(nil), e.begin(ReadCommitted)
	defer func() { require.NoError(t, tx.Rollback(bg)) }()
	b := batchOf(slices.Repeat([]row{{1, 1, "a", 1}}, vector.MaxRows))
	for range 40 {
		require.NoError(t, tx.Insert(bg, tbl, b))
	}
	for range 2 * e.db.opts.sortWalks {
		require.NoError(t, tx.Statement(bg))
		require.Empty(t, scan(t, tx, read.Spec{Table: tbl, Lo: 5e6, Hi: 6e6}))
	}
	require.Zero(t, e.db.buffers.Space.Used())
}

// Taking the first row of a queue allocates about as much after thousands of own deletions as after a few, in
// either order and in none.
func TestPoppingInOneTransaction(t *testing.T) {
	const rounds, measured = 3000, 200
	e := newEnv(t, nil)
	for _, order := range []read.Order{{By: read.KeyOrder, Wanted: 1}, {By: read.KeyOrder, Desc: true, Wanted: 1}, {Wanted: 1}} {
		tbl := e.table(func(t *schema.Table) { t.Time, t.Width, t.Key = -1, 0, []int{1} })
		var rows []row
		for i := range int64(rounds) {
			rows = append(rows, row{0, i, "a", i})
		}
		e.insert(tbl, rows...)
		tx := e.begin(ReadCommitted)
		pop := func(n int) uint64 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			for range n {
				require.NoError(t, tx.Statement(bg))
				sc, err := tx.Scan(bg, read.Spec{Table: tbl, Columns: []int{read.Locator}, Order: order})
				require.NoError(t, err)
				r, err := sc.Open()
				require.NoError(t, err)
				m, err := r.Next()
				require.NoError(t, err)
				locator := vector.Vector{Kind: vector.Bytes}
				require.NoError(t, m.Decode(0, 0, 1, &locator))
				require.NoError(t, tx.Delete(bg, tbl, &locator, vector.Rows{N: 1}, nil))
				require.NoError(t, r.Close())
				require.NoError(t, sc.Close())
			}
			runtime.ReadMemStats(&after)
			return after.TotalAlloc - before.TotalAlloc
		}
		early := pop(measured)
		pop(rounds - 2*measured)
		require.Less(t, pop(measured), 4*early, "%+v", order)
		require.NoError(t, tx.Commit(bg))
		require.Empty(t, e.all(tbl))
	}
}
