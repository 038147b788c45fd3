package differential

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// NOT IN under ORDER BY and LIMIT reads its subquery once, however many rows it has to pass.
func TestNotInReadsItsSubqueryOnce(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE messages (id int PRIMARY KEY); INSERT INTO messages SELECT generate_series(1, 6000);
		CREATE TABLE seen (consumer int, id int, UNIQUE (consumer, id));
		INSERT INTO seen SELECT 1, generate_series(1, 5990); INSERT INTO seen SELECT generate_series(2, 6000), 1; INSERT INTO seen VALUES (3, NULL)`)
	b.both("ANALYZE")
	const unseen = "SELECT id FROM messages WHERE id NOT IN (SELECT id FROM seen WHERE consumer = $1)"
	b.both("PREPARE unseen(int) AS " + unseen + " ORDER BY id LIMIT 2")
	b.both("PREPARE claim(int) AS " + unseen + " AND pg_try_advisory_xact_lock(id) ORDER BY id LIMIT 1")
	for range 3 { // later runs use the operators of earlier ones
		checkExamined(t, b, "EXECUTE unseen(1)", 25000)
		checkExamined(t, b, "EXECUTE unseen(2)", 100)
		checkExamined(t, b, "EXECUTE unseen(3)", 100)
		checkExamined(t, b, "EXECUTE claim(1)", 25000)
	}
	checkExamined(t, b, "SELECT id FROM messages WHERE (1 + id / 9000, id) NOT IN (SELECT consumer, id FROM seen) ORDER BY id LIMIT 2", 40000)
	b.own("SET work_mem = '64kB'")
	b.check("EXECUTE unseen(1)")
	require.Zero(t, b.differences)
}

// A walk in the order of an index gives way to a scan if few rows pass, whichever rule has chosen it, and loses or
// repeats no row by that. It goes on if it finds its rows.
func TestFruitlessWalkGivesWay(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE jobs (id int PRIMARY KEY, queue int, due int, gap int); CREATE INDEX ON jobs (due); CREATE INDEX ON jobs (gap);
		INSERT INTO jobs SELECT g, CASE WHEN g % 7000 = 3 THEN 0 ELSE 1 + g % 50 END, g, g / 1000 FROM generate_series(1, 30000) g;
		CREATE TABLE queues (id int PRIMARY KEY, paused bool); INSERT INTO queues SELECT g, g > 0 FROM generate_series(0, 50) g`)
	b.both("ANALYZE")
	for _, query := range []string{
		"SELECT id FROM jobs WHERE queue NOT IN (SELECT id FROM queues WHERE paused = $1) ORDER BY due",
		"SELECT id FROM jobs WHERE (queue = 0) = $1 ORDER BY due DESC",
		"SELECT id FROM jobs WHERE (queue = 0) = $1 ORDER BY gap, id",
		"SELECT id FROM jobs WHERE (queue = 0) = $1 AND EXISTS (SELECT FROM queues WHERE paused) ORDER BY due",
		"SELECT j.id FROM jobs j WHERE NOT EXISTS (SELECT FROM queues q WHERE q.id = j.queue AND paused = $1) ORDER BY due",
		"WITH w AS MATERIALIZED (SELECT id, queue FROM jobs ORDER BY due) SELECT id FROM w WHERE (queue = 0) = $1",
		"SELECT id, before FROM (SELECT *, lag(id) OVER (ORDER BY due) AS before FROM jobs) j WHERE (queue = 0) = $1 ORDER BY due",
		"SELECT max(due) FROM jobs WHERE (queue = 0) = $1",
	} {
		for _, limit := range []string{"10", "2 OFFSET 2", "1", "3"} {
			b.both("DEALLOCATE ALL; PREPARE walk(bool) AS " + query + " LIMIT " + limit)
			for _, isRare := range []string{"true", "false", "true"} {
				b.check("EXECUTE walk(" + isRare + ")")
			}
		}
		require.Regexp(t, `(?s)Branch Taken: 1, 2.*using jobs_\w+ on jobs[ j]*\(actual rows=\d{1,4} `, analyzed(t, b.ours, "EXECUTE walk(true)"), query)
		require.NotContains(t, analyzed(t, b.ours, "EXECUTE walk(false)"), "Choose", query)
	}
	require.Zero(t, b.differences)
}

// A walk that finds nothing wastes a small part of the cost of the scan that follows, also if it locks its rows or
// reads only the index. One that has found some rows by then locks and returns each of them once.
func TestFruitlessWalkIsShort(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE jobs (id int PRIMARY KEY, queue int, due int, rank int); CREATE INDEX ON jobs (due); CREATE INDEX ON jobs (rank, queue);
		INSERT INTO jobs SELECT g, CASE WHEN g % 14000 = 3 THEN 0 ELSE 1 + g % 50 END, g / 2, g FROM generate_series(1, 60000) g;
		CREATE TABLE queues (id int PRIMARY KEY, paused bool); INSERT INTO queues SELECT g, g > 0 FROM generate_series(0, 50) g`)
	b.both("ANALYZE")
	const running = " FROM jobs WHERE queue NOT IN (SELECT id FROM queues WHERE paused) "
	for query, walked := range map[string]string{
		"SELECT id" + running + "ORDER BY due LIMIT 10":                          `\d{1,3}`,
		"SELECT rank" + running + "ORDER BY rank LIMIT 10":                       `\d{1,4}`,
		"SELECT id" + running + "ORDER BY due LIMIT 10 FOR UPDATE":               `1?\d{1,4}`,
		"SELECT id" + running + "ORDER BY due, id LIMIT 4 FOR SHARE SKIP LOCKED": `1?\d{1,4}`,
	} {
		b.check(query)
		require.Regexp(t, `(?s)Branch Taken: 1, 2.*using jobs_\w+ on jobs *\(actual rows=`+walked+" ", analyzed(t, b.ours, query), query)
	}
	// The lease moves its first row ahead of the walk before the scan takes over.
	b.check("WITH leased AS (UPDATE jobs SET due = due + 100000 WHERE id IN (SELECT id" + running +
		"ORDER BY due LIMIT 10 FOR UPDATE SKIP LOCKED) RETURNING id, due) SELECT * FROM leased ORDER BY id")
	require.Zero(t, b.differences)
}

// The subqueries that read a stored position bound the search for the next page.
func TestPagesAfterStoredPositions(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE changes (seq int PRIMARY KEY, day int NOT NULL, topic int); CREATE INDEX ON changes (day, seq);
		INSERT INTO changes SELECT g, g / 20, g / 29900 FROM generate_series(1, 30000) g;
		CREATE TABLE progress (day int, seq int); INSERT INTO progress VALUES (1495, 29905);
		CREATE TABLE readers (name text, day int, seq int); INSERT INTO readers VALUES ('a', 1495, 29905), ('b', 1, 1), ('b', 2, 2)`)
	b.both("ANALYZE")
	const page = "SELECT seq FROM changes WHERE day = (SELECT day FROM %s) AND seq > (SELECT seq FROM %s) OR day > (SELECT day FROM %[1]s) ORDER BY day, seq LIMIT 2"
	for _, source := range []string{"progress", "readers WHERE name = 'a'"} {
		checkExamined(t, b, fmt.Sprintf(page, source, source), 1000)
	}
	require.Equal(t, "21000", run(t, b.ours, fmt.Sprintf(page, "readers WHERE name = 'a'", "readers WHERE name = 'b'")).code)
	checkExamined(t, b, `WITH m AS (SELECT * FROM progress FOR UPDATE)
		SELECT seq FROM changes WHERE (day, seq) > (SELECT day, seq FROM m) AND topic = 1 ORDER BY day, seq LIMIT 2`, 1000)
	require.Zero(t, b.differences)
}

// Of the branches for many partial indexes, a search runs only the one that its parameters choose.
func TestManyPartialIndexes(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both("CREATE TABLE jobs (id int PRIMARY KEY, queue text, due int); INSERT INTO jobs SELECT g, 'q' || g % 12, g FROM generate_series(1, 20000) g")
	for i := range 10 {
		b.both(fmt.Sprintf("CREATE INDEX ON jobs (due) WHERE queue = 'q%d'", i))
	}
	b.both("ANALYZE")
	b.both("PREPARE search(text) AS SELECT id FROM jobs WHERE $1 IS NULL OR queue = $1 ORDER BY due LIMIT 5")
	for _, queue := range []string{"'q2'", "'q2'", "'q9'", "'q11'", "NULL", "'none'", "'q0'"} {
		b.check("EXECUTE search(" + queue + ")")
	}
	require.Regexp(t, `(?s)(never executed.*){9}`, analyzed(t, b.ours, "EXECUTE search('q2')"))
	require.Zero(t, b.differences)
}

// A row IN a subquery is looked up also inside an expression, and has PostgreSQL's answer with NULLs on either side.
func TestRowInExpression(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE pairs (a int, b text); INSERT INTO pairs SELECT g, g FROM generate_series(1, 3000) g;
		CREATE TABLE few (a bigint, b text); INSERT INTO few VALUES (1, '1'), (1, '1'), (2, NULL), (NULL, '3'), (NULL, NULL), (4, 'x'), (7, '7')`)
	const others = "(SELECT a + a % 2, b FROM pairs)"
	checkExamined(t, b, "SELECT count(*) FROM pairs WHERE a < 0 OR (a, b) NOT IN "+others, 12000)
	checkExamined(t, b, "SELECT count(*) FILTER (WHERE (a, b) IN "+others+") FROM pairs", 12000)
	for _, rows := range []string{"pairs WHERE a < 6", "few", "few WHERE a > 0", "few WHERE b > '1'", "few WHERE false"} {
		for _, in := range []string{"IN", "NOT IN"} {
			test := "(a, b) " + in + " (SELECT a, b FROM " + rows + ")"
			b.check("SELECT a, b, " + test + " FROM few ORDER BY 1, 2")
			b.check("SELECT a, b, CASE WHEN a > 1 THEN " + test + " END FROM few GROUP BY a, b ORDER BY 1, 2")
			b.check("SELECT (max(a), min(b)) " + in + " (SELECT a, b FROM " + rows + ") FROM few GROUP BY a ORDER BY a")
			b.check("SELECT x.n, (SELECT count(*) FROM few WHERE (x.n, b) " + in + " (SELECT a, b FROM " + rows + ") OR a = 7) FROM generate_series(1, 4) x (n) ORDER BY 1")
		}
	}
	require.Zero(t, b.differences)
}

// A page stops early although its condition is costly, its subqueries lock rows, or it has several tests with NOT IN.
func TestPagesStopEarly(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE log (id int PRIMARY KEY, at int NOT NULL, tenant int, kind int, line text); CREATE INDEX ON log (at); CREATE INDEX ON log (kind, id);
		INSERT INTO log SELECT g, g * 7919 % 30011, g % 3000, g % 7, md5(g::text) || CASE WHEN g % 199 = 0 THEN ' Timeout' ELSE '' END FROM generate_series(1, 30000) g;
		CREATE TABLE queues (tenant int PRIMARY KEY, kind int, paused bool); INSERT INTO queues SELECT g, g % 7, g % 50 = 0 FROM generate_series(0, 2999) g;
		CREATE FUNCTION same(x int) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN x; END'`)
	b.both("VACUUM ANALYZE")
	for _, query := range []string{
		"SELECT id FROM log WHERE line ~* 'timeout|refused' ORDER BY at DESC LIMIT 10",
		"SELECT id FROM log WHERE (tenant, kind) NOT IN (SELECT tenant, kind FROM queues WHERE paused) ORDER BY at LIMIT 10",
		"SELECT id FROM log WHERE tenant NOT IN (SELECT tenant FROM queues WHERE paused) AND id NOT IN (SELECT kind FROM queues) ORDER BY at LIMIT 10",
		"SELECT id FROM log WHERE tenant IN (SELECT tenant FROM queues WHERE NOT paused FOR UPDATE) ORDER BY id LIMIT 3",
		"SELECT min(at) FROM log WHERE at > same(3)",
		"SELECT min(at), max(at) FROM log WHERE at > (SELECT kind FROM queues WHERE tenant = 3 FOR UPDATE)",
		"SELECT line FROM log WHERE id = same((SELECT kind FROM queues WHERE tenant = 3))",
		"SELECT id FROM log WHERE kind = (SELECT kind + 7 FROM queues WHERE tenant = 3) ORDER BY id LIMIT same(2) FOR UPDATE",
	} {
		checkExamined(t, b, query, 12000)
	}
	require.Zero(t, b.differences)
}
