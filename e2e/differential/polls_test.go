package differential

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// checkExamined compares a statement's result with PostgreSQL's, and bounds the rows that it examines.
func checkExamined(t *testing.T, b *buckets, sql string, most int) {
	t.Helper()
	b.check(sql)
	plan := analyzed(t, b.ours, sql)
	require.LessOrEqual(t, totalOf(t, plan, "Rows Examined"), most, "%s\n%s", sql, plan)
}

// A state that is a parameter finds its partial index among several, whatever other conditions there are.
func TestPollsOfPartialIndexes(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE runs (id int PRIMARY KEY, lane int, state text, born int, build text, owner text);
		INSERT INTO runs SELECT i, i % 2, CASE WHEN i <= 10 THEN 'busy' WHEN i <= 20 THEN 'failed' WHEN i <= 30 THEN 'later'
			WHEN i <= 40 THEN NULL WHEN i <= 900 THEN 'done' ELSE 'ready' END, 9000 - i, nullif('b' || i % 3, 'b0'), nullif('o' || i % 2, 'o1')
			FROM generate_series(1, 8000) i;
		CREATE INDEX ON runs (born) WHERE state = 'later'; CREATE INDEX ON runs (born) WHERE state = 'busy';
		CREATE INDEX ON runs (state, born) WHERE state IN ('failed', 'lost');
		CREATE INDEX ON runs (lane, state, born) WHERE state IN ('ready', 'busy')`)
	b.both("ANALYZE")
	const rows = "FROM runs WHERE lane = $1 AND state = $2 AND (build = $3 OR build IS NULL) AND (owner = $4 OR owner IS NULL)"
	b.both("PREPARE take(int, text, text, text) AS SELECT id " + rows + " ORDER BY born LIMIT 5 FOR UPDATE SKIP LOCKED")
	b.both("PREPARE take_all(int, text, text, text) AS SELECT id " + rows + " ORDER BY born FOR UPDATE SKIP LOCKED")
	b.both("PREPARE tally(int, text, text, text) AS SELECT count(*) " + rows)
	checkExamined(t, b, "EXECUTE take(1, 'ready', 'b1', 'o0')", 50)
	for _, name := range []string{"take", "take_all", "tally"} {
		for _, args := range []string{"0, 'busy'", "1, 'failed'", "1, 'later'", "7, 'ready'"} {
			checkExamined(t, b, fmt.Sprintf("EXECUTE %s(%s, 'b1', 'o0')", name, args), 50)
		}
		for _, args := range []string{"0, 'ready'", "0, 'done'", "0, NULL", "NULL, 'busy'"} {
			b.check(fmt.Sprintf("EXECUTE %s(%s, 'b1', 'o0')", name, args))
		}
	}
	require.Zero(t, b.differences)
}

// A lease in the order of the primary key does not pass over the table when few of a tenant's rows are due.
func TestSweepOfExpiredRows(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE claims (id int PRIMARY KEY, tenant int, expires int); CREATE INDEX ON claims (tenant, expires);
		INSERT INTO claims SELECT i, 1, 20000 - i FROM generate_series(1, 20000) i`)
	b.both("ANALYZE")
	b.both("PREPARE sweep(int, int, int) AS SELECT id FROM claims WHERE tenant = $1 AND expires < $2 ORDER BY id LIMIT $3 FOR UPDATE SKIP LOCKED")
	for _, due := range []int{0, 7, 150, 20000} {
		checkExamined(t, b, fmt.Sprintf("EXECUTE sweep(1, %d, 100)", due), 1000)
	}
	b.check("EXECUTE sweep(1, 3000, 100)")
	b.check("EXECUTE sweep(1, 9000, NULL)")
	require.Zero(t, b.differences)
}

// Statements whose conditions leave few rows, or none, do not read a table that has only three values of a column.
func TestFewRowsOfSkewedTable(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE jobs (id int PRIMARY KEY, q int, n int); CREATE INDEX ON jobs (q, id); CREATE INDEX ON jobs (n, id);
		INSERT INTO jobs SELECT i, i % 3 + 100, -i FROM generate_series(1, 20000) i;
		CREATE FUNCTION same(x int) RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN x; END'`)
	b.both("ANALYZE")
	for i, query := range []string{
		"SELECT id FROM jobs WHERE q = $2 AND q IN (101, $1) ORDER BY id LIMIT 1",
		"SELECT id FROM jobs WHERE q IN (6, $1) AND id <> $2 ORDER BY n",
		"SELECT id FROM jobs WHERE q = $1 AND id <> $2 ORDER BY n, id LIMIT 1 FOR UPDATE",
		"SELECT id FROM jobs WHERE id <= $1 AND n <> $2 ORDER BY n, id LIMIT 1 FOR UPDATE",
		"SELECT max(n) FROM jobs j WHERE NOT EXISTS (SELECT FROM jobs k WHERE k.id = $1 AND k.n = j.n AND k.q <> $2 FOR UPDATE)",
		"SELECT max(n) FROM jobs WHERE id > same((SELECT max(id) FROM jobs WHERE id <= $1 AND q <> $2))",
		"SELECT id FROM jobs j WHERE q IN (SELECT n FROM jobs WHERE id = $1 AND q <> $2 LIMIT 1) ORDER BY id LIMIT 1",
		"SELECT id FROM jobs WHERE n > $1 AND id <> $2 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED",
		"SELECT id FROM jobs WHERE n = $2 OR id = $1 ORDER BY id DESC LIMIT 4 FOR UPDATE",
		"SELECT id FROM jobs WHERE q = $2 AND q = same($1) ORDER BY id LIMIT 1",
		"SELECT id FROM jobs j WHERE id = $1 AND NOT EXISTS (SELECT FROM jobs k WHERE k.n = j.id AND k.id = $2) OR id = 7 ORDER BY n",
		"SELECT id FROM jobs WHERE n NOT IN (SELECT id FROM jobs WHERE id = $1 FOR SHARE) OR id = $2 ORDER BY id DESC LIMIT 1",
		"SELECT id FROM jobs j WHERE id = $1 AND EXISTS (SELECT FROM jobs k WHERE k.q = j.q AND k.n <> $2)",
	} {
		b.both(fmt.Sprintf("PREPARE few%d(int, int) AS %s", i, query))
		checkExamined(t, b, fmt.Sprintf("EXECUTE few%d(4, 100)", i), 6000)
		b.check(fmt.Sprintf("EXECUTE few%d(101, 101)", i))
	}
	require.Zero(t, b.differences)
}

// A sorted WITH query follows an index if its reader stops early, and still has all its rows if not.
func TestSortedWithUnderLimit(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE jobs (id int PRIMARY KEY, rank int, note text); CREATE INDEX ON jobs (rank);
		INSERT INTO jobs SELECT i, 20000 - i, 'n' || i % 3 FROM generate_series(1, 20000) i`)
	b.both("ANALYZE")
	for _, limit := range []string{"", "LIMIT 9000", "LIMIT 9000 OFFSET 5"} {
		with := "WITH w AS MATERIALIZED (SELECT id, note FROM jobs ORDER BY rank " + limit + ") "
		checkExamined(t, b, with+"SELECT id FROM w WHERE note = 'n1' LIMIT 2", 1000)
		checkExamined(t, b, with+"SELECT * FROM jobs WHERE id IN (SELECT id FROM w WHERE pg_try_advisory_xact_lock(id) LIMIT 1)", 1000)
		b.check(with + "SELECT id FROM w WHERE id % 5000 = 1 LIMIT 3")
		b.check(with + "SELECT (SELECT id FROM w LIMIT 1), (SELECT sum(id) FROM w)")
		b.check(with + "SELECT id FROM w ORDER BY id LIMIT 3")
	}
	require.Zero(t, b.differences)
}

// The search for the first gap in a sequence ends at that gap, and lag and lead reach across batches.
func TestFirstGap(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE events (n bigint PRIMARY KEY, note text, kind int); CREATE INDEX ON events (kind);
		INSERT INTO events SELECT i, nullif('e' || i % 700, 'e5'), i % 4 FROM generate_series(1, 20000) i WHERE i NOT IN (150, 9000, 19999)`)
	b.both("ANALYZE")
	b.both(`PREPARE gap(bigint) AS SELECT n FROM (SELECT n, lead(n) OVER (ORDER BY n) AS next FROM events WHERE n >= $1) g
		WHERE next - n > 1 ORDER BY n LIMIT 1`)
	for _, from := range []int{1, 149, 8900, 19990, 20000, 20001} {
		checkExamined(t, b, fmt.Sprintf("EXECUTE gap(%d)", from), 1000)
	}
	b.check("EXECUTE gap(151)")
	for _, calls := range []string{
		"lag(note) OVER w, lead(note, 3, 'none') OVER w", "lag(n, 256, -n) OVER w, lead(n * 0.5, 256) OVER w", "lead(note, 0) OVER w, lag(kind > 1, 2) OVER w",
		"lead(n, 257) OVER w, lag(n, -1) OVER w", "lead(n) OVER w, count(*) OVER w",
	} {
		for _, order := range []string{"n", "n DESC"} {
			// Too few rows pass to reach the LIMIT, so the window runs to its end.
			b.check(fmt.Sprintf(`SELECT * FROM (SELECT n, lead(n) OVER w AS next, %s FROM events WINDOW w AS (ORDER BY %s)) g (n, next, a, b)
				WHERE coalesce(next, 0) %% 997 < 3 OR n < 4 ORDER BY %[2]s LIMIT 100`, calls, order))
		}
	}
	require.Zero(t, b.differences)
}

// A small LIMIT shortens the first batches of a scan and of its probe, also as a parameter and above a WITH query.
func TestFirstBatchesUnderSmallLimit(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE jobs (id int PRIMARY KEY, rank int, due int); CREATE INDEX ON jobs (rank); CREATE INDEX ON jobs (due);
		INSERT INTO jobs SELECT i, 20000 - i, i * 7919 % 20000 FROM generate_series(1, 20000) i`)
	b.both("ANALYZE")
	for _, typ := range []string{"bigint", "int", "numeric"} {
		for _, limit := range []string{"", "LIMIT 1000", "LIMIT $3"} {
			b.both(fmt.Sprintf(`PREPARE take(int, %s, %[1]s) AS SELECT * FROM jobs WHERE id IN (
				WITH w AS MATERIALIZED (SELECT id FROM jobs WHERE due < $1 ORDER BY rank %s)
				SELECT id FROM w WHERE pg_try_advisory_xact_lock(id) LIMIT $2) ORDER BY id`, typ, limit))
			for _, due := range []int{20000, 5, 0} {
				checkExamined(t, b, fmt.Sprintf("EXECUTE take(%d, 1, 1000)", due), 15)
			}
			for _, args := range []string{"20, 1, 1000", "300, 40, 1000", "20000, 700, 1000", "20000, 0, 5", "20000, 9, 2", "600, NULL, NULL"} {
				b.check("EXECUTE take(" + args + ")")
			}
			b.both("DEALLOCATE take")
		}
	}
	b.both("PREPARE page(int, int) AS SELECT id FROM jobs WHERE due < $1 ORDER BY rank LIMIT $2")
	checkExamined(t, b, "EXECUTE page(20000, 10)", 50)
	b.check("EXECUTE page(100, 10)")
	b.check("EXECUTE page(20000, 5000)")
	// The count of a correlated LIMIT has no value yet when the WITH query starts.
	b.check(`WITH w AS MATERIALIZED (SELECT id FROM jobs ORDER BY rank)
		SELECT n, id FROM generate_series(1, 3) n, LATERAL (SELECT id FROM w LIMIT n) f ORDER BY n, id`)
	require.Zero(t, b.differences)
}

// A page of a range with unknown ends looks up its partners, however short the range is guessed to be.
func TestJoinedPageOfRange(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE topics (id uuid PRIMARY KEY, name text); CREATE TABLE posts (n bigint PRIMARY KEY, topic uuid, is_hidden bool);
		INSERT INTO topics SELECT md5(i::text)::uuid, 't' || i FROM generate_series(0, 1999) i;
		INSERT INTO posts SELECT i, md5((i % 2000)::text)::uuid, false FROM generate_series(1, 20000) i`)
	b.both("ANALYZE")
	const rows = "SELECT n, name FROM posts JOIN topics ON topic = id WHERE n > $1 AND n <= $2 AND is_hidden = false ORDER BY n "
	b.both("PREPARE page(bigint, bigint, int) AS " + rows + "LIMIT $3")
	b.both("PREPARE last_page(int, int) AS " + rows + "DESC LIMIT 200")
	checkExamined(t, b, "EXECUTE page(5000, 15000, 100)", 400)
	checkExamined(t, b, "EXECUTE page(5000, 5010, 500)", 40)
	checkExamined(t, b, "EXECUTE last_page(5000, 15000)", 3000)
	checkExamined(t, b, "EXECUTE page(0, 20000, NULL)", 30000)
	require.Zero(t, b.differences)
}

// A search for the rows without a partner in a system table keeps their order, and ends at the LIMIT.
func TestPageBesideSystemTable(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE jobs (id int PRIMARY KEY, due int); CREATE INDEX ON jobs (due);
		INSERT INTO jobs SELECT i, 20000 - i FROM generate_series(1, 20000) i`)
	b.both("ANALYZE")
	const isHeld = "l.locktype = 'advisory' AND l.objid = id::oid"
	for _, rows := range []string{
		"LEFT JOIN pg_locks l ON " + isHeld + " WHERE l.locktype IS NULL", "WHERE NOT EXISTS (SELECT FROM pg_locks l WHERE " + isHeld + ")",
	} {
		b.both("PREPARE free(int) AS SELECT id FROM jobs " + rows + " ORDER BY due LIMIT $1")
		// Each run sees the locks of its own time.
		for held := range 4 {
			b.both(fmt.Sprintf("SELECT pg_advisory_lock(%d)", 20000-2*held))
			b.check("EXECUTE free(10)")
		}
		checkExamined(t, b, "EXECUTE free(10)", 60)
		b.both("SELECT pg_advisory_lock(i) FROM generate_series(19700, 19990) i")
		checkExamined(t, b, "EXECUTE free(10)", 2000)
		b.check("EXECUTE free(NULL)")
		b.both("SELECT pg_advisory_unlock_all(); DEALLOCATE free")
	}
	// A join that needs a partner does not search the order for it.
	checkExamined(t, b, "SELECT id FROM jobs JOIN pg_locks l ON "+isHeld+" ORDER BY due LIMIT 10", 60)
	// All chunks see the same locks, although the statement takes more of them meanwhile.
	b.both("SELECT pg_advisory_lock(i) FROM generate_series(19901, 19995) i")
	b.check(`SELECT id, pg_try_advisory_xact_lock(id - 100) FROM (SELECT id FROM jobs LEFT JOIN pg_locks l ON ` + isHeld + `
		WHERE l.locktype IS NULL ORDER BY due LIMIT 10) f`)
	require.Zero(t, b.differences)
}

// A scan for a few rows in any order starts with a small batch, and still finds the rows that come late.
func TestFewRowsInAnyOrder(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE log (batch int, n int, note text, PRIMARY KEY (batch, n));
		INSERT INTO log SELECT i / 3, i, 'n' || i % 2 FROM generate_series(1, 6000) i;
		CREATE TABLE readers (name text PRIMARY KEY, batch int, n int); INSERT INTO readers VALUES ('a', 1999, 5998)`)
	b.both("ANALYZE")
	b.both("PREPARE few(int, int) AS SELECT count(*) FROM (SELECT FROM log WHERE batch < $1 AND note = 'n1' LIMIT $2) l")
	for _, sql := range []string{
		"SELECT EXISTS (SELECT FROM log)", "SELECT EXISTS (SELECT FROM log WHERE note = 'n1')", "EXECUTE few(5000, 2)",
		`WITH r AS (SELECT batch, n FROM readers WHERE name = 'a' FOR UPDATE)
			SELECT n FROM log WHERE (batch = (SELECT batch FROM r) AND n > (SELECT n FROM r) OR batch > (SELECT batch FROM r))
			AND batch < extract(year FROM now())::int ORDER BY batch, n LIMIT 100`,
	} {
		checkExamined(t, b, sql, 100)
	}
	b.both("BEGIN; DELETE FROM log WHERE n % 7 = 0; INSERT INTO log VALUES (3, -1, 'n1')")
	for _, args := range []string{"5000, 2500", "5000, 5000", "5000, NULL", "5, 100", "0, 1"} {
		b.check("EXECUTE few(" + args + ")")
	}
	b.check("SELECT n FROM log WHERE n % 6000 = 5999 LIMIT 2")
	b.both("ROLLBACK")
	require.Zero(t, b.differences)
}
