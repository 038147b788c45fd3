package clients

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A job queue completes thousands of jobs in one statement. That must not read its whole table.
func TestJoinLooksUpThousandsOfKeys(t *testing.T) {
	gotest.Slow(t)
	conn := fastitest.Start(t, "--in-memory").Connect(t)
	_, err := conn.Exec(t.Context(), `CREATE TABLE jobs (id int PRIMARY KEY, done bool);
		INSERT INTO jobs SELECT generate_series(1, 40000), false; ANALYZE jobs`)
	require.NoError(t, err)
	rows, err := conn.Query(t.Context(), "EXPLAIN ANALYZE UPDATE jobs SET done = true FROM generate_series(1, 2000) g WHERE id = g")
	require.NoError(t, err)
	plan, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(t, err)
	scan := regexp.MustCompile(`Scan on jobs .* (rows=\d+ loops=\d+)`).FindStringSubmatch(strings.Join(plan, "\n"))
	require.NotNil(t, scan, plan)
	var perWorker, workers int
	_, err = fmt.Sscanf(scan[1], "rows=%d loops=%d", &perWorker, &workers)
	require.NoError(t, err)
	require.InDelta(t, 2000, perWorker*workers, float64(workers), "the rows of a worker are rounded")
}
