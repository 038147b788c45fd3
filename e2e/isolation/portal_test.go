package isolation

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A portal that has failed while another statement took its rows does not begin anew.
func TestFailedPortal(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.StartSuite(t, "--in-memory")
	a, b := s.Connect(t), s.Connect(t)
	exec(t, a, `CREATE TABLE t AS SELECT generate_series(1, 20000) n; CREATE TABLE u AS TABLE t`)
	exec(t, a, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t LIMIT 1")
	exec(t, b, "CREATE INDEX ON u (n)") // which is newer than the snapshot
	const both = `SELECT n FROM t UNION ALL (SELECT n FROM u ORDER BY n LIMIT 1)`
	require.Empty(t, send(t, a, &pgproto3.Parse{Query: both}, &pgproto3.Bind{DestinationPortal: "p"}, &pgproto3.Execute{Portal: "p", MaxRows: 1}))
	exec(t, a, "SELECT count(*) FROM t")
	require.Equal(t, "55000", send(t, a, &pgproto3.Execute{Portal: "p", MaxRows: 1}))
}

// A block that was planning without a newer index, and has failed, refuses to describe a statement and goes on.
func TestDescribeInFailedBlock(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.StartSuite(t, "--in-memory")
	a, b := s.Connect(t), s.Connect(t)
	exec(t, a, `CREATE TABLE t AS SELECT generate_series(1, 20000) n`)
	require.Empty(t, send(t, a, &pgproto3.Parse{Name: "s", Query: `SELECT n FROM t`}))
	exec(t, a, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t LIMIT 1")
	exec(t, b, "CREATE INDEX ON t (n)")
	exec(t, a, "SELECT n FROM t ORDER BY n LIMIT 1")
	require.Equal(t, "22012", send(t, a, &pgproto3.Parse{Query: `SELECT 1 / (n - n) FROM t`}, &pgproto3.Bind{}, &pgproto3.Execute{}))
	require.Equal(t, "25P02", send(t, a, &pgproto3.Describe{ObjectType: 'S', Name: "s"}))
	exec(t, a, "ROLLBACK")
}

func exec(t *testing.T, c *pgx.Conn, sql string) {
	t.Helper()
	_, err := c.Exec(t.Context(), sql)
	require.NoError(t, err)
}

// send sends messages and Sync, and returns the SQLSTATE of the answer if that is an error.
func send(t *testing.T, c *pgx.Conn, messages ...pgproto3.FrontendMessage) (code string) {
	t.Helper()
	f := c.PgConn().Frontend()
	for _, m := range append(messages, &pgproto3.Sync{}) {
		f.Send(m)
	}
	require.NoError(t, f.Flush())
	for {
		m, err := f.Receive()
		require.NoError(t, err)
		switch m := m.(type) {
		case *pgproto3.ErrorResponse:
			code = m.Code
		case *pgproto3.ReadyForQuery:
			return code
		}
	}
}

// A portal with a row limit locks rows and calls functions only for the rows that it has sent. A
// second connection counts the rows that are still free.
func TestPortalRunsOnDemand(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.StartSuite(t, "--in-memory")
	a, b := s.Connect(t), s.Connect(t)
	exec(t, a, `CREATE TABLE t AS SELECT generate_series(1, 10) n;
		CREATE FUNCTION take(n int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN pg_try_advisory_xact_lock(n); END'`)
	for _, query := range []string{"SELECT n FROM t FOR UPDATE SKIP LOCKED", "SELECT n FROM t WHERE take(n)"} {
		exec(t, a, "BEGIN")
		require.Empty(t, send(t, a, &pgproto3.Parse{Query: query}, &pgproto3.Bind{DestinationPortal: "p"}))
		for _, want := range []int{7, 4} {
			require.Empty(t, send(t, a, &pgproto3.Execute{Portal: "p", MaxRows: 3}))
			exec(t, a, "SELECT count(*) FROM t")
			var free int
			require.NoError(t, b.QueryRow(t.Context(), "SELECT count(*) FROM ("+query+") s").Scan(&free))
			require.Equal(t, want, free, query)
		}
		exec(t, a, "COMMIT")
	}
}
