package bench

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var waitingFlag = flag.Int("due-waiting", 0, "run TestDueLateness with so many rows waiting")

// TestDueLateness prints how long after a row's due time its notification reaches a client, on one
// node with the default cache.
func TestDueLateness(t *testing.T) {
	if *waitingFlag == 0 {
		t.Skip("needs -due-waiting")
	}
	const (
		loadBatch = 100_000
		probes    = 2000
		span      = 10 * time.Second // over which the probes fall due
	)
	server := fastitest.Start(t, "--data", t.TempDir())
	w, l := server.Connect(t), server.Connect(t)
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
	loaded := time.Since(began)
	_, err := l.Exec(t.Context(), "LISTEN job_due")
	require.NoError(t, err)

	// Each probe has a bucket of its own, so that no notifications are merged.
	random, start := rand.New(rand.NewPCG(1, 2)), time.Now().Add(2*time.Second)
	due := make([]time.Time, probes)
	for i := range due {
		due[i] = start.Add(time.Duration(random.Int64N(int64(span)))).Truncate(time.Microsecond)
	}
	exec("INSERT INTO job SELECT -i, at, i - 1 FROM unnest($1::timestamptz[]) WITH ORDINALITY AS p(at, i)", due)

	ctx, cancel := context.WithTimeout(t.Context(), span+time.Minute)
	defer cancel()
	var late []time.Duration
	for heard := map[int]bool{}; len(heard) < probes; {
		n, err := l.WaitForNotification(ctx)
		now := time.Now()
		require.NoError(t, err)
		i, err := strconv.Atoi(n.Payload)
		require.NoError(t, err)
		require.GreaterOrEqual(t, i, 0, "a waiting row was announced")
		if !heard[i] {
			heard[i], late = true, append(late, now.Sub(due[i]))
		}
	}
	slices.Sort(late)
	require.GreaterOrEqual(t, late[0], time.Duration(0), "a notification was early")
	ms := func(percentile int) float64 { return late[(len(late)-1)*percentile/100].Seconds() * 1000 }
	_, err = fmt.Fprintf(os.Stdout, "\n| rows waiting | load | median | p99 | maximum | peak memory |\n| ---: | ---: | ---: | ---: | ---: | ---: |\n"+
		"| %d | %.0f s | %.2f ms | %.2f ms | %.2f ms | %d MiB |\n\n", *waitingFlag, loaded.Seconds(), ms(50), ms(99), ms(100), server.MaxRSS(t)>>20)
	require.NoError(t, err)
}
