package backup

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestPlaceOfTwoClusters backs up an empty replacement into the place of the original. A restore must
// not guess which of the two the user wants.
func TestPlaceOfTwoClusters(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	original, replacement, place := startNode(t), startNode(t), t.TempDir()
	psql(t, original, "CREATE TABLE t AS SELECT 1 AS n")
	backUp(t, original, place)
	psql(t, original, "INSERT INTO t VALUES (2)")
	wanted, _ := backUp(t, original, place)
	backUp(t, replacement, place)

	fails(t, "backups of 2 clusters", restoreArgs(original, place, "--overwrite")...)
	fails(t, "backups of 2 clusters", restoreArgs(replacement, place, "--table", "t")...)
	out := succeeds(t, "backup", "--verify", "--to", place)
	cluster := regexp.MustCompile(`cluster (\w+): backup ` + wanted + ` \(tables: 1, rows: 2\)`).FindStringSubmatch(out)
	require.NotNil(t, cluster, out)
	require.Contains(t, succeeds(t, "backup", "--verify", "--to", place, "--cluster", cluster[1]), wanted+" is intact")
	fails(t, "no such complete backup", restoreArgs(replacement, place, "--cluster", "other")...)
	succeeds(t, restoreArgs(replacement, place, "--cluster", cluster[1])...)
	require.Equal(t, "3", psql(t, replacement, "SELECT sum(n) FROM t"))
}

// TestLikelyMistakes checks the warnings about short times and about a place inside the data directory.
func TestLikelyMistakes(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	data, outside := t.TempDir(), t.TempDir()
	dsn := fastitest.Start(t, "--data", data).DSN()
	require.NoError(t, os.Symlink(data, filepath.Join(outside, "link")))
	inside, safe := filepath.Join(outside, "link", "new", "place"), filepath.Join(outside, "place")
	require.Contains(t, succeeds(t, "backup", "--dsn", dsn, "--to", inside), "warning: the place is inside the data directory")
	require.NotContains(t, succeeds(t, "backup", "--dsn", dsn, "--to", safe), "warning")
	fails(t, "m is unclear", "backup", "--to", safe, "--prune", "--keep", "6m")
	require.Contains(t, succeeds(t, "backup", "--to", safe, "--prune", "--keep", "6min"), "warning: --keep is only 6 minutes")
	out := succeeds(t, "backup", "--to", safe, "--prune", "--keep", "36h")
	require.Contains(t, out, "keeping the backups of the last 1 day 12 hours")
	require.NotContains(t, out, "warning")

	config, err := pgconn.ParseConfig(dsn)
	require.NoError(t, err)
	var notices string
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices += n.Severity + ": " + n.Message + "\n" }
	conn, err := pgconn.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()
	schedule := func(place, keep string) string {
		notices = ""
		require.NoError(t, conn.Exec(t.Context(), fmt.Sprintf("SELECT fasti.schedule_backups('%s', '1 day', '%s', '2100-01-01')", place, keep)).Close())
		return notices
	}
	require.Equal(t, "NOTICE: backups are scheduled at intervals of 1 day, and are kept for 6 months\n", schedule(safe, "6 months"))
	require.Regexp(t, "WARNING: keep is only 30 seconds.*\nWARNING: the place is inside", schedule(inside, "30 s"))
	require.ErrorContains(t, conn.Exec(t.Context(), "SELECT fasti.schedule_backups('"+safe+"', '1 day', '30')").Close(), "unclear")
}

// TestScheduleKeepsToItsPlace checks that neither a copy of the data directory nor a bare mount point gets backups.
func TestScheduleKeepsToItsPlace(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	data, place := t.TempDir(), filepath.Join(t.TempDir(), "place")
	server := fastitest.Start(t, "--data", data)
	psql(t, server.DSN(), scheduleDaily(place))
	fastitest.AwaitValue(t, server.DSN(), "SELECT succeeded FROM fasti.backup_runs", "t")
	server.Stop(t)
	failsWith := func(data, reason string) {
		dsn := fastitest.Start(t, "--data", data).DSN()
		psql(t, dsn, "SELECT fasti.request_backup()")
		fastitest.AwaitValue(t, dsn, "SELECT state FROM fasti.backup_schedule WHERE last_error LIKE '%"+reason+"%'", "failing")
	}
	staging := filepath.Join(t.TempDir(), "staging")
	require.NoError(t, os.CopyFS(staging, os.DirFS(data)))
	failsWith(staging, "copied")

	require.NoError(t, os.Rename(place, place+".away"))
	failsWith(data, "mount its storage")
	require.NoDirExists(t, filepath.Join(place, "backups"))
}

// TestCopiedClusterKeepsOffThePlace moves the directory of one node, which changes nothing, and then those of all.
func TestCopiedClusterKeepsOffThePlace(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	psql(t, c.DSN(), scheduleDaily(t.TempDir()))
	const successes = "SELECT total_successes::text FROM fasti.backup_schedule"
	fastitest.AwaitValue(t, c.DSN(), successes, "1")
	restartOnCopies := func(nodes ...*fastitest.ClusterNode) {
		for _, n := range nodes {
			n.Stop(t)
		}
		for _, n := range nodes {
			original := filepath.Join(t.TempDir(), "original")
			require.NoError(t, os.Rename(n.Dir, original))
			require.NoError(t, os.CopyFS(n.Dir, os.DirFS(original)))
			n.Launch(t)
		}
		for _, n := range nodes {
			require.NoError(t, n.AwaitReady())
		}
		c.Await(t)
		psql(t, c.DSN(), "SELECT fasti.request_backup()")
	}
	restartOnCopies(c.Nodes[0])
	fastitest.AwaitValue(t, c.DSN(), successes, "2")
	restartOnCopies(c.Nodes...)
	fastitest.AwaitValue(t, c.DSN(), "SELECT state FROM fasti.backup_schedule WHERE last_error LIKE '%copied%'", "failing")
	fastitest.AwaitValue(t, c.DSN(), successes, "2")
}

// TestDiskImageKeepsOffThePlace puts earlier files back into a data directory, which so looks like the original, as on an image of its disk.
func TestDiskImageKeepsOffThePlace(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	data, image, place := t.TempDir(), t.TempDir(), t.TempDir()
	const successes = "SELECT total_successes::text FROM fasti.backup_schedule"
	server := fastitest.Start(t, "--data", data)
	psql(t, server.DSN(), scheduleDaily(place))
	fastitest.AwaitValue(t, server.DSN(), successes, "1")
	server.Stop(t)
	require.NoError(t, os.CopyFS(image, os.DirFS(data)))
	server = fastitest.Start(t, "--data", data)
	psql(t, server.DSN(), "SELECT fasti.request_backup()")
	fastitest.AwaitValue(t, server.DSN(), successes, "2")
	server.Stop(t)

	stores, err := os.ReadDir(image)
	require.NoError(t, err)
	for _, store := range stores {
		if path := filepath.Join(data, store.Name()); store.IsDir() {
			require.NoError(t, os.RemoveAll(path))
			require.NoError(t, os.Rename(filepath.Join(image, store.Name()), path))
		}
	}
	dsn := fastitest.Start(t, "--data", data).DSN()
	psql(t, dsn, "SELECT fasti.request_backup()")
	fastitest.AwaitValue(t, dsn, "SELECT state FROM fasti.backup_schedule WHERE last_error LIKE 'another copy%'", "failing")
	psql(t, dsn, scheduleDaily(place), "SELECT fasti.request_backup()")
	fastitest.AwaitValue(t, dsn, "SELECT (total_successes > 1)::text FROM fasti.backup_schedule", "true")
}

// TestOverwriteBesideNewMetric restores over the tables of the Prometheus endpoint. The view of a
// metric that the backup lacks must stay with its privileges, and read the restored tables.
func TestOverwriteBesideNewMetric(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server, place := fastitest.Start(t, "--in-memory"), t.TempDir()
	dsn := server.DSN()
	send := func(metric string, value int) {
		body := fmt.Sprintf(`{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":%q,"gauge":{"dataPoints":[{"asInt":%d}]}}]}]}]}`, metric, value)
		response, err := http.Post("http://"+server.HTTP+"/prometheus/api/v1/otlp/v1/metrics", "application/json", strings.NewReader(body))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		fastitest.AwaitValue(t, dsn, "SELECT value::text FROM metrics."+metric, fmt.Sprint(value))
	}
	send("early", 1)
	backUp(t, dsn, place)
	send("late", 2)
	psql(t, dsn, "CREATE ROLE guest", "GRANT SELECT ON metrics.late TO guest", "CREATE VIEW mine AS TABLE metrics.late")
	fails(t, "view public.mine depends on it", restoreArgs(dsn, place, "--overwrite")...)
	psql(t, dsn, "DROP VIEW mine")

	// Another view appears while the restore, which has made its plan, waits for its locks.
	holder := server.Connect(t)
	_, err := holder.Exec(t.Context(), "BEGIN; LOCK prometheus.samples IN ROW EXCLUSIVE MODE")
	require.NoError(t, err)
	output := make(chan string, 1)
	go func() {
		out, _ := fastitest.Run(t, restoreArgs(dsn, place, "--overwrite")...)
		output <- out
	}()
	fastitest.AwaitValue(t, dsn, "SELECT count(*)::text FROM pg_locks WHERE NOT granted", "1")
	_, err = holder.Exec(t.Context(), "CREATE VIEW metrics.latest AS TABLE prometheus.samples; COMMIT")
	require.NoError(t, err)
	require.Contains(t, <-output, "restored 5 tables")
	require.Equal(t, "1\n0\nt", psql(t, dsn, "SELECT value FROM metrics.early", "SELECT count(*) FROM metrics.late",
		"SELECT has_table_privilege('guest', 'metrics.late', 'SELECT')"))
	send("late", 3)
}
