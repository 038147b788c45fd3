package isolation

import (
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// An UPDATE that has waited for a row begins again, also if its RETURNING has more than the server keeps before it sends.
func TestLongReturning(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const update = `UPDATE t SET n = n + 1 RETURNING repeat('x', 1000)`
	for name, sql := range map[string]string{"alone": update, "in a block": "BEGIN; " + update + "; COMMIT"} {
		t.Run(name, func(t *testing.T) {
			afterWait(t, func(c *pgx.Conn) error {
				_, err := c.Exec(t.Context(), sql)
				return err
			})
		})
	}
}

// So does one that is alone, of whose rows the client wants the first only.
func TestLimitedReturning(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	afterWait(t, func(c *pgx.Conn) (err error) {
		f := c.PgConn().Frontend()
		f.Send(&pgproto3.Parse{Query: `UPDATE t SET n = n + 1 RETURNING n`})
		f.Send(&pgproto3.Bind{})
		f.Send(&pgproto3.Execute{MaxRows: 1})
		f.Send(&pgproto3.Sync{})
		for err = f.Flush(); err == nil; {
			var m pgproto3.BackendMessage
			switch m, err = f.Receive(); m := m.(type) {
			case *pgproto3.ErrorResponse:
				return errors.New(m.Message)
			case *pgproto3.ReadyForQuery:
				return nil
			}
		}
		return err
	})
}

// afterWait has update add one to all rows of a table, while another transaction changes one of them.
func afterWait(t *testing.T, update func(*pgx.Conn) error) {
	s := fastitest.StartSuite(t, "--in-memory")
	a, b := s.Connect(t), s.Connect(t)
	_, err := a.Exec(t.Context(), `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, 0 FROM generate_series(1, 1000) i`)
	require.NoError(t, err)
	_, err = a.Exec(t.Context(), `BEGIN; UPDATE t SET n = 1 WHERE id = 900`)
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- update(b) }()
	var n int
	require.Eventually(t, func() bool {
		return len(done) > 0 || a.QueryRow(t.Context(), `SELECT cardinality(pg_blocking_pids($1))`, b.PgConn().PID()).Scan(&n) == nil && n > 0
	}, time.Minute, 5*time.Millisecond)
	_, err = a.Exec(t.Context(), `COMMIT`)
	require.NoError(t, err)
	require.NoError(t, <-done)
	require.NoError(t, a.QueryRow(t.Context(), `SELECT sum(n) FROM t`).Scan(&n))
	require.Equal(t, 1001, n)
}
