package txn

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Several clients insert, remove and change rows with the same few keys while these are packed and released
// below them: of each key as many rows were inserted as removed, but for the one that is there.
func TestKeysAtOnce(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.CollectInterval = time.Millisecond })
	tbl := e.table(func(s *schema.Table) { s.Key, s.Origin, s.Indexes = []int{1, 0}, 500_000, testIndexes()[:1] })
	const ids, times = 30, 4
	var live [ids][times]atomic.Int64
	var clients sync.WaitGroup
	until := time.Now().Add(time.Second)
	for c := range 4 {
		clients.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(c)))
			for n := int64(0); time.Now().Before(until); n++ {
				if now := time.Now().UnixMilli() % 100; now > 70 { // they all rest
					time.Sleep(time.Duration(100-now) * time.Millisecond)
				}
				r := row{rng.Int64N(times) * 600_000, rng.Int64N(ids), "a", n}
				tx := e.db.Begin(Isolation(rng.IntN(2)))
				tx.setRetried(rng.IntN(2) == 0)
				err := tx.Statement(bg)
				add := int64(0)
				if op := rng.IntN(4); err == nil && op < 2 {
					add, err = 1, tx.Insert(bg, tbl, batchOf([]row{r}))
				} else if err == nil {
					var all []found
					all, err = tryScan(tx, read.Spec{Table: tbl, Key: []vector.Datum{vector.IntDatum(r.id), vector.IntDatum(r.ts)}})
					if len(all) > 1 {
						t.Errorf("%v", all)
					}
					switch {
					case err != nil || len(all) == 0:
					case op == 2:
						add, err = -1, tx.Delete(bg, tbl, locatorsOf(all), vector.Rows{N: 1}, batchOf(rowsOf(all)))
					default:
						err = tx.Update(bg, tbl, locatorsOf(all), batchOf([]row{r}), batchOf(rowsOf(all)))
					}
				}
				if err == nil {
					err = tx.Commit(bg)
				} else if e := tx.Rollback(bg); e != nil {
					t.Error(e)
				}
				switch {
				case err == nil:
					live[r.id][r.ts/600_000].Add(add)
				case !errors.Is(err, ErrDuplicateKey) && !errors.Is(err, ErrConflict):
					t.Error(err)
				}
			}
		})
	}
	clients.Wait()
	there := map[[2]int64]int64{}
	for _, r := range e.all(tbl) {
		there[[2]int64{r.id, r.ts}]++
	}
	for id := range live {
		for at := range live[id] {
			require.Equal(t, live[id][at].Load(), there[[2]int64{int64(id), int64(at) * 600_000}], "%d %d", id, at)
		}
	}
	require.Empty(t, e.check(tbl))
}

// One reader is asked for all keys of sealed rows, from part to part and back, so that it knows each part
// after a while: it still finds the versions that lie over some, and no row between two others.
func TestKeysOfSealedRows(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet = -1 })
	tbl := e.table(func(s *schema.Table) { s.Key, s.Origin = []int{1, 0}, 500_000 })
	const ids, slices = 100, 4
	at := func(slice int64) int64 { return tbl.Origin + slice*tbl.Width }
	var rows []row
	for i := range int64(ids * slices) {
		rows = append(rows, row{at(i % slices), i / slices * 2, "a", i})
	}
	e.insert(tbl, rows...)
	for range 3 {
		e.must(e.db.Leaders.Seal(bg, tbl.ID))
	}
	key := func(r row) []vector.Datum { return []vector.Datum{vector.IntDatum(r.id), vector.IntDatum(r.ts)} }
	gone := map[row]bool{rows[0]: true, rows[len(rows)-3]: true, rows[len(rows)/2+2]: true} // a first, a last, a middle one
	tx := e.begin(ReadCommitted)
	for r := range gone {
		e.must(tx.Delete(bg, tbl, locatorsOf(scan(t, tx, read.Spec{Table: tbl, Key: key(r)})), vector.Rows{N: 1}, nil))
	}
	e.must(tx.Commit(bg))
	require.Len(t, e.all(tbl), len(rows)-len(gone)) // all groups have the commit

	codec, err := mvcc.NewCodec(tbl)
	e.must(err)
	sc, err := mvcc.NewScanner(e.host.Rows().Live(), codec, mvcc.MaxTimestamp, true)
	e.must(err)
	seek := mvcc.NewSeeker(e.host.Rows().Live())
	defer func() { e.must(errors.Join(sc.Close(), seek.Close())) }()
	var m mvcc.Morsel
	var out vector.Vector
	for i := range 4 * len(rows) {
		r := rows[i/2%len(rows)]
		r.id += int64(i % 2)
		shard, _ := e.cluster.View().Shard(schema.ShardID{Table: tbl.ID, Start: r.ts})
		sealed, err := mvcc.HasSealed(e.data.Reader(), shard.Group, shard.ID)
		require.True(t, sealed, err)
		locator, there := codec.AppendKeyPrefix(keys.AppendRowPrefix(nil, shard.Group, shard.ID), key(r)), i%2 == 0 && !gone[r]

		version, err := seek.Get(locator, mvcc.Query{At: mvcc.MaxTimestamp})
		value := version.Value
		e.must(err)
		require.Equal(t, there, len(value) > 0, r)
		m.Reset()
		sc.SeekKey(locator, nil)
		_, err = sc.Fill(&m)
		e.must(err)
		if require.Equal(t, there, m.Rows() == 1, r); there {
			e.must(m.Decode(3, 0, 1, &out))
			require.EqualValues(t, i/2%len(rows), vector.At(&out, 0).I)
		}
	}
}

// What readings with the primary key (host, ts) cost at rest, in processor time: single rows by their
// keys, in a transaction and of one Scanner, keys that are not there, one host's rows, a column.
func BenchmarkKeyed(b *testing.B) {
	const rows = 86_400
	for _, packs := range []bool{false, true} {
		e := newEnv(b, func(o *Options) {
			if o.MaxTxnBytes, o.SealQuiet = 2<<30, -1; !packs {
				o.packRows = -1
			}
		})
		tbl := e.metrics(func(t *schema.Table) { t.Key, t.Origin = []int{1, 0}, 1 })
		tx := e.begin(ReadCommitted)
		for _, batch := range metricBatches(rows, 2) {
			require.NoError(b, tx.Insert(bg, tbl, batch))
		}
		require.NoError(b, tx.Commit(bg))
		e.read(tbl, nil, func(read.Morsel) {}) // when all groups have the commit
		for range 3 {
			require.NoError(b, e.db.Leaders.Seal(bg, tbl.ID))
		}
		require.NoError(b, e.data.Flush())
		require.NoError(b, e.db.Leaders.Compact(bg, tbl.ID))
		state := map[bool]string{false: "versions", true: "packed"}[packs]
		run := func(name string, each int, f func(i int)) {
			b.Run(state+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				began, i := cpu(b), 0
				for b.Loop() {
					i++
					f(i * 7919)
				}
				used := cpu(b) - began
				b.ReportMetric(float64(used.Nanoseconds())/float64(b.N*each), "cpu-ns/row")
				reportLoops(b, used, b.N*each)
			})
		}
		key := func(i int) []vector.Datum {
			return []vector.Datum{vector.StringDatum(fmt.Sprint("host_", i%100)), vector.IntDatum(int64(i/100%(rows/100)) * 10e6)}
		}
		run("select by key", 1, func(i int) {
			n := 0
			e.scan(read.Spec{Table: tbl, Columns: []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11}, Key: key(i)}, func(m read.Morsel, _ []vector.Vector) { n += m.Rows() })
			require.Equal(b, 1, n)
		})
		codec, err := mvcc.NewCodec(tbl)
		require.NoError(b, err)
		locator := func(k []vector.Datum) []byte {
			shard := schema.ShardID{Table: tbl.ID, Start: tbl.SliceStart(k[1].I)}
			s, ok := e.cluster.View().Shard(shard)
			require.True(b, ok)
			return codec.AppendKeyPrefix(keys.AppendRowPrefix(nil, s.Group, shard), k)
		}
		var at, missing [][]byte
		for i := range 4096 {
			k := key(i * 7919)
			at = append(at, locator(k))
			k[1].I++
			missing = append(missing, locator(k))
		}
		sc, err := mvcc.NewScanner(e.host.Rows().Live(), codec, mvcc.MaxTimestamp, true)
		require.NoError(b, err)
		var m mvcc.Morsel
		var out vector.Vector
		run("get", 1, func(i int) {
			m.Reset()
			sc.SeekKey(at[i%len(at)], nil)
			if _, err := sc.Fill(&m); err != nil || m.Rows() != 1 { // require walks the stack, which takes as long
				b.Fatal(m.Rows(), err)
			}
			for o := range tbl.Columns {
				e.must(m.Decode(o, 0, 1, &out))
			}
		})
		require.NoError(b, sc.Close())
		seek := mvcc.NewSeeker(e.host.Rows().Live())
		for name, list := range map[string][][]byte{"check of a key": at, "check of a missing key": missing} {
			run(name, 1, func(i int) {
				version, err := seek.Get(list[i%len(list)], mvcc.Query{At: mvcc.MaxTimestamp})
				ok := version.Found
				if ok != (name == "check of a key") || err != nil {
					b.Fatal(ok, err)
				}
			})
		}
		require.NoError(b, seek.Close())
		run("one host", rows/100, func(i int) {
			n := 0
			e.scan(read.Spec{Table: tbl, Columns: []int{0, 2}, Key: key(i)[:1], Lo: math.MinInt64, Hi: math.MaxInt64}, func(m read.Morsel, _ []vector.Vector) { n += m.Rows() })
			require.Equal(b, rows/100, n)
		})
		for name, columns := range map[string][]int{"sum": {2}, "with locators": {0, 2, read.Locator}} {
			run(name, rows, func(int) {
				n := 0
				e.scan(read.Spec{Table: tbl, Columns: columns, Lo: math.MinInt64, Hi: math.MaxInt64}, func(m read.Morsel, _ []vector.Vector) { n += m.Rows() })
				require.Equal(b, rows, n)
			})
		}
		b.Run(state+"/size", func(b *testing.B) {
			all := uint64(0)
			for g := range schema.GroupID(4) {
				n, err := e.data.DiskUsage(keys.GroupBounds(g))
				require.NoError(b, err)
				all += n
			}
			b.ReportMetric(float64(all)/rows, "B/row")
		})
	}
}
