package txn

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// segments returns how many shards a scan of the whole table reads from segments.
func (e *env) segments(tx *Txn, tbl *schema.Table) int64 {
	before := fromSegments.Load()
	scan(e.t, tx, read.Spec{Table: tbl})
	return (fromSegments.Load() - before) / 2 // scan reads without locators twice
}

// Shards that rest are read from segments, and so are shards that have changed since, with
// the changes laid over them; an older snapshot reads versions of what is newer than it; a
// transaction reads what it wrote itself. The rows are always the same (scan compares).
func TestSegments(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.searchRows = -1, 1000 }) // TestPatchedShard has large shards
	for name, change := range map[string]func(*schema.Table){
		"no key":     nil,
		"key":        func(s *schema.Table) { s.Key = []int{0, 1} },
		"partitions": func(s *schema.Table) { s.Partitions, s.PartitionBy = 3, []int{1} },
		"keyed":      func(s *schema.Table) { s.Time, s.Width, s.Key = -1, 0, []int{1} },
	} {
		t.Run(name, func(t *testing.T) {
			tbl := e.table(change)
			var rows []row
			step := max(tbl.Width, 100) / 50 // 60 slices
			for i := range 3000 {
				rows = append(rows, row{int64(i) * step, int64(i), fmt.Sprint("h", i%5), int64(i * i)})
			}
			if tbl.Sliced() && len(tbl.Key) == 0 {
				rows = append(rows, row{ts: null, id: 5000})
			}
			e.insert(tbl, rows...)
			old := e.begin(RepeatableRead)
			want := rowsOf(scan(t, old, read.Spec{Table: tbl}))
			require.Len(t, want, len(rows))
			require.Zero(t, e.segments(old, tbl))
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
			all := e.segments(old, tbl)
			require.Positive(t, all)
			require.Equal(t, want, rowsOf(scan(t, old, read.Spec{Table: tbl})))

			// The snapshot before a change reads as it did.
			tx := e.begin(ReadCommitted)
			f := scan(t, tx, read.Spec{Table: tbl})[10]
			changed := f.row
			changed.v = -1
			require.NoError(t, tx.Update(bg, tbl, locatorsOf([]found{f}), batchOf([]row{changed}), batchOf([]row{f.row})))
			require.NoError(t, tx.Statement(bg))
			require.Contains(t, rowsOf(scan(t, tx, read.Spec{Table: tbl})), changed)
			require.NoError(t, tx.Commit(bg))
			now := e.begin(ReadCommitted)
			require.Equal(t, all, e.segments(now, tbl))
			require.Contains(t, rowsOf(scan(t, now, read.Spec{Table: tbl})), changed)
			require.Equal(t, all-1, e.segments(old, tbl))
			require.Equal(t, want, rowsOf(scan(t, old, read.Spec{Table: tbl})))
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
			require.NoError(t, now.Statement(bg))
			require.Equal(t, all, e.segments(now, tbl))
			require.Equal(t, all-1, e.segments(old, tbl), "the segment is newer than the snapshot")
			require.Equal(t, want, rowsOf(scan(t, old, read.Spec{Table: tbl})))
			if tbl.Sliced() {
				part := scan(t, now, read.Spec{Table: tbl, Lo: 700 * step, Hi: 1400 * step})
				require.NotEmpty(t, part)
				require.Less(t, len(part), len(want))
			}
			require.NoError(t, old.Rollback(bg))
			require.NoError(t, now.Rollback(bg))

			// After TRUNCATE nothing of it is left, for new rows of the same places either.
			require.NoError(t, e.db.Shards.Truncate(bg, tbl))
			e.insert(tbl, rows[:10]...)
			require.Len(t, e.all(tbl), 10)
		})
	}
}

// Floats that are only summed add up to what they are, from segments alone, and where rows of these have changed
// or come from parts.
func TestSums(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.metrics(func(t *schema.Table) { t.OrderBy = []int{1, 0} })
	tx := e.begin(ReadCommitted)
	for _, b := range metricBatches(20_000, 2) {
		require.NoError(t, tx.Insert(bg, tbl, b))
	}
	require.NoError(t, tx.Commit(bg))
	compare := func() (packed int) {
		var sums [2]int64
		for i, spec := range []read.Spec{{Columns: []int{3}}, {Columns: []int{3}, Decimals: []int{0}, Sums: []int{0}}} {
			spec.Table, spec.Lo, spec.Hi = tbl, math.MinInt64, math.MaxInt64
			e.scan(spec, func(_ read.Morsel, out []vector.Vector) {
				if out[0].Form == vector.Packed {
					packed++
					sums[i] += out[0].Ints.Sum(0, out[0].Len)
					return
				}
				for _, f := range new(vector.Scratch).Flatten(&out[0], vector.Rows{N: out[0].Len}).F64 {
					sums[i] += int64(math.Round(f * 100))
				}
			})
		}
		require.Equal(t, sums[0], sums[1])
		return packed
	}
	require.Zero(t, compare())
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Positive(t, compare())
	e.changeOne(tbl, 3000)
	compare() // from segments, or from what they become
}

// The shards of a slice are sorted each for itself: a morsel with rows of several is not
// (readInOrder compares).
func TestSortedShardsOfOneSlice(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(s *schema.Table) { s.Partitions, s.PartitionBy, s.OrderBy = 16, []int{1}, []int{2, 0} })
	var rows []row
	for i := range int64(200) {
		rows = append(rows, row{i, i, "a", i})
	}
	e.insert(tbl, rows...)
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	tx := e.begin(ReadCommitted)
	read, err := readInOrder(tx, read.Spec{Table: tbl, Order: read.Order{By: read.SliceOrder}})
	require.NoError(t, err)
	require.Len(t, read, len(rows))
	require.NoError(t, tx.Rollback(bg))
}

// A shard is sorted whether its series come in the order of time or not, but in pieces when it is larger than
// its share of the cache.
func TestSealSorts(t *testing.T) {
	for _, c := range []struct {
		name   string
		time   func(i int64) int64
		cache  int64
		sorted bool
	}{
		{"in time", func(i int64) int64 { return i }, 256 << 20, true},
		{"one late", func(i int64) int64 { return i % 19_999 }, 256 << 20, true},
		{"small cache", func(i int64) int64 { return i }, 4 << 20, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
			e.stop()
			e.cache = store.NewCache(c.cache)
			defer e.cache.Close()
			e.start()
			tbl := e.table(func(s *schema.Table) { s.OrderBy = []int{2, 0} })
			var rows []row
			for i := range int64(20_000) {
				rows = append(rows, row{c.time(i), i, string(rune('a' + i%7)), i})
			}
			for some := range slices.Chunk(rows, 4000) {
				e.insert(tbl, some...)
			}
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
			var values []int64
			e.scan(read.Spec{Table: tbl, Columns: []int{3}, Lo: math.MinInt64, Hi: math.MaxInt64}, func(m read.Morsel, out []vector.Vector) {
				values = append(values, out[0].I64[:m.Rows()]...)
			})
			require.Len(t, values, len(rows))
			require.Equal(t, c.sorted, slices.IsSortedFunc(values, func(a, b int64) int {
				return cmp.Or(cmp.Compare(a%7, b%7), cmp.Compare(c.time(a), c.time(b)))
			}))
		})
	}
}

// What has changed in a large shard whose segment is only a copy is looked for when a second scan wants it.
func TestChangesOfLargeShard(t *testing.T) {
	gotest.Slow(t)
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.packRows = -1, -1 })
	tbl := e.table(nil)
	tx := e.begin(ReadCommitted)
	for at := range colscan.ChangesTwice/4000 + 1 {
		rows := make([]row, 4000)
		for i := range rows {
			rows[i] = row{1, int64(at), "a", int64(i)}
		}
		require.NoError(t, tx.Insert(bg, tbl, batchOf(rows)))
	}
	require.NoError(t, tx.Commit(bg))
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	e.insert(tbl, row{1, 1, "b", 1})
	tx = e.begin(ReadCommitted)
	gone := scan(t, tx, read.Spec{Table: tbl})[:1]
	require.NoError(t, tx.Delete(bg, tbl, locatorsOf(gone), vector.Rows{N: 1}, batchOf(rowsOf(gone))))
	require.NoError(t, tx.Commit(bg))
	tx = e.begin(ReadCommitted)
	require.Zero(t, e.segments(tx, tbl))
	require.EqualValues(t, 1, e.segments(tx, tbl))
	require.NoError(t, tx.Rollback(bg))
}

// A scan of a column that is newer than a segment stays on the segment.
func TestSegmentOfOlderColumns(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(nil)
	e.insert(tbl, row{1, 1, "a", 1}, row{2, 2, "b", 2})
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	tx := e.begin(ReadCommitted)
	read := func(tbl *schema.Table, column int) (segments int, values []vector.Datum) {
		sc, err := tx.Scan(bg, read.Spec{Table: tbl, Columns: []int{column}, Lo: -1 << 62, Hi: 1 << 62})
		require.NoError(t, err)
		r, err := sc.Open()
		require.NoError(t, err)
		for m, err := r.Next(); m != nil; m, err = r.Next() {
			require.NoError(t, err)
			var v vector.Vector
			require.NoError(t, m.Decode(0, 0, m.Rows(), &v))
			for i := range m.Rows() {
				values = append(values, vector.At(&v, i))
			}
		}
		segments = segmentShards(sc)
		require.NoError(t, r.Close())
		require.NoError(t, sc.Close())
		return segments, values
	}
	wider := *tbl
	wider.Version++
	wider.Columns = append(append([]schema.Column(nil), tbl.Columns...), schema.Column{ID: 9, Name: "new", Type: tbl.Columns[1].Type})
	n, values := read(&wider, 4)
	require.Positive(t, n)
	require.Equal(t, []vector.Datum{vector.NullDatum, vector.NullDatum}, values)
	n, values = read(&wider, 1)
	require.Positive(t, n)
	require.Equal(t, []vector.Datum{vector.IntDatum(1), vector.IntDatum(2)}, values)
}

// The sealer finds by itself what has come to rest.
func TestSealerSeals(t *testing.T) { simulate(t, testSealerSeals) }

func testSealerSeals(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(nil)
	e.insert(tbl, row{1, 1, "a", 1}, row{1e9, 2, "b", 2})
	tx := e.begin(ReadCommitted)
	require.Eventually(t, func() bool { return e.segments(tx, tbl) == 2 }, 10*time.Second, 5*time.Millisecond)
}

// A block that cannot be sealed does not keep the others from it: the first of two
// has a row that no codec reads.
func TestSealPastFailure(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	broken, sound := e.table(nil), e.table(nil)
	e.insert(broken, row{1, 1, "a", 1})
	e.insert(sound, row{1, 1, "a", 1})
	it, err := e.data.Reader().NewIter(nil)
	require.NoError(t, err)
	var key []byte
	for _, g := range e.host.Groups() {
		from, to := keys.TableBounds(g.ID(), keys.KindRow, broken.ID)
		it.SetBounds(from, to)
		if it.First() {
			key = bytes.Clone(it.Key())
		}
	}
	require.NoError(t, it.Close())
	require.NotNil(t, key)
	batch := e.data.NewBatch()
	require.NoError(t, batch.Set(key, []byte{0xff}, nil))
	require.NoError(t, e.data.Apply(batch))
	require.NoError(t, batch.Close())

	err = e.db.Leaders.Seal(bg, 0)
	require.ErrorContains(t, err, fmt.Sprintf("table %d: ", broken.ID))
	tx := e.begin(ReadCommitted)
	require.EqualValues(t, 1, e.segments(tx, sound))

	// In the background it is left alone, for longer each time.
	var wait time.Duration
	for id, f := range e.db.Leaders.Sealer.Status().Failed {
		require.Equal(t, broken.ID, id.Table)
		wait = f
	}
	require.Equal(t, seal.FirstRetry, wait)
	for _, g := range e.host.Groups() {
		require.NoError(t, e.db.Leaders.Sealer.Pass(bg, g, 0, 0))
	}
	require.Error(t, e.db.Leaders.Seal(bg, broken.ID))
	for _, f := range e.db.Leaders.Sealer.Status().Failed {
		require.Equal(t, 2*seal.FirstRetry, f)
	}
}

// What a table takes on disk are its rows: nothing of a table without any.
func TestSize(t *testing.T) {
	const rows = 40_000
	e := newEnv(t, func(o *Options) { o.packRows = 0 })
	tbl, other := e.flights(nil), e.flights(nil)
	tx := e.begin(ReadCommitted)
	for at := 0; at < rows; at += 4000 {
		require.NoError(t, tx.Insert(bg, tbl, flightBatch(at, 4000)))
	}
	require.NoError(t, tx.Commit(bg))
	e.read(tbl, nil, func(read.Morsel) {}) // when all groups have the commit
	require.NoError(t, e.data.Flush())
	size := func(id schema.TableID) int {
		n, err := e.db.opts.Host.Size(id)
		require.NoError(t, err)
		return int(n)
	}
	require.Greater(t, size(tbl.Storage()), rows/4)
	require.Zero(t, size(other.Storage()))
	require.Greater(t, size(0), size(tbl.Storage()))
}

// What the rows of a load took before they were in segments is given back by itself, also when nothing is written afterwards.
func TestRoomOfSealedRows(t *testing.T) { simulate(t, testRoomOfSealedRows) }

func testRoomOfSealedRows(t *testing.T) {
	const rows = 100_000
	e := newEnv(t, func(o *Options) { o.packRows, o.freedRows, o.SealQuiet = 0, rows/2, 200*time.Millisecond })
	tbl := e.flights(nil)
	tx := e.begin(ReadCommitted)
	for at := 0; at < rows; at += 4000 {
		require.NoError(t, tx.Insert(bg, tbl, flightBatch(at, 4000)))
	}
	require.NoError(t, tx.Commit(bg))
	require.NoError(t, errors.Join(e.db.Leaders.AwaitCommits(bg, e.db.Leaders.AllGroups(), 0), e.data.Flush()))
	loaded, err := e.host.Size(tbl.Storage())
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		size, err := e.host.Size(tbl.Storage())
		return err == nil && size < loaded*3/4
	}, time.Minute, 50*time.Millisecond, "%d bytes as loaded", loaded)
}

// A table that is dropped while its segment is being written leaves nothing behind.
func TestDropBesideSealer(t *testing.T) {
	e := newEnvOf(t, 1, func(o *Options) { o.SealQuiet, o.packRows = -1, -1 })
	tbl := e.table(func(s *schema.Table) { s.Width = 60e6 })
	rows := make([]row, 50_000) // several row groups
	for i := range rows {
		rows[i] = row{int64(i), int64(i), "a", 1}
	}
	for some := range slices.Chunk(rows, vector.MaxRows) {
		e.insert(tbl, some...)
	}
	written := func() bool {
		it, err := e.data.NewIter(nil)
		require.NoError(t, err)
		defer func() { require.NoError(t, it.Close()) }()
		from, to := keys.TableBounds(1, keys.KindColumn, tbl.ID)
		return it.SeekGE(from) && bytes.Compare(it.Key(), to) < 0
	}
	dropped := false
	err := e.db.Leaders.Seal(asked{bg, func() {
		if !dropped && written() {
			dropped = true
			require.NoError(t, errors.Join(e.catalog.DropTable(bg, tbl.ID), e.db.Shards.DropTable(bg, tbl.ID)))
		}
	}}, tbl.ID)
	require.ErrorIs(t, err, ErrTableGone)
	none := func(schema.TableID) bool { return false }
	require.NoError(t, e.db.CheckStorages(none, func(err error) { t.Error(err) }))
	require.NoError(t, e.db.Leaders.Seal(bg, 0))
	require.Zero(t, e.db.Leaders.Sealer.Status().CachedHeaders)
}

// asked is a context that calls f whenever it is asked whether it has ended.
type asked struct {
	context.Context
	f func()
}

func (a asked) Err() error {
	a.f()
	return a.Context.Err()
}

// A shard with more rows than a segment can hold is left out, and its neighbour is sealed all the same.
func TestSegmentLimit(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.groupRows = -1, 1 })
	tbl := e.table(nil)
	const batches = 17 // more rows than row groups can be numbered
	for range batches {
		e.insert(tbl, make([]row, vector.MaxRows)...)
	}
	e.insert(tbl, row{ts: tbl.Width})
	require.NoError(t, e.db.Leaders.Pack(bg, tbl.ID))
	tx := e.begin(ReadCommitted)
	defer func() { require.NoError(t, tx.Rollback(bg)) }()
	require.EqualValues(t, 1, e.segments(tx, tbl))
	require.Len(t, e.all(tbl), batches*vector.MaxRows+1)
}

// A regular table's segment is rewritten only when the changes have added up to a share of its rows.
func TestFewChangesKeepSegment(t *testing.T) { simulate(t, testFewChangesKeepSegment) }

func testFewChangesKeepSegment(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(s *schema.Table) { s.Time, s.Width, s.Key, s.Partitions = -1, 0, []int{1}, 1 })
	rows := make([]row, 4010)
	for i := range rows {
		rows[i].id = int64(i)
	}
	sealedAfter := func(from, to int) (sealed int) {
		e.insert(tbl, rows[from:to]...)
		require.Len(t, e.all(tbl), to)
		time.Sleep(2 * time.Millisecond) // timestamps count milliseconds
		for _, g := range e.host.Groups() {
			require.NoError(t, e.db.Leaders.Sealer.Pass(bg, g, 0, tbl.ID))
			require.NoError(t, segment.List(e.data.Reader(), g.ID(), tbl.ID, func(_ segment.ID, h *segment.Header) { sealed += int(h.Shards[0].Rows) }))
		}
		return sealed
	}
	require.Equal(t, 4000, sealedAfter(0, 4000))
	require.Equal(t, 4000, sealedAfter(4000, 4003))
	require.Equal(t, 4006, sealedAfter(4003, 4006))
}
