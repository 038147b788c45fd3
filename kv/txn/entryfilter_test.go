package txn

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// A scan with comparisons on the later keys of an index returns exactly the matching rows, although
// it seeks past long runs of other entries. That holds in the store, in a cached shard, and with
// writes of the transaction itself among the entries.
func TestEntryComparisons(t *testing.T) {
	gotest.Slow(t)
	for _, desc := range []bool{false, true} {
		for _, cached := range []bool{false, true} {
			t.Run(fmt.Sprintf("desc=%v,cached=%v", desc, cached), func(t *testing.T) { testEntryComparisons(t, desc, cached) })
		}
	}
}

func testEntryComparisons(t *testing.T, desc, cached bool) {
	e := newEnv(t, func(o *Options) { o.CollectInterval, o.SealQuiet = -1, -1 })
	tbl := e.table(func(tbl *schema.Table) {
		tbl.Time, tbl.Width, tbl.Origin = -1, 0, 0
		if cached { // only tables with a primary key are cached
			tbl.Key = []int{1}
		}
		tbl.Indexes = []schema.Index{{Name: "x", State: schema.IndexReady, Keys: []schema.IndexKey{
			{Column: 2, Desc: desc}, {Column: 3, Desc: desc}, {Column: 1},
		}}}
	})
	random := rand.New(rand.NewPCG(1, 2))
	hosts := []string{"", "a", "a\x00", "a\x00b", "b"}
	rows := make([]row, 4000)
	for i := range rows {
		rows[i] = row{0, int64(i), hosts[random.IntN(len(hosts))], random.Int64N(6)}
		if i%10 == 0 {
			rows[i].host = fmt.Sprint("a", i) // leading keys that are too rare for a seek
		}
	}
	e.insert(tbl, rows[:1400]...)
	for cached && e.cachedShards() == 0 {
		e.all(tbl)
		e.stepDirectory(t)
	}
	tx := e.begin(ReadCommitted)
	defer func() { require.NoError(t, tx.Rollback(bg)) }()
	check := func(rows []row) {
		for range 20 {
			var hints read.EntryHints
			want := slices.Clone(rows)
			for _, key := range [][]int{{1}, {1, 1}, {2}, {1, 2}}[random.IntN(4)] {
				value, flags := random.Int64N([]int64{1: 7, 2: 1500}[key]), 1+random.IntN(6)
				hints.Comparisons = append(hints.Comparisons, read.EntryComparison{
					Key: key, Value: vector.IntDatum(value), Below: flags&1 != 0, Same: flags&2 != 0, Over: flags&4 != 0,
				})
				want = slices.DeleteFunc(want, func(r row) bool {
					return flags>>(cmp.Compare([]int64{1: r.v, 2: r.id}[key], value)+1)&1 == 0
				})
			}
			for _, order := range []read.Order{{By: read.IndexOrder}, {By: read.IndexOrder, Desc: true}} {
				got, err := readInOrder(tx, read.Spec{Table: tbl, Index: tbl.Indexes[0].ID, Ranges: []read.IndexRange{{}}, Hints: hints, Order: order})
				require.NoError(t, err)
				slices.SortFunc(got, func(a, b row) int { return cmp.Compare(a.id, b.id) })
				require.True(t, slices.Equal(want, got), "%+v, %+v: %d rows instead of %d", hints, order, len(got), len(want))
			}
		}
	}
	check(rows[:1400])

	// Cached leaves remember values of the scans above. Now they are split, thinned out and merged.
	e.insert(tbl, rows[1500:]...)
	e.must(tx.Statement(bg))
	check(slices.Concat(rows[:1400], rows[1500:]))
	e.change(tbl, func(tx *Txn, all []found) {
		e.deleteAll(tx, tbl, slices.DeleteFunc(all, func(f found) bool { return f.id < 700 }))
	})
	e.must(tx.Statement(bg))
	e.collectAll(tbl)
	check(rows[:700])

	e.deleteAll(tx, tbl, slices.DeleteFunc(scan(t, tx, read.Spec{Table: tbl}), func(f found) bool { return f.id >= 100 }))
	e.must(tx.Insert(bg, tbl, batchOf(rows[1400:1500])))
	e.must(tx.Statement(bg))
	check(slices.Concat(rows[100:700], rows[1400:1500]))
}
