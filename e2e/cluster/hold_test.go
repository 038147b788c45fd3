package cluster

import (
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

const levelQuery = "SELECT string_agg(DISTINCT cluster_level || ' ' || holds_level, ', ') FROM fasti.nodes"

// connectWithNotices returns a connection that appends its notices to a string.
func connectWithNotices(t *testing.T, s *fastitest.Server, notices *string) *pgx.Conn {
	t.Helper()
	options, err := pgx.ParseConfig(s.DSN())
	require.NoError(t, err)
	options.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { *notices += n.Message }
	c, err := pgx.ConnectConfig(t.Context(), options)
	require.NoError(t, err)
	return c
}

// tryLevel14 reports whether a change to timestamptz reads the table's rows, and returns what undrop says about the
// losses of a kept table. The release of level 13 can read neither an unchanged table nor a list of losses.
func tryLevel14(t *testing.T, s *fastitest.Server) (hasRewritten bool, notices string) {
	t.Helper()
	c := connectWithNotices(t, s, &notices)
	run := func(sql string) {
		notices = ""
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
	rowsRead := func() (rows int64) {
		require.NoError(t, c.QueryRow(t.Context(), "SELECT sum(tup_returned)::int8 FROM pg_stat_database").Scan(&rows))
		return rows
	}
	run("SET TimeZone = 'UTC'; CREATE TABLE trial (id int PRIMARY KEY, seen timestamp); INSERT INTO trial VALUES (1, '2024-05-05')")
	before := rowsRead()
	run("ALTER TABLE trial ALTER seen TYPE timestamptz")
	hasRewritten = rowsRead() > before
	run("CREATE VIEW v AS TABLE trial")
	run("DROP TABLE trial CASCADE")
	run("SELECT fasti.undrop('trial'); SET fasti.keep_dropped = 0; DROP TABLE trial")
	require.NoError(t, c.Close(t.Context()))
	return hasRewritten, notices
}

// tryUnlogged creates a table with a feature of level 13, and returns its relpersistence and the notices.
func tryUnlogged(t *testing.T, s *fastitest.Server) (persistence, notices string) {
	t.Helper()
	c := connectWithNotices(t, s, &notices)
	_, err := c.Exec(t.Context(), "CREATE UNLOGGED TABLE trial (n int)")
	require.NoError(t, err)
	require.NoError(t, c.QueryRow(t.Context(), "SELECT relpersistence::text FROM pg_class WHERE relname = 'trial'").Scan(&persistence))
	_, err = c.Exec(t.Context(), "DROP TABLE trial")
	require.NoError(t, err)
	require.NoError(t, c.Close(t.Context()))
	return persistence, notices
}

// requireHeld checks that a single node is at level 12, and tells the operator why.
func requireHeld(t *testing.T, s *fastitest.Server) {
	t.Helper()
	persistence, notices := tryUnlogged(t, s)
	require.Equal(t, "p", persistence)
	require.Equal(t, "UNLOGGED has no effect until every node that runs with --hold-level has been restarted without it", notices)
	_, err := s.Connect(t).Exec(t.Context(), "ALTER ROLE postgres SET log_connections = on") // the previous release would refuse its logins
	require.Equal(t, "0A000", sqlstate(err))
	require.ErrorContains(t, err, "--hold-level")
	for _, sql := range []string{
		"SELECT pg_logical_emit_message(true, 'a', 'b')", "CREATE PUBLICATION held WITH (publish_via_partition_root)",
		"CREATE VIEW held AS SELECT 1 AS n; ALTER VIEW held ALTER n SET DEFAULT 2", "CREATE TABLE held (n int PRIMARY KEY); COMMENT ON INDEX held_pkey IS 'x'",
	} {
		_, err := s.Connect(t).Exec(t.Context(), sql)
		require.ErrorContains(t, err, "--hold-level", sql)
	}
	require.InDelta(t, 12, s.Metric(t, "fasti_cluster_level"), 0)
	require.InDelta(t, 1, s.Metric(t, "fasti_cluster_level_held"), 0)
	fastitest.AwaitValue(t, s.DSN(), levelQuery, "12 true")
	require.Contains(t, s.Log(), "holding the cluster's level")
}

// --hold-level keeps the level and the format of what the previous release has stored. TestRollBack
// runs that release itself.
func TestHoldLevel(t *testing.T) {
	fastitest.Parallel(t)
	t.Run("upgrade", func(t *testing.T) {
		dir := filepath.Join(unpack(t, release12, "single.tar.gz"), "single")
		format := readFile(t, dir, "FASTI")
		s := fastitest.Start(t, "--data", dir, "--hold-level")
		requireOldAnswers(t, release12, s)
		level12.requireWorks(t, s)
		level12.requireUnreadChanges(t, s)
		requireHeld(t, s)
		s.Kill()
		require.Equal(t, format, readFile(t, dir, "FASTI"))

		s = fastitest.Start(t, "--data", dir)
		awaitLog(t, s, "raised the cluster's level")
		persistence, notices := tryUnlogged(t, s)
		require.Equal(t, "u", persistence, notices)
		require.Zero(t, s.Metric(t, "fasti_cluster_level_held"))
		s.Kill()
		awaitLog(t, fastitest.Start(t, "--data", dir, "--hold-level"), "--hold-level comes too late")
	})
	t.Run("level 13", func(t *testing.T) {
		dir := filepath.Join(unpack(t, release13, "single.tar.gz"), "single")
		s := fastitest.Start(t, "--data", dir, "--hold-level")
		hasRewritten, notices := tryLevel14(t, s)
		require.True(t, hasRewritten)
		require.Empty(t, notices)
		s.Kill()
		s = fastitest.Start(t, "--data", dir)
		awaitLog(t, s, "raised the cluster's level")
		hasRewritten, notices = tryLevel14(t, s)
		require.False(t, hasRewritten)
		require.Contains(t, notices, "view public.v")
	})
	t.Run("new store", func(t *testing.T) {
		fastitest.AwaitValue(t, fastitest.Start(t, "--in-memory", "--hold-level").DSN(), levelQuery, "14 true")
	})
	t.Run("older format", func(t *testing.T) {
		dir := filepath.Join(unpack(t, format1, "single.tar.gz"), "single")
		_, err := fastitest.TryStart(t, "--data", dir, "--hold-level")
		require.ErrorContains(t, err, "this upgrade cannot be rolled back")
		require.Equal(t, "fasti 1\n", readFile(t, dir, "FASTI"))
	})
}
