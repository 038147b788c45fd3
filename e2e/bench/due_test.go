package bench

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var waitingFlag = flag.Int("due-waiting", 0, "run TestDueLateness with so many rows waiting")

// TestDueLateness prints how long after a row's due time its notification reaches a client, on one
// node with the default cache: first on an idle node, then while a consumer works on the same table.
func TestDueLateness(t *testing.T) {
	if *waitingFlag == 0 {
		t.Skip("needs -due-waiting")
	}
	const loadBatch = 100_000
	server := fastitest.Start(t, "--data", t.TempDir())
	w := server.Connect(t)
	exec := func(sql string, args ...any) {
		_, err := w.Exec(t.Context(), sql, args...)
		require.NoError(t, err)
	}
	exec("CREATE TABLE job (id int8 PRIMARY KEY, at timestamptz NOT NULL, bucket int NOT NULL) WITH (due_column = 'at', due_by = 'bucket')")
	began := time.Now()
	for from := 0; from < *waitingFlag; from += loadBatch {
		exec("INSERT INTO job SELECT i, $1::timestamptz + i * interval '1 ms', -1 - i % 100 FROM generate_series($2::int8, $3::int8) i",
			began.Add(2*time.Hour), from, min(from+loadBatch, *waitingFlag)-1)
	}
	report := fmt.Sprintf("\n%d rows were loaded in %.0f s.\n\n| node | median | p99 | maximum |\n| --- | ---: | ---: | ---: |\n", *waitingFlag, time.Since(began).Seconds())
	report += "| idle " + measureLateness(t, server)

	// The consumer's leases leave removed entries in the near future, which the timer has to pass.
	var stop atomic.Bool
	var consumer errgroup.Group
	cycles, began := 0, time.Now()
	consumer.Go(func() error {
		for ; !stop.Load(); cycles++ {
			from := *waitingFlag + cycles*100
			for _, sql := range []string{
				"INSERT INTO job SELECT i, now(), $2 FROM generate_series($1::int8, $1::int8 + 99) i",
				"UPDATE job SET at = now() + interval '3 s', bucket = $2 WHERE id BETWEEN $1::int8 AND $1::int8 + 99",
				"DELETE FROM job WHERE id BETWEEN $1::int8 AND $1::int8 + 99 AND bucket = $2",
			} {
				if _, err := w.Exec(t.Context(), sql, from, probes); err != nil {
					return err
				}
			}
		}
		return nil
	})
	busy := measureLateness(t, server)
	stop.Store(true)
	require.NoError(t, consumer.Wait())
	report += fmt.Sprintf("| %.0f messages/s %s", float64(cycles*100)/time.Since(began).Seconds(), busy)
	_, err := fmt.Fprintf(os.Stdout, "%s\nPeak memory: %d MiB.\n\n", report, server.MaxRSS(t)>>20)
	require.NoError(t, err)
}

// probes is how many rows measureLateness lets fall due. Each has a bucket of its own, so that no
// notifications are merged. Waiting rows have negative buckets, and the consumer has bucket probes.
const probes = 2000

// measureLateness returns the median, p99 and maximum lateness as cells of a Markdown table.
func measureLateness(t *testing.T, server *fastitest.Server) string {
	t.Helper()
	const span = 10 * time.Second
	ctx, cancel := context.WithTimeout(t.Context(), span+time.Minute)
	defer cancel()
	c := server.Connect(t)
	_, err := c.Exec(ctx, "LISTEN job_due")
	require.NoError(t, err)
	random, start := rand.New(rand.NewPCG(1, 2)), time.Now().Add(2*time.Second)
	due := make([]time.Time, probes)
	for i := range due {
		due[i] = start.Add(time.Duration(random.Int64N(int64(span)))).Truncate(time.Microsecond)
	}
	_, err = c.Exec(ctx, "INSERT INTO job SELECT -i, at, i - 1 FROM unnest($1::timestamptz[]) WITH ORDINALITY AS p(at, i)", due)
	require.NoError(t, err)

	var late []time.Duration
	for heard := map[int]bool{}; len(heard) < probes; {
		n, err := c.WaitForNotification(ctx)
		now := time.Now()
		require.NoError(t, err)
		i, err := strconv.Atoi(n.Payload)
		require.NoError(t, err)
		require.GreaterOrEqual(t, i, 0, "a waiting row was announced")
		if i < probes && !heard[i] {
			heard[i], late = true, append(late, now.Sub(due[i]))
		}
	}
	_, err = c.Exec(ctx, "UNLISTEN job_due; DELETE FROM job WHERE id < 0")
	require.NoError(t, err)
	slices.Sort(late)
	require.GreaterOrEqual(t, late[0], time.Duration(0), "a notification was early")
	ms := func(percentile int) float64 { return late[(len(late)-1)*percentile/100].Seconds() * 1000 }
	return fmt.Sprintf("| %.2f ms | %.2f ms | %.2f ms |\n", ms(50), ms(99), ms(100))
}
