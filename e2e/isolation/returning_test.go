package isolation

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// An UPDATE that has waited for a row begins again, also if its RETURNING has more than the server keeps before it sends.
func TestLongReturning(t *testing.T) {
	const update = `UPDATE t SET n = n + 1 RETURNING repeat('x', 1000)`
	t.Run("alone", func(t *testing.T) { longReturning(t, update) })
	t.Run("in a block", func(t *testing.T) { longReturning(t, "BEGIN; "+update+"; COMMIT") })
}

func longReturning(t *testing.T, sql string) {
	s := fastitest.Start(t, "--memory")
	a, b := s.Connect(t), s.Connect(t)
	_, err := a.Exec(t.Context(), `CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT i, 0 FROM generate_series(1, 1000) i`)
	require.NoError(t, err)
	_, err = a.Exec(t.Context(), `BEGIN; UPDATE t SET n = 1 WHERE id = 900`)
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() {
		_, err := b.Exec(t.Context(), sql)
		done <- err
	}()
	var n int
	require.Eventually(t, func() bool {
		return a.QueryRow(t.Context(), `SELECT cardinality(pg_blocking_pids($1))`, b.PgConn().PID()).Scan(&n) == nil && n > 0
	}, time.Minute, 5*time.Millisecond)
	_, err = a.Exec(t.Context(), `COMMIT`)
	require.NoError(t, err)
	require.NoError(t, <-done)
	require.NoError(t, a.QueryRow(t.Context(), `SELECT sum(n) FROM t`).Scan(&n))
	require.Equal(t, 1001, n)
}
