package txn

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// seriesRows returns rows of the series 0, 3, 6 and so on with increasing times below 2 seconds. A series
// has up to maxRun rows, and v numbers the rows.
func seriesRows(r *rand.Rand, series, maxRun int) (rows []row) {
	for s := range series {
		n := maxRun
		if r.IntN(3) == 0 {
			n = 1 + r.IntN(maxRun)
		}
		for i := range n {
			rows = append(rows, row{ts: int64(i * (2e6 / maxRun)), id: int64(3 * s), host: seriesName(3 * s), v: int64(len(rows))})
		}
	}
	return rows
}

func seriesName(id int) string { return fmt.Sprintf("host_%04d", id) }

// runEnd says which rows of each series a test asks for.
type runEnd uint8

const (
	wholeRuns runEnd = iota
	firstRows
	lastRows
)

// readNumbers returns the column v of the rows that a scan returns. v must be the first of Spec.Columns.
func (e *env) readNumbers(s read.Spec, end runEnd) (numbers []int64) {
	tx := e.begin(ReadCommitted)
	sc, err := tx.Scan(bg, s)
	e.must(err)
	reader, err := sc.Open()
	e.must(err)
	if end != wholeRuns {
		e.narrower(reader).KeepEnds(end == lastRows)
	}
	var all, last vector.Vector
	for {
		m, err := reader.Next()
		if e.must(err); m == nil {
			break
		}
		e.must(m.Decode(0, 0, m.Rows(), &all))
		for i := range all.Len {
			numbers = append(numbers, all.Int(i))
		}
		lastNumber := numbers[len(numbers)-1]
		e.must(m.DecodeSel(0, []uint16{uint16(m.Rows() - 1)}, &last))
		require.Equal(e.t, lastNumber, last.Int(0))
		lo, hi, ok, err := m.Bounds(0)
		e.must(err)
		require.True(e.t, !ok || lo.I <= lastNumber && lastNumber <= hi.I, "a row is outside the bounds of its morsel")
	}
	e.must(reader.Close())
	e.must(sc.Close())
	e.must(tx.Commit(bg))
	return numbers
}

// wantedRows returns the rows that a scan must not leave out. ids is nil if all series are wanted.
func wantedRows(rows []row, s read.Spec, ids []int, end runEnd) []row {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool {
		return r.ts < s.Lo || r.ts >= s.Hi || ids != nil && !slices.Contains(ids, int(r.id))
	})
	if end == wholeRuns {
		return rows
	}
	ends := map[int64]row{}
	for _, r := range rows {
		if _, seen := ends[r.id]; !seen || end == lastRows {
			ends[r.id] = r
		}
	}
	return slices.Collect(maps.Values(ends))
}

// A scan that seeks within each series returns every wanted row once. Where the runs are long, it
// returns few other rows.
func TestSeekRuns(t *testing.T) {
	for _, c := range []struct{ lead, series, maxRun, groupRows int }{
		{1, 60, 200, 500},    // several runs in a row group
		{2, 60, 200, 500},    // the same with text
		{1, 4, 3000, 200},    // several row groups in a run
		{2, 9, 4000, 9000},   // more wanted rows than a morsel holds
		{1, 12, 2000, 30000}, // several runs in a row group that each get a morsel
		{1, 900, 6, 1000},    // runs that are too short to search
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, uint64(c.series)))
			e := newEnv(t, func(o *Options) { o.groupRows = c.groupRows })
			tbl := e.table(func(t *schema.Table) { t.OrderBy = []int{c.lead, 0} })
			rows := seriesRows(r, c.series, c.maxRun)
			for some := range slices.Chunk(rows, vector.MaxRows) {
				e.insert(tbl, some...)
			}
			e.read(tbl, nil, func(read.Morsel) {}) // waits until all groups have the commits
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))

			for range 100 {
				s := read.Spec{Table: tbl, Columns: []int{3, 0}, Lo: r.Int64N(2e6) / 1e4 * 1e4}
				s.Hi = s.Lo + 1 + r.Int64N(2e6)>>r.IntN(8)
				var ids []int
				if r.IntN(2) == 0 {
					s.Columns = append(s.Columns, c.lead)
					for range 1 + r.IntN(3*c.series)>>r.IntN(8) {
						ids = append(ids, r.IntN(3*c.series+2))
					}
					slices.Sort(ids)
					for _, id := range slices.Compact(slices.Clone(ids)) {
						s.Leads = append(s.Leads, []vector.Datum{1: vector.IntDatum(int64(id)), 2: vector.StringDatum(seriesName(id))}[c.lead])
					}
				}
				end := runEnd(r.IntN(3))
				got, want := e.readNumbers(s, end), wantedRows(rows, s, ids, end)
				slices.Sort(got)
				require.Len(t, slices.Compact(slices.Clone(got)), len(got), "a row is returned twice")
				for _, w := range want {
					_, found := slices.BinarySearchFunc(got, w.v, cmp.Compare)
					require.True(t, found, "%v is missing in [%d, %d) of %v, end %d", w, s.Lo, s.Hi, ids, end)
				}
				// At least half the rows of a morsel are wanted. A run has an end in each of its row groups
				// and slices. Without a lead condition or ends, a slice within the bounds is read whole.
				if c.maxRun > 2*colscan.MinRunRows && (ids == nil || end != wholeRuns) {
					ends := 2 * (c.series + 1 + len(rows)/c.groupRows)
					require.LessOrEqual(t, len(got), 2*(len(want)+ends), "[%d, %d) of %v, end %d", s.Lo, s.Hi, ids, end)
				}
			}
		})
	}
}

// One search finds the runs of several series. If each gets a morsel of its own, the later series
// must still count as wanted when their turn comes.
func TestSeekRunsOfDistantSeries(t *testing.T) {
	const series, runRows = 10, 1000
	e := newEnv(t, func(o *Options) { o.groupRows = series * runRows })
	tbl := e.table(func(t *schema.Table) { t.OrderBy = []int{1, 0} })
	var rows []row
	for id := range int64(series) {
		for ts := range int64(runRows) {
			rows = append(rows, row{ts: ts, id: id, host: "a", v: int64(len(rows))})
		}
	}
	for some := range slices.Chunk(rows, vector.MaxRows) {
		e.insert(tbl, some...)
	}
	e.read(tbl, nil, func(read.Morsel) {}) // waits until all groups have the commits
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.ID))

	ids := []int{0, 4, 8}
	s := read.Spec{Table: tbl, Columns: []int{3, 0, 1}, Lo: 100, Hi: 100 + colscan.OwnMorselRows}
	for _, id := range ids {
		s.Leads = append(s.Leads, vector.IntDatum(int64(id)))
	}
	var want []int64
	for _, r := range wantedRows(rows, s, ids, wholeRuns) {
		want = append(want, r.v)
	}
	got := e.readNumbers(s, wholeRuns)
	require.Len(t, got, len(want))
	require.Equal(t, want, got)
}
