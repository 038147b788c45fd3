package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The shards that a failed load has created go away without anybody asking for it, and the rows of
// the table stay.
func TestFailedLoadLeavesNoShards(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	_, err := c.Exec(t.Context(), `CREATE TABLE daily (ts timestamptz NOT NULL, v int); INSERT INTO daily VALUES ('1900-03-01', 7)`)
	require.NoError(t, err)
	_, err = c.Exec(t.Context(), `INSERT INTO daily SELECT timestamptz '1900-01-01' + i * interval '1 day', 1 / (9000 - i) FROM generate_series(1, 9000) i`)
	require.ErrorContains(t, err, "division by zero")
	var shards, sum int
	require.Eventually(t, func() bool {
		err = c.QueryRow(t.Context(), `SELECT (SELECT count(*) FROM fasti.shards), sum(v) FROM daily`).Scan(&shards, &sum)
		return err != nil || shards <= 1
	}, time.Minute, 200*time.Millisecond)
	require.NoError(t, err)
	require.Equal(t, []int{1, 7}, []int{shards, sum})
}
