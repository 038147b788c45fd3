package differential

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A subquery fails a statement only if a row needs its value, or if PostgreSQL runs it before all rows.
func TestErrorsOfUnneededSubqueries(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	b.both(`CREATE TABLE items (id int PRIMARY KEY, x int); INSERT INTO items SELECT i, i FROM generate_series(1, 20000) i;
		CREATE TABLE no_items (LIKE items INCLUDING ALL); CREATE TABLE zeros (v int); INSERT INTO zeros VALUES (0), (0)`)
	b.both("ANALYZE")
	b.both("SET max_parallel_workers_per_gather = 0") // PostgreSQL runs the subqueries of a parallel plan first
	for _, failing := range []string{"(SELECT 1 / min(v) FROM zeros)", "(SELECT v FROM zeros)"} {
		for _, sql := range []string{
			"SELECT ? FROM items WHERE random() < 0", "SELECT sum(x + ?) FROM items WHERE x < 0", "UPDATE items SET x = ? WHERE random() < 0",
			"SELECT * FROM no_items WHERE random() < 0 AND x = ?", "SELECT * FROM items WHERE x < 0 AND x > ? ORDER BY id LIMIT 1",
			"SELECT * FROM items WHERE random() < 0 AND x + 1 > ?", "SELECT * FROM items WHERE x + 1 + id > ? AND random() < 0",
			"DELETE FROM items WHERE x < 0 AND x IN (?, 7)", "SELECT count(*) FROM items HAVING max(x) < 0 AND max(x) = ?",
			"SELECT * FROM items WHERE random() < 0 AND EXISTS (SELECT FROM zeros WHERE v = x + ?)",
		} {
			b.check(strings.ReplaceAll(sql, "?", failing))
		}
		for _, sql := range []string{
			"SELECT ? FROM items WHERE random() < 2", "SELECT sum(x + ?) FROM items WHERE x = 19999", "UPDATE items SET x = ? WHERE x = 7",
			"SELECT * FROM items WHERE random() < 2 AND x + 1 > ?", "SELECT * FROM items WHERE random() < 0 AND x > ?",
			"SELECT * FROM items WHERE x < 0 AND id = ?", "SELECT * FROM no_items WHERE ? = 1", "SELECT ?",
			// These would give their scans key filters.
			"SELECT count(*) FROM items WHERE x = ?", "SELECT count(*) FROM items WHERE x IN (SELECT 1 / v FROM zeros)",
			"SELECT count(*) FROM items JOIN zeros ON x = 1 / v", "DELETE FROM items WHERE x NOT IN (SELECT id FROM items WHERE x = ?)",
		} {
			sql = strings.ReplaceAll(sql, "?", failing)
			want := run(t, b.theirs, sql).code
			require.NotEmpty(t, want, sql)
			require.Equal(t, want, run(t, b.ours, sql).code, sql)
		}
	}
	// The subquery still chooses the only row that is locked.
	b.check("SELECT id FROM items WHERE pg_try_advisory_lock(id) AND id = (SELECT DISTINCT v + 5 FROM zeros)")
	b.check("SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'")
	require.Zero(t, b.differences)
}
