package backup

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestRestoreAt restores a table as it was before a wrong UPDATE, and then thins the backups by hand and
// by the schedule.
func TestRestoreAt(t *testing.T) {
	gotest.Slow(t)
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

// TestMomentsOfLargeCommit counts up in one table while a large commit to another holds the timestamps back. For the
// moment before each step, neither a read of the past nor the choice of a backup may see that step.
func TestMomentsOfLargeCommit(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s, place := fastitest.Start(t, "--in-memory"), t.TempDir()
	dsn, loader := s.DSN(), s.Connect(t)
	psql(t, dsn, "CREATE TABLE counter (n int) WITH (gc_ttl = '1 hour')", "INSERT INTO counter VALUES (0)",
		"CREATE TABLE bulk (id int PRIMARY KEY, a text)", "CREATE INDEX ON bulk (a)", "INSERT INTO bulk VALUES (0)")
	backUp(t, dsn, place)
	_, err := loader.Exec(t.Context(), "BEGIN; INSERT INTO bulk SELECT g, md5(g::text) FROM generate_series(1, 300000) g")
	require.NoError(t, err)
	committed := make(chan error, 1)
	go func() {
		_, err := loader.Exec(t.Context(), "COMMIT")
		committed <- err
	}()
	var moments []string
	for len(moments) == 0 || len(committed) == 0 && len(moments) < 20 {
		moments = append(moments, psql(t, dsn, "SELECT clock_timestamp()", "SELECT FROM pg_sleep(0.01)", "UPDATE counter SET n = n + 1"))
		backUp(t, dsn, place, "--skip-rows", "fasti.public.bulk")
	}
	require.NoError(t, <-committed)
	for n, moment := range moments {
		copied := fmt.Sprint("counter", n)
		succeeds(t, restoreArgs(dsn, place, "--at", moment, "--table", "counter", "--as", copied)...)
		require.LessOrEqual(t, count(t, psql(t, dsn, "TABLE "+copied)), n, "the restore at %s", moment)
		require.LessOrEqual(t, count(t, psql(t, dsn, "SELECT n FROM counter AS OF SYSTEM TIME '"+moment+"'")), n, "the read at %s", moment)
	}
}

func count(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(text)
	require.NoError(t, err)
	return n
}
