package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestKillDuringCreateTableAs kills the server while CREATE TABLE AS runs, and when it
// was acknowledged: the table is there with all its rows, or nothing of it is.
func TestKillDuringCreateTableAs(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	for _, wait := range []time.Duration{300 * time.Millisecond, 800 * time.Millisecond, time.Minute} {
		err := killDuring(t, s, wait, "CREATE TABLE big AS SELECT g, g::text AS s FROM generate_series(1, 300000) g")
		s = fastitest.Start(t, "--data", dir)
		c := s.Connect(t)
		var tables int64
		require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*) FROM pg_class WHERE relname = 'big'").Scan(&tables))
		if err == nil {
			require.EqualValues(t, 1, tables)
		}
		if tables == 1 {
			require.EqualValues(t, 300000, count(t, c, "SELECT count(*) FROM big"))
			_, err := c.Exec(t.Context(), "DROP TABLE big")
			require.NoError(t, err)
		}
	}
	s.Stop(t)
}

// killDuring runs a statement, kills the server when it is done or after a while, and returns
// what the client heard.
func killDuring(t *testing.T, s *fastitest.Server, wait time.Duration, sql string) error {
	c := s.Connect(t)
	done := make(chan error, 1)
	go func() {
		_, err := c.Exec(t.Context(), sql)
		done <- err
	}()
	select {
	case err := <-done:
		s.Kill()
		return err
	case <-time.After(wait):
		s.Kill()
		return <-done
	}
}
