package txn

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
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

// Rows at rest are stored once, in a segment: scans with locators, changes, late rows, columns
// that are added, the next segments and a loss of power find them there.
func TestRelease(t *testing.T) {
	gotest.Slow(t)
	for name, change := range map[string]func(*schema.Table){
		"no order":   nil,
		"order":      func(s *schema.Table) { s.OrderBy = []int{2, 0} },
		"partitions": func(s *schema.Table) { s.Partitions, s.PartitionBy = 3, []int{1} },
		"key":        func(s *schema.Table) { s.Key, s.Origin = []int{2, 0, 1}, 500_000 },
	} {
		t.Run(name, func(t *testing.T) {
			e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
			tbl := e.table(change)
			seal := func() {
				t.Helper()
				for range 3 { // what has versions is packed first
					require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
				}
				require.Zero(t, e.count(keys.KindRow))
				for _, g := range e.host.Groups() {
					for _, sh := range g.Shards(tbl.ID) {
						sealed, err := mvcc.HasSealed(e.data.Reader(), g.ID(), sh.ID)
						require.NoError(t, err)
						require.Equal(t, sh.Rows >= int64(e.db.opts.packRows), sealed, "%v has %d rows", sh.ID, sh.Rows)
					}
				}
			}
			var rows []row
			add := func(n int, ts int64) {
				some := make([]row, n)
				for i := range some {
					id := int64(len(rows) + i)
					some[i] = row{ts + id%2, id, fmt.Sprint("h", id*7%10), id * id}
				}
				e.insert(tbl, some...)
				rows = append(rows, some...)
			}
			same := func() {
				t.Helper()
				slices.SortFunc(rows, compareRows)
				require.Equal(t, rows, e.all(tbl))
			}
			for range 10 {
				add(vector.MaxRows, 0) // one shard of several row groups
			}
			for i := range 20 {
				add(150, int64(i+1)*1e6)
			}
			seal()
			same()

			// Every seventh row is changed, every eleventh removed, and some come late.
			tx := e.begin(ReadCommitted)
			old := scan(t, tx, read.Spec{Table: tbl})
			var changed, removed []found
			rows = rows[:0]
			for i, f := range old {
				switch {
				case i%7 == 0:
					changed = append(changed, f)
					f.v = -f.v
					rows = append(rows, f.row)
				case i%11 == 0:
					removed = append(removed, f)
				default:
					rows = append(rows, f.row)
				}
			}
			for some := range slices.Chunk(changed, vector.MaxRows) {
				now := rowsOf(some)
				for i := range now {
					now[i].v = -now[i].v
				}
				require.NoError(t, tx.Update(bg, tbl, locatorsOf(some), batchOf(now), batchOf(rowsOf(some))))
			}
			for some := range slices.Chunk(removed, vector.MaxRows) {
				require.NoError(t, tx.Delete(bg, tbl, locatorsOf(some), vector.Rows{N: len(some)}, batchOf(rowsOf(some))))
			}
			require.NoError(t, tx.Commit(bg))
			same()
			add(100, 1)
			same()
			seal()
			same()

			wider := tbl.Clone()
			wider.Columns = append(wider.Columns, schema.Column{ID: 5, Name: "new", Type: types.Of(types.Int8), Missing: mvcc.EncodeMissing(types.Of(types.Int8), vector.IntDatum(9))})
			require.NoError(t, e.catalog.UpdateTable(bg, wider))
			add(1000, 1)
			e.crash(0, 1)
			same()
			seal()
			same()
			tx = e.begin(ReadCommitted)
			sc, err := tx.Scan(bg, read.Spec{Table: wider, Columns: []int{4}, Lo: -1 << 62, Hi: 1 << 62})
			require.NoError(t, err)
			r, err := sc.Open()
			require.NoError(t, err)
			for n, want := 0, len(rows); n < want; {
				m, err := r.Next()
				require.NoError(t, err)
				n += m.Rows()
				var v vector.Vector
				require.NoError(t, m.Decode(0, 0, m.Rows(), &v))
				for i := range v.Len {
					require.Equal(t, vector.IntDatum(9), vector.At(&v, i))
				}
			}
			require.NoError(t, r.Close())
			require.NoError(t, sc.Close())
			require.NoError(t, tx.Rollback(bg))
		})
	}
}

// A large shard that has only grown since it was released is read from its segment, followed by its
// new rows. That holds for the first scan and for older snapshots, which no cache of changes serves.
func TestAppendToReleasedShard(t *testing.T) {
	const sealedRows = 4 * vector.MaxRows
	for name, change := range map[string]func(*schema.Table){
		"no order": nil,
		"order":    func(s *schema.Table) { s.OrderBy = []int{2, 0} },
	} {
		t.Run(name, func(t *testing.T) {
			e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
			tbl := e.table(change)
			var rows []row
			add := func(n int) {
				some := make([]row, n)
				for i := range some {
					id := int64(len(rows) + i)
					some[i] = row{id % 2, id, fmt.Sprint("h", id*7%10), id * id}
				}
				e.insert(tbl, some...)
				rows = append(rows, some...)
			}
			check := func(tx *Txn, want []row) {
				t.Helper()
				got := rowsOf(scan(t, tx, read.Spec{Table: tbl}))
				slices.SortFunc(got, compareRows)
				require.Equal(t, slices.SortedFunc(slices.Values(want), compareRows), got)
			}
			for len(rows) < sealedRows {
				add(vector.MaxRows)
			}
			for range 3 {
				require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
			}
			add(1)    // a version
			add(2000) // a part
			older, olderRows := e.begin(RepeatableRead), slices.Clone(rows)
			check(older, olderRows)
			add(1)
			add(2000)
			require.NotZero(t, e.segments(older, tbl))
			check(older, olderRows)
			require.NoError(t, older.Rollback(bg))

			// Deleting a new row keeps the segment's rows valid. Deleting its last row does not.
			for _, id := range []int{sealedRows, sealedRows - 1} {
				tx := e.begin(ReadCommitted)
				gone := slices.DeleteFunc(scan(t, tx, read.Spec{Table: tbl}), func(f found) bool { return f.row != rows[id] })
				require.Len(t, gone, 1)
				require.NoError(t, tx.Delete(bg, tbl, locatorsOf(gone), vector.Rows{N: 1}, batchOf(rowsOf(gone))))
				require.NoError(t, tx.Commit(bg))
				rows = slices.Delete(rows, id, id+1)
				tx = e.begin(ReadCommitted)
				check(tx, rows)
				require.NoError(t, tx.Rollback(bg))
			}
		})
	}
}

// No segment goes that has rows of a living shard: not when other tables are emptied while it is
// written, whose ids look alike, and not when it cannot be read while slices beside it are dropped.
func TestSegmentsStay(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(nil)
	ctx, stop := context.WithCancel(bg)
	var others sync.WaitGroup
	others.Go(func() {
		for ctx.Err() == nil {
			e.db.Leaders.Emptied.Record(tbl.Storage() + 256)
			time.Sleep(200 * time.Microsecond)
		}
	})
	var rows []row
	for i := range int64(60) {
		some := []row{{i * 1e6, i, "a", i}, {i * 1e6, i, "b", i}}
		e.insert(tbl, some...)
		rows = append(rows, some...)
		if err := e.db.Leaders.Seal(bg, tbl.ID); !errors.Is(err, ErrTableGone) {
			require.NoError(t, err)
		}
	}
	stop()
	others.Wait()
	require.Equal(t, rows, e.all(tbl))
	for range 2 {
		require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	}

	far := row{1000e6, 1, "far", 1} // in another block
	e.insert(tbl, far)
	headers := map[string][]byte{}
	for _, g := range e.host.Groups() {
		it, err := e.data.NewIter(nil)
		require.NoError(t, err)
		from, to := keys.TableBounds(g.ID(), keys.KindSegment, tbl.Storage())
		for ok := it.SeekGE(from); ok && bytes.Compare(it.Key(), to) < 0; ok = it.Next() {
			headers[string(it.Key())] = bytes.Clone(it.Value())
		}
		require.NoError(t, it.Close())
	}
	require.NotEmpty(t, headers)
	put := func(change func([]byte) []byte) {
		b := e.data.NewBatch()
		for k, v := range headers {
			require.NoError(t, b.Set([]byte(k), change(v), nil))
		}
		require.NoError(t, e.data.Apply(b))
		require.NoError(t, b.Close())
	}
	put(func(v []byte) []byte { return append([]byte{0}, v...) })
	_, err := e.db.Retention.DropSlices(bg, tbl.ID, e.catalog.Table, 900e6, 1100e6)
	require.NoError(t, err)
	put(func(v []byte) []byte { return v })
	require.Equal(t, rows, e.all(tbl))
}

// A segment goes when all rows of its shards were removed.
func TestSegmentOfNothing(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(nil)
	e.insert(tbl, row{1, 1, "a", 1}, row{1, 2, "a", 2}, row{1, 3, "a", 3})
	for range 2 {
		require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	}
	require.NotZero(t, e.count(keys.KindSegment))
	tx := e.begin(ReadCommitted)
	rows := scan(t, tx, read.Spec{Table: tbl})
	require.NoError(t, tx.Delete(bg, tbl, locatorsOf(rows), vector.Rows{N: len(rows)}, batchOf(rowsOf(rows))))
	require.NoError(t, tx.Commit(bg))
	for range 2 {
		require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
	}
	require.Zero(t, e.count(keys.KindSegment))
	require.Zero(t, e.count(keys.KindColumn))
	require.Empty(t, e.all(tbl))
}

// What says that a segment has rows stays when all of them are removed: other replicas collect at another
// time, and would find other rows there when the segment is written anew. It goes with the tombstones, for all.
func TestReleasedRowsRemoved(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	tbl := e.table(nil)
	rows := make([]row, 100)
	for i := range rows {
		rows[i].id = int64(i)
	}
	e.insert(tbl, rows...)
	seal := func() {
		for range 3 {
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))
		}
	}
	seal()
	require.Equal(t, 1, e.count(keys.KindPart))
	tx := e.begin(ReadCommitted)
	all := scan(t, tx, read.Spec{Table: tbl})
	require.NoError(t, tx.Delete(bg, tbl, locatorsOf(all), vector.Rows{N: len(all)}, batchOf(rowsOf(all))))
	require.NoError(t, tx.Commit(bg))
	require.Empty(t, e.all(tbl))
	_, err := e.db.Garbage.Collect(bg)
	require.NoError(t, err)
	require.Equal(t, 1, e.count(keys.KindPart))
	require.Empty(t, e.all(tbl))
	seal()
	require.Zero(t, e.count(keys.KindPart)+e.count(keys.KindRow))
}
