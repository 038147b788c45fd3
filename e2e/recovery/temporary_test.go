package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestTemporaryTables looks from a second session at the temporary tables of a first:
// it cannot read them, and they are gone when the first ends, by itself or by kill -9.
func TestTemporaryTables(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	ctx := t.Context()
	const make = "CREATE TEMP TABLE mine AS SELECT generate_series(1, 1000) AS g"
	const left = "SELECT count(*) FROM pg_class WHERE relname = 'mine'"
	for _, kill := range []bool{false, true} {
		first, second := s.Connect(t), s.Connect(t)
		_, err := first.Exec(ctx, make)
		require.NoError(t, err)
		_, err = second.Exec(ctx, make)
		require.NoError(t, err, "each session has its own")
		var foreign string
		require.NoError(t, second.QueryRow(ctx,
			"SELECT nspname FROM pg_namespace n JOIN pg_class c ON c.relnamespace = n.oid WHERE relname = 'mine' AND NOT pg_table_is_visible(c.oid)").Scan(&foreign))
		_, err = second.Exec(ctx, "SELECT * FROM "+foreign+".mine")
		require.ErrorContains(t, err, "cannot access temporary tables of other sessions")
		if kill {
			s.Kill()
			s = fastitest.Start(t, "--data", dir)
		} else {
			require.NoError(t, first.Close(ctx))
			require.NoError(t, second.Close(ctx))
		}
		c := s.Connect(t)
		require.Eventually(t, func() bool { return count(t, c, left) == 0 }, time.Minute, 20*time.Millisecond)
		require.Zero(t, count(t, c, "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'pg\\_temp\\_%'"))
	}
	s.Stop(t)
}
