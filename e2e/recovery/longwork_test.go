package recovery

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// More endless statements than cores wait for their turns, show that, and can still be cancelled.
func TestLongStatementsTakeTurns(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c := s.Connect(t)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	errs := make([]error, runtime.GOMAXPROCS(0)+4)
	for i := range errs {
		conn := s.Connect(t)
		sql := []string{"SELECT sum(g) FROM generate_series(1, 1e15::int8) g", "DO $$ BEGIN LOOP END LOOP; END $$"}[i%2]
		wg.Go(func() { _, errs[i] = conn.Exec(ctx, sql) })
	}
	const others = "FROM pg_stat_activity WHERE state = 'active' AND pid <> pg_backend_pid()"
	require.Eventually(t, func() bool {
		return count(t, c, "SELECT count(*) "+others) == int64(len(errs)) &&
			count(t, c, "SELECT count(DISTINCT query) "+others+" AND wait_event = 'Admission'") == 2
	}, time.Minute, 10*time.Millisecond)
	count(t, c, "SELECT count(pg_cancel_backend(pid)) "+others)
	wg.Wait()
	for _, err := range errs {
		require.Equal(t, "57014", sqlstate(err))
	}
	s.AwaitScrape(t, "finished waits", func(m map[string]float64) bool { return m["fasti_admission_wait_seconds_total"] > 0 })
}

// Statements that name a few keys read only those rows, by the server's own count of examined rows.
func TestFewKeysReadFewRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const rows = 5000
	fill := fmt.Sprintf("INSERT INTO parent SELECT g FROM generate_series(1, %d) g", rows)
	const queue = "CREATE TABLE parent (id int, created timestamptz DEFAULT now(), PRIMARY KEY (id, created));"
	for name, statements := range map[string][]string{
		"foreign key to a table that was empty": {
			"CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int REFERENCES parent); INSERT INTO parent VALUES (0)",
			// A single key would be checked without a query.
			"ANALYZE", fill + "; INSERT INTO child VALUES (7), (8); INSERT INTO child VALUES (9), (10)",
		},
		"list of partial keys": {queue + fill, "DELETE FROM parent WHERE id IN (1, 2500, 5000)"},
		"join by partial keys": {queue + fill, "DELETE FROM parent WHERE id IN (SELECT unnest('{1, 2500, 5000}'::int[]))"},
	} {
		t.Run(name, func(t *testing.T) {
			c := fastitest.Start(t, "--in-memory").Connect(t)
			for _, sql := range statements {
				_, err := c.Exec(t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
				require.NoError(t, err)
			}
			read := count(t, c, "SELECT sum(tup_returned)::int8 FROM pg_stat_database")
			require.Positive(t, read)
			require.Less(t, read, int64(rows/10))
		})
	}
}
