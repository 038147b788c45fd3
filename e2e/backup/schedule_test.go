package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

func scheduleDaily(place string) string {
	return fmt.Sprintf("SELECT fasti.schedule_backups('%s', '1 day', keep => '1 second')", place)
}

// takeScheduled requests a run when all backups have expired, and waits until it has pruned some.
func takeScheduled(t *testing.T, dsn string) {
	t.Helper()
	fastitest.AwaitValue(t, dsn, "SELECT state <> 'running' AND last_backup_time < now() - keep FROM fasti.backup_schedule", "t")
	last := psql(t, dsn, "SELECT max(run_id) FROM fasti.backup_runs", "SELECT fasti.request_backup()")
	fastitest.AwaitValue(t, dsn, "SELECT bool_or(succeeded AND backups_removed > 0) FROM fasti.backup_runs WHERE run_id > "+last, "t")
}

// TestSchedule follows a schedule through a failure and a restart, and restores its backup.
func TestSchedule(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	data, place := t.TempDir(), filepath.Join(t.TempDir(), "place")
	server := fastitest.Start(t, "--data", data)
	other := func(dsn string) string { return strings.Replace(dsn, "/fasti?", "/other?", 1) }
	psql(t, server.DSN(), "CREATE DATABASE other", "CREATE ROLE plain", "CREATE ROLE admin SUPERUSER LOGIN")
	psql(t, other(server.DSN()), "CREATE TABLE t AS SELECT 1 AS n", "SET ROLE admin", scheduleDaily(place), "RESET ROLE", "DROP ROLE admin")
	fastitest.AwaitValue(t, server.DSN(), "SELECT succeeded AND rows = 1 FROM fasti.backup_runs", "t")
	require.Empty(t, psql(t, server.DSN(), "SET ROLE plain", "TABLE fasti.backup_schedule", "TABLE fasti.backup_runs"))

	require.NoError(t, os.Rename(place, place+".away"))
	require.NoError(t, os.WriteFile(place, nil, 0o600))
	_, err := server.Connect(t).Exec(t.Context(), scheduleDaily(place+"/below"))
	require.ErrorContains(t, err, "could not use the place")
	psql(t, other(server.DSN()), "INSERT INTO t VALUES (2)", "SELECT fasti.request_backup()")
	fastitest.AwaitValue(t, server.DSN(), "SELECT state FROM fasti.backup_schedule WHERE last_error LIKE '%not a directory%'", "failing")
	server.Kill()
	server = fastitest.Start(t, "--data", data)
	metrics := server.AwaitMetrics(t, map[string]float64{"fasti_backup_failing": 1, "fasti_backup_interval_seconds": 86400})
	require.Positive(t, metrics["fasti_backup_age_seconds"])
	require.NoError(t, os.Remove(place))
	require.NoError(t, os.Rename(place+".away", place))
	takeScheduled(t, server.DSN())
	require.NotContains(t, succeeds(t, "backup", "--list", "--to", place), psql(t, server.DSN(), "SELECT min(backup_id) FROM fasti.backup_runs"))
	require.Empty(t, psql(t, server.DSN(), "SELECT fasti.unschedule_backups()", "TABLE fasti.backup_schedule"))
	server.AwaitMetrics(t, map[string]float64{"fasti_backup_age_seconds": 0})

	target := startNode(t)
	succeeds(t, restoreArgs(target, place)...)
	require.Equal(t, "3", psql(t, other(target), "SELECT sum(n) FROM t", "TABLE fasti.backup_schedule"))
}

// TestScheduleAfterFailover kills the manager, and restores a backup that its successor has taken.
func TestScheduleAfterFailover(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c, place := fastitest.StartCluster(t), t.TempDir()
	psql(t, c.DSN(), "CREATE TABLE t AS SELECT 1 AS n", fmt.Sprintf("SELECT fasti.schedule_backups('%s', '1 second', '1 hour')", place))
	fastitest.AwaitValue(t, c.DSN(), "SELECT bool_or(succeeded) FROM fasti.backup_runs", "t")
	psql(t, c.DSN(), "INSERT INTO t VALUES (2)")
	manager := c.Manager(t)
	c.Nodes[manager].Kill()
	fastitest.AwaitValue(t, c.DSN(), fmt.Sprintf("SELECT bool_or(succeeded AND rows = 2 AND node_id <> %d) FROM fasti.backup_runs", manager+1), "t")
	target := startNode(t)
	succeeds(t, restoreArgs(target, place)...)
	require.Equal(t, "3", psql(t, target, "SELECT sum(n) FROM t"))
}

// TestPruneBesideBackup stalls a backup that reuses the files of an earlier one. Meanwhile another
// backup supersedes both, and a prune deletes those files.
func TestPruneBesideBackup(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server, place := fastitest.Start(t, "--in-memory"), t.TempDir()
	prune := []string{"backup", "--to", place, "--prune", "--keep", "0"}
	fails(t, "both --prune and --keep", prune[:4]...)
	fails(t, "no complete backup", prune...)
	psql(t, server.DSN(), createSeries)
	first, _ := backUp(t, server.DSN(), place)
	psql(t, server.DSN(), "UPDATE series SET s = NULL WHERE ts > '2025-02-01'")

	stalled, resume, output := make(chan struct{}), make(chan struct{}), make(chan string, 1)
	dsn := relay(t, server, false, 500<<10, func() bool {
		close(stalled)
		select {
		case <-resume:
		case <-t.Context().Done():
		}
		return true
	})
	go func() {
		out, _ := fastitest.Run(t, "backup", "--dsn", dsn, "--to", place)
		output <- out
	}()
	select {
	case <-stalled:
	case out := <-output:
		require.FailNow(t, "the backup has not stalled", out)
	}
	require.Contains(t, succeeds(t, prune...), "removed 0 of 1 backups and 0 B")
	psql(t, server.DSN(), "UPDATE series SET s = NULL WHERE ts < '2025-01-03'")
	backUp(t, server.DSN(), place)
	require.Contains(t, succeeds(t, "backup", "--to", place, "--prune", "--keep", "1d"), "removed 0 of 2")
	require.Contains(t, succeeds(t, append(prune, "--dry-run")...), "would remove backup "+first)
	require.Contains(t, succeeds(t, prune...), "removed backup "+first)
	close(resume)
	out := <-output
	require.Contains(t, out, "a concurrent prune removed files")
	require.Regexp(t, wrote, out)
	target := startNode(t)
	succeeds(t, restoreArgs(target, place, "--backup", wrote.FindStringSubmatch(out)[1])...)
	require.Equal(t, psql(t, server.DSN(), seriesDigest), psql(t, target, seriesDigest))
}
