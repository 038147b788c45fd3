package differential

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// This file runs rewrites on the data where they would lose, and checks that they give way.

// A time range above lag has the result of the window over all rows, and needs no more memory, however many
// series lack an earlier row.
func TestLagAmongShortSeries(t *testing.T) {
	gotest.Slow(t)
	c := connect(t, fastitest.StartSuite(t, "--in-memory").DSN())
	mustRun(t, `SET statement_timeout = '3min'; CREATE TABLE hits (ts timestamptz NOT NULL, visit text, n int) WITH (order_by = 'visit, ts', slice = '1 day');
		INSERT INTO hits SELECT timestamptz '2025-01-01' + i * interval '5 s', CASE WHEN i % 9000 > 0 THEN repeat(md5((i / 2)::text), 3) END, i FROM generate_series(1, 200000) i;
		CREATE VIEW steps AS SELECT ts, n - lag(n) OVER (PARTITION BY visit ORDER BY ts) AS step FROM hits`, c)
	for _, chore := range []string{"ANALYZE hits", "VACUUM hits"} {
		mustRun(t, chore, c)
		mustRun(t, "SET work_mem = '4MB'; SET max_query_memory = '16MB'", c)
		for since, branch := range map[string]string{"2025-01-07": "2", "2025-01-12 13:00:05": "1"} {
			sql := "SELECT count(*), sum(step) FROM steps WHERE ts%s >= '" + since + "'"
			require.Equal(t, run(t, c, fmt.Sprintf(sql, " + interval '0'")), run(t, c, fmt.Sprintf(sql, "")), since)
			require.Contains(t, analyzed(t, c, fmt.Sprintf(sql, "")), "Branch Taken: "+branch)
		}
		mustRun(t, "RESET max_query_memory", c)
	}
}

// A join whose right side fits in memory writes no files, also if its left side is wider than expected. Under a
// LIMIT or a cursor it reads little of that side.
func TestJoinThatFitsInMemory(t *testing.T) {
	gotest.Slow(t)
	t.Setenv("GOMAXPROCS", "4")
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both("CREATE TABLE owners (id bigint, age int); CREATE TABLE notes (owner bigint, body text)")
	b.both("INSERT INTO owners SELECT i * 99991, i FROM generate_series(1::bigint, 135000) i")
	b.both("INSERT INTO notes SELECT nullif(i % 130000 + 9000, 9007) * 99991, repeat('n', 200) || i FROM generate_series(1::bigint, 200000) i")
	b.both("ANALYZE")
	b.own("SET work_mem = '24MB'; SET temp_file_limit = '1MB'")
	for _, kind := range []string{"", "LEFT", "RIGHT", "FULL"} {
		b.check("SELECT count(*), count(id), sum(length(body) + age), max(body) FROM notes " + kind + " JOIN owners ON id = owner")
	}
	b.check("SELECT count(*), max(body) FROM notes WHERE NOT EXISTS (SELECT FROM owners WHERE id = owner)")
	require.Zero(t, b.differences)

	const join, most = "SELECT body, age FROM notes JOIN owners ON id = owner", 135000 + 100000
	b.own("RESET work_mem")
	require.Less(t, totalOf(t, analyzed(t, b.ours, join+" LIMIT 3"), "Rows Examined"), most)
	b.own("SET max_query_memory = '40MB'; BEGIN; DECLARE c NO SCROLL CURSOR FOR " + join + "; FETCH 3 FROM c; COMMIT")
}

// Bounds that fail are guarded, unread calls are not computed, and a skipped day keeps its rows.
func TestBoundsAndUnreadCalls(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE levels (ts timestamptz NOT NULL, tank int NOT NULL, v int, PRIMARY KEY (tank, ts));
		INSERT INTO levels SELECT timestamptz '2025-05-01' + i * interval '1 hour', i % 2, i FROM generate_series(0, 200) i;
		CREATE VIEW changes AS SELECT *, v - lag(v) OVER (PARTITION BY tank ORDER BY ts) AS change FROM levels;
		CREATE TABLE asks (day text, month int); INSERT INTO asks VALUES ('2025-05-04', 5), ('all', 13); SET app.day = 'none';
		CREATE SEQUENCE draws`)
	for _, sql := range []string{
		"SELECT (SELECT sum(change) FROM changes WHERE day <> 'all' AND ts >= day::timestamptz) FROM asks ORDER BY day",
		"SELECT (SELECT sum(change) FROM changes WHERE month <= 12 AND ts < make_timestamptz(2025, month, 3, 0, 0, 0)) FROM asks ORDER BY day",
		"SELECT count(change) FROM changes WHERE ts > (current_setting('app.day') = 'none')::int * interval '1 day' + timestamptz '2025-05-01'",
		"SELECT sum(v) FROM (SELECT v, lead(1 / tank) OVER (PARTITION BY random() < 2) FROM levels) q",
		"SELECT sum(n) FROM (SELECT rank() OVER w AS n, sum(1 / tank) OVER w FROM levels WINDOW w AS (ORDER BY nextval('draws'))) q",
		"SELECT count(*) FROM (SELECT max(1 / tank) OVER (ORDER BY nextval('draws')) FROM levels) q",
		"SELECT currval('draws')",
	} {
		b.check(sql)
	}
	// PostgreSQL's planner computes this bound for its estimate.
	const bounded = "SELECT count(change) FROM changes WHERE %s AND ts > current_setting('app.day')::timestamptz"
	for guard, code := range map[string]string{"current_setting('app.day') <> 'none'": "", "v < 0": "", "v > 0": "22007"} {
		require.Equal(t, code, run(t, b.ours, fmt.Sprintf(bounded, guard)).code, guard)
	}

	b.both("SET timezone = 'Pacific/Apia'")
	for _, column := range []string{"date", "timestamp"} {
		b.both("CREATE TABLE days (at " + column + " NOT NULL, id int, PRIMARY KEY (id, at))")
		b.both("INSERT INTO days SELECT timestamp '2011-12-28' + i * interval '6 hours', i FROM generate_series(0, 20) i")
		for _, at := range []string{"2011-12-29 10:00Z", "2011-12-30 09:00Z", "2011-12-30 10:00Z", "2011-12-30 15:00Z", "2011-12-31 10:00Z"} {
			for _, op := range []string{"<", "<=", "=", ">=", ">"} {
				b.check(fmt.Sprintf("SELECT id FROM days WHERE at %s timestamptz '%s' ORDER BY 1", op, at))
				b.check(fmt.Sprintf("SELECT * FROM (SELECT id, at, lag(id) OVER (ORDER BY at, id) FROM days) q WHERE at %s timestamptz '%s' ORDER BY 1", op, at))
			}
		}
		b.both("DROP TABLE days")
	}
	require.Zero(t, b.differences)
}

// Functions that lack STABLE do not keep a statement that reads a setting from its indexes.
func TestLookupsBesideVolatileFunctions(t *testing.T) {
	gotest.Slow(t)
	c := connect(t, fastitest.StartSuite(t, "--in-memory").DSN())
	mustRun(t, `CREATE FUNCTION allows(g int) RETURNS bool LANGUAGE plpgsql AS $$ BEGIN RETURN g >= 0; END $$;
		CREATE FUNCTION my_groups() RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY SELECT generate_series(0, 4); END $$;
		CREATE TABLE groups AS SELECT i AS id, 'g' || i AS name FROM generate_series(0, 4) i;
		CREATE TABLE files (id int PRIMARY KEY, grp int); INSERT INTO files SELECT i, i % 5 FROM generate_series(1, 5000) i;
		CREATE TABLE links (id int PRIMARY KEY, grp int); INSERT INTO links TABLE files;
		CREATE VIEW allowed AS SELECT * FROM links WHERE allows(grp);
		ALTER TABLE files ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON files USING (allows(grp));
		ALTER TABLE links ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON links USING (grp >= 0);
		ANALYZE; CREATE ROLE file_reader; GRANT ALL ON ALL TABLES IN SCHEMA public TO file_reader;
		SET fasti.count_hidden_rows = on; SET ROLE file_reader; SET app.id = 3`, c)
	const id = "current_setting('app.id')::int"
	for _, sql := range []string{
		"SELECT name FROM files f JOIN groups g ON g.id = grp WHERE f.id = " + id,
		"SELECT grp FROM groups g JOIN files f ON f.id = g.id WHERE name = 'g' || current_setting('app.id')",
		"SELECT grp FROM groups g JOIN allowed a ON a.id = g.id WHERE name = 'g' || current_setting('app.id')",
		"SELECT id FROM links WHERE id = " + id + " AND grp IN (SELECT my_groups())",
		"SELECT id FROM links WHERE id > " + id + " + 4990 AND (SELECT allows(1)) ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED",
		"UPDATE links SET grp = 1 WHERE id = " + id + " AND (SELECT allows(1)) RETURNING id",
	} {
		checkWork(t, c, sql, 10)
	}
}
