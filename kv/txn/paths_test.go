package txn

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// pathsEnv returns a node on which rows change their storage format only when the test asks for it.
func pathsEnv(t testing.TB) *env {
	return newEnv(t, func(o *Options) {
		o.SealQuiet, o.CollectInterval, o.lookupRows = -1, -1, 50
		o.Terms = func(dst []int64, _ *schema.Table, _ *schema.Index, _ int, value []byte) []int64 {
			return append(dst, int64(len(value)))
		}
	})
}

// pathsTable creates a table of 400 rows, with an index on v and an inverted one on the length of host.
func (e *env) pathsTable(sliced bool, key []int) *schema.Table {
	tbl := e.table(func(t *schema.Table) {
		if t.Key = key; !sliced {
			t.Time, t.Width, t.Origin = -1, 0, 0
		}
		t.Indexes = []schema.Index{
			{ID: 7, Name: "v", State: schema.IndexReady, Keys: []schema.IndexKey{{Column: 3}}},
			{ID: 8, Name: "host", State: schema.IndexReady, Keys: []schema.IndexKey{{Column: 2}}, Inverted: true},
		}
	})
	var rows []row
	for i := range int64(400) {
		rows = append(rows, row{i * 1e4, i, strings.Repeat("h", int(i%20)), i % 50})
	}
	e.insert(tbl, rows...)
	return tbl
}

func intDatums(values ...int) (list []vector.Datum) {
	for _, v := range values {
		list = append(list, vector.IntDatum(int64(v)))
	}
	return list
}

// TestPaths records which source serves each kind of table and Spec. A lost shortcut still gives
// the right rows, so other tests would miss it.
func TestPaths(t *testing.T) {
	e := pathsEnv(t)
	var tbl *schema.Table
	datadriven.RunTest(t, "testdata/paths", func(t *testing.T, d *datadriven.TestData) string {
		ints := func(name string) (list []int) {
			d.MaybeScanArgs(t, name, &list)
			return list
		}
		switch d.Cmd {
		case "table":
			tbl = e.pathsTable(d.HasArg("sliced"), ints("key"))
			return ""
		case "seal":
			require.NoError(t, e.db.Leaders.Seal(bg, tbl.Storage()))
			return ""
		}
		s := read.Spec{
			Table: tbl, Columns: []int{0, 1, 2, 3}, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true,
			Key: intDatums(ints("key")...),
		}
		s.KeyRanges = keyList(s.Key, intDatums(ints("in")...))
		if columns := ints("columns"); columns != nil {
			s.Columns = columns
		}
		for _, from := range intDatums(ints("from")...) {
			s.KeyRanges = []read.IndexRange{{Lo: &read.IndexBound{Value: from}}}
		}
		for _, i := range ints("index") {
			s.Index, s.Ranges = tbl.Indexes[i].ID, []read.IndexRange{{Equal: intDatums(ints("equal")...)}}
		}
		var order string
		d.MaybeScanArgs(t, "order", &order)
		s.Order.By = map[string]read.OrderBy{"slice": read.SliceOrder, "key": read.KeyOrder, "index": read.IndexOrder}[order]
		tx := e.begin(ReadCommitted)
		defer func() { require.NoError(t, tx.Rollback(bg)) }()
		if d.HasArg("after-insert") {
			require.NoError(t, tx.Insert(bg, tbl, batchOf([]row{{id: 1000}})))
			require.NoError(t, tx.Statement(bg))
		}
		return describePath(t, tx, s)
	})
}

// keyList returns a range for each value of the key column after a prefix. The values are integers.
func keyList(prefix, values []vector.Datum) (ranges []read.IndexRange) {
	for _, v := range slices.SortedFunc(slices.Values(values), read.CompareLeads) {
		ranges = append(ranges, read.IndexRange{Equal: append(slices.Clip(prefix), v)})
	}
	return ranges
}

func describePath(t *testing.T, tx *Txn, s read.Spec) string {
	sc, err := tx.Scan(bg, s)
	require.NoError(t, err)
	defer func() { require.NoError(t, sc.Close()) }()
	r, err := sc.Open()
	require.NoError(t, err)
	defer func() { require.NoError(t, r.Close()) }()
	var morsels []string
	for {
		m, err := r.Next()
		require.NoError(t, err)
		if m == nil {
			kept, known := sc.Shards()
			return fmt.Sprintf("%v, %d of %d shards\n%s", r, kept, known, strings.Join(morsels, ", "))
		}
		text := fmt.Sprint(m.Rows(), " from ", formatOf(m))
		if _, _, ok := m.Times(); ok {
			text += " with times"
		}
		morsels = append(morsels, text)
	}
}

func formatOf(m read.Morsel) string {
	if _, sealed := m.Segment(); sealed {
		return "a segment"
	}
	return map[string]string{
		"*colscan.morsel": "parts", "*read.BatchMorsel": "entries", "*localscan.versionMorsel": "versions",
	}[fmt.Sprintf("%T", m)]
}

// BenchmarkShortReads has the reads of a queue's statements, which should allocate little.
func BenchmarkShortReads(b *testing.B) {
	e := pathsEnv(b)
	tbl := e.pathsTable(false, []int{1})
	for e.cachedShards() == 0 {
		e.all(tbl)
	}
	all, limit := []int{0, 1, 2, 3}, read.Order{By: read.IndexOrder, Wanted: 10}
	for _, c := range []struct {
		name string
		spec read.Spec
	}{
		{"key", read.Spec{Columns: all, Key: intDatums(7)}},
		{"list", read.Spec{Columns: all, KeyRanges: keyList(nil, intDatums(1, 2, 3, 5, 8, 13, 21, 34))}},
		{"index", read.Spec{Columns: all, Index: tbl.Indexes[0].ID, Ranges: []read.IndexRange{{}}, Order: limit}},
		{"covering", read.Spec{Columns: []int{3, read.Locator}, Index: tbl.Indexes[0].ID, Ranges: []read.IndexRange{{}}, Order: limit}},
		{"merge", read.Spec{Columns: all, Order: read.Order{By: read.KeyOrder, Wanted: 10}}},
	} {
		c.spec.Table = tbl
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			var column vector.Vector
			for b.Loop() {
				tx := e.begin(ReadCommitted)
				sc, err := tx.Scan(bg, c.spec)
				e.must(err)
				r, err := sc.Open()
				e.must(err)
				m, err := r.Next()
				e.must(err)
				e.must(m.Decode(0, 0, m.Rows(), &column))
				e.must(r.Close())
				e.must(sc.Close())
				e.must(tx.Commit(bg))
			}
		})
	}
}
