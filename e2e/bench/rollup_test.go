package bench

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var rollupRowsFlag = flag.Int("rollup-rows", 5_000_000, "how many readings TestRollup loads with -bench-report")

// A bucket has 100 readings of a host, so the continuous aggregate has a hundredth of the rows.
const rollupView = `CREATE MATERIALIZED VIEW summary WITH (timescaledb.continuous) AS
	SELECT time_bucket('1000 seconds', ts) AS bucket, host, count(*) AS n, sum(m0) AS total, max(m1) AS peak FROM readings GROUP BY 1, 2`

// dashboardQueries ask the same of the continuous aggregate and of its source.
var dashboardQueries = []struct{ name, rollup, source string }{
	{
		"all hosts by bucket",
		"SELECT bucket, sum(total) / sum(n), max(peak) FROM summary GROUP BY 1 ORDER BY 1",
		"SELECT time_bucket('1000 seconds', ts), sum(m0) / count(*), max(m1) FROM readings GROUP BY 1 ORDER BY 1",
	},
	{
		"the ten busiest hosts",
		"SELECT host, sum(total) / sum(n), max(peak) FROM summary GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10",
		"SELECT host, sum(m0) / count(*), max(m1) FROM readings GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 10",
	},
}

// The live load appends appendSteps readings of every host after each appendPause: 10,000 rows a second.
const (
	appendSteps = 10
	appendPause = 100 * time.Millisecond
)

// loadReadings starts a server and runs the load on it, with or without the continuous aggregate.
// It returns the rows per second.
func loadReadings(t *testing.T, l *freshLoad, withRollup bool) (*fastitest.Server, *system, float64) {
	server := fastitest.Start(t, "--data", t.TempDir())
	s := newSystem(t, "Fasti", server.DSN())
	s.exec(t, "CREATE TABLE readings "+readings+readingIndexes)
	s.exec(t, "SELECT create_hypertable('readings', 'ts', chunk_time_interval => interval '12 hours')")
	if withRollup {
		s.exec(t, rollupView)
	}
	began := time.Now()
	require.NoError(t, l.write(t.Context(), server.DSN(), new([freshWriters]atomic.Int64)))
	return server, s, float64(l.steps*freshHosts) / time.Since(began).Seconds()
}

// appendReadings runs the live load from a step on, until stop is closed.
func appendReadings(ctx context.Context, dsn string, step int, stop <-chan struct{}) error {
	conn, err := pgconn.Connect(ctx, dsn)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	l, r := freshLoad{batchSize: appendSteps, copies: true}, rand.New(rand.NewPCG(2, 0))
	for tick := time.Tick(appendPause); ; step += appendSteps {
		if _, err := conn.CopyFrom(ctx, bytes.NewReader(l.statement(step, r)), "COPY readings FROM STDIN (FORMAT csv)"); err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		case <-tick:
		}
	}
}

// compareDashboard runs all queries in turn for a span of time, and writes their median times to out.
// It also checks that both forms of a query return the same rows at one snapshot.
func compareDashboard(t *testing.T, s *system, when string, span time.Duration, out *strings.Builder) {
	took := map[string][]time.Duration{}
	for began := time.Now(); len(took) == 0 || time.Since(began) < span; {
		for _, q := range dashboardQueries {
			for _, sql := range []string{q.rollup, q.source} {
				start := time.Now()
				require.NoError(t, s.conn.PgConn().Exec(t.Context(), sql).Close())
				took[sql] = append(took[sql], time.Since(start))
			}
		}
	}
	for _, q := range dashboardQueries {
		s.exec(t, "BEGIN ISOLATION LEVEL REPEATABLE READ")
		want := s.rows(t, q.source)
		require.NotEmpty(t, want)
		require.Equal(t, want, s.rows(t, q.rollup), q.name)
		s.exec(t, "COMMIT")
		fast, slow := millis(median(took[q.rollup])), millis(median(took[q.source]))
		fmt.Fprintf(out, "Query for %s, %s: source %.2f ms, rollup %.2f ms. Source / rollup: %.1f (floor 10)\n", q.name, when, slow, fast, slow/fast)
	}
}

// TestRollup: a dashboard's queries return the same over a continuous aggregate as over its source,
// also while a load appends. With -bench-report it prints how much faster they are, and how much
// slower a load is for having the continuous aggregate.
func TestRollup(t *testing.T) {
	gotest.Slow(t)
	l := &freshLoad{steps: 2000, batchSize: 100, copies: true}
	var pairs int
	var idleSpan, busySpan time.Duration
	if *reportFlag {
		// The live load lasts for two rounds of the background refresh.
		l.steps, pairs, idleSpan, busySpan = *rollupRowsFlag/freshHosts, 3, 2*time.Second, 10*time.Second
	}
	// Loads with and without take turns, so that a machine that changes its speed affects both.
	rates := map[bool][]float64{}
	for i := range 2*pairs - 1 {
		t.Run("load", func(t *testing.T) {
			_, _, rate := loadReadings(t, l, i%2 == 1)
			rates[i%2 == 1] = append(rates[i%2 == 1], rate)
		})
	}
	server, s, rate := loadReadings(t, l, true)
	rates[true] = append(rates[true], rate)

	settle := func() {
		s.exec(t, "CALL refresh_continuous_aggregate('summary', NULL, NULL)")
		s.exec(t, "VACUUM") // both tables are then stored in columns
	}
	var out strings.Builder
	settle()
	compareDashboard(t, s, "idle", idleSpan, &out)
	// A steady load writes a slice that has not been sealed. A load that resumes after a pause writes
	// one that has, which takes longer to read.
	const sliceSteps = 12 * stepsPerHour
	for _, live := range []struct {
		when string
		step int
		span time.Duration
	}{
		{"while 10,000 rows/s go to a sealed slice", l.steps, idleSpan},
		{"while 10,000 rows/s go to a new slice", (l.steps/sliceSteps + 1) * sliceSteps, busySpan},
	} {
		settle()
		stop, appended := make(chan struct{}), make(chan error, 1)
		go func() { appended <- appendReadings(t.Context(), server.DSN(), live.step, stop) }()
		compareDashboard(t, s, live.when, live.span, &out)
		close(stop)
		require.NoError(t, <-appended)
	}
	if !*reportFlag {
		return
	}
	with, without := median(rates[true]), median(rates[false])
	_, err := fmt.Fprintf(os.Stdout, "\n%sLoad of %d rows, median of %d: %.0f rows/s without a rollup, %.0f with one. Time with / without: %.2f (at most 1.10)\n\n",
		&out, l.steps*freshHosts, pairs, without, with, without/with)
	require.NoError(t, err)
}
