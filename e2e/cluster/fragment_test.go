package cluster

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// readingRows is the size of the table of TestFragments: one row every 15 s for about 31 days.
const readingRows = 180_000

// fragmentCluster is three data nodes that each lead a part of a table, and a client of a gateway.
type fragmentCluster struct {
	*fastitest.Cluster
	gateway *fastitest.ClusterNode
	conn    *pgx.Conn
}

// lines returns the rows of a statement as text.
func (c *fragmentCluster) lines(t *testing.T, sql string) (lines []string) {
	t.Helper()
	results, err := c.conn.PgConn().Exec(t.Context(), sql).ReadAll()
	require.NoError(t, err, sql)
	for _, row := range results[len(results)-1].Rows {
		lines = append(lines, fmt.Sprintf("%s", row))
	}
	return lines
}

// growth returns by how much a metric of the gateway grows during a statement.
func (c *fragmentCluster) growth(t *testing.T, metric, sql string) float64 {
	t.Helper()
	before := c.gateway.Metric(t, metric)
	c.lines(t, sql)
	return c.gateway.Metric(t, metric) - before
}

// growthBelow is growth for a metric that should grow by less than limit. The gateway samples tables
// in the background now and then, which can only add to the traffic. So a measurement that reaches the
// limit is repeated a few times.
func (c *fragmentCluster) growthBelow(t *testing.T, limit float64, metric, sql string) float64 {
	t.Helper()
	growth := c.growth(t, metric, sql)
	for pause := 100 * time.Millisecond; growth >= limit && pause < 10*time.Second; pause *= 2 {
		time.Sleep(pause)
		growth = c.growth(t, metric, sql)
	}
	return growth
}

var sitePattern = regexp.MustCompile(`Node (\d+): rows=(\d+) bytes=[1-9]\d* time=\d`)

// sites returns how many rows each node sent, by EXPLAIN ANALYZE.
func (c *fragmentCluster) sites(t *testing.T, sql string) map[int]int {
	t.Helper()
	rows := map[int]int{}
	for _, match := range sitePattern.FindAllStringSubmatch(strings.Join(c.lines(t, "EXPLAIN ANALYZE "+sql), "\n"), -1) {
		node, _ := strconv.Atoi(match[1])
		n, _ := strconv.Atoi(match[2])
		rows[node] += n
	}
	return rows
}

// awaitFragments waits until a node runs so many fragments.
func awaitFragments(t *testing.T, n *fastitest.ClusterNode, want float64) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); n.Metric(t, "fasti_fragments_running") != want; time.Sleep(10 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "node %s never ran %v fragments", n.SQL, want)
	}
}

// TestFragments shares one cluster among its parts, because starting it takes most of the time.
func TestFragments(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := &fragmentCluster{Cluster: fastitest.StartNodes(t, append(make([]fastitest.NodeSpec, 3), fastitest.NodeSpec{Roles: "gateway"})...)}
	c.gateway = c.Nodes[3]
	fastitest.AwaitLeaders(t, c.gateway.DSN(), 3)
	c.conn = c.gateway.Connect(t)
	c.lines(t, "SET fasti.forward = off") // the tests count the gateway's own traffic
	// Merging would soon leave about five shards of readings, and a node might then lead none of them.
	c.lines(t, `CREATE TABLE reading (ts timestamptz NOT NULL, host text, n int, load float8) WITH (merge_after = 'off');
		CREATE TABLE host (host text PRIMARY KEY, rack int);
		CREATE TABLE job (id int PRIMARY KEY, queue int, due int) WITH (partitions = 8);
		CREATE INDEX ON job (queue, due)`)
	c.lines(t, fmt.Sprintf(`INSERT INTO reading SELECT '2024-01-01Z'::timestamptz + i * interval '15 s', 'h' || i %% 20, i, i %% 1000 / 8.0 FROM generate_series(1, %d) i;
		INSERT INTO host SELECT 'h' || i, i %% 3 FROM generate_series(0, 17) i;
		INSERT INTO job SELECT i, i %% 5, i * 37 %% 1009 FROM generate_series(1, 1000) i`, readingRows))
	// Otherwise the estimates, and so the sides of a join, depend on when the gateway last counted the rows.
	c.lines(t, "ANALYZE reading, host")

	t.Run("Bytes", c.testBytes)
	t.Run("Explain", c.testExplain)
	t.Run("Answers", c.testAnswers)
	t.Run("UniqueIndex", c.testUniqueIndex)
	t.Run("WideRows", c.testWideRows)
	t.Run("StagedWrites", c.testStagedWrites)
	t.Run("Timeout", c.testTimeout)
	t.Run("Fails", c.testFails)
}

func (c *fragmentCluster) testBytes(t *testing.T) {
	for _, sql := range []string{
		"SELECT date_trunc('month', ts), avg(load) FROM reading GROUP BY 1",
		"SELECT rack, max(n) FROM reading JOIN host USING (host) GROUP BY 1",
		"SELECT * FROM reading ORDER BY load DESC, n LIMIT 10",
		"SELECT date_trunc('month', ts), count(DISTINCT host) FROM reading GROUP BY 1",
		"SELECT * FROM reading WHERE n % 50000 = 0",
		"SELECT DISTINCT ON (host) * FROM reading ORDER BY host, load, n",
	} {
		require.Less(t, c.growthBelow(t, 16384, fastitest.StreamBytes, "SET fasti.pushdown = on; "+sql), 16384.0, sql)
		require.Greater(t, c.growth(t, fastitest.StreamBytes, "SET fasti.pushdown = off; "+sql), float64(readingRows), sql)
	}
	c.lines(t, "RESET fasti.pushdown")
	require.Equal(t, 3, int(c.growthBelow(t, 4, fastitest.Streams, "SELECT count(*) FROM reading")))
	for day := 1; day < 30; day++ {
		hour := fmt.Sprintf("SELECT count(*) FROM reading WHERE ts >= '2024-01-%02d 23:30Z' AND ts < '2024-01-%02d 00:30Z'", day, day+1)
		require.Contains(t, []float64{1, 2}, c.growthBelow(t, 3, fastitest.Streams, hour), "nodes asked for one hour")
	}
}

func (c *fragmentCluster) testExplain(t *testing.T) {
	const sql = "SELECT host, count(*) FROM reading WHERE n > 10 GROUP BY 1"
	require.Equal(t, map[int]int{1: 20, 2: 20, 3: 20}, c.sites(t, sql))
	require.Contains(t, strings.Join(c.lines(t, "EXPLAIN ANALYZE "+sql), "\n"), "Rows Removed by Filter: 10]")
	require.NotContains(t, strings.Join(c.lines(t, "EXPLAIN "+sql), "\n"), "Node")
	require.Len(t, c.sites(t, "SELECT n + 1 FROM reading LIMIT 1"), 3, "below a projection, which is not printed")

	var document string
	require.NoError(t, c.conn.QueryRow(t.Context(), "EXPLAIN (ANALYZE, FORMAT JSON) "+sql).Scan(&document))
	var plans []struct {
		Plan struct {
			Plans []struct{ Nodes []struct{ Node, Rows int } }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(document), &plans))
	require.Equal(t, []struct{ Node, Rows int }{{1, 20}, {2, 20}, {3, 20}}, plans[0].Plan.Plans[0].Nodes)
}

// Each statement runs at the sites, and gives what it gives without pushdown. The second round also
// sees the transaction's own writes.
func (c *fragmentCluster) testAnswers(t *testing.T) {
	c.lines(t, "BEGIN; SET LOCAL timezone = 'Asia/Kathmandu'; SET LOCAL app.host = 'h3'; PREPARE top(int) AS SELECT n FROM reading ORDER BY load, n DESC LIMIT $1")
	defer c.lines(t, "ROLLBACK")
	var before []string
	for round := range 2 {
		var all []string
		for _, sql := range []string{
			"SELECT date_trunc('week', ts), count(*), avg(load), last(n, ts) FROM reading WHERE ts < now() GROUP BY 1 ORDER BY 1",
			"SELECT rack, count(*) FROM reading LEFT JOIN host USING (host) GROUP BY 1 ORDER BY 1",
			"SELECT count(*) FROM reading WHERE host = current_setting('app.host') AND load > (SELECT avg(due) / 10 FROM job)",
			"EXECUTE top(7)",
			"SELECT * FROM reading ORDER BY ts DESC, n LIMIT 5",
			"SELECT ts::text FROM reading WHERE n % 9000 = 1 ORDER BY ts",
			"SELECT DISTINCT ON (host) * FROM reading ORDER BY host, ts DESC",
			"SELECT id FROM job WHERE due < 500 ORDER BY id DESC LIMIT 9",
			"SELECT id, due FROM job WHERE queue = 2 AND id % 2 = 0 ORDER BY due, id LIMIT 9",
			"SELECT count(*), sum(due) FROM job WHERE queue = 3 AND due < 40",
		} {
			c.lines(t, "SET LOCAL fasti.pushdown = off")
			want := c.lines(t, sql)
			require.Empty(t, c.sites(t, sql), sql)
			c.lines(t, "SET LOCAL fasti.pushdown = on")
			require.Equal(t, want, c.lines(t, sql), sql)
			require.Greater(t, len(c.sites(t, sql)), 1, sql)
			all = append(all, strings.Join(want, "\n"))
		}
		for i := range before {
			require.NotEqual(t, before[i], all[i], "statement %d does not show the writes", i)
		}
		if before = all; round == 0 {
			c.lines(t, `DELETE FROM reading WHERE n % 1000 IN (0, 903) OR n = 9001; DELETE FROM job WHERE id % 4 = 0 OR due < 20;
				INSERT INTO reading VALUES ('2024-02-01 12:00Z', 'h1', 0, 1)`)
		}
	}
}

// integers returns a list for IN.
func integers(first, last int) string {
	var list []string
	for i := first; i <= last; i++ {
		list = append(list, strconv.Itoa(i))
	}
	return "(" + strings.Join(list, ", ") + ")"
}

// The entries of a unique index without the time column are not in the groups of their rows. With
// so many values and shards the coordinator decides to read all rows instead, and a site, which has
// fewer shards, must not decide otherwise.
func (c *fragmentCluster) testUniqueIndex(t *testing.T) {
	c.lines(t, `CREATE TABLE event (ts timestamptz NOT NULL, id int); CREATE UNIQUE INDEX ON event (id);
		INSERT INTO event SELECT '2024-01-01Z'::timestamptz + i * interval '15 min', i FROM generate_series(1, 300) i`)
	require.Equal(t, []string{"[250]"}, c.lines(t, "SELECT count(*) FROM event WHERE id IN "+integers(1, 250)))
	require.Equal(t, []string{"[250]"}, c.lines(t, "SELECT count(*) FROM event JOIN generate_series(1, 250) i ON id = i"))
}

// Rows that are looked up by key come a few megabytes at a time, however many keys there are.
func (c *fragmentCluster) testWideRows(t *testing.T) {
	const rows, width = 48, 256 << 10
	c.lines(t, fmt.Sprintf(`CREATE TABLE document (id int PRIMARY KEY, body text);
		INSERT INTO document SELECT i, rpad(i::text, %d) FROM generate_series(1, %d) i`, width, rows))
	lookup := "SELECT id, body FROM document WHERE id IN " + integers(-3, 60)
	require.Less(t, c.growth(t, fastitest.CallBytes, lookup+" LIMIT 1"), float64(rows*width/2))
	const upsert = "INSERT INTO document SELECT generate_series(1, 48) ON CONFLICT DO NOTHING"
	require.Less(t, c.growth(t, fastitest.CallBytes, upsert), float64(width), "a check of uniqueness needs no columns")

	whole := "SELECT count(*), sum(id) FROM (" + lookup + " OFFSET 0) d WHERE rtrim(body) = id::text"
	require.Equal(t, []string{"[48 1176]"}, c.lines(t, whole))
	c.lines(t, "BEGIN; DELETE FROM document WHERE id % 10 = 0; UPDATE document SET body = body || ' ' WHERE id BETWEEN 11 AND 32")
	defer c.lines(t, "ROLLBACK")
	require.Equal(t, []string{"[44 1076]"}, c.lines(t, whole))
}

// A lookup of many keys reads the transaction's staged writes back a few times, not once per key.
// The table overflows, so the keys are first looked up at their home.
func (c *fragmentCluster) testStagedWrites(t *testing.T) {
	const rows, width = 24, 256 << 10
	c.lines(t, fmt.Sprintf(`BEGIN;
		CREATE TABLE draft (ts timestamptz DEFAULT '2024-01-01Z', id int, body text, PRIMARY KEY (ts, id)) WITH (max_rows = %d);
		INSERT INTO draft (id, body) SELECT i, rpad('', %d) FROM generate_series(1, %d) i`, rows-1, width, rows))
	defer c.lines(t, "ROLLBACK")
	lookup := "SELECT count(*) FROM draft WHERE ts = '2024-01-01Z' AND id IN " + integers(0, rows+1)
	require.Less(t, c.growth(t, fastitest.CallBytes, lookup), float64(6*rows*width))
	require.Equal(t, []string{"[24]"}, c.lines(t, lookup))
}

// The sites would compare 36,000,000,000 pairs, unless the timeout stops them too.
func (c *fragmentCluster) testTimeout(t *testing.T) {
	_, err := c.conn.Exec(t.Context(), "SET statement_timeout = '500ms'; SELECT count(*) FROM reading JOIN generate_series(1, 200000) i ON n + i < 0")
	require.ErrorContains(t, err, "statement timeout")
	for _, n := range c.Nodes {
		awaitFragments(t, n, 0)
	}
	require.Positive(t, c.Metric(t, "fasti_fragments_total"))

	_, err = c.conn.Exec(t.Context(), "SELECT sum(n) FROM reading WHERE host::int > 0")
	var failure *pgconn.PgError
	require.ErrorAs(t, err, &failure)
	require.Equal(t, "22P02", failure.Code)
}

// A node is killed while it runs fragments. A statement whose client has rows already fails, and one
// whose client has seen nothing runs again.
func (c *fragmentCluster) testFails(t *testing.T) {
	victim := c.Nodes[(c.Manager(t)+2)%3] // the manager would take the advisory lock below with it
	// Each site has far more bytes to send than the network holds, so none can finish meanwhile.
	const wide = "SELECT n, repeat(host, 150) AS filler FROM reading"
	rows, err := c.gateway.Connect(t).Query(t.Context(), wide)
	require.NoError(t, err)
	require.True(t, rows.Next())
	awaitFragments(t, victim, 1)

	// This one stops after its first rows, at a lock that the test holds.
	c.lines(t, "SELECT pg_advisory_lock(1)")
	type answer struct {
		count int
		err   error
	}
	answers, other := make(chan answer, 1), c.gateway.Connect(t)
	go func() {
		var a answer
		a.err = other.QueryRow(t.Context(), `SELECT count(filler) FROM (`+wide+` OFFSET 0) w
			WHERE CASE WHEN n % 100 = 0 THEN pg_advisory_xact_lock(1) IS NOT NULL ELSE true END`).Scan(&a.count)
		answers <- a
	}()
	awaitFragments(t, victim, 2)

	victim.Kill()
	// A statement waits only five seconds for a leader, and elections can take longer on a busy machine.
	fastitest.AwaitValue(t, c.gateway.DSN(), "SELECT count(*)::text FROM reading", fmt.Sprint(readingRows))
	c.lines(t, "SELECT pg_advisory_unlock(1)")
	got := 1
	for rows.Next() {
		got++
	}
	var failure *pgconn.PgError
	require.ErrorAs(t, rows.Err(), &failure, "%d rows and no error", got)
	require.Equal(t, "40001", failure.Code, failure)
	require.Equal(t, answer{count: readingRows}, <-answers)
}
