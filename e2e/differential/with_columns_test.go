package differential

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A WITH query returns only the columns that its scans read. That changes no result, and hides no error.
func TestUnreadColumnsOfWithQueries(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE jobs (id int PRIMARY KEY, kind int, state text, args jsonb);
		INSERT INTO jobs SELECT i, i % 7, 's' || i % 3, jsonb_build_object('n', i) FROM generate_series(1, 300) i`)
	const all = "WITH w AS MATERIALIZED (SELECT * FROM jobs) "
	for _, sql := range []string{
		all + "SELECT count(*) FROM w",
		all + "SELECT state FROM w WHERE kind = 3",
		all + "SELECT a.args, b.state FROM w a JOIN w b ON a.id = b.kind",
		all + "SELECT w FROM w WHERE id < 4",
		all + "SELECT id FROM jobs j WHERE EXISTS (SELECT FROM w WHERE w.kind = j.id AND w.state > j.state)",
		all + "SELECT (SELECT max(kind) FROM w WHERE w.id < j.id), r.state FROM jobs j, LATERAL (SELECT * FROM w WHERE w.id > j.id ORDER BY id LIMIT 1) r",
		all + "SELECT count(*) FROM (SELECT DISTINCT * FROM w) d",
		all + "SELECT kind FROM (SELECT * FROM w EXCEPT SELECT * FROM jobs WHERE id > 9) d",
		all + "SELECT kind FROM (SELECT *, rank() OVER (PARTITION BY state ORDER BY id) FROM w) d WHERE rank = 2",
		all + ", v AS MATERIALIZED (SELECT * FROM w ORDER BY id DESC LIMIT 9) SELECT v.kind, w.args FROM v JOIN w USING (id)",
		"WITH w (a, b, c) AS MATERIALIZED (SELECT id, id, kind FROM jobs) SELECT b FROM w",
		"WITH w AS MATERIALIZED (SELECT DISTINCT kind, state FROM jobs) SELECT kind FROM w",
		"WITH w AS MATERIALIZED (SELECT DISTINCT ON (kind) * FROM jobs ORDER BY kind, id DESC) SELECT state FROM w",
		"WITH w AS MATERIALIZED (SELECT kind, state, count(*) FROM jobs GROUP BY ROLLUP (1, 2)) SELECT count FROM w",
		"WITH w AS MATERIALIZED (SELECT kind, state FROM jobs UNION SELECT 1, 'x') SELECT kind FROM w",
		"WITH RECURSIVE w (a, b) AS (SELECT 1, 5 UNION ALL SELECT b, b + 1 FROM w WHERE b < 9) SELECT x.a FROM w x, w y",
		"WITH w AS (UPDATE jobs SET kind = kind + 1 WHERE id < 5 RETURNING *) SELECT state FROM w",
		"WITH w AS (SELECT * FROM jobs WHERE state = 's1' ORDER BY id LIMIT 2 FOR UPDATE) UPDATE jobs j SET state = 'done' FROM w WHERE j.id = w.id RETURNING j.*, w.kind",
		"WITH w AS (DELETE FROM jobs WHERE id > 290 RETURNING *) INSERT INTO jobs (id, state) SELECT id + 100, state FROM w RETURNING *",
		"SELECT * FROM jobs",
	} {
		want, got := run(t, b.theirs, sql), run(t, b.ours, sql)
		require.Empty(t, want.code, sql)
		require.ElementsMatch(t, want.rows, got.rows, "%s: %s", sql, got.message)
	}
	for _, failing := range []string{
		"SELECT id, 1 / kind FROM jobs", "SELECT id, (SELECT kind FROM jobs) FROM jobs", "SELECT id, (SELECT kind FROM jobs WHERE id < j.id) FROM jobs j",
		"SELECT id, (SELECT id FROM jobs WHERE 1 / (kind - kind) > 0 LIMIT 1) FROM jobs", "SELECT * FROM (VALUES (1, current_user::text::int), (2, 3)) v (id, n)",
	} {
		sql := "WITH w AS MATERIALIZED (" + failing + ") SELECT id FROM w"
		require.NotEmpty(t, run(t, b.theirs, sql).code, sql)
		b.both(sql)
	}
	require.Zero(t, b.differences)
	require.Regexp(t, `Scan on jobs +\([^)]*width=4\)`, fmt.Sprint(run(t, b.ours, "EXPLAIN "+all+"SELECT kind FROM w").rows))
}
