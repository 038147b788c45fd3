package txn

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
)

// A scan in the order of slices lists the shards of a table as it goes. It returns every row within its
// bounds once, in windows that follow each other in time.
func TestUnlistedShards(t *testing.T) {
	e := newEnv(t, func(o *Options) { o.SealQuiet, o.UnitShards = -1, 2 })
	tbl, r := e.table(nil), rand.New(rand.NewPCG(1, 2))
	rows := []row{{ts: math.MinInt64}, {ts: null}, {ts: math.MaxInt64}}
	for i := range int64(200) {
		rows = append(rows, row{ts: (r.Int64N(1000) - 500) * 1e6, v: i})
	}
	e.insert(tbl, rows...)
	slices.SortFunc(rows, compareRows)
	for range 60 {
		s := read.Spec{Table: tbl, Columns: []int{3, 0, 2, 1}, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: r.IntN(2) == 0}
		s.Order = read.Order{By: read.SliceOrder, Desc: r.IntN(2) == 0}
		s.Order.NullsFirst = !s.Order.Desc
		if r.IntN(2) == 0 {
			s.Lo = (r.Int64N(1000) - 600) * 1e6
		}
		if r.IntN(2) == 0 {
			s.Hi = (r.Int64N(1000) - 400) * 1e6
		}
		var windows [][]found
		e.scan(s, func(m read.Morsel, _ []vector.Vector) {
			windows = append(windows, make([][]found, int(m.Seq())+1-len(windows))...)
			var err error
			windows[m.Seq()], err = decodeRows(windows[m.Seq()], m, 4, false)
			e.must(err)
		})
		if s.Order.Desc {
			slices.Reverse(windows)
		}
		var got, want []row
		for _, w := range windows {
			got = append(got, slices.SortedFunc(slices.Values(rowsOf(w)), compareRows)...)
		}
		if s.Nulls {
			want = append(want, row{ts: null})
		}
		for _, w := range rows {
			if w.ts != null && s.Lo <= w.ts && (w.ts < s.Hi || s.Hi == math.MaxInt64) {
				want = append(want, w)
			}
		}
		requireRows(t, want, got, "[%d, %d) %+v", s.Lo, s.Hi, s.Order)
	}
}

// A scan notices its cancellation by itself, because it may pass many shards without returning a row.
func TestCancelledScan(t *testing.T) {
	e := newEnv(t, nil)
	tbl := e.table(nil)
	e.insert(tbl, row{ts: 1e6})
	ctx, cancel := context.WithCancel(t.Context())
	tx := e.begin(ReadCommitted)
	sc, err := tx.Scan(ctx, read.Spec{Table: tbl, Columns: []int{0}, Lo: math.MinInt64, Hi: math.MaxInt64})
	cancel()
	e.must(err)
	reader, err := sc.Open()
	e.must(err)
	_, err = reader.Next()
	e.must(cmp.Or(reader.Close(), sc.Close(), tx.Rollback(bg)))
	require.ErrorIs(t, err, context.Canceled)
}
