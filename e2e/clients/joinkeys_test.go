package clients

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// A job queue completes thousands of jobs in one statement. That must not read its whole table.
func TestJoinLooksUpThousandsOfKeys(t *testing.T) {
	conn := fastitest.Start(t, "--memory").Connect(t)
	_, err := conn.Exec(t.Context(), `CREATE TABLE jobs (id int PRIMARY KEY, done bool);
		INSERT INTO jobs SELECT generate_series(1, 40000), false; ANALYZE jobs; SET fasti.workers = 1`)
	require.NoError(t, err)
	var plan string
	require.NoError(t, conn.QueryRow(t.Context(),
		"EXPLAIN (ANALYZE, FORMAT YAML) UPDATE jobs SET done = true FROM generate_series(1, 2000) g WHERE id = g").Scan(&plan))
	require.Contains(t, plan, "Actual Rows: 2000\n")
	require.NotContains(t, plan, "Actual Rows: 40000\n")
}
