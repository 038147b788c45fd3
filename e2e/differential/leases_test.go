package differential

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The statements with which queue libraries take their next jobs have PostgreSQL's rows, and examine few of the backlog.
func TestLeasesBesideSubqueries(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE tasks (id int PRIMARY KEY, queue int, due int NOT NULL, mutex text); CREATE INDEX ON tasks (due);
		INSERT INTO tasks SELECT i, i % 3, 9000 - i FROM generate_series(1, 8000) i;
		CREATE TABLE queues (id int PRIMARY KEY, is_paused bool); INSERT INTO queues VALUES (0, false), (1, false), (2, true), (3, NULL);
		CREATE TABLE events (txn bigint, n bigint, PRIMARY KEY (txn, n)); INSERT INTO events SELECT i / 50, i FROM generate_series(1, 8000) i;
		CREATE TABLE marks (reader text, txn bigint, n bigint); INSERT INTO marks VALUES ('a', 150, 7547), ('twice', 1, 1), ('twice', 2, 2)`)
	b.both("ANALYZE")
	check := func(sql string, most int) {
		t.Helper()
		b.check(sql)
		plan := analyzed(t, b.ours, sql)
		require.LessOrEqual(t, totalOf(t, plan, "Rows Examined"), most, "%s\n%s", sql, plan)
	}
	for _, cond := range []string{
		"NOT EXISTS (SELECT FROM queues WHERE id = 0 AND is_paused)", "NOT EXISTS (SELECT FROM queues WHERE is_paused)",
		"EXISTS (SELECT FROM queues WHERE NOT is_paused)", "(SELECT count(*) FROM queues WHERE is_paused) < 2", "(SELECT is_paused FROM queues WHERE id = 2) IS FALSE",
		"queue NOT IN (SELECT id FROM queues WHERE is_paused)", "(queue, true) NOT IN (SELECT id, is_paused FROM queues)", "1 NOT IN (SELECT id FROM queues WHERE is_paused)",
		"NOT EXISTS (SELECT FROM tasks o WHERE o.mutex = tasks.mutex AND o.id < tasks.id)",
	} {
		check("SELECT id FROM tasks WHERE "+cond+" ORDER BY due LIMIT 3 FOR UPDATE SKIP LOCKED", 100)
	}
	b.check("SELECT id FROM tasks WHERE queue NOT IN (SELECT nullif(id, 3) FROM queues) ORDER BY due LIMIT 3")

	const next = `WITH m AS (SELECT * FROM marks WHERE reader = '%s' %s) SELECT n FROM events
		WHERE txn = (SELECT txn FROM m) AND n > (SELECT n FROM m) OR txn > (SELECT txn FROM m) ORDER BY txn, n LIMIT 5`
	for _, lock := range []string{"", "FOR UPDATE"} {
		check(fmt.Sprintf(next, "a", lock), 100)
		check(fmt.Sprintf(next, "nobody", lock), 100)
		require.Equal(t, "21000", run(t, b.ours, fmt.Sprintf(next, "twice", lock)).code)
	}
	// Behind a condition that refuses all rows, the WITH query neither locks its rows nor fails.
	for _, gate := range []string{"(SELECT count(*) FROM m) = 1", "NOT EXISTS (SELECT FROM queues WHERE is_paused)", "now() < '2000-01-01'"} {
		b.check(`WITH m AS (SELECT * FROM marks WHERE reader = 'twice' FOR UPDATE) SELECT count(*) FROM events
			WHERE ` + gate + " AND (txn < (SELECT txn FROM m) OR txn < 9 AND n = (SELECT n FROM m))")
	}
	// Unless it bounds an index, it does not run if the table is empty, or no row passes the other conditions.
	b.both("CREATE TABLE no_events (LIKE events); CREATE TABLE unindexed AS TABLE events")
	b.both("SET enable_bitmapscan = off; SET enable_indexscan = off; SET enable_indexonlyscan = off")
	for _, rows := range []string{"no_events WHERE", "unindexed WHERE n < 0 AND"} {
		for _, cond := range []string{
			"(txn = (SELECT txn FROM m) AND n > (SELECT n FROM m) OR txn > (SELECT txn FROM m))", "txn IN ((SELECT txn FROM m), (SELECT n FROM m))",
		} {
			b.check("WITH m AS (SELECT * FROM marks WHERE reader = 'twice' FOR UPDATE) SELECT n FROM " + rows + " " + cond + " ORDER BY txn, n LIMIT 5")
			// A volatile condition must not be tested in advance, and then once more.
			b.check("WITH m AS (SELECT * FROM marks WHERE reader = 'a' FOR UPDATE) SELECT n FROM " + rows + " random() < 2 AND " + cond + " ORDER BY txn, n LIMIT 5")
		}
	}
	b.both("RESET ALL")
	b.check("WITH m AS MATERIALIZED (TABLE marks) SELECT n FROM events WHERE n > 0 OR n = (SELECT n FROM m) OR n = (SELECT txn FROM m) ORDER BY 1 LIMIT 1")

	b.both("PREPARE take(int) AS SELECT id FROM tasks ORDER BY due LIMIT $1 FOR UPDATE SKIP LOCKED")
	b.both("PREPARE take_unpaused(int) AS SELECT id FROM tasks WHERE queue NOT IN (SELECT id FROM queues WHERE is_paused) ORDER BY due LIMIT $1 FOR UPDATE")
	for _, n := range []int{1, 3, 0, 700} {
		check(fmt.Sprintf("EXECUTE take(%d)", n), n+2)
		check(fmt.Sprintf("EXECUTE take_unpaused(%d)", n%10), 8*n+20)
	}
	require.Contains(t, analyzed(t, b.ours, "EXECUTE take_unpaused(1)"), "Scan on queues")
	b.check("EXECUTE take_unpaused(700)")
	b.check("EXECUTE take(NULL)")
	require.Zero(t, b.differences)
}

// Under OR, a subquery that locks rows runs only if a row needs it, and is not read again for each row.
func TestLockingSubqueryUnderOr(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE lanes AS SELECT nullif(i / 2, 5)::bigint AS id, 'l' || i AS name FROM generate_series(1, 6000) i; CREATE SEQUENCE runs;
		CREATE TABLE tasks (id int PRIMARY KEY, lane int, name varchar); INSERT INTO tasks SELECT i, nullif(i * 9, 45), 'l' || i * 13 FROM generate_series(1, 600) i`)
	for _, in := range []string{
		"lane IN (SELECT id FROM lanes FOR UPDATE)", "lane NOT IN (SELECT id FROM lanes WHERE id > 0 FOR SHARE)",
		"name IN (SELECT name FROM lanes FOR UPDATE SKIP LOCKED)", "lane + 0.0 IN (SELECT id FROM lanes WHERE id < 0 FOR UPDATE)",
	} {
		sql := "SELECT id, id < 3 OR " + in + " FROM tasks ORDER BY 1"
		b.check(sql)
		checkWork(t, b.ours, sql, 12*6000)
	}
	b.check("SELECT count(*) FROM tasks WHERE id > 0 OR lane IN (SELECT nextval('runs') FROM lanes)")
	b.check("SELECT nextval('runs')")
	require.Zero(t, b.differences)
}

// Prepared statements with WITH, nested loops and aggregates run again on the operators of their last run, with other
// parameters and over changed rows.
func TestReusedOperators(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE jobs (id int PRIMARY KEY, lane int, note text); INSERT INTO jobs SELECT i, nullif(i % 5, 0), 'n' || i FROM generate_series(1, 60) i;
		CREATE TABLE lanes (id int PRIMARY KEY, uses int); INSERT INTO lanes SELECT i, 0 FROM generate_series(1, 4) i`)
	for i, sql := range []string{
		`WITH j AS (SELECT * FROM jobs WHERE id = $1 FOR UPDATE), l AS (UPDATE lanes SET uses = uses + 1 FROM j WHERE lanes.id = j.lane)
			UPDATE jobs SET note = jobs.note || '+' FROM j WHERE jobs.id = j.id RETURNING jobs.*`,
		"WITH a AS (INSERT INTO jobs VALUES (100 + $1, 1, 'a') RETURNING id) INSERT INTO jobs SELECT id + 100, 2, 'b' FROM a RETURNING *",
		"WITH w AS MATERIALIZED (SELECT * FROM jobs WHERE id > $1 ORDER BY id LIMIT 4) SELECT CASE WHEN $1 % 3 = 0 THEN (SELECT max(note) FROM w) END",
		"SELECT l.*, (SELECT note FROM jobs WHERE lane = l.id AND id > $1 + uses ORDER BY id LIMIT 1) FROM lanes l ORDER BY 1",
		"SELECT lane, count(*), sum(id * 0.5), max(note) FILTER (WHERE id % 2 = 0), avg(id) FROM jobs WHERE id BETWEEN $1 AND $1 + 9 GROUP BY 1 ORDER BY 1",
		"SELECT count(*), min(note), bool_or(lane IS NULL), count(DISTINCT lane) FROM jobs WHERE id < $1 - 4",
		"SELECT count(*), string_agg(note, ',') FROM jobs WHERE id = $1 * 9",
		"SELECT id FROM jobs WHERE NOT EXISTS (SELECT FROM lanes WHERE uses = $1 % 4) ORDER BY id LIMIT 2",
	} {
		b.both(fmt.Sprintf("PREPARE s%d(int) AS %s", i, sql))
		for n := range 12 {
			b.check(fmt.Sprintf("EXECUTE s%d(%d)", i, n))
		}
	}
	b.check("TABLE lanes ORDER BY 1")
	require.Zero(t, b.differences)
}
