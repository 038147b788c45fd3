package differential

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// seriesSchema has 40 days of quotes, of which the last few are not packed. Symbol 3 has stopped after
// the first day, and symbol 4 has only trades.
const seriesSchema = `
CREATE TABLE quotes (ts timestamptz NOT NULL, sym int, bid int) WITH (order_by = 'sym, ts', slice = '1 day');
CREATE TABLE trades (ts timestamptz, sym int, id int);
CREATE TABLE users (id int PRIMARY KEY, tenant int); CREATE INDEX ON users (tenant);
INSERT INTO quotes SELECT timestamptz '2025-03-01Z' + g * interval '1 minute', sym, (g * 7 + sym) % 101
	FROM generate_series(0, 57599) g, generate_series(1, 3) sym WHERE sym < 3 OR g < 1440;
INSERT INTO trades SELECT timestamptz '2025-02-28 23:00Z' + g * interval '890 seconds', nullif(g % 5, 0), g FROM generate_series(0, 3999) g;
INSERT INTO trades VALUES (NULL, 1, -1), ('infinity', 1, -2), ('-infinity', 1, -3);
INSERT INTO users SELECT g, g % 5 FROM generate_series(1, 50000) g;
VACUUM (FULL, ANALYZE);
INSERT INTO quotes SELECT timestamptz '2025-04-10Z' + g * interval '1 minute', 1, g FROM generate_series(0, 2) g`

// Everyday questions about series have the results of the plainest plan, and examine few of the 116,000 quotes.
func TestSeriesCostWhatTheyReturn(t *testing.T) {
	gotest.Slow(t)
	dsn := fastitest.StartSuite(t, "--in-memory").DSN()
	c, plain := connect(t, dsn), connect(t, dsn)
	for sql := range strings.SplitSeq(seriesSchema, ";") {
		mustRun(t, sql, c)
	}
	mustRun(t, "SET fasti.optimizations_off = 'all'", plain)
	const asof = "SELECT count(*), count(bid), sum(bid::int8 * id) FROM trades t ASOF "
	const hour = " WHERE t.ts >= '2025-03-20 12:00Z' AND t.ts < '2025-03-20 14:00Z'"
	const daily = "SELECT count(*), sum(bid) FROM quotes WHERE "
	const all = 1 << 20
	for sql, most := range map[string]int{
		asof + "JOIN quotes q ON t.sym = q.sym AND t.ts >= q.ts" + hour:                                        20_000,
		asof + "LEFT JOIN quotes q ON t.sym = q.sym AND t.ts < q.ts TOLERANCE '30 seconds'" + hour:             20_000,
		asof + "JOIN quotes q ON t.sym = q.sym AND t.ts > q.ts AND t.ts - q.ts <= '1 day'" + hour:              20_000,
		asof + "LEFT JOIN quotes q ON t.sym = q.sym AND t.ts >= q.ts AND id % 2 = 0":                           all,
		asof + "JOIN quotes q ON t.sym = q.sym AND t.ts <= q.ts AND bid > 90":                                  all,
		asof + "JOIN quotes q ON t.sym = q.sym AND t.ts > q.ts TOLERANCE id * interval '1 second'":             all,
		asof + "LEFT JOIN (SELECT * FROM quotes WHERE sym = 2) q ON t.ts >= q.ts WHERE id % 500 = 0 OR id < 0": all,

		daily + "time_bucket('1 day', ts, 'Europe/Berlin') = '2025-03-30 00:00+01'":           20_000,
		daily + "time_bucket('1 month', ts, 'Pacific/Auckland') = '2025-04-01 00:00+13'":      40_000,
		daily + "date_trunc('month', ts, 'Europe/Berlin') = '2025-03-01 00:00+01'":            all,
		daily + "date_trunc('day', ts, 'America/Los_Angeles') = '2025-03-09 00:00-08'":        20_000,
		daily + "date_bin('6 hours', ts, '2001-01-01 01:00Z') = '2025-03-09 07:00Z'":          10_000,
		daily + "(ts AT TIME ZONE 'Asia/Tokyo')::date = '2025-03-09'":                         20_000,
		daily + "date_trunc('day', ts AT TIME ZONE 'Pacific/Honolulu') >= '2025-04-08 00:00'": 20_000,

		"SELECT sym, ts, bid FROM (SELECT *, row_number() OVER (PARTITION BY sym ORDER BY ts DESC) AS r FROM quotes) x WHERE r <= 5 ORDER BY 1, 2": 20_000,
		"SELECT sym, ts FROM (SELECT *, rank() OVER (PARTITION BY sym ORDER BY ts) AS r FROM quotes WHERE bid = 3) x WHERE r < 30 ORDER BY 1, 2":   all,
		"SELECT DISTINCT tenant FROM users ORDER BY 1": 1000,
	} {
		requireSameRows(t, c, plain, sql)
		require.LessOrEqual(t, rowsExamined(t, c, sql), most, "%s\n%s", sql, planOf(t, c, sql))
	}

	// The left side needs many chunks. Neither a table nor a function may need all rows of one key in memory.
	mustRun(t, "SET work_mem = '256kB'; SET max_query_memory = '16MB'", c)
	for _, right := range []string{"quotes", "(SELECT 1 AS sym, timestamptz '2025-03-01Z' + g * interval '7 s' AS ts, g AS bid FROM generate_series(1, 500000) g)"} {
		requireSameRows(t, c, plain, "SELECT count(*), sum(q.bid::int8 * t.bid) FROM quotes t ASOF JOIN "+right+" q ON t.sym = q.sym AND t.ts > q.ts WHERE t.bid < 20")
	}
	// The partners of one chunk take 80 MB, although its left rows fit.
	mustRun(t, `CREATE TABLE books WITH (order_by = 'sym, ts', slice = '1 day') AS SELECT ts, sym, rpad(ts::text, 2000, bid::text) AS book
		FROM quotes WHERE sym = 1 AND ts < '2025-03-29Z'; ANALYZE books; SET work_mem = '16MB'; SET max_query_memory = '64MB'`, c)
	const books = `SELECT count(*), count(*) FILTER (WHERE book = rpad(t.ts::text, 2000, bid::text))
		FROM (SELECT * FROM quotes WHERE sym = 1 AND ts < '2025-03-28Z') t ASOF LEFT JOIN books b ON t.sym = b.sym AND t.ts >= b.ts AND bid <> 7`
	requireSameRows(t, c, plain, books)
	mustRun(t, "RESET max_query_memory; SET work_mem = '256kB'", c)

	// Summaries of rows that are stored in order sort only their runs. A late row makes them sort all rows.
	const summaries = `SELECT sym, round(average(time_weight('linear', ts, bid))::numeric, 6), num_resets(counter_agg(ts, bid)), increase(bid, ts),
		duration_in(state_agg(ts, bid / 50), 1), count(*) FROM quotes GROUP BY 1 ORDER BY 1`
	requireSameRows(t, c, plain, summaries)
	require.NotContains(t, planOf(t, c, summaries), "Sort After All")
	require.Contains(t, planOf(t, c, summaries), "Partial")
	// These have equal times within and between runs, runs of one and two rows, gaps, and groups without values.
	// All areas are sums of small multiples of 2²⁰, so that no order of adding rounds them.
	mustRun(t, `CREATE TABLE ticks (ts timestamptz, sym int, v float8, method text) WITH (order_by = 'sym, ts', slice = '1 hour');
		INSERT INTO ticks SELECT timestamptz '2025-03-01Z' + g / 3 * interval '1048576 microseconds', CASE WHEN g % 4999 < 3 THEN 1 + g % 4999 % 2 WHEN g = 77 THEN 3 ELSE 0 END,
			nullif(g * 7919 % 13, 0), 'linear' FROM generate_series(1, 40000) g`, c)
	mustRun(t, "VACUUM (FULL, ANALYZE) ticks", c)
	const weights = `time_weight('locf', ts, v), time_weight('linear', ts, coalesce(v, 0)), time_weight(method, ts, v), time_weight(NULL, ts, v),
		time_weight('locf', ts, v) FILTER (WHERE sym = 2 OR v > 11) FROM ticks`
	for _, sql := range []string{"SELECT sym, " + weights + " GROUP BY 1 ORDER BY 1", "SELECT v, " + weights + " GROUP BY 1 ORDER BY 1", "SELECT " + weights, "SELECT " + weights + " WHERE sym = 0"} {
		requireSameRows(t, c, plain, sql)
	}
	for sql, message := range map[string]string{
		"SELECT time_weight(CASE WHEN v = 3 THEN 'locf' ELSE method END, ts, v) FROM ticks WHERE sym = 0":        "different methods",
		"SELECT time_weight('next', ts, v) FROM ticks":                                                           "unknown method",
		"INSERT INTO ticks VALUES ('infinity', 0, 1); SELECT time_weight('locf', ts, v) FROM ticks GROUP BY sym": "infinite time",
	} {
		require.Contains(t, run(t, c, sql).message, message)
	}
	mustRun(t, "SELECT fasti.hold_work('all', '1 hour'); INSERT INTO quotes VALUES ('2025-03-07 12:00:30Z', 2, 1000)", c)
	requireSameRows(t, c, plain, summaries)
}

// A condition on a local bucket keeps the rows that it keeps without bounds on the time, also where clocks change.
// Santiago changes at midnight, Lord Howe by half an hour, and Apia has skipped December 30.
func TestLocalBucketsSelectAllTheirRows(t *testing.T) {
	gotest.Slow(t)
	c := connect(t, fastitest.StartSuite(t, "--in-memory").DSN())
	mustRun(t, `CREATE TABLE clock (ts timestamptz NOT NULL) WITH (slice = '30 days');
		INSERT INTO clock SELECT generate_series(timestamptz '2011-08-01Z', '2012-05-01Z', '170 minutes');
		CREATE TABLE changes AS SELECT unnest('{2011-08-21 04:00Z, 2011-10-01 15:30Z, 2011-12-30 10:00Z, 2012-03-01 00:00Z, 2012-03-31 15:00Z, 2012-04-29 03:00Z}'::timestamptz[]) AS at`, c)
	for _, zone := range []string{"America/Santiago", "Australia/Lord_Howe", "Pacific/Apia"} {
		for _, bucket := range []string{
			"time_bucket('1 day', @, '#')", "time_bucket('5 hours', @, '#', origin => '2000-01-01 00:20Z')", `time_bucket('1 month', @, '#', "offset" => '-50 hours')`,
			"date_trunc('week', @, '#')", "date_bin('2 days', @, '2000-01-01 03:00Z')", "(@ AT TIME ZONE '#')::date",
		} {
			of := func(time string) string { return strings.NewReplacer("@", time, "#", zone).Replace(bucket) }
			for _, session := range []string{"Pacific/Apia", "America/Santiago"} {
				mustRun(t, "SET timezone = '"+session+"'", c)
				for _, start := range run(t, c, "SELECT DISTINCT "+of("at + h * interval '1 hour'")+" FROM changes, unnest('{-1, 1}'::int[]) h").rows {
					// A FILTER gives the scan no bounds.
					sql := fmt.Sprintf("SELECT (SELECT count(*) FROM clock WHERE %[1]s = '%[2]s') - count(*) FILTER (WHERE %[1]s = '%[2]s') FROM clock", of("ts"), start[0])
					got := run(t, c, sql)
					require.Equal(t, [][]string{{"0"}}, got.rows, "%s in %s: %s", sql, session, got.message)
				}
			}
		}
		// A cast of many rows converts most of them by the offset of an earlier one. AT TIME ZONE looks at each.
		mustRun(t, "SET timezone = '"+zone+"'", c)
		for _, order := range []string{"ASC", "DESC"} {
			got := run(t, c, "SELECT count(*) FILTER (WHERE wall::timestamptz <> wall AT TIME ZONE '"+zone+"') FROM (SELECT ts AT TIME ZONE 'UTC' AS wall FROM clock ORDER BY 1 "+order+" OFFSET 0) w")
			require.Equal(t, [][]string{{"0"}}, got.rows, "%s: %s", zone, got.message)
		}
	}
}

func requireSameRows(t *testing.T, c, plain *pgconn.PgConn, sql string) {
	t.Helper()
	want, got := run(t, plain, sql), run(t, c, sql)
	require.Empty(t, want.message+got.message, sql)
	require.NotEmpty(t, want.rows, sql)
	require.Equal(t, want.rows, got.rows, sql)
}

func planOf(t *testing.T, c *pgconn.PgConn, sql string) string {
	return strings.Join(slices.Concat(run(t, c, "EXPLAIN ANALYZE "+sql).rows...), "\n")
}

func rowsExamined(t *testing.T, c *pgconn.PgConn, sql string) int {
	m := regexp.MustCompile(`Rows Examined: (\d+)`).FindStringSubmatch(planOf(t, c, sql))
	require.NotNil(t, m, sql)
	return mustAtoi(t, m[1])
}

// median and IGNORE NULLS over many kinds of frames agree with what plain SQL computes from array_agg of the frame.
func TestMedianAndIgnoreNulls(t *testing.T) {
	gotest.Slow(t)
	c := connect(t, fastitest.StartSuite(t, "--in-memory").DSN())
	mustRun(t, "CREATE TABLE points AS SELECT g AS id, g % 2 AS part, g / 7 AS coarse, CASE WHEN g * g % 7 < 2 THEN (g * 7919 % 101)::float8 END AS v FROM generate_series(1, 300) g", c)
	const values = "array_remove(a, NULL)"
	agree := func(call, window, frame, formula string) {
		sql := fmt.Sprintf(`SELECT count(*) FILTER (WHERE x IS DISTINCT FROM %s), count(x) > 0 FROM
			(SELECT %s OVER (PARTITION BY part ORDER BY %s) AS x, array_agg(v) OVER (PARTITION BY part ORDER BY %s) AS a FROM points) f`, formula, call, window, frame)
		got := run(t, c, sql)
		require.Equal(t, [][]string{{"0", "t"}}, got.rows, "%s: %s", sql, got.message)
	}
	for _, spill := range []string{"off", "on"} {
		mustRun(t, "SET fasti.spill = "+spill, c)
		for _, w := range []string{
			"id", "id ROWS 2 PRECEDING", "id ROWS BETWEEN 3 FOLLOWING AND 60 FOLLOWING", "id ROWS BETWEEN 40 PRECEDING AND 9 FOLLOWING EXCLUDE CURRENT ROW",
			"id ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING", "id DESC RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING",
		} {
			agree("median(v)", w, w, "(SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY e) FROM unnest(a) e)")
			agree("first_value(v IGNORE NULLS)", w, w, "("+values+")[1]")
			agree("nth_value(v, 2) IGNORE NULLS", w, w, "("+values+")[2]")
			agree("last_value(v) IGNORE NULLS", w, w, "("+values+")[cardinality("+values+")]")
		}
		const ties = "coarse GROUPS 2 PRECEDING EXCLUDE TIES"
		agree("median(v)", ties, ties, "(SELECT median(e) FROM unnest(a) e)")
		const before, behind = "id ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING", "id ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING"
		agree("lag(v) IGNORE NULLS", "id ROWS 1 PRECEDING", before, "("+values+")[cardinality("+values+")]")
		agree("lead(v, 3, -1) IGNORE NULLS", "id", behind, "coalesce(("+values+")[3], -1)")
		agree("lag(v, -2) IGNORE NULLS", "id", behind, "("+values+")[2]")
	}
}
