package head

import (
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/readtest"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// fixture reads the head of a shard of package readtest. Package colscan compares whole scans with a model.
type fixture struct {
	*readtest.Shard
	t     *testing.T
	cache *Cache
	view  View
	query Query
}

func newFixture(t *testing.T, s *readtest.Shard, o Options) *fixture {
	f := &fixture{Shard: s, t: t, cache: New(s.Data.Cache(), s, o)}
	f.query = Query{Key: Key{readtest.Group, s.ID}, Codec: s.Codec, Columns: []int{0}, Waste: 8, HasLeads: true, MayLoad: true}
	t.Cleanup(func() {
		f.cache.Close()
		require.Zero(t, f.held())
	})
	return f
}

func (f *fixture) held() int64 { return f.Data.Cache().Held(store.SortedRows) }

// read visits the shard, and waits for the work that this has started.
func (f *fixture) read() bool {
	f.query.At = f.Now()
	defer f.cache.tasks.Wait()
	return f.cache.Read(&f.query, &f.view)
}

// visitsUntilLoaded counts the scans that find no head.
func (f *fixture) visitsUntilLoaded() (visits int) {
	for !f.read() {
		visits++
		require.Less(f.t, visits, 1000)
	}
	return visits
}

// layers returns the size of each layer of the last view.
func (f *fixture) layers() (sizes []int) {
	for i := range f.view.Layers() {
		rows, _ := f.view.Layer(i)
		sizes = append(sizes, rows)
	}
	return sizes
}

// countRecent counts the visible rows of a host in the open layer.
func (f *fixture) countRecent(host int64) int {
	w := Wanted{Leads: []vector.Datum{vector.IntDatum(host)}, Lo: math.MinInt64, Hi: math.MaxInt64, MaxRows: vector.MaxRows}
	rows, err := f.view.Pick(f.view.Layers()-1, &w, new(Cursor), nil)
	require.NoError(f.t, err)
	return rows
}

// A head is loaded once scans have wasted as much as that costs. After it was lost, the price doubles.
func TestCredit(t *testing.T) {
	f := newFixture(t, readtest.New(t), Options{})
	f.Insert(minRows - 1)
	ranged := f.query
	ranged.HasLeads = false
	for range 100 {
		require.False(t, f.cache.Read(&ranged, &f.view))
	}
	require.Empty(t, f.cache.shards, "the shard is too small for a scan of a range of series")
	f.Insert(4000)
	first := f.visitsUntilLoaded()
	require.InDelta(t, 8, first, 1)
	f.Insert(5)
	require.True(t, f.read())
	require.Equal(t, []int{minRows + 4004}, f.layers(), "the scan has decoded the tail")
	f.Tail.Break()
	require.InDelta(t, 2*first, f.visitsUntilLoaded(), 2)
	for range 100 { // now it has paid
		require.True(t, f.read())
	}
	f.Tail.Break()
	require.InDelta(t, first, f.visitsUntilLoaded(), 1)
}

// Scans for some series give even a tiny shard a head.
func TestTinyShardGetsHead(t *testing.T) {
	f := newFixture(t, readtest.New(t), Options{})
	f.query.HasLeads = true
	f.Insert(2)
	require.Less(t, f.visitsUntilLoaded(), 8)
}

// Scans of very many small shards leave an entry for a large shard.
func TestSmallShardsLeaveEntries(t *testing.T) {
	f := newFixture(t, readtest.NewKeyed(t), Options{})
	f.Insert(minRows - 1)
	for i := range maxShards {
		small := f.query
		small.Group += schema.GroupID(1 + i)
		require.False(t, f.cache.Read(&small, &f.view))
	}
	require.Len(t, f.cache.shards, maxShards/2)
	f.Insert(4000)
	f.visitsUntilLoaded()
}

// A head follows a load without readers for a while, and is then dropped. So is one that nobody uses.
func TestUpkeepEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, readtest.New(t), Options{FreezeRows: 100})
		f.Insert(1000)
		f.visitsUntilLoaded()
		for range 30 {
			f.Insert(100)
			synctest.Wait()
			require.Equal(t, f.Tail.IsBroken(), f.held() == 0)
		}
		require.True(t, f.Tail.IsBroken())
		f.visitsUntilLoaded()
		time.Sleep(keepFor - time.Second)
		f.cache.Expire()
		require.Positive(t, f.held())
		time.Sleep(2 * time.Second)
		f.cache.Expire()
		require.Zero(t, f.held())
	})
}

// A new run takes in the runs below it that are not much larger.
func TestRunsMerge(t *testing.T) {
	f := newFixture(t, readtest.New(t), Options{FreezeRows: 1, IsEager: true})
	for _, step := range []struct {
		rows int
		want []int
	}{{500, []int{500, 0}}, {10, []int{500, 10, 0}}, {3, []int{500, 10, 3}}, {7, []int{500, 20, 0}}, {110, []int{630, 0}}} {
		f.Insert(step.rows)
		require.True(t, f.read())
		require.Equal(t, step.want, f.layers())
	}
}

// A head has the columns of all scans so far, and gets row IDs when a row changes. Another codec replaces it.
func TestShapeFollowsScans(t *testing.T) {
	f := newFixture(t, readtest.New(t), Options{IsEager: true})
	f.Insert(100)
	ordinals := func(columns ...int) []int {
		f.query.Columns = columns
		f.visitsUntilLoaded()
		require.Same(t, f.query.Codec, f.view.head.shape.codec)
		return f.view.head.shape.ordinals
	}
	require.Equal(t, []int{1, 0}, ordinals(0))
	require.Equal(t, []int{1, 0, 2}, ordinals(2))
	f.Delete(f.Rows(f.Now())[0])
	require.Equal(t, []int{1, 0, 2, mvcc.RowID}, ordinals(1))
	var err error
	f.query.Codec, err = mvcc.NewCodec(f.Table)
	require.NoError(t, err)
	require.Equal(t, []int{1, 0}, ordinals(1))
}

// A write that is both in the snapshot and in the tail counts once (H1).
func TestWriteDuringLoad(t *testing.T) {
	f := newFixture(t, readtest.NewKeyed(t), Options{IsEager: true})
	f.Insert(10)
	f.AfterFollow = func() { f.Insert(10) }
	f.visitsUntilLoaded()
	require.Equal(t, 4, f.countRecent(3))
}

// The deletion of a key arrives after its next row, which was not locked in this shard (H5).
func TestOvertakenWrite(t *testing.T) {
	f := newFixture(t, readtest.NewKeyed(t), Options{IsEager: true})
	f.Insert(10)
	require.True(t, f.read())
	tail, row := f.Tail, f.Rows(f.Now())[:1]
	tail.Add(&f.Writes(mvcc.Insert, mvcc.None, row)[0], f.Now()+2)
	tail.Add(&f.Writes(mvcc.Delete, mvcc.Unchanged, row)[0], f.Now()+1)
	require.False(t, f.read())
}

// A head takes a few long rows among short ones, but not long ones alone.
func TestLongRows(t *testing.T) {
	codec, err := mvcc.NewCodec(&schema.Table{OrderBy: []int{1, 0}, Columns: []schema.Column{{ID: 1, Type: types.Of(types.Int8)}, {ID: 2, Type: types.Of(types.Text)}}})
	require.NoError(t, err)
	h := &head{shape: newShape(codec, nil), sortLimit: 1 << 30}
	h.addLayer()
	add := func(rows, length int) error {
		b := vector.NewBuilder(h.shape.kinds...)
		for range rows {
			require.NoError(t, b.AppendDatums([]vector.Datum{vector.StringDatum(strings.Repeat("x", length)), {}}))
		}
		return h.append(b.Batch(), 0, 1)
	}
	require.NoError(t, errors.Join(add(100, 10), add(10, 10*maxRowBytes)))
	require.ErrorIs(t, add(10, 10*maxRowBytes), errTooWide)
}

// Neither a head nor its tail outgrows the budget, and a tail that lacks writes serves no scan (H4).
func TestBudget(t *testing.T) {
	f := newFixture(t, readtest.NewKeyed(t), Options{IsEager: true})
	f.Insert(10)
	require.True(t, f.read())
	limit, tail := f.Data.Cache().Limit(store.SortedRows), f.Tail
	long := f.Writes(mvcc.Insert, mvcc.Absent, f.NewRows(1))[0]
	long.Value = append(long.Value, make([]byte, limit/4)...)
	for i := range 4 {
		require.Equal(t, i < 3, tail.Add(&long, f.Now()))
		require.LessOrEqual(t, f.held(), limit)
	}
	require.True(t, tail.IsBroken())
	f.read()

	// Other shards take the memory, first before a load and then while the head grows.
	f.cache.share.Add(limit)
	require.False(t, f.read())
	f.cache.share.Add(-limit)
	require.True(t, f.read())
	f.Insert(1000)
	f.cache.share.Add(limit)
	f.read()
	require.Equal(t, limit, f.held())
}

// A scan with a new codec arrives during the load for the old one. That head must not stay in its way.
func TestCodecChangesDuringLoad(t *testing.T) {
	f := newFixture(t, readtest.New(t), Options{})
	f.Insert(1000)
	codec, err := mvcc.NewCodec(f.Table)
	require.NoError(t, err)
	later := f.query
	later.Codec, later.At = codec, f.Now()
	f.AfterFollow = func() { f.cache.Read(&later, new(View)) }
	f.visitsUntilLoaded()
	f.query.Codec = codec
	f.visitsUntilLoaded()
}

// The caller joins the rows of several layers in one morsel, so rows that are tested one by one must fit too.
func TestPickKeepsToMaxRows(t *testing.T) {
	f := newFixture(t, readtest.New(t), Options{IsEager: true})
	f.Insert(4000)
	f.Insert(4000)
	require.True(t, f.read())
	w := Wanted{Lo: math.MinInt64, Hi: math.MaxInt64, MaxRows: 3000, Filter: func(dst []uint32, hosts *vector.Vector, from, to int) []uint32 {
		for row := from; row < to; row++ {
			if hosts.Int(row) != 0 {
				dst = append(dst, uint32(row))
			}
		}
		return dst
	}}
	total := 0
	for at, rows := new(Cursor), 1; rows > 0; total += rows {
		var err error
		rows, err = f.view.Pick(0, &w, at, nil)
		require.NoError(t, err)
		require.LessOrEqual(t, rows, w.MaxRows)
	}
	require.Equal(t, 6400, total)
}
