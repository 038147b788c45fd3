package cluster

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A consumer works off a queue that is sliced by its due time, and empties a slice with each lease. It gets
// every message exactly once, although nodes are killed while those slices are in their memory.
func TestSlicedQueueCatchesUp(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const messages, buckets, batch = 12_000, 4, 100
	c := fastitest.StartCluster(t)
	conn := c.Connect(t)
	// Message n falls due after 10n seconds, so a slice has 90 of them.
	_, err := conn.Exec(t.Context(), fmt.Sprintf(`CREATE TABLE buckets (id int PRIMARY KEY); INSERT INTO buckets SELECT generate_series(0, %d - 1);
		CREATE TABLE messages (id text PRIMARY KEY, n int, bucket int REFERENCES buckets, at timestamptz NOT NULL, body text)
			WITH (time_column = 'at', due_column = 'at', due_by = 'bucket')`, buckets))
	require.NoError(t, err)
	for first := range 20 { // few rows for each slice at a time, which are stored as versions
		_, err = conn.Exec(t.Context(), `INSERT INTO messages SELECT md5(n::text), n, n % $3::int, timestamptz '2100-01-01 00:00Z' + n * interval '10 s', repeat('b', n % 1500)
			FROM generate_series($1::int, $2::int - 1, 20) n`, first, messages, buckets)
		require.NoError(t, err)
	}
	for from := 0; from < messages; from += buckets * batch {
		for bucket := range buckets {
			rows, _ := conn.Query(t.Context(), `UPDATE messages SET at = timestamptz '2100-01-01 00:00Z' + $2::int * interval '10 s' + interval '5 s' WHERE id IN
				(SELECT id FROM messages WHERE bucket = $1 AND at < timestamptz '2100-01-01 00:00Z' + $2::int * interval '10 s' ORDER BY at LIMIT 200 FOR UPDATE SKIP LOCKED)
				RETURNING CASE WHEN body = repeat('b', n % 1500) THEN n END`, bucket, from+buckets*batch)
			leased, err := pgx.CollectRows(rows, pgx.RowTo[int])
			require.NoError(t, err)
			var want []int
			for i := range batch {
				want = append(want, from+bucket+i*buckets)
			}
			require.ElementsMatch(t, want, leased)

			if bucket == 1 && from%(10*buckets*batch) == 5*buckets*batch {
				for _, n := range c.Nodes {
					n.Kill()
				}
				for _, n := range c.Nodes {
					n.Launch(t)
				}
				for _, n := range c.Nodes {
					require.NoError(t, n.AwaitReady())
				}
				c.Await(t)
				conn = c.Connect(t)
			}
			tag, err := conn.Exec(t.Context(), "DELETE FROM messages WHERE id = ANY (ARRAY(SELECT md5(n::text) FROM unnest($1::int[]) n))", leased)
			require.NoError(t, err)
			require.EqualValues(t, batch, tag.RowsAffected())
		}
		var left int
		require.NoError(t, conn.QueryRow(t.Context(), "SELECT count(body) FROM messages").Scan(&left))
		require.Equal(t, messages-from-buckets*batch, left)
	}
}
