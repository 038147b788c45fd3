package differential

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// seekQuery is a query over the tables hosts and m. PostgreSQL runs oracle instead, if there is one.
// The scan of m reads at most maxRows rows once they are sealed, unless that is 0.
type seekQuery struct {
	sql, oracle string
	maxRows     int
}

const (
	lastOfEach = `SELECT DISTINCT ON (host) host, ts, v FROM m ORDER BY host, ts DESC`
	lastByName = `SELECT DISTINCT ON (name) name, ts, v FROM m JOIN hosts ON id = host ORDER BY name, ts DESC`
	lateral    = `LATERAL (SELECT ts, v FROM m WHERE m.host = h.id ORDER BY ts DESC LIMIT 1) l`
	// byMinute has the groups of a dashboard's panel. It is followed by conditions.
	byMinute = `SELECT date_bin('1 minute', ts, '2026-01-01') AS minute, max(v), count(*) FROM m WHERE `
)

// The table has 24 hosts with 1,200 rows in each of two slices, and a few more rows in a third.
// {n} is a host, and @(days hh:mm) is a time after that of the first row.
var seekQueries = []seekQuery{
	{sql: byMinute + `host IN (SELECT id FROM hosts WHERE name = 'n7') GROUP BY 1 ORDER BY 1`, maxRows: 2500},
	{sql: byMinute + `host IN (SELECT id FROM hosts WHERE name IN ('n1', 'n2', 'n13', 'n24', 'n30'))
		AND ts >= @(0 00:10) AND ts < @(0 00:12) GROUP BY 1 ORDER BY 1`, maxRows: 3000},
	{sql: `SELECT name, count(*), sum(v) FROM m JOIN hosts ON id = host WHERE name IN ('n3', 'n20') GROUP BY 1 ORDER BY 1`, maxRows: 5000},
	{sql: `SELECT count(*), sum(v) FROM m WHERE host IN (SELECT wide FROM hosts WHERE name IN ('n3', 'n29'))`, maxRows: 2500},
	{sql: `SELECT count(*), sum(v) FROM m WHERE host IN (SELECT id FROM hosts WHERE name = 'none')`, maxRows: 1},
	{sql: `SELECT count(*), sum(v) FROM m WHERE host IN (SELECT id FROM hosts)`},
	{sql: `SELECT host, count(*), sum(v) FROM m WHERE host IN ({19}, {4}, NULL, {4}, {40}) GROUP BY 1 ORDER BY 1`, maxRows: 5000},
	{sql: `SELECT count(*), sum(v) FROM m WHERE host = ANY (ARRAY[{24}, {1}])`, maxRows: 5000},
	{sql: `SELECT name, n FROM (SELECT host, count(*) AS n FROM m GROUP BY 1) g JOIN hosts ON id = host WHERE name = 'n5'`},
	{sql: `SELECT count(*), sum(v) FROM m WHERE ts >= @(0 00:10) AND ts <= @(0 00:11)`, maxRows: 1000},

	{sql: `SELECT count(*), sum(v) FROM m WHERE host = ANY (ARRAY(SELECT id FROM hosts WHERE name IN ('n3', 'null')))`, maxRows: 2500},
	{sql: `SELECT count(*), sum(v) FROM m WHERE host = ANY (ARRAY(SELECT id FROM hosts WHERE name = 'none'))`, maxRows: 1},
	{sql: `SELECT count(*), sum(v) FROM m WHERE host <> ALL (ARRAY(SELECT id FROM hosts WHERE name = 'n3'))`},
	{sql: `SELECT count(*), sum(v) FROM m WHERE ts > (SELECT max(ts) FROM m x) - interval '1 hour'`, maxRows: 100},
	{sql: `SELECT count(*), sum(v) FROM m WHERE (SELECT min(ts) FROM m x) >= ts`, maxRows: 100},
	{sql: `SELECT count(*), sum(v) FROM m WHERE ts = (SELECT max(ts) FROM m x WHERE v = 5)`, maxRows: 15000},
	{sql: `SELECT count(*), sum(v) FROM m WHERE ts < (SELECT max(ts) FROM m x WHERE v < 0)`, maxRows: 1},
	{sql: `SELECT count(*), sum(v) FROM m WHERE ts > (SELECT timestamp '2000-01-01' FROM hosts WHERE name = 'n1')`},
	{sql: `SELECT count(*), sum(v) FROM m WHERE ts >= (SELECT min(ts) + interval '2 days' FROM m x) AND ts < (SELECT max(ts) FROM m y)
		AND host IN (SELECT id FROM hosts WHERE name = 'n7')`, maxRows: 1300},

	{sql: `SELECT name, l.* FROM hosts h, ` + lateral + ` ORDER BY 1`},
	{sql: `SELECT name, l.* FROM hosts h, ` + lateral + ` WHERE name IN ('n2', 'n9') ORDER BY 1`, maxRows: 20},
	{sql: `SELECT name, l.* FROM hosts h, ` + lateral + ` WHERE l.v < 50 ORDER BY 1`, maxRows: 200},
	{sql: `SELECT name, l.* FROM hosts h, ` + lateral + ` WHERE 100 / (l.v + 1) < 2 ORDER BY 1`},
	{sql: `SELECT name, l.* FROM hosts h LEFT JOIN ` + lateral + ` ON l.v > 40 ORDER BY 1`},
	{sql: `SELECT name, l.* FROM hosts h, LATERAL (SELECT v FROM m WHERE h.wide = host AND v > 97 ORDER BY ts LIMIT 1) l ORDER BY 1`},
	{sql: `SELECT name, l.* FROM hosts h, LATERAL (SELECT v, h.name FROM m WHERE host = h.id ORDER BY ts DESC LIMIT 2) l(v, n) WHERE name < 'n2' ORDER BY 1, 2`},
	{sql: `SELECT name, (SELECT v FROM m WHERE host = h.id ORDER BY ts DESC LIMIT 1) FROM hosts h ORDER BY 1`},
	{sql: lastOfEach, maxRows: 200},
	{sql: `SELECT DISTINCT ON (host) host, ts, v FROM m WHERE ts < @(1 00:30) AND host <> {3} ORDER BY host, ts DESC`, maxRows: 4500},
	{sql: `SELECT DISTINCT ON (host) host, ts, v FROM m WHERE ts > @(0 00:30) ORDER BY host, ts`, maxRows: 4500},
	{sql: `SELECT DISTINCT ON (host) host, ts, v FROM m WHERE ts <> @(1 00:59:57) ORDER BY host, ts DESC`},
	{sql: `SELECT DISTINCT ON (host) host, ts, v FROM m WHERE date_trunc('hour', ts) < @(1 00:30) ORDER BY host, ts DESC`},
	{sql: `SELECT DISTINCT ON (host) host, ts, v FROM m WHERE v < 3 ORDER BY host, ts`},
	{sql: `SELECT host, max(ts), last(v, ts) FROM m GROUP BY host ORDER BY host`, oracle: lastOfEach, maxRows: 200},
	{sql: `SELECT host, min(ts), first(v, ts) FROM m GROUP BY host ORDER BY host`, oracle: strings.TrimSuffix(lastOfEach, " DESC")},
	{sql: lastByName, maxRows: 40000},
	{sql: `SELECT name, max(ts), last(v, ts) FROM m JOIN hosts ON id = host GROUP BY name ORDER BY name`, oracle: lastByName, maxRows: 40000},
	{sql: `SELECT DISTINCT ON (host) host, ts, v FROM m WHERE host IN (SELECT id FROM hosts WHERE name < 'n2') ORDER BY host, ts DESC`, maxRows: 40000},
	{sql: `SELECT DISTINCT ON (name) name, ts, v FROM hosts LEFT JOIN m ON id = host AND v < 50 ORDER BY name, ts DESC`},
	{sql: `SELECT length(name), min(ts) FROM m FULL JOIN hosts ON id = host GROUP BY 1 ORDER BY 1`},
	// In these, a row other than the last of its host can be the last of a group.
	{sql: `SELECT name, max(ts) FROM m JOIN hosts ON id = host AND v < length(name) GROUP BY 1 ORDER BY 1`},
	{sql: `SELECT name, max(ts) FROM hosts LEFT JOIN m ON id = host WHERE coalesce(v, 0) < 9 GROUP BY 1 ORDER BY 1`},
	{sql: `SELECT DISTINCT ON (name, v % 2) name, ts, v FROM m JOIN hosts ON id = host ORDER BY name, v % 2, ts DESC`},
	{sql: `SELECT last(v, ts) FROM m WHERE host = {2}`, oracle: `SELECT v FROM m WHERE host = {2} ORDER BY ts DESC LIMIT 1`, maxRows: 1300},
	{sql: `SELECT host, ts, v FROM (SELECT *, row_number() OVER (PARTITION BY host ORDER BY ts DESC) AS n FROM m) r WHERE n = 1 ORDER BY host`, maxRows: 200},
	{sql: `SELECT host, ts, v FROM (SELECT *, row_number() OVER (PARTITION BY host ORDER BY ts DESC) AS n FROM m) r WHERE n <= 2 ORDER BY host, ts`},

	{sql: byMinute + `ts < @(1 00:30) GROUP BY 1 ORDER BY 1 DESC LIMIT 3`, maxRows: 8000},
	{sql: byMinute + `v > 90 GROUP BY 1 ORDER BY 1 LIMIT 3 OFFSET 2`},
	{sql: byMinute + `true GROUP BY 1 ORDER BY 1 DESC LIMIT 70`},
	{sql: byMinute + `true GROUP BY 1 HAVING min(ts) < @(0 00:30) ORDER BY 1 DESC LIMIT 3`},
	{sql: `SELECT date_trunc('hour', ts), host, count(*) FROM m GROUP BY 1, 2 ORDER BY 1 DESC, 2 LIMIT 30`},
}

var (
	hostLiteral = regexp.MustCompile(`\{(\d+)\}`)
	timeLiteral = regexp.MustCompile(`@\(([^)]+)\)`)
	// scanOfM matches the lines of EXPLAIN ANALYZE that describe a scan of m.
	scanOfM     = regexp.MustCompile(`Scan[^\n]* on m [^\n]*actual[^\n]* rows=(\d+)[^\n]*((?:\n[^>\n]*:[^\n]*)*)`)
	droppedRows = regexp.MustCompile(`Rows (?:Removed by Filter|of Known Keys): (\d+)`)
)

// TestSeeks compares the queries that seek in a table sorted by series and time with PostgreSQL, over
// fresh, sealed, changed and uncommitted rows. It also checks that they read few of the sealed rows.
func TestSeeks(t *testing.T) {
	gotest.Slow(t)
	ours, theirs := connect(t, fastitest.StartSuite(t, "--in-memory").DSN()), connect(t, fastitest.StartPostgres(t))
	for _, c := range []struct{ kind, wide, host, options, index string }{
		{"int", "int8", "(%s)", ", order_by = 'host, ts'", ""},
		{"int2", "int8", "(%s)", "", "; ALTER TABLE m ADD PRIMARY KEY (host, ts)"},
		{"text", "varchar", "('h' || lpad((%s)::text, 2, '0'))", "", "; CREATE UNIQUE INDEX ON m (host, ts DESC)"},
	} {
		t.Run(c.kind, func(t *testing.T) {
			host := func(e string) string { return fmt.Sprintf(c.host, e) }
			// Slices begin at the time of day at which the table is created. The rows of a day start
			// two hours later, so that they fall into one slice.
			start := fmt.Sprintf("timestamp '2026-01-01 %02d:00'", (time.Now().UTC().Hour()+2)%24)
			expand := func(sql string) string {
				sql = timeLiteral.ReplaceAllString(sql, "("+start+" + interval '${1}')")
				return hostLiteral.ReplaceAllString(sql, host("${1}"))
			}
			exec := func(conn *pgconn.PgConn, sql string) [][]string {
				r := run(t, conn, expand(sql))
				require.Empty(t, r.code, "%s: %s", sql, r.message)
				return r.rows
			}
			both := func(sql string) { exec(ours, sql); exec(theirs, sql) }
			noHost := "NULL"
			if strings.Contains(c.index, "PRIMARY KEY") {
				noHost = "{99}"
			}
			compare := func(state string) {
				for i, q := range seekQueries {
					oracle := q.oracle
					if oracle == "" {
						oracle = q.sql
					}
					want := exec(theirs, oracle)
					require.Equal(t, want, exec(ours, q.sql), "%s rows: %s", state, q.sql)
					if !strings.Contains(q.sql, "LATERAL") && !strings.Contains(q.sql, "DISTINCT ON") {
						continue
					}
					// From its third run on, a prepared statement uses the operators of the run before.
					name := fmt.Sprint(c.kind, i)
					if state == "fresh" {
						exec(ours, `PREPARE `+name+` AS `+q.sql)
					}
					for range 3 {
						require.Equal(t, want, exec(ours, `EXECUTE `+name), "%s rows, prepared: %s", state, q.sql)
					}
				}
			}
			table := `CREATE TABLE m (ts timestamp NOT NULL, host ` + c.kind + `, v int)`
			exec(ours, table+` WITH (time_column = 'ts', slice = '1 day'`+c.options+`)`+c.index)
			exec(theirs, table+`; CREATE INDEX ON m (host, ts)`)
			both(`CREATE TABLE hosts (id ` + c.kind + `, wide ` + c.wide + `, name text)`)
			both(`INSERT INTO hosts SELECT ` + host("i") + `, ` + host("i") + `, 'n' || i FROM generate_series(1, 30) i`)
			both(`INSERT INTO hosts VALUES (NULL, NULL, 'null'), ({9}, {9}, 'twin')`)
			both(`INSERT INTO m SELECT @(0 00:00) + i / 28800 * interval '1 day' + i / 24 % 1200 * interval '3 s', ` + host("i % 24 + 1") + `, i * 7 % 101
				FROM generate_series(0, 24 * 2400 + 4) i`)
			both(`INSERT INTO m VALUES (@(0 00:00:01), {26}, 1), (@(-1 day), ` + noHost + `, 2), (@(-1 day), {27}, 3)`)
			compare("fresh")

			both(`VACUUM`)
			compare("sealed")
			for _, q := range seekQueries {
				if q.maxRows > 0 && fastitest.SuiteNodes() == 0 { // each site of a cluster reads up to its own first rows
					plan := exec(ours, `EXPLAIN ANALYZE `+q.sql)
					read, text := rowsRead(t, plan)
					require.LessOrEqual(t, read, q.maxRows, "%s\n%s", q.sql, text)
				}
			}

			both(`DELETE FROM m WHERE host = {2} AND ts > @(0 00:50) OR host = {13} AND v < 50`)
			both(`UPDATE m SET host = {7}, ts = ts + interval '1 s' WHERE host = {8} AND v = 5`)
			both(`INSERT INTO m VALUES (@(1 00:59:59), {20}, 99), (@(0 00:10:01), {30}, 98), (@(0 00:20:01), ` + noHost + `, 4)`)
			compare("changed")

			both(`BEGIN`)
			both(`DELETE FROM m WHERE host = {9} AND ts > @(1 00:40)`)
			both(`INSERT INTO m VALUES (@(1 00:59:58), {7}, 98), (@(2 05:00), {29}, 0)`)
			compare("uncommitted")
			both(`COMMIT`)

			both(`VACUUM`)
			compare("resealed")
			both(`DROP TABLE m, hosts`)
		})
	}
}

// rowsRead returns how many rows the scan of m has looked at, and the text of the plan.
func rowsRead(t *testing.T, plan [][]string) (rows int, text string) {
	for _, line := range plan {
		text += line[0] + "\n"
	}
	require.NotRegexp(t, `Scan[^\n]* on m [^\n]*loops=\d\d`, text, "the table is scanned once for each host")
	scan := scanOfM.FindStringSubmatch(text)
	require.NotNil(t, scan, text)
	for _, count := range append(droppedRows.FindAllStringSubmatch(scan[2], -1), scan) {
		n, err := strconv.Atoi(count[1])
		require.NoError(t, err)
		rows += n
	}
	return rows, text
}
