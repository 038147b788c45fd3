package differential

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestOverflowTimes checks that scans learn to leave out the shards of a slice by their times, and that
// they still find rows that move into a range. The oracle is a condition that gives the scan no bounds.
func TestOverflowTimes(t *testing.T) {
	gotest.Slow(t)
	const shards, seconds = 4, 1700 // each shard has ten hosts for so many seconds
	dsn := fastitest.Start(t, "--in-memory").DSN()
	c, old := connect(t, dsn), connect(t, dsn)
	exec := func(sql string) { require.NoError(t, c.Exec(t.Context(), sql).Close(), sql) }
	exec(fmt.Sprintf(`CREATE TABLE m (ts timestamptz NOT NULL, host int, v int)
		WITH (slice = '1 day', origin = '1970-01-01', order_by = 'host, ts', max_rows = %d)`, 10*seconds))
	for i := range shards {
		exec(fmt.Sprintf("INSERT INTO m SELECT to_timestamp(i / 10), i %% 10, i FROM generate_series(%d, %d) i", i*10*seconds, (i+1)*10*seconds-1))
	}
	const narrow = "SELECT count(*) FROM m WHERE ts >= to_timestamp(10) AND ts < to_timestamp(20)"
	r := rand.New(rand.NewPCG(*seed, 1<<36))
	compare := func(when string) {
		for i := range 24 {
			// The bounds lie on and next to the borders of the shards.
			first := i % shards
			from, to := first*seconds+r.IntN(3)-1, (first+r.IntN(3))*seconds+r.IntN(4)-2
			hosts := []string{"true", "host = 3"}[r.IntN(2)]
			query := func(time string) string {
				return fmt.Sprintf(`SELECT time_bucket('1h', ts), count(*), sum(v) FROM m
					WHERE %s AND %s BETWEEN to_timestamp(%d) AND to_timestamp(%d) GROUP BY 1 ORDER BY 1`, hosts, time, from, to)
			}
			require.Equal(t, answer(t, c, query("greatest(ts, NULL)"), true), answer(t, c, query("ts"), true), "%s: %s", when, query("ts"))
		}
	}
	exec("VACUUM m")
	compare("packed")
	require.Contains(t, answer(t, c, "EXPLAIN ANALYZE "+narrow, true), "Shards: 1 of ")

	require.NoError(t, old.Exec(t.Context(), "BEGIN ISOLATION LEVEL REPEATABLE READ").Close())
	before := answer(t, old, narrow, true)
	for _, step := range []string{
		"BEGIN; UPDATE m SET ts = to_timestamp(15) WHERE v = 40003; INSERT INTO m VALUES (to_timestamp(1700), 3, 1)",
		"COMMIT", "DELETE FROM m WHERE v < 300", "VACUUM FULL m",
	} {
		exec(step)
		compare(step)
		require.NotEqual(t, before, answer(t, c, narrow, true), step)
		require.Equal(t, before, answer(t, old, narrow, true), step)
	}
}
