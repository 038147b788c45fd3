package txn

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// An index leads to few rows; where its entries name many of them, by one value or by a list as
// long as that of a join, all rows are read instead.
func TestIndexWorthReading(t *testing.T) {
	// Packing between two of the inserts would leave the shard with neither its entries nor a list.
	e := pathsEnv(t)
	tbl := e.table(func(t *schema.Table) {
		t.Indexes = []schema.Index{{ID: 7, Name: "host", Keys: []schema.IndexKey{{Column: 2}}, State: schema.IndexReady}}
	})
	rows := make([]row, 20000)
	for i := range rows {
		rows[i] = row{ts: int64(i), id: int64(i), host: "most"}
		if i%4 == 0 {
			rows[i].host = strconv.Itoa(i)
		}
	}
	for part := range slices.Chunk(rows, vector.MaxRows) {
		e.insert(tbl, part...)
	}
	hosts := func(n int) (ranges []read.IndexRange) {
		for i := range n {
			ranges = append(ranges, read.IndexRange{Equal: []vector.Datum{vector.StringDatum(strconv.Itoa(4 * i))}})
		}
		return ranges
	}
	requirePaths := func(form string) {
		tx := e.begin(ReadCommitted)
		for _, c := range []struct {
			name   string
			ranges []read.IndexRange
			worth  bool
		}{
			{"one row", hosts(1), true},
			{"some rows", hosts(200), true},
			{"a quarter", hosts(4000), false},
			{"most", []read.IndexRange{{Equal: []vector.Datum{vector.StringDatum("most")}}}, false},
			{"all", []read.IndexRange{{NotNull: true}}, false},
		} {
			path := describePath(t, tx, read.Spec{Table: tbl, Columns: []int{1, 2, 3}, Lo: -1 << 62, Hi: 1 << 62, Index: 7, Ranges: c.ranges})
			require.Equal(t, c.worth, strings.HasPrefix(path, "index over ranges,"), "%s, with %s: %s", c.name, form, path)
		}
		require.NoError(t, tx.Rollback(bg))
	}
	requirePaths("entries")
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.Storage()))
	require.Zero(t, e.count(keys.KindIndex))
	requirePaths("a position list")
}

// Many prefixes of a regular table's key are looked up, unless a current segment is read faster.
func TestPrefixesWorthLookingUp(t *testing.T) {
	e := pathsEnv(t)
	tbl := e.table(func(t *schema.Table) { t.Key, t.Time, t.Width, t.Origin = []int{1, 0}, -1, 0, 0 })
	rows, ids := make([]row, 20000), make([]int, 20000)
	for i := range rows {
		rows[i], ids[i] = row{id: int64(i)}, 2*i // neighbouring IDs would be read as one range
	}
	for part := range slices.Chunk(rows, vector.MaxRows) {
		e.insert(tbl, part...)
	}
	path := func(prefixes int) string {
		tx := e.begin(ReadCommitted)
		defer func() { require.NoError(t, tx.Rollback(bg)) }()
		return describePath(t, tx, read.Spec{Table: tbl, Columns: []int{1}, KeyRanges: keyList(nil, intDatums(ids[:prefixes]...))})
	}
	require.Regexp(t, "^versions", path(300))
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.Storage()))
	require.Contains(t, path(300), "from a segment")
	require.Regexp(t, "^versions", path(10))
	e.insert(tbl, row{id: -1})
	require.Regexp(t, "^versions", path(300))
}

// Fewer entries make an index of a regular table not worth reading while its segments are current.
func TestIndexBesideSegments(t *testing.T) {
	e := pathsEnv(t)
	tbl := e.table(func(t *schema.Table) {
		t.Key, t.Time, t.Width, t.Origin = []int{1}, -1, 0, 0
		t.Indexes = []schema.Index{{ID: 7, Name: "host", Keys: []schema.IndexKey{{Column: 2}}, State: schema.IndexReady}}
	})
	rows := make([]row, 40000)
	for i := range rows {
		rows[i] = row{id: int64(i), host: strconv.Itoa(i % 130)} // about 300 rows for each host
	}
	for part := range slices.Chunk(rows, vector.MaxRows) {
		e.insert(tbl, part...)
	}
	pathIn := func(tx *Txn, host string, columns ...int) string {
		defer func() { require.NoError(t, tx.Rollback(bg)) }()
		ranges := []read.IndexRange{{Equal: []vector.Datum{vector.StringDatum(host)}}}
		return describePath(t, tx, read.Spec{Table: tbl, Columns: columns, Index: 7, Ranges: ranges})
	}
	path := func(host string, columns ...int) string { return pathIn(e.begin(ReadCommitted), host, columns...) }
	old := e.begin(RepeatableRead)
	e.insert(tbl, row{id: -2})
	require.Regexp(t, "^index", path("1", 3))
	require.NoError(t, e.db.Leaders.Seal(bg, tbl.Storage()))
	require.Contains(t, path("1", 3), "from a segment")
	require.Regexp(t, "^index", pathIn(old, "1", 3), "the segment is too new for this snapshot")
	require.Regexp(t, "^index", path("absent", 3))
	require.Regexp(t, "^covering", path("1", 2))
	e.insert(tbl, row{id: -1})
	require.Regexp(t, "^index", path("1", 3))
}
