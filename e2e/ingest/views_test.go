package ingest

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestViewHidesOtherMetrics reads a view with a condition that fails for the value of another metric.
// It then removes the barrier, as an earlier release left it, and expects a restarted node to add it
// without any write.
func TestViewHidesOtherMetrics(t *testing.T) {
	gotest.Slow(t)
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	c := connect(t, s)
	c.push(at(1, 21, "public"), at(1, 5000, "secret"))
	fastitest.AwaitValue(t, s.DSN(), "SELECT count(*)::text FROM pg_views WHERE schemaname = 'metrics'", "2")
	c.exec("CREATE ROLE guest; GRANT USAGE ON SCHEMA metrics TO guest; GRANT SELECT ON metrics.public TO guest")
	spy := func() {
		c.exec("SET ROLE guest")
		c.expect("SELECT value FROM metrics.public WHERE 1 / (value - 5000) < 0", "21")
	}
	spy()
	s.Kill()

	s = fastitest.Start(t, "--data", dir)
	c = connect(t, s)
	c.exec(`ALTER VIEW metrics.public RESET (security_barrier); ALTER VIEW metrics.secret RESET (security_barrier);
		ALTER VIEW metrics.secret RENAME TO "Renamed"; CREATE VIEW metrics.mine AS SELECT count(*) FROM prometheus.samples, prometheus.series`)
	fastitest.AwaitValue(t, s.DSN(), "SELECT string_agg(relname, ' ' ORDER BY relname) FROM pg_class WHERE relname !~ '^pg_' AND reloptions = '{security_barrier=true}'", "Renamed public")
	spy()
}

// TestViewsFollowNewTables renames the schema of the tables. All views must then read the new tables,
// also those whose metrics get no samples. The log must name an edited view, which stays.
func TestViewsFollowNewTables(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c, long := connect(t, s), strings.Repeat("long'", 20)
	c.push(at(1, 1, "busy", "job", "a"), at(1, 1, long), at(1, 1, "edited", "job", "a"))
	fastitest.AwaitValue(t, s.DSN(), "SELECT count(*)::text FROM pg_views WHERE schemaname = 'metrics'", "3")
	c.exec("CREATE ROLE guest; GRANT SELECT ON metrics.busy TO guest; ALTER VIEW metrics.edited RENAME job TO task; ALTER SCHEMA prometheus RENAME TO old")
	c.push(at(2, 2, "busy", "job", "a"))
	fastitest.AwaitValue(t, s.DSN(), "SELECT sum(value)::text FROM metrics.busy", "2")
	require.Eventually(t, func() bool { return strings.Contains(s.Log(), "view=edited") }, time.Minute, 20*time.Millisecond)
	c.exec("DROP SCHEMA old CASCADE")
	c.expect("SELECT count(*), has_table_privilege('guest', 'metrics.busy', 'SELECT') FROM pg_views WHERE schemaname = 'metrics'", "2|t")
}
