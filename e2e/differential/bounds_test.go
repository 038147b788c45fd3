package differential

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Statements that a poor plan makes quadratic stay within a bound on the rows that their steps return or examine.
func TestBoundedWork(t *testing.T) {
	gotest.Slow(t)
	const rows = 2000
	c := connect(t, fastitest.StartSuite(t, "--in-memory").DSN())
	mustRun(t, `CREATE TABLE posts (id int PRIMARY KEY, tenant int, tag_ids int[], doc jsonb);
		CREATE TABLE tags (id int PRIMARY KEY, tenant int, weight int);
		CREATE TABLE hits (grp int, id int, name text, PRIMARY KEY (grp, id));
		CREATE INDEX ON hits (lower(name));
		INSERT INTO posts SELECT i, 1, ARRAY[i, 2001 - i], jsonb_build_array(i) FROM generate_series(1, 2000) i;
		INSERT INTO tags SELECT i, 1, i % 7 FROM generate_series(1, 2000) i;
		INSERT INTO hits SELECT i % 2, i, 'N' || i FROM generate_series(1, 2000) i;
		CREATE VIEW overview AS SELECT id, (SELECT count(*) FROM tags WHERE md5(tags.id::text) LIKE '%' || p.id || '%') AS matches,
			(SELECT weight FROM tags WHERE tags.id = p.id) AS weight, (SELECT max(weight) FROM tags) AS heaviest,
			EXISTS (SELECT FROM tags WHERE weight = p.id) AS is_weight, id IN (SELECT weight FROM tags) AS is_listed FROM posts p;
		CREATE TABLE events (ts timestamptz PRIMARY KEY, id int, team int);
		CREATE INDEX ON events (id);
		INSERT INTO events SELECT now() - i * interval '1 minute', i, i % 2 FROM generate_series(1, 2000) i;
		CREATE FUNCTION seven() RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN 7; END $$;
		ALTER TABLE events ENABLE ROW LEVEL SECURITY;
		CREATE POLICY own ON events USING (team IN (SELECT weight FROM tags WHERE id = 1));
		CREATE ROLE bounded_reader;
		GRANT ALL ON ALL TABLES IN SCHEMA public TO bounded_reader;
		SET fasti.count_hidden_rows = on;
		SET ROLE bounded_reader`, c)
	for sql, most := range map[string]int{
		// Only the elements of an array, or a lateral subquery, connect the tables.
		"SELECT sum(weight) FROM posts p, tags t, unnest(p.tag_ids) u WHERE t.id = u":                                  2 * rows,
		"SELECT sum(weight) FROM tags t, posts p, unnest(p.tag_ids) u WHERE t.id = u AND t.tenant = p.tenant":          2 * rows,
		"SELECT sum(weight) FROM posts p CROSS JOIN tags t JOIN jsonb_array_elements(p.doc) e ON t.id = e::int":        2 * rows,
		"SELECT count(*) FROM posts p, tags t, unnest(p.tag_ids) u, generate_series(u, u) g WHERE u > 0 AND t.id = g":  2 * rows,
		"SELECT count(*) FROM posts p, tags t, LATERAL (SELECT unnest(p.tag_ids) AS id LIMIT 1) l WHERE t.id = l.id":   2 * rows,
		"SELECT count(*) FROM posts p, tags t, unnest(p.tag_ids) u, tags other WHERE other.id = u AND t.id = other.id": 2 * rows,
		// No subquery of the view is read.
		"SELECT max(id) FROM overview WHERE id < 9":                                 8,
		"SELECT count(*) FROM overview a JOIN overview b USING (id) WHERE a.id = 5": 1,
		// Either of two keys may be the shorter one for the values of subqueries.
		"SELECT id FROM hits WHERE grp = (SELECT weight FROM tags WHERE id = 1) AND lower(name) = (SELECT 'n' || id FROM tags WHERE id = 7) FOR UPDATE": 100,
		// An operand that can fail does not keep a condition from its index, although a policy hides rows.
		"SELECT id FROM events WHERE ts > now() - interval '10 minutes'":                                              300,
		"SELECT id FROM events WHERE id = seven() OR id = current_setting('extra_float_digits')::int":                 10,
		"SELECT e.id FROM tags t, LATERAL (SELECT id FROM events WHERE id = t.id + 1 LIMIT 1) e WHERE t.id = 2":       10,
		"SELECT (SELECT ts FROM events WHERE id = (t.id || '')::int AND t.id::text ~ '3') FROM tags t WHERE t.id < 5": 10,
		"SELECT (SELECT max(ts) FROM events WHERE id BETWEEN t.id - 1 AND t.id + seven()) FROM tags t WHERE t.id = 2": 10,
		"SELECT id FROM tags t WHERE t.id = 2 AND EXISTS (SELECT FROM events WHERE id = t.id + 1)":                    10,
	} {
		checkWork(t, c, sql, most)
	}
}

// checkWork fails a test if a step of a statement handles no rows, or more than most.
func checkWork(t *testing.T, c *pgconn.PgConn, sql string, most int) {
	t.Helper()
	plan := run(t, c, "EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF) "+sql)
	require.Empty(t, plan.code, "%s: %s", sql, plan.message)
	lines, handled := slices.Concat(plan.rows...), 0
	for _, line := range lines {
		if m := planStep.FindStringSubmatch(line); m != nil {
			handled = max(handled, mustAtoi(t, m[1])*mustAtoi(t, m[2]))
		} else if m := discardedRows.FindStringSubmatch(line); m != nil {
			handled = max(handled, mustAtoi(t, m[4]))
		}
	}
	if handled == 0 || handled > most {
		t.Errorf("%s\na step has handled %d rows instead of 1 to %d:\n%s", sql, handled, most, strings.Join(lines, "\n"))
	}
}

func mustAtoi(t *testing.T, digits string) int {
	n, err := strconv.Atoi(digits)
	require.NoError(t, err)
	return n
}

var (
	planStep      = regexp.MustCompile(`actual rows=(\d+) loops=(\d+)`)
	discardedRows = regexp.MustCompile(`^\s*(Rows Removed by (Filter|Join Keys|Index Recheck)|Rows of Known Keys|Index Entries Skipped|(Rows Skipped in Segments)): (\d+)`)
)
