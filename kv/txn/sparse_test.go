package txn

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// blockWidth is the length of a block, and of a run, of the test tables.
const blockWidth = 96e6

// sparseRows returns one row in each of n blocks, around the instant 0.
func sparseRows(n int64) (rows []row) {
	for i := range n {
		rows = append(rows, row{(i - n/2) * blockWidth, i, "a", i})
	}
	return rows
}

// A scan of a series with one row in each block takes far fewer morsels than it has rows, and keeps
// their order. It finds each row once when some of the blocks have segments, parts or changes.
func TestSparseScan(t *testing.T) {
	for name, key := range map[string][]int{"no key": nil, "key": {0, 1}} {
		t.Run(name, func(t *testing.T) {
			e := newEnv(t, func(o *Options) { o.SealQuiet, o.SealRows = -1, 4 })
			tbl := e.table(func(tbl *schema.Table) { tbl.Key = key })
			rows := sparseRows(2048)
			e.insert(tbl, rows...)

			tx := e.begin(ReadCommitted)
			sc, err := tx.Scan(bg, Spec{Table: tbl, Columns: []int{3}, Lo: math.MinInt64, Hi: math.MaxInt64})
			require.NoError(t, err)
			r, err := sc.Open()
			require.NoError(t, err)
			morsels := 0
			for m, err := r.Next(); m != nil || err != nil; m, err = r.Next() {
				require.NoError(t, err)
				morsels++
			}
			require.NoError(t, r.Close())
			require.NoError(t, sc.Close())
			require.Less(t, morsels, len(rows)/50)
			inOrder, err := readInOrder(tx, Spec{Table: tbl})
			require.NoError(t, err)
			require.True(t, slices.Equal(rows, inOrder))
			require.NoError(t, tx.Commit(bg))

			// Some blocks get enough rows for a part, and others, neighbours among them, for a segment.
			var more []row
			for block, n := range map[int]int64{0: 5, 3: 2, 4: 5, 5: 6, 700: 2, 1023: 5, 1024: 5, 2047: 5} {
				for i := range n {
					more = append(more, row{rows[block].ts, 5000 + i, "b", i})
				}
			}
			if key == nil {
				more = append(more, row{null, 1, "c", 1})
			}
			more = append(more, row{vector.TimeNegInfinity, 1, "c", 1}, row{vector.TimeInfinity, 1, "c", 1})
			e.insert(tbl, more...)
			require.NoError(t, e.db.Seal(bg, tbl.ID))
			late := []row{{rows[4].ts, 6000, "d", 1}, {rows[5].ts + tbl.Width, 6000, "d", 1}}
			e.insert(tbl, late...)
			want := slices.SortedFunc(slices.Values(slices.Concat(rows, more, late)), compareRows)
			before := fromSegments.Load()
			require.True(t, slices.Equal(want, e.all(tbl)))
			require.Greater(t, fromSegments.Load(), before)

			tx = e.begin(ReadCommitted)
			lo, hi := rows[4].ts, rows[1500].ts+1
			within := slices.DeleteFunc(want, func(r row) bool { return r.ts < lo || r.ts >= hi })
			require.True(t, slices.Equal(within, rowsOf(scan(t, tx, Spec{Table: tbl, Lo: lo, Hi: hi}))))
			require.NoError(t, tx.Commit(bg))
		})
	}
}
