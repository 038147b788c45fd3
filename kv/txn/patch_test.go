package txn

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// release seals a table until its segments are the only copy of its rows.
func (e *env) release(tbl *schema.Table) {
	e.must(e.db.Leaders.AwaitCommits(bg, e.db.Leaders.AllGroups(), 0))
	for range 2 {
		e.must(e.db.Leaders.Seal(bg, tbl.ID))
	}
}

// patchReadings returns rows of the series 0, 1, … in the order of their times, which are even and in one slice.
func patchReadings(series, times int) (rows []row) {
	for i := range series * times {
		rows = append(rows, row{1e6 + int64(i/series*2), int64(i % series), seriesName(i % series), int64(i)})
	}
	return rows
}

// readNarrowed returns the rows of sc, which is the scan of s, and checks each morsel's bounds and order.
// The reader may drop all rows but the given end of each series.
func (e *env) readNarrowed(r *rand.Rand, sc read.Scan, s read.Spec, end runEnd) (got []found) {
	reader, err := sc.Open()
	e.must(err)
	if end != wholeRuns {
		e.narrower(reader).KeepEnds(end == lastRows)
	} else if r.IntN(2) == 0 {
		e.narrower(reader).BestFirst()
	}
	for m, err := reader.Next(); m != nil || err != nil; m, err = reader.Next() {
		e.must(err)
		e.must(tellsTruth(s.Table, m))
		got, err = decodeRows(got, m, len(s.Columns), r.IntN(2) == 0)
		e.must(err)
	}
	e.must(reader.Close())
	return got
}

// checkSeeks compares random searches for series, times and the ends of series with the rows that a
// transaction must see. The column v identifies a version of a row.
func (e *env) checkSeeks(r *rand.Rand, tx *Txn, tbl *schema.Table, rows []row) {
	rows = slices.SortedFunc(slices.Values(rows), compareRows)
	all := scan(e.t, tx, read.Spec{Table: tbl})
	requireRows(e.t, rows, rowsOf(all))
	for range 12 {
		s := read.Spec{Table: tbl, Columns: []int{3, 0, 2, 1}, Lo: 1e6, Hi: 2e6, Order: read.Order{By: read.SliceOrder, Desc: r.IntN(2) == 0}}
		if r.IntN(2) == 0 {
			s.Lo += r.Int64N(400)
			s.Hi = s.Lo + 1 + r.Int64N(600)>>r.IntN(6)
		}
		if len(tbl.Key) == 0 && r.IntN(2) == 0 {
			s.Columns = append(s.Columns, read.Locator)
		}
		var ids []int
		for id := r.IntN(12); id < 6; id += 1 + r.IntN(5) {
			ids, s.Leads = append(ids, id), append(s.Leads, vector.IntDatum(int64(id)))
		}
		end := runEnd(r.IntN(4) % 3)
		sc, err := tx.Scan(bg, s)
		e.must(err)
		got := e.readNarrowed(r, sc, s, end)
		require.Equal(e.t, 1, segmentShards(sc), "the scan has left the segment")
		e.must(sc.Close())
		seen := map[row]bool{}
		for _, f := range got {
			if i, exists := slices.BinarySearchFunc(rows, f.row, compareRows); !exists || seen[f.row] || f.locator != "" && f != all[i] {
				e.t.Fatalf("%v is gone, is returned twice, or has a wrong locator", f.row)
			}
			seen[f.row] = true
		}
		missing := slices.DeleteFunc(wantedRows(rows, s, ids, end), func(w row) bool { return seen[w] })
		require.Empty(e.t, missing, "[%d, %d) of %v, end %d", s.Lo, s.Hi, ids, end)
	}
}

// A released shard stays on its segment under random updates, deletes and late rows. Searches return the
// right rows to the writer, to later statements, and to a snapshot from before the change.
func TestPatchedShard(t *testing.T) {
	gotest.Slow(t)
	for seed, change := range []func(*schema.Table){
		func(s *schema.Table) { s.OrderBy = []int{1, 0} },
		func(s *schema.Table) { s.Key = []int{1, 0} },
		nil,
	} {
		for _, groupRows := range []int{50, 700} {
			t.Run(fmt.Sprint(seed, groupRows), func(t *testing.T) {
				r := rand.New(rand.NewPCG(uint64(seed), uint64(groupRows)))
				e := newEnv(t, func(o *Options) { o.SealQuiet, o.groupRows = -1, groupRows })
				tbl, rows := e.table(change), patchReadings(6, 250)
				e.insert(tbl, rows...)
				e.release(tbl)
				for round := range int64(10) {
					old, oldRows := e.begin(RepeatableRead), rows
					tx := e.begin(ReadCommitted)
					series, edge := r.Int64N(6), 1e6+r.Int64N(500)
					var some []found
					var updated []row
					rows = nil
					for _, f := range scan(t, tx, read.Spec{Table: tbl}) {
						if f.id == series && f.ts > edge == (round%4 < 2) || r.IntN(60) == 0 {
							some, updated = append(some, f), append(updated, row{f.ts, f.id, f.host, f.v + 1e6})
						} else {
							rows = append(rows, f.row)
						}
					}
					if round%2 == 0 {
						e.must(tx.Delete(bg, tbl, locatorsOf(some), vector.Rows{N: len(some)}, batchOf(rowsOf(some))))
					} else {
						e.must(tx.Update(bg, tbl, locatorsOf(some), batchOf(updated), batchOf(rowsOf(some))))
						rows = append(rows, updated...)
					}
					var late []row
					for id := range round % 3 * round {
						late = append(late, row{1e6 + 1 + 60*round, id, seriesName(int(id)), -100*round - id})
					}
					if rows = append(rows, late...); len(late) > 0 {
						e.must(tx.Insert(bg, tbl, batchOf(late)))
					}
					e.must(tx.Statement(bg))
					e.checkSeeks(r, tx, tbl, rows)
					e.must(tx.Commit(bg))
					tx = e.begin(ReadCommitted)
					e.checkSeeks(r, tx, tbl, rows)
					e.checkSeeks(r, old, tbl, oldRows)
					e.must(cmp.Or(tx.Commit(bg), old.Commit(bg)))
					_, err := e.db.Garbage.Collect(bg)
					if e.must(err); round == 6 {
						e.release(tbl)
					}
				}
			})
		}
	}
}

// A reader that wants the last row of a long series before a time gets few other rows.
func TestBestFirst(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(s *schema.Table) { s.OrderBy = []int{1, 0} })
	e.insert(tbl, patchReadings(2, 2000)...)
	e.release(tbl)
	tx := e.begin(ReadCommitted)
	sc, err := tx.Scan(bg, read.Spec{
		Table: tbl, Columns: []int{3, 0, 2, 1}, Lo: math.MinInt64, Hi: 1e6 + 3001, Leads: []vector.Datum{vector.IntDatum(1)},
		Order: read.Order{By: read.SliceOrder, Desc: true},
	})
	e.must(err)
	reader, err := sc.Open()
	e.must(err)
	e.narrower(reader).BestFirst()
	var got []found
	for m, err := reader.Next(); m != nil || err != nil; m, err = reader.Next() {
		e.must(err)
		got, err = decodeRows(got, m, 4, false)
		e.must(err)
		e.narrower(reader).KeepTimes(got[len(got)-1].ts, math.MaxInt64)
	}
	e.must(cmp.Or(reader.Close(), sc.Close(), tx.Commit(bg)))
	require.Less(t, len(got), 100)
	require.Equal(t, row{1e6 + 3000, 1, seriesName(1), 3001}, got[len(got)-1].row)
}

// The background sealer leaves a shard alone after a tiny change, and packs it again after a larger one.
func TestRepackOnlyIfItRepays(t *testing.T) { simulate(t, testRepackOnlyIfItRepays) }

func testRepackOnlyIfItRepays(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(s *schema.Table) { s.OrderBy = []int{1, 0} })
	e.insert(tbl, patchReadings(10, 400)...)
	e.release(tbl)
	// versionsAfter deletes rows, and returns the number of versions once the sealer has no more work.
	versionsAfter := func(deleted int) int {
		tx := e.begin(ReadCommitted)
		some := scan(t, tx, read.Spec{Table: tbl})[:deleted]
		e.must(tx.Delete(bg, tbl, locatorsOf(some), vector.Rows{N: deleted}, batchOf(rowsOf(some))))
		e.must(tx.Commit(bg))
		e.all(tbl)
		g := e.host.Group(e.cluster.View().AllShards(tbl.ID)[0].Group)
		require.Eventually(t, func() bool {
			return e.db.Leaders.Sealer.Pass(bg, g, time.Millisecond, 0) == nil && e.db.Leaders.Sealer.Status().Settled[g.ID()] == g.Info().Applied
		}, time.Minute, time.Millisecond)
		return e.count(keys.KindRow)
	}
	require.Equal(t, 2, versionsAfter(2))
	require.Zero(t, versionsAfter(100))
	require.Equal(t, 4000-102, e.sortedRows(tbl))
}

// Sealed parts get positions when their table gets an index. The index finds the right rows with them,
// also while they are out of date because the segment has been sorted again.
func TestSealedPositions(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.groupRows = -1, 1000 })
	tbl, rows := e.table(func(s *schema.Table) { s.OrderBy = []int{1, 0} }), patchReadings(30, 300)
	for some := range slices.Chunk(rows, vector.MaxRows) {
		e.insert(tbl, some...)
	}
	positions := func() []byte {
		e.release(tbl)
		parts, err := mvcc.NewParts(e.host.Rows().Live(), mvcc.MaxTimestamp)
		e.must(err)
		defer func() { e.must(parts.Close()) }()
		shard := e.cluster.View().AllShards(tbl.ID)[0]
		first, err := parts.FirstSealed(shard.Group, shard.ID)
		e.must(err)
		return slices.Clone(first.Positions)
	}
	index := schema.Index{ID: 1 << 20, Name: "by_v", Keys: []schema.IndexKey{{Column: 3}}, State: schema.IndexReady}
	check := func() {
		tx := e.begin(ReadCommitted)
		for v := 0; v < len(rows); v += 331 {
			one := []read.IndexRange{{Equal: []vector.Datum{vector.IntDatum(int64(v))}}}
			require.Equal(t, rows[v:v+1], rowsOf(scan(t, tx, read.Spec{Table: tbl, Index: index.ID, Ranges: one})))
		}
		// Neighbouring entries have their rows in one part, which are looked up together.
		inOrder := read.Spec{Table: tbl, Index: index.ID, Ranges: []read.IndexRange{{}}, Order: read.Order{By: read.IndexOrder}}
		all, err := readAll(tx, inOrder, true, false)
		e.must(err)
		slices.SortFunc(all, func(a, b found) int { return cmp.Compare(a.v, b.v) })
		require.Equal(t, rows, slices.DeleteFunc(rowsOf(all), func(r row) bool { return r.v < 0 }))
		e.must(tx.Commit(bg))
		require.Empty(t, e.check(tbl))
	}
	reorder := func(by ...int) {
		tbl = tbl.Clone()
		tbl.OrderBy = by
		e.must(e.update(tbl))
		tbl = e.catalog.Table(tbl.ID)
	}
	require.Empty(t, positions())
	e.must(e.changeIndex(tbl.ID, index))
	tbl = e.catalog.Table(tbl.ID)
	check()
	first := positions()
	require.NotEmpty(t, first)
	check()

	reorder(0, 1)
	second := positions()
	require.NotEqual(t, first, second)
	check()

	// A late row and an open snapshot keep the parts from being written again.
	old := e.begin(RepeatableRead)
	e.insert(tbl, row{1e6, 99, "late", -1})
	reorder(1, 0)
	require.Equal(t, second, positions())
	require.Equal(t, len(rows), e.sortedRows(tbl))
	check()
	e.must(old.Commit(bg))
}

// A column that was added with a default is read from a segment, before and after the segment grows.
func TestSegmentKeepsDefaults(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl, nine := e.table(nil), vector.IntDatum(9)
	e.insert(tbl, patchReadings(3, 10)...)
	e.release(tbl)
	wider := tbl.Clone()
	wider.Columns = append(wider.Columns, schema.Column{ID: 5, Name: "new", Type: types.Of(types.Int8), Missing: mvcc.EncodeMissing(types.Of(types.Int8), nine)})
	e.must(e.catalog.UpdateTable(bg, wider))
	for i := range int64(2) {
		var got []vector.Datum
		e.scan(read.Spec{Table: wider, Columns: []int{4}, Lo: 1e6, Hi: 2e6}, func(m read.Morsel, out []vector.Vector) {
			_, inSegment := m.Segment()
			require.True(t, inSegment)
			for row := range m.Rows() {
				got = append(got, vector.At(&out[0], row))
			}
		})
		require.Equal(t, slices.Repeat([]vector.Datum{nine}, 30), got)
		e.insert(tbl, row{2e6, i, "a", 1}, row{2e6, i, "b", 2})
		e.release(tbl)
	}
}

// Rows with long texts get smaller row groups if index entries point to them.
func TestFetchedRowGroups(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.groupRows = -1, 400 })
	rows := patchReadings(1, 1200)
	for i := range rows {
		rows[i].host = fmt.Sprintf("%01000d", i)
	}
	for groups, indexes := range map[int][]schema.Index{3: nil, 9: testIndexes()[1:2]} {
		tbl := e.table(func(s *schema.Table) { s.Indexes = indexes })
		e.insert(tbl, rows...)
		e.release(tbl)
		morsels := 0
		e.scan(read.Spec{Table: tbl, Columns: []int{2}, Lo: 1e6, Hi: 2e6}, func(read.Morsel, []vector.Vector) { morsels++ })
		require.Equal(t, groups, morsels)
		requireRows(t, rows, e.all(tbl))
	}
}
