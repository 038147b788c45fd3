package isolation

import (
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// transaction_timeout ends a session and frees its rows wherever the client stalls. Each client locks a row,
// sends some messages without a Sync, and then neither sends nor reads.
func TestTransactionTimeoutEndsStalledClient(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.StartSuite(t, "--in-memory")
	other := s.Connect(t)
	exec(t, other, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2); SET lock_timeout = '1min'")
	run := func(sql string, rows uint32) []pgproto3.FrontendMessage {
		return []pgproto3.FrontendMessage{&pgproto3.Parse{Query: sql}, &pgproto3.Bind{}, &pgproto3.Execute{MaxRows: rows}, &pgproto3.Flush{}}
	}
	for name, stall := range map[string][]pgproto3.FrontendMessage{
		"in a batch":       run("SELECT 1", 0),
		"between fetches":  run("TABLE t", 1),
		"in COPY":          run("COPY t FROM STDIN", 0),
		"with unread rows": run("SELECT repeat('x', 1000) FROM generate_series(1, 100000)", 0),
	} {
		t.Run(name, func(t *testing.T) {
			c := s.Connect(t)
			exec(t, c, "BEGIN; SELECT FROM t FOR UPDATE")
			f := c.PgConn().Frontend()
			for _, m := range append(run("SET transaction_timeout = '200ms'", 0), stall...) {
				f.Send(m)
			}
			require.NoError(t, f.Flush())
			exec(t, other, "SELECT FROM t FOR UPDATE")
		})
	}
}

// With client_connection_check_interval, a statement ends when its client has gone, whether it waits for a
// lock or sleeps. Its changes are not committed.
func TestStatementEndsWithItsClient(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.StartSuite(t, "--in-memory")
	holder := s.Connect(t)
	exec(t, holder, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)")
	exec(t, holder, "BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE")
	for _, sql := range []string{"UPDATE t SET n = 1 WHERE id = 1", "UPDATE t SET n = 1 FROM pg_sleep(600) WHERE id = 2"} {
		c := s.Connect(t)
		exec(t, c, "SET client_connection_check_interval = 20; SET tcp_keepalives_idle = 5")
		c.PgConn().Frontend().Send(&pgproto3.Query{String: sql})
		require.NoError(t, c.PgConn().Frontend().Flush())
		running := "SELECT count(*)::text FROM pg_stat_activity WHERE query = '" + sql + "'"
		fastitest.AwaitValue(t, s.DSN(), running, "1")
		require.NoError(t, c.PgConn().Conn().Close())
		fastitest.AwaitValue(t, s.DSN(), running, "0")
	}
	exec(t, holder, "COMMIT")
	fastitest.AwaitValue(t, s.DSN(), "SELECT sum(n)::text FROM t", "0")
}
