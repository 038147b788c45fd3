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

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// sortedRows returns how many rows of a table are read in morsels that say they are sorted.
func (e *env) sortedRows(tbl *schema.Table) (n int) {
	e.scan(read.Spec{Table: tbl, Columns: []int{3}, Lo: math.MinInt64, Hi: math.MaxInt64}, func(m read.Morsel, _ []vector.Vector) {
		if m.Sorted() {
			n += m.Rows()
		}
	})
	return n
}

// A table that gets an order after its rows were sealed is sorted in the background, without a
// write. Sealed parts and older descriptors still find the rows that have moved.
func TestReorderSealedRows(t *testing.T) { simulate(t, testReorderSealedRows) }

func testReorderSealedRows(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = time.Millisecond })
	unsorted := e.table(nil)
	var rows []row
	for i := range int64(3000) {
		rows = append(rows, row{i, i, string(rune('a' + i%7)), i})
	}
	e.insert(unsorted, rows...)
	require.NoError(t, e.db.Leaders.Seal(bg, unsorted.ID))

	sorted := unsorted.Clone()
	sorted.OrderBy = []int{2, 0}
	require.NoError(t, e.update(sorted))
	sorted = e.catalog.View().TableByID(sorted.ID)
	require.Eventually(t, func() bool { return e.sortedRows(sorted) == len(rows) }, time.Minute, 5*time.Millisecond)
	require.Equal(t, rows, e.all(sorted))

	// A late row makes scans compare the segment with the shard's sealed parts and versions.
	rows = append(rows, row{3000, 3000, "c", 3000})
	e.insert(sorted, rows[3000])
	require.Equal(t, rows, e.all(unsorted))
	require.Equal(t, rows, e.all(sorted))
	require.NoError(t, e.db.Leaders.Seal(bg, sorted.ID))
	require.Equal(t, rows, e.all(sorted))
	require.Empty(t, e.check(sorted))
}

// A shard that is several times larger than the sealer's memory is still sorted as a whole, even
// if the rows that come first in the order are much wider than those that were written first.
func TestSortInSeveralPasses(t *testing.T) {
	gotest.Slow(t)
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	e.stop()
	e.cache = store.NewCache(8 << 20)
	defer e.cache.Close()
	e.start()
	tbl := e.table(func(s *schema.Table) { s.OrderBy = []int{1, 0} })
	var rows []row
	for i := range int64(12_000) {
		r := row{i, 7 + i%7, strings.Repeat("x", 300), i}
		if i >= 8000 {
			r.id, r.host = i%7, strings.Repeat("y", 1000)
		}
		rows = append(rows, r)
	}
	for some := range slices.Chunk(rows, 500) {
		e.insert(tbl, some...)
	}
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))

	var got, want []int64
	e.scan(read.Spec{Table: tbl, Columns: []int{3}, Lo: math.MinInt64, Hi: math.MaxInt64}, func(m read.Morsel, out []vector.Vector) {
		require.True(t, m.Sorted())
		got = append(got, out[0].I64[:m.Rows()]...)
	})
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.id, b.id) })
	for _, r := range rows {
		want = append(want, r.v)
	}
	require.Equal(t, want, got)
}

// Earlier releases gave a growing segment the table's new order, and left its old shards
// unsorted. The sealer sorts them later.
func TestReorderShardsLeftUnsorted(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(s *schema.Table) { s.OrderBy = []int{2, 0} })
	var rows []row
	for i := range int64(3000) {
		rows = append(rows, row{i, i, string(rune('a' + i%7)), i})
	}
	e.insert(tbl, rows...)
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))

	ids := map[segment.ID]bool{}
	e.scan(read.Spec{Table: tbl, Columns: []int{3}, Lo: math.MinInt64, Hi: math.MaxInt64}, func(m read.Morsel, _ []vector.Vector) {
		id, ok := m.Segment()
		require.True(t, ok)
		ids[id] = true
	})
	for id := range ids {
		w, err := segment.NewWriter(e.db.opts.Data, e.db.opts.Host.Group(id.Group).Local().Apply, id, tbl)
		require.NoError(t, err)
		count := 0
		for _, sh := range w.Old().Shards {
			sh.Sorted, count = false, count+int(sh.Rows)
			w.OldShard(sh)
		}
		require.NoError(t, w.Copy(0, count))
		_, err = w.Finish()
		require.NoError(t, errors.Join(err, w.Close()))
	}
	require.Zero(t, e.sortedRows(tbl))

	e.db.Leaders.Sealer.Close()
	e.db.startSealer() // the old one has cached the headers
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	require.Equal(t, len(rows), e.sortedRows(tbl))
	require.ElementsMatch(t, rows, e.all(tbl))
	require.Empty(t, e.check(tbl))
}

// Sorting by series scatters the row IDs. They still take little space, and sealed parts find their
// rows by them.
func TestSortedRowIDsAreCompact(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(s *schema.Table) { s.OrderBy = []int{2, 0} })
	var rows []row
	for i := range int64(4000) {
		rows = append(rows, row{i, i, seriesName(int(i % 200)), i})
	}
	for some := range slices.Chunk(rows, 200) {
		e.insert(tbl, some...)
	}
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))

	var id segment.ID
	e.scan(read.Spec{Table: tbl, Columns: []int{3}, Lo: math.MinInt64, Hi: math.MaxInt64}, func(m read.Morsel, _ []vector.Vector) { id, _ = m.Segment() })
	data := e.db.opts.Data.Reader()
	h, err := segment.Find(data, id)
	require.NoError(t, err)
	require.Len(t, h.Groups, 1)
	chunk, closer, err := data.Get(keys.AppendColumn(nil, id.Group, id.Table, id.Block, h.Groups[0].Generation, segment.RowIDs.ID, h.Groups[0].Number))
	require.NoError(t, err)
	size := len(chunk)
	require.NoError(t, closer.Close())
	require.Less(t, size, len(rows)/4)

	// After a late row, scans compare the row IDs in the segment with those of the shard.
	rows = append(rows, row{4000, 4000, seriesName(7), 4000})
	e.insert(tbl, rows[4000])
	require.Equal(t, rows, e.all(tbl))
	require.Empty(t, e.check(tbl))
}
