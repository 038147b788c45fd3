package differential

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const reusedPlans = "fasti_plans_reused_total"

var reuseSchema = []string{
	`CREATE ROLE reader; CREATE SCHEMA other; GRANT USAGE ON SCHEMA other TO reader;
	CREATE TABLE m (ts timestamptz NOT NULL, id int, v int);
	INSERT INTO m SELECT timestamptz '2024-01-01' + i * interval '17 min', i % 10, i FROM generate_series(1, 500) i;
	CREATE TABLE tags (id int PRIMARY KEY, host text);
	INSERT INTO tags SELECT i, 'h' || i FROM generate_series(0, 9) i;
	CREATE TABLE other.tags AS SELECT 9 - id::int8 AS id, host FROM tags;
	CREATE POLICY own ON tags USING (id % 2 = current_setting('app.tenant')::int);
	CREATE VIEW recent AS SELECT * FROM m WHERE v > 100;
	CREATE FUNCTION scaled(int) RETURNS int IMMUTABLE RETURN $1 * 2;
	CREATE TABLE p (id int, v int) PARTITION BY RANGE (id);
	CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (6);
	CREATE TABLE p2 PARTITION OF p DEFAULT;
	INSERT INTO p SELECT id, v FROM m;
	GRANT SELECT ON ALL TABLES IN SCHEMA public, other TO reader`,
	"CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1h', ts) b, id, sum(v) FROM m GROUP BY 1, 2",
}

// In these queries, #i stands for a number, #h for a host and #t for a time.
var reuseQueries = []string{
	"SELECT time_bucket('6h', ts) b, max(v) FROM m WHERE id IN (SELECT id FROM tags WHERE host = #h) AND ts >= #t GROUP BY b ORDER BY 1",
	"SELECT *, current_user, timestamptz '2024-01-02 03:00', 'tags'::regclass FROM tags WHERE id <= #i ORDER BY id",
	"SELECT sum(scaled(v)) FROM recent WHERE ts < #t AND v > 100 / (#i - 7)",
	"SELECT b, sum FROM hourly WHERE b > #t AND id = #i ORDER BY 1",
	"SELECT sum(v) FROM p WHERE id = #i",
	"SELECT count(*) FROM p WHERE v > #i * 10",
	// These leave the rows as they are, because both sessions run them.
	"DELETE FROM m WHERE ts > #t AND v < 100 / (#i - 7) - 200 RETURNING v",
	"UPDATE tags SET host = host WHERE id = #i OR host = lower(#h) AND id < 0 RETURNING *",
}

// Each pair is a change and its reversal. Both sessions run those of sessionChanges.
var (
	sessionChanges = [][2]string{
		{"SET ROLE reader", "RESET ROLE"},
		{"SET search_path = other, public", "RESET search_path"},
		{"SET TimeZone = 'Asia/Tokyo'", "RESET TimeZone"},
		{"SET DateStyle = 'ISO, DMY'", "RESET DateStyle"},
		{"SET app.tenant = 1", "SET app.tenant = 0"},
		{"SET row_security = off", "RESET row_security"},
		{"CREATE TEMP TABLE tags AS SELECT 3 AS id, 'h4' AS host", "DISCARD TEMP"},
	}
	catalogChanges = [][2]string{
		{"ALTER TABLE tags ADD extra int DEFAULT 4", "ALTER TABLE tags DROP extra"},
		{"ALTER TABLE tags ENABLE ROW LEVEL SECURITY", "ALTER TABLE tags DISABLE ROW LEVEL SECURITY"},
		{"ALTER ROLE reader BYPASSRLS", "ALTER ROLE reader NOBYPASSRLS"},
		{"REVOKE SELECT ON m FROM reader", "GRANT SELECT ON m TO reader"},
		{"CREATE INDEX by_host ON tags (host)", "DROP INDEX by_host"},
		{"CREATE OR REPLACE VIEW recent AS TABLE m", "CREATE OR REPLACE VIEW recent AS SELECT * FROM m WHERE v > 300"},
		{"CREATE OR REPLACE FUNCTION scaled(int) RETURNS int RETURN $1 * 3", "DROP FUNCTION scaled"},
		{"UPDATE m SET v = v + 1 WHERE v % 50 = 0", "CALL refresh_continuous_aggregate('hourly', NULL, NULL)"},
	}
)

// TestReusedPlans runs queries with random literals in a session that reuses plans and in one that does
// not, while settings and the catalog change. The rows, the columns and the errors must be the same.
func TestReusedPlans(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.Start(t, "--in-memory")
	admin, reusing, fresh := connect(t, server.DSN()), connect(t, server.DSN()), connect(t, server.DSN()+"&fasti.reuse_plans=off")
	exec := func(sql string, sessions ...*pgconn.PgConn) {
		for _, c := range sessions {
			require.NoError(t, c.Exec(t.Context(), sql).Close(), sql)
		}
	}
	for _, sql := range reuseSchema {
		exec(sql, admin)
	}
	exec("SET app.tenant = 0", reusing, fresh)
	for range 10 {
		exec("SELECT FROM tags WHERE id = 5", fresh)
	}
	require.Zero(t, server.Metric(t, reusedPlans))

	r, marks := rand.New(rand.NewPCG(*seed, 1<<35)), regexp.MustCompile(`#\w`)
	literal := func(mark string) string {
		switch {
		case r.IntN(12) == 0:
			return []string{"'größer'", "'today'", "NULL", "3000000000"}[r.IntN(4)]
		case mark == "#h":
			return fmt.Sprintf("'h%d'", r.IntN(11))
		case mark == "#t":
			return fmt.Sprintf("'1/%d/2024 %d:00'", 2+r.IntN(2), r.IntN(26))
		}
		return strconv.Itoa(3 + r.IntN(7))
	}
	done := map[[2]string]int{}
	for range 40 {
		change, sessions := catalogChanges[r.IntN(len(catalogChanges))], []*pgconn.PgConn{admin}
		if r.IntN(2) == 0 {
			change, sessions = sessionChanges[r.IntN(len(sessionChanges))], []*pgconn.PgConn{reusing, fresh}
		}
		last := change[done[change]%2]
		exec(last, sessions...)
		done[change]++
		for i := range 8 * len(reuseQueries) {
			sql, isSimple := marks.ReplaceAllStringFunc(reuseQueries[i%len(reuseQueries)], literal), r.IntN(2) == 0
			require.Equal(t, answer(t, fresh, sql, isSimple), answer(t, reusing, sql, isSimple), "%s; %s", last, sql)
		}
	}
	require.Greater(t, server.Metric(t, reusedPlans), 100.0)

	// Uncommitted definitions count too, until they are rolled back.
	const query = "SELECT * FROM tags WHERE id = 5"
	before := answer(t, admin, query, true)
	for _, step := range []string{"BEGIN; SAVEPOINT s", "ALTER TABLE tags RENAME host TO name", "ROLLBACK TO s"} {
		exec(step, admin)
		for range 5 {
			require.Equal(t, step[0] != 'A', before == answer(t, admin, query, true), step)
		}
	}
}

// answer returns all that a client learns from a query, in the simple or the extended protocol.
func answer(t *testing.T, c *pgconn.PgConn, sql string, isSimple bool) string {
	result := new(pgconn.Result)
	if !isSimple {
		result = c.ExecParams(t.Context(), sql, nil, nil, nil, nil).Read()
	} else if all, err := c.Exec(t.Context(), sql).ReadAll(); err != nil {
		result.Err = err
	} else {
		result = all[0]
	}
	if e, ok := errors.AsType[*pgconn.PgError](result.Err); ok {
		return fmt.Sprintf("%+v", *e)
	}
	require.NoError(t, result.Err, sql)
	for i := range result.FieldDescriptions {
		result.FieldDescriptions[i].TableOID = 0 // each session has its own temporary table
	}
	return fmt.Sprintf("%v %q", result.FieldDescriptions, result.Rows)
}
