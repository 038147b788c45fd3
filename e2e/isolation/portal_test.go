package isolation

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// A portal that has failed while another statement took its rows does not begin anew.
func TestFailedPortal(t *testing.T) {
	s := fastitest.Start(t, "--memory")
	a, b := s.Connect(t), s.Connect(t)
	exec := func(c *pgx.Conn, sql string) {
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	// send returns the SQLSTATE of the answer, if it is an error.
	send := func(messages ...pgproto3.FrontendMessage) (code string) {
		f := a.PgConn().Frontend()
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
	exec(a, `CREATE TABLE t AS SELECT generate_series(1, 20000) n; CREATE TABLE u AS TABLE t`)
	exec(a, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t LIMIT 1")
	exec(b, "CREATE INDEX ON u (n)") // which is newer than the snapshot
	const both = `SELECT n FROM t UNION ALL (SELECT n FROM u ORDER BY n LIMIT 1)`
	require.Empty(t, send(&pgproto3.Parse{Query: both}, &pgproto3.Bind{DestinationPortal: "p"}, &pgproto3.Execute{Portal: "p", MaxRows: 1}))
	exec(a, "SELECT count(*) FROM t")
	require.Equal(t, "55000", send(&pgproto3.Execute{Portal: "p", MaxRows: 1}))
}
