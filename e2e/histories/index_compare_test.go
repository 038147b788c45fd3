package histories

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// This file compares the scans of an indexHistory's indexes with plain scans.

// plainTable takes the place of t. No condition and no order passes the OFFSET.
const plainTable = "(TABLE t OFFSET 0) t"

var rowsExamined = regexp.MustCompile(`Rows Examined: (\d+)`)

// rows returns the rows of a statement in their order. The statement must succeed.
func (h *indexHistory) rows(sql string) (lines []string) {
	results, err := h.conn.Exec(h.ctx, sql).ReadAll()
	require.NoError(h.t, err, sql)
	for _, row := range results[0].Rows {
		for i := range row {
			if row[i] == nil {
				row[i] = []byte("NULL")
			}
		}
		lines = append(lines, string(bytes.Join(row, []byte("|"))))
	}
	return lines
}

func (h *indexHistory) compareIndexes() {
	const isMerged = "SELECT bool_or(range_end::timestamptz - range_start::timestamptz > '1 hour') FROM fasti.shards WHERE table_name = 't'"
	if h.rows(isMerged)[0] == "t" {
		h.reached["merged states"]++
	}
	for _, keys := range h.keys {
		h.compareIndex(keys)
	}
}

// compareIndex reads a whole index, and then searches it in random ways.
func (h *indexHistory) compareIndex(keys string) {
	x := firstColumn(keys)
	columns, forwards, backwards := ordersOf(keys)
	orders := map[string]string{"forwards": forwards, "backwards": backwards}
	bounds := h.rows(fmt.Sprintf("SELECT quote_literal(%s) FROM %s WHERE %[1]s IS NOT NULL GROUP BY %[1]s ORDER BY %[1]s", x, plainTable))
	if len(bounds) == 0 {
		bounds = []string{"'5'"}
	}
	compare := func(kind, template string) {
		at := int(h.random.Float64() * float64(len(bounds)))
		values := strings.NewReplacer("$x", x, "$1", bounds[at], "$2", bounds[min(at+1+len(bounds)/50, len(bounds)-1)])
		h.compareScans(kind, x, values.Replace(h.statement(template)))
	}
	way := h.statement("{forwards|backwards}")
	compare("whole", "SELECT id, "+columns+" FROM t ORDER BY "+orders[way]+" LIMIT (SELECT 100000)")
	// Rows with equal keys come in any order, so the query has either only the keys or all ties.
	way = h.statement("{forwards|backwards}")
	from := " FROM t {|WHERE $x {<|<=|>|>=|=} $1|WHERE $x IS NOT NULL} ORDER BY " + orders[way]
	compare(way, "{SELECT "+columns+from+" LIMIT {1|7|70}|SELECT *"+from+", id LIMIT {1|7|70}}")
	kind := oneOf(h.generator, []string{"equality", "equality", "range", "range", "null"})
	compare(kind, "SELECT {*|*|id|"+columns+"} FROM t WHERE "+indexConditions[kind])
	compare("count", "SELECT count(*) FROM t WHERE "+indexConditions[h.statement("{equality|range|null}")])
	if x == "a" {
		compare("second key", "SELECT {*|count(*)} FROM t WHERE "+secondKeyCondition)
	}
}

// ordersOf returns the columns of an index, its order, and the opposite order.
func ordersOf(keys string) (columns, forwards, backwards string) {
	opposite := map[string]string{"": "DESC", "DESC": "", "DESC NULLS LAST": "NULLS FIRST", "NULLS FIRST": "DESC NULLS LAST"}
	var names, reversed []string
	for key := range strings.SplitSeq(keys, ",") {
		name, way, _ := strings.Cut(strings.TrimSpace(key), " ")
		names, reversed = append(names, name), append(reversed, name+" "+opposite[way])
	}
	return strings.Join(names, ", "), keys, strings.Join(reversed, ", ")
}

// compareScans requires that a query returns the same rows without indexes. It counts whether the query
// has read the index of a column.
func (h *indexHistory) compareScans(kind, column, sql string) {
	plain := strings.Replace(sql, "FROM t", "FROM "+plainTable, 1)
	got, want := h.rows(sql), h.rows(plain)
	if kind == "whole" {
		// Only the keys have an order. The IDs before them are compared below.
		hasSameKeys := func(a, b string) bool {
			return strings.TrimLeft(a, "-0123456789") == strings.TrimLeft(b, "-0123456789")
		}
		require.True(h.t, len(got) != len(want) || slices.EqualFunc(got, want, hasSameKeys), "wrong keys or order: %s", sql)
	}
	if kind != "forwards" && kind != "backwards" {
		slices.Sort(got)
		slices.Sort(want)
	}
	explain := "EXPLAIN ANALYZE "
	if kind == "whole" {
		explain = "EXPLAIN "
	}
	plan := strings.Join(h.rows(explain+sql), "\n")
	if a, b := (outcome{lines: got}), (outcome{lines: want}); !slices.Equal(got, want) {
		h.t.Fatalf("%s\n%s\nthe rows or their order differ\nonly with the index: %.2000s\nonly without: %.2000s", sql, plan, a.beyond(b), b.beyond(a))
	}
	require.NotContains(h.t, strings.Join(h.rows("EXPLAIN "+plain), "\n"), "Index", plain)

	// A scan may find its index too costly once it has opened. Only the examined rows show that.
	const mostEntries = 1000
	examined := 0
	if m := rowsExamined.FindStringSubmatch(plan); m != nil {
		examined, _ = strconv.Atoi(m[1])
	}
	h.reached[kind]++
	if strings.Contains(plan, " using t_"+column+" ") && examined < mostEntries && (kind != "count" || strings.Contains(plan, "Index Only")) {
		h.reached[kind+" by index"]++
	}
}

// requireReached fails if the histories have mostly compared plain scans with each other, or rows that were not packed.
func requireReached(t *testing.T, reached map[string]int) {
	for _, kind := range []string{"whole", "forwards", "backwards", "equality", "range", "null", "count", "second key"} {
		require.GreaterOrEqual(t, 2*reached[kind+" by index"], reached[kind], kind)
	}
	require.GreaterOrEqual(t, 3*reached["steps on packed rows"], reached["steps"])
}
