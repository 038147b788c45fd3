package isolation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestSerializable runs on one node, and on a cluster where the two sessions use different nodes.
func TestSerializable(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	inBothPlaces(t, func(t *testing.T, dsn func() string) {
		t.Run("what conflicts", func(t *testing.T) { testReadConflicts(t, dsn) })
		t.Run("on call", func(t *testing.T) { testOnCall(t, dsn) })
		t.Run("disjoint keys", func(t *testing.T) { testDisjointKeys(t, dsn) })
	})
}

// inBothPlaces runs a test on one node and on a cluster, whose nodes take turns in dsn.
func inBothPlaces(t *testing.T, test func(t *testing.T, dsn func() string)) {
	t.Run("node", func(t *testing.T) {
		s := fastitest.Start(t, "--in-memory")
		test(t, s.DSN)
	})
	t.Run("cluster", func(t *testing.T) {
		c, turn := fastitest.StartCluster(t), 0
		test(t, func() string {
			turn++
			return c.Nodes[turn%len(c.Nodes)].DSN()
		})
	})
}

// dial returns a function that runs statements on a new connection and renders their results.
func dial(t *testing.T, dsn string) func(format string, args ...any) string {
	conn, err := pgconn.Connect(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return func(format string, args ...any) string {
		return (&player{conn: conn}).run(t.Context(), fmt.Sprintf(format, args...))
	}
}

// testReadConflicts lets a transaction read, another one commit a change, and the first one write
// elsewhere. Its commit must fail exactly if the change concerns what it has read.
func testReadConflicts(t *testing.T, dsn func() string) {
	reader, writer := dial(t, dsn()), dial(t, dsn())
	for _, sql := range []string{
		"CREATE TABLE log (n int)",
		"CREATE TABLE kv (k int PRIMARY KEY, name text UNIQUE, tag int, v int) WITH (partitions = 4); CREATE INDEX kv_tag ON kv (tag)",
		"INSERT INTO kv SELECT g, 'n' || g, g / 10, 0 FROM generate_series(1, 3000) g",
		"CREATE TABLE child (id int PRIMARY KEY, k int REFERENCES kv)",
		"CREATE TABLE m (host text, ts timestamptz, v int, PRIMARY KEY (host, ts))",
		"INSERT INTO m SELECT h, '2024-01-01+00'::timestamptz + g * interval '1 hour', g FROM generate_series(0, 47) g, unnest('{a,b}'::text[]) h",
		"CREATE TABLE events (ts timestamptz, v int); INSERT INTO events SELECT ts, v FROM m",
		"CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts) AS day, sum(v) FROM events GROUP BY 1",
		"CREATE TABLE docs (id int PRIMARY KEY, tags int[], v int); CREATE INDEX ON docs USING gin (tags)",
		"INSERT INTO docs SELECT g, ARRAY[g, -g], 0 FROM generate_series(1, 1000) g",
		"CREATE TABLE emptied (n int PRIMARY KEY); INSERT INTO emptied VALUES (1)",
	} {
		require.NotContains(t, writer("%s", sql), "ERROR")
	}
	const firstDay = "ts >= '2024-01-01+00' AND ts < '2024-01-01 12:00+00'"
	evenKeys := strings.Trim(writer("SELECT array_agg(g) FROM generate_series(20000, 40000, 2) g"), "()")
	manyKeys := "SELECT count(*) FROM kv WHERE k = ANY ('" + evenKeys + "')"
	for _, c := range []struct {
		read, change string
		fails        bool
	}{
		{"SELECT v FROM kv WHERE k = 1", "UPDATE kv SET v = v + 1 WHERE k = 1", true},
		{"SELECT v FROM kv WHERE k = 1", "UPDATE kv SET v = v + 1 WHERE k = 2", false},
		{"SELECT v FROM kv WHERE k = 0", "INSERT INTO kv VALUES (0)", true},
		{"SELECT v FROM kv WHERE k IN (3, 5)", "DELETE FROM kv WHERE k = 4", false},
		{"SELECT v FROM kv WHERE k IN (3, 5)", "DELETE FROM kv WHERE k = 5", true},
		{"SELECT sum(v) FROM kv WHERE k > 100 AND k < 200", "UPDATE kv SET v = v + 1 WHERE k IN (100, 200)", false},
		{"SELECT sum(v) FROM kv WHERE k > 100 AND k < 200", "DELETE FROM kv WHERE k = 199", true},
		{"SELECT count(*) FROM kv WHERE k > 2147483000", "INSERT INTO kv VALUES (2147483647)", true},
		{"SELECT count(*) FROM kv WHERE k = 2147483647", "DELETE FROM kv WHERE k = 2147483647", true},
		{"SELECT sum(v) FROM kv", "UPDATE kv SET v = v + 1 WHERE k = 2000", true},
		{"SELECT v FROM kv WHERE name = 'n7'", "UPDATE kv SET v = v + 1 WHERE k = 8", false},
		{"SELECT v FROM kv WHERE name = 'n7'", "UPDATE kv SET v = v + 1 WHERE k = 7", true},
		{"SELECT v FROM kv WHERE name = 'new'", "UPDATE kv SET name = 'new' WHERE k = 9", true},
		{"SELECT sum(v) FROM kv WHERE tag = 50", "UPDATE kv SET v = v + 1 WHERE tag IN (49, 51)", false},
		{"SELECT sum(v) FROM kv WHERE tag = 50", "UPDATE kv SET v = v + 1 WHERE k = 505", true},
		{"SELECT sum(v) FROM kv WHERE tag = 50", "UPDATE kv SET tag = 50 WHERE k = 600", true},
		{"SELECT sum(v) FROM kv WHERE tag = 50", "UPDATE kv SET tag = 0 WHERE k = 600", true},
		{"SELECT sum(v) FROM kv WHERE tag = 50", "DROP INDEX kv_tag; INSERT INTO kv VALUES (4000, NULL, 50)", true},
		{"SELECT v FROM docs WHERE tags @> '{5,-5}'", "UPDATE docs SET v = 1 WHERE id = 6", false},
		{"SELECT v FROM docs WHERE tags @> '{5,-5}'", "UPDATE docs SET v = 1 WHERE id = 5", true},
		{"SELECT v FROM docs WHERE tags && '{5,7}'", "INSERT INTO docs VALUES (0, '{7}')", true},
		// So many keys are merged into ranges.
		{manyKeys, "INSERT INTO kv VALUES (30000)", true},
		{manyKeys, "UPDATE kv SET v = v + 1 WHERE k = 1", false},
		{"INSERT INTO kv VALUES (11) ON CONFLICT DO NOTHING", "DELETE FROM kv WHERE k = 11", true},
		{"SAVEPOINT s; INSERT INTO kv VALUES (12)", "DELETE FROM kv WHERE k = 12", true},
		{"SAVEPOINT s; INSERT INTO child VALUES (1, -1)", "INSERT INTO kv VALUES (-1)", true},
		{"INSERT INTO child VALUES (1, 1)", "INSERT INTO child VALUES (2, 1)", false},
		{"SELECT sum(v) FROM m WHERE host = 'a'", "UPDATE m SET v = 0 WHERE host = 'b'", false},
		{"SELECT sum(v) FROM m WHERE host = 'a'", "INSERT INTO m VALUES ('a', '2030-01-01+00', 1)", true},
		{"SELECT v FROM m WHERE host = 'a' AND ts = '2031-01-01+00'", "INSERT INTO m VALUES ('a', '2031-01-01+00', 1)", true},
		{"SELECT v FROM m WHERE host = 'a' AND ts = 'infinity'", "INSERT INTO m VALUES ('a', 'infinity', 1)", true},
		{"SELECT sum(v) FROM events WHERE " + firstDay, "INSERT INTO events VALUES ('2024-01-01 12:00+00', 1)", false},
		{"SELECT sum(v) FROM events WHERE " + firstDay, "INSERT INTO events VALUES ('2024-01-01 11:59+00', 1)", true},
		{"SELECT sum(v) FROM events WHERE " + firstDay, "UPDATE events SET ts = '2024-01-01 20:00+00' WHERE ts = '2024-01-01 11:59+00'", true},
		{"SELECT sum(v) FROM events WHERE ts > '2040-01-01+00'", "INSERT INTO events VALUES ('2050-01-01+00', 1)", true},
		{"SELECT sum(v) FROM events WHERE ts IS NULL", "INSERT INTO events VALUES (NULL, 1)", true},
		{"SELECT sum FROM daily", "INSERT INTO events VALUES ('2024-01-02 01:00+00', 1)", true},
		{"SELECT n FROM emptied", "TRUNCATE emptied", true},
	} {
		got := reader("BEGIN ISOLATION LEVEL SERIALIZABLE; %s", c.read)
		if strings.HasPrefix(c.read, "SAVEPOINT") {
			require.Contains(t, got, "ERROR 23")
			got = reader("ROLLBACK TO s")
		}
		require.NotContains(t, got, "ERROR", c.read)
		require.NotContains(t, writer("%s", c.change), "ERROR", c.change)
		want := "INSERT 0 1; COMMIT"
		if c.fails {
			want = "INSERT 0 1; ERROR 40001: could not serialize access due to read/write dependencies among transactions"
		}
		if got := reader("INSERT INTO log VALUES (1); COMMIT"); got != want {
			t.Errorf("%.100s, then %s: %s", c.read, c.change, got)
		}
	}
}

// testOnCall has workers take seats while fewer than the limit are taken, in explicit transactions
// and in single statements. Under snapshot isolation they would take too many.
func testOnCall(t *testing.T, dsn func() string) {
	const rounds, limit = 6, 3
	run := dial(t, dsn())
	require.NotContains(t, run("CREATE TABLE seats (round int, worker int, PRIMARY KEY (round, worker)) WITH (partitions = 4)"), "ERROR")
	workers(t, dsn, 6, func(ctx context.Context, worker int, c *pgx.Conn) error {
		if _, err := c.Exec(ctx, "SET default_transaction_isolation = serializable"); err != nil {
			return err
		}
		for round := 0; round < rounds; {
			sql := fmt.Sprintf("INSERT INTO seats SELECT %d, %d WHERE (SELECT count(*) FROM seats WHERE round = %[1]d) < %[3]d", round, worker, limit)
			if worker%2 == 0 {
				sql = "BEGIN; " + sql + "; COMMIT"
			}
			_, err := c.Exec(ctx, sql)
			if e := new(*pgconn.PgError); errors.As(err, e) && (*e).Code == "40001" {
				_, err = c.Exec(ctx, "ROLLBACK")
			} else {
				round++
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
	require.Equal(t, fmt.Sprintf("(%d, %[1]d, %d)", limit, rounds), run("SELECT min(n), max(n), count(*) FROM (SELECT count(*) AS n FROM seats GROUP BY round) c"))
}

// testDisjointKeys has workers read and write their own rows of one table. None of them may fail.
func testDisjointKeys(t *testing.T, dsn func() string) {
	run := dial(t, dsn())
	require.NotContains(t, run("CREATE TABLE own (k int PRIMARY KEY, v int); INSERT INTO own SELECT g, 0 FROM generate_series(0, 11) g"), "ERROR")
	workers(t, dsn, 6, func(ctx context.Context, worker int, c *pgx.Conn) error {
		for i := range 10 {
			_, err := c.Exec(ctx, fmt.Sprintf(
				"BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE own SET v = (SELECT v + 1 FROM own WHERE k = %d) WHERE k = %d; COMMIT",
				2*worker+i%2, 2*worker+1-i%2))
			if err != nil {
				return err
			}
		}
		return nil
	})
	require.Equal(t, "(9, 10)", run("SELECT min(v), max(v) FROM own"))
}
