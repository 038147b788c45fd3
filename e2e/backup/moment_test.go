package backup

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// TestRestoreAt restores a table as it was before a wrong UPDATE, and then thins the backups by hand and
// by the schedule.
func TestRestoreAt(t *testing.T) {
	fastitest.Parallel(t)
	dsn, place := startNode(t), t.TempDir()
	psql(t, dsn, "CREATE TABLE t AS SELECT 1 AS n")
	backUp(t, dsn, place)
	psql(t, dsn, "INSERT INTO t VALUES (2)")
	good, _ := backUp(t, dsn, place)
	moment := psql(t, dsn, "SET TimeZone = 'Asia/Kolkata'", "SELECT now()", "UPDATE t SET n = 0", "SELECT pg_sleep(0.01)")
	backUp(t, dsn, place)

	out := succeeds(t, restoreArgs(dsn, place, "--at", moment, "--table", "t", "--as", "old")...)
	require.Regexp(t, "backup "+good+" is .* older than .*Z\n", out)
	require.Equal(t, "3", psql(t, dsn, "SELECT sum(n) FROM old"))
	require.Contains(t, succeeds(t, "backup", "--verify", "--to", place, "--at", moment), good+" is intact")
	fails(t, "no such complete backup at or before 2020-01-05T13:31:00Z", restoreArgs(dsn, place, "--at", "2020-01-05 14:31 Europe/Berlin")...)
	fails(t, "no such complete backup at or before", restoreArgs(dsn, place, "--at", "-2h")...)
	for _, wrong := range []string{"noonish", "", "infinity", "-infinity"} {
		fails(t, "write a time such as", restoreArgs(dsn, place, "--at", wrong)...)
	}
	fails(t, "does not combine", restoreArgs(dsn, place, "--at", moment, "--backup", good)...)

	// Midnight may pass during the test, and then one more backup stays.
	require.Regexp(t, "would remove [12] of 3", succeeds(t, "backup", "--to", place, "--prune", "--keep", "30d", "--thin-after", "0", "--dry-run"))
	psql(t, dsn, "SELECT pg_sleep(1)", fmt.Sprintf("SELECT fasti.schedule_backups('%s', '1 day', '30 days', thin_after => '1 second')", place))
	require.Equal(t, "00:00:01", psql(t, dsn, "SELECT thin_after FROM fasti.backup_schedule"))
	fastitest.AwaitValue(t, dsn, "SELECT count(*)::text FROM fasti.backup_runs", "1")
	require.Equal(t, "t", psql(t, dsn, "SELECT succeeded AND backups_removed >= 2 FROM fasti.backup_runs"))
	succeeds(t, "backup", "--verify", "--to", place)
}
