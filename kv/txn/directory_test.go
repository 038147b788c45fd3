package txn

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// cachedTable returns a regular table with an index and n rows, whose shard is cached.
func cachedTable(t *testing.T, n int) (*env, *schema.Table, []row) {
	t.Helper()
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	tbl := e.table(func(tbl *schema.Table) {
		tbl.Time, tbl.Width, tbl.Origin, tbl.Key, tbl.Indexes = -1, 0, 0, []int{1}, testIndexes()[:1]
	})
	rows := make([]row, n)
	for i := range rows {
		rows[i] = row{0, int64(i), "a", int64(i)}
	}
	e.insert(tbl, rows...)
	for e.cachedShards() == 0 {
		require.Len(t, e.all(tbl), n)
		e.stepDirectory(t)
	}
	return e, tbl, rows
}

// stepDirectory runs the job that loads and evicts shards. The directory adds that job from a goroutine of its own.
func (e *env) stepDirectory(t *testing.T) {
	var err error
	require.Eventually(t, func() bool {
		err = e.db.Background().Run(bg, "evictions")
		return !errors.Is(err, background.ErrUnknown)
	}, time.Minute, time.Millisecond)
	require.NoError(t, err)
}

func (e *env) cachedShards() int {
	shards := 0
	for _, g := range e.host.Groups() {
		shards += len(slices.DeleteFunc(g.Shards(0), func(s replica.ShardStat) bool { return !g.Rows().IsBusy(g.ID(), s.ID) }))
	}
	return shards
}

// leaveDirectory takes a table's shards out of the directory, by dropping an index that it never had.
func (e *env) leaveDirectory(tbl *schema.Table) {
	for _, g := range e.host.Groups() {
		e.must(g.DropIndex(bg, tbl.Storage(), math.MaxInt32))
	}
}

// change commits a transaction that is given all rows of a table.
func (e *env) change(tbl *schema.Table, f func(tx *Txn, all []found)) {
	tx := e.begin(ReadCommitted)
	f(tx, scan(e.t, tx, read.Spec{Table: tbl}))
	e.must(tx.Commit(bg))
}

func (e *env) deleteAll(tx *Txn, tbl *schema.Table, all []found) {
	b := batchOf(rowsOf(all))
	e.must(tx.Delete(bg, tbl, locatorsOf(all), b.Rows(), b))
}

func (e *env) collectAll(tbl *schema.Table) {
	e.all(tbl) // a later read moves the horizon past the last commit
	_, err := e.db.Garbage.Collect(bg)
	e.must(err)
}

// A scan that has begun in a cached shard returns all its rows, whatever happens to the shard and
// to the rows' versions meanwhile.
func TestCachedScanContinuesInStore(t *testing.T) {
	for name, desc := range map[string]bool{"forward": false, "backward": true} {
		t.Run(name, func(t *testing.T) {
			e, tbl, rows := cachedTable(t, 2000)
			tx := e.begin(ReadCommitted)
			sc, err := tx.Scan(bg, read.Spec{
				Table: tbl, Columns: []int{3, 0, 2, 1}, Lo: math.MinInt64, Hi: math.MaxInt64, Order: read.Order{By: read.KeyOrder, Desc: desc},
			})
			require.NoError(t, err)
			r, err := sc.Open()
			require.NoError(t, err)
			var got []found
			for first := true; ; first = false {
				m, err := r.Next()
				require.NoError(t, err)
				if m == nil {
					break
				}
				got, err = decodeRows(got, m, 4, false)
				require.NoError(t, err)
				if first {
					require.Less(t, len(got), len(rows))
					e.change(tbl, func(tx *Txn, all []found) { e.deleteAll(tx, tbl, all) })
					// As with a cursor, the transaction's next statement releases the scan's timestamp.
					require.NoError(t, tx.Statement(bg))
					e.collectAll(tbl)
					e.leaveDirectory(tbl)
				}
			}
			require.NoError(t, cmp.Or(r.Close(), sc.Close(), tx.Rollback(bg)))
			e.collectAll(tbl)
			require.Zero(t, e.stored())
			if desc {
				slices.Reverse(got)
			}
			require.Equal(t, rows, rowsOf(got))
		})
	}
}

// The collector removes the garbage of a cached shard without reading it, and nothing else. That
// includes keys that a transaction deletes and inserts again, in one write set or in several.
func TestCachedShardIsCollected(t *testing.T) {
	for name, n := range map[string]int{"one write set": 50, "staged chunks": 1500} {
		t.Run(name, func(t *testing.T) {
			e, tbl, rows := cachedTable(t, n)
			if n > 50 {
				for i := range rows {
					rows[i].host = string(slices.Repeat([]byte{'h'}, 2000))
				}
			}
			for range 2 {
				e.change(tbl, func(tx *Txn, all []found) {
					e.deleteAll(tx, tbl, all)
					e.must(tx.Statement(bg))
					e.must(tx.Insert(bg, tbl, batchOf(rows)))
				})
			}
			e.collectAll(tbl)
			require.Equal(t, 1, e.cachedShards())
			require.Equal(t, 2*n, e.stored(), "a row and an entry each")
			e.change(tbl, func(tx *Txn, all []found) { e.deleteAll(tx, tbl, all) })
			e.collectAll(tbl)
			require.Zero(t, e.stored())
			bytes, _ := e.host.Rows().Usage()
			require.Zero(t, bytes)
		})
	}
}

// A snapshot that is older than the cached history reads the store, and its writes still conflict
// with a deletion whose tombstone the cache has trimmed.
func TestOldSnapshotOfCachedShard(t *testing.T) {
	e, tbl, rows := cachedTable(t, 50)
	old := e.begin(RepeatableRead)
	e.change(tbl, func(tx *Txn, all []found) { e.deleteAll(tx, tbl, all) })
	// The next commit, a minute later, moves the deleted rows from memory to the store.
	e.still.Store(time.Now().Add(time.Minute).UnixNano())
	e.insert(tbl, row{0, -1, "a", 0})
	e.change(tbl, func(tx *Txn, all []found) { e.deleteAll(tx, tbl, all) })
	require.Empty(t, e.all(tbl))
	seen := scan(t, old, read.Spec{Table: tbl})
	require.Equal(t, rows, rowsOf(seen))
	e.deleteAll(old, tbl, seen)
	require.ErrorIs(t, old.Commit(bg), ErrConflict)
}

// A regular table that is larger than the cache gets a segment after two scans. A long range of keys
// counts as a scan, even if a LIMIT has suggested that few of its rows will be read.
func TestLongScansUnderLimitEarnSegment(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	e.stop()
	e.cache = store.NewCache(1 << 20)
	defer e.cache.Close()
	e.start()
	tbl := e.table(func(tbl *schema.Table) { tbl.Time, tbl.Width, tbl.Origin, tbl.Key = -1, 0, 0, []int{1} })
	rows := make([]row, 4096)
	for i := range rows {
		rows[i] = row{0, int64(i), strings.Repeat("h", 512), int64(i)}
	}
	e.insert(tbl, rows...)
	time.Sleep(2 * time.Millisecond) // the shard must be idle, and timestamps count milliseconds
	hasSegmentAfterPass := func() bool {
		for _, g := range e.host.Groups() {
			e.must(e.db.Leaders.Sealer.Pass(bg, g, time.Nanosecond, 0))
		}
		return e.count(keys.KindSegment) > 0
	}
	s := read.Spec{
		Table: tbl, Columns: []int{1}, Order: read.Order{Wanted: 1},
		KeyRanges: []read.IndexRange{{Lo: &read.IndexBound{Value: vector.IntDatum(-1)}}},
	}
	for range 2 {
		require.False(t, hasSegmentAfterPass())
		tx := e.begin(ReadCommitted)
		sc, err := tx.Scan(bg, s)
		e.must(err)
		reader, err := sc.Open()
		e.must(err)
		count := 0
		for m, err := reader.Next(); m != nil || err != nil; m, err = reader.Next() {
			e.must(err)
			count += m.Rows()
		}
		e.must(errors.Join(reader.Close(), sc.Close(), tx.Commit(bg)))
		require.Equal(t, len(rows), count)
	}
	require.True(t, hasSegmentAfterPass())
}

// A regular table gets no segment while it is busy with lookups alone.
func TestLookupsPostponeTheSegment(t *testing.T) {
	for name, isScanned := range map[string]bool{"until a scan": true, "until they end": false} {
		t.Run(name, func(t *testing.T) {
			e, tbl, _ := cachedTable(t, 4096)
			tx := e.begin(ReadCommitted)
			rows := scan(t, tx, read.Spec{Table: tbl})
			e.must(tx.Rollback(bg))
			lookUp := func() {
				s := mvcc.NewSeeker(e.host.Rows().Live())
				defer s.Close()
				for i := range 200 {
					version, err := s.Get([]byte(rows[i].locator), mvcc.Query{At: mvcc.MaxTimestamp})
					ok := version.Found
					require.NoError(t, err)
					require.True(t, ok)
				}
			}
			hasSegmentAfterPass := func(quiet time.Duration) bool {
				time.Sleep(2 * time.Millisecond) // timestamps count milliseconds
				for _, g := range e.host.Groups() {
					e.must(e.db.Leaders.Sealer.Pass(bg, g, quiet, 0))
				}
				return e.count(keys.KindSegment) > 0
			}
			require.False(t, hasSegmentAfterPass(time.Hour))
			lookUp()
			require.False(t, hasSegmentAfterPass(time.Nanosecond))
			if isScanned {
				lookUp()
				e.all(tbl)
			}
			require.True(t, hasSegmentAfterPass(time.Nanosecond))
		})
	}
}
