package bench

import (
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	seriesQuotes = flag.Int("series-quotes", 0, "how many quotes TestSeriesQuestions loads; 0 skips it")
	seriesNodes  = flag.Int("series-nodes", 1, "the nodes of TestSeriesQuestions")
)

// TestSeriesQuestions times ASOF JOIN beside LATERAL and beside DuckDB, and time_weight beside avg. There is a
// quote every 100 ms, and a trade for every seventh. The history has a tenth of the quotes, and then all.
func TestSeriesQuestions(t *testing.T) {
	gotest.Slow(t)
	if *seriesQuotes == 0 {
		t.Skip("make bench NAME=series runs it")
	}
	cluster := fastitest.StartNodes(t, make([]fastitest.NodeSpec, *seriesNodes)...)
	fasti, duckFile := newSystem(t, "Fasti", cluster.Nodes[0].DSN()), filepath.Join(t.TempDir(), "quotes.db")
	duck := func(script string) string {
		cmd := fastitest.Command(t, fastitest.Tool("duckdb"), "-bail", "-list", "-noheader", duckFile)
		cmd.Stdin = strings.NewReader(script)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	cpu := func() (total time.Duration) {
		for _, node := range cluster.Nodes {
			total += node.CPU(t)
		}
		return total
	}
	// measure returns the milliseconds of one run, after a run that fills the caches.
	measure := func(sql string) (wall, used float64) {
		fasti.exec(t, sql)
		runs, began, before := 0.0, time.Now(), cpu()
		for ; runs < 3 || time.Since(began) < time.Second; runs++ {
			fasti.exec(t, sql)
		}
		return millis(time.Since(began)) / runs, millis(cpu()-before) / runs
	}
	compare := func(what, a, b string) {
		wallA, cpuA := measure(a)
		wallB, cpuB := measure(b)
		t.Logf("%s: elapsed %.2f (%.2f ms / %.2f ms), CPU %.2f", what, wallA/wallB, wallA, wallB, cpuA/cpuB)
	}
	const asof = "SELECT count(*), sum(price - bid) FROM trades t ASOF JOIN quotes q ON t.sym = q.sym AND t.ts >= q.ts"
	const lateral = "SELECT count(*), sum(price - bid) FROM trades t, LATERAL (SELECT bid FROM quotes q WHERE t.sym = q.sym AND t.ts >= q.ts ORDER BY q.ts DESC LIMIT 1) q"
	const minute = " WHERE t.ts >= '2025-03-03 00:30' AND t.ts < '2025-03-03 00:31'"
	for _, symbols := range []int{1, 500} {
		const tables = "DROP TABLE IF EXISTS quotes; DROP TABLE IF EXISTS trades; CREATE TABLE quotes (ts timestamptz NOT NULL, sym int, bid float8) %[1]s; " +
			"CREATE TABLE trades (ts timestamptz NOT NULL, sym int, price float8) %[1]s;"
		fasti.exec(t, fmt.Sprintf(tables, "WITH (order_by = 'sym, ts')"))
		duck(fmt.Sprintf(tables, ""))
		loaded := 0
		for _, quotes := range []int{*seriesQuotes / 10, *seriesQuotes} {
			for table, step := range map[string]int{"quotes": 1, "trades": 7} {
				load := fmt.Sprintf("INSERT INTO %s SELECT timestamp '2025-03-03' + g * interval '100 milliseconds', g %% %d, g %% 1000 FROM generate_series(%d, %d, %d) s (g);",
					table, symbols, loaded, quotes-1, step)
				fasti.exec(t, load)
				duck(load)
			}
			loaded = quotes
			fasti.exec(t, "VACUUM (FULL, ANALYZE)")
			compare(fmt.Sprintf("%d symbols, %d quotes, a minute of ASOF / LATERAL", symbols, quotes), asof+minute, lateral+minute)
		}
		wall, used := measure(asof)
		out := duck(asof + ";\n.timer on\n" + asof + ";\n")
		var theirs, user, system float64
		_, err := fmt.Sscanf(regexp.MustCompile(`real .*`).FindString(out), "real %f user %f sys %f", &theirs, &user, &system)
		require.NoError(t, err, out)
		t.Logf("%d symbols, ASOF of whole tables, speed / DuckDB's: elapsed %.2f (%.0f ms, DuckDB %.0f ms), CPU %.2f", symbols, 1000*theirs/wall, wall, 1000*theirs, 1000*(user+system)/used)
		compare(fmt.Sprintf("%d symbols, time_weight / avg", symbols),
			"SELECT sym, average(time_weight('LOCF', ts, bid)) FROM quotes GROUP BY sym", "SELECT sym, avg(bid) FROM quotes GROUP BY sym")
	}
}
