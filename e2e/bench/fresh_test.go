package bench

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const (
	freshHosts   = 100
	freshStep    = 10 * time.Second // between two readings of a host
	stepsPerHour = int(time.Hour / freshStep)
	freshWriters = 2
	// queryPause makes the queries arrive at arbitrary moments of the load, as those of a dashboard do.
	queryPause = 5 * time.Millisecond
	// sealPause is long enough for the sealer to finish after a load.
	sealPause = 10 * time.Second
)

// freshLoad is a way to write the readings of all hosts for a number of time steps.
type freshLoad struct {
	name             string
	steps, batchSize int // in all, and for each statement
	copies           bool
}

// statement returns the COPY data, or the INSERT, for the batch that begins at a step.
func (l *freshLoad) statement(step int, r *rand.Rand) (b []byte) {
	open, end := "", "\n"
	if !l.copies {
		b, open, end = []byte("INSERT INTO readings VALUES "), "('", "),"
	}
	for s := step; s < step+l.batchSize; s++ {
		ts := stepTime(s)
		if !l.copies {
			ts += "'"
		}
		for host := range int64(freshHosts) {
			b = strconv.AppendInt(append(append(append(b, open...), ts...), ','), host, 10)
			for range 10 {
				b = strconv.AppendInt(append(b, ','), host/2+r.Int64N(8), 10)
			}
			b = append(b, end...)
		}
	}
	return b[:len(b)-1]
}

func stepTime(step int) string {
	return time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(step) * freshStep).Format(time.DateTime)
}

// write runs the load as fast as the server takes it. progress has the end of each writer's last
// committed batch, so all steps before the lowest of them are visible.
func (l *freshLoad) write(ctx context.Context, dsn string, progress *[freshWriters]atomic.Int64) error {
	var next atomic.Int64
	writers, ctx := errgroup.WithContext(ctx)
	for w := range freshWriters {
		writers.Go(func() error {
			conn, err := pgconn.Connect(ctx, dsn)
			if err != nil {
				return err
			}
			defer func() { _ = conn.Close(ctx) }()
			r := rand.New(rand.NewPCG(1, uint64(w)))
			for {
				step := int(next.Add(int64(l.batchSize))) - l.batchSize
				if step >= l.steps {
					return nil
				}
				if b := l.statement(step, r); l.copies {
					_, err = conn.CopyFrom(ctx, bytes.NewReader(b), "COPY readings FROM STDIN (FORMAT csv)")
				} else {
					err = conn.Exec(ctx, string(b)).Close()
				}
				if err != nil {
					return err
				}
				progress[w].Store(int64(step + l.batchSize))
			}
		})
	}
	return writers.Wait()
}

// queryHour reads one host's hour before a step, checks that no reading is missing, and returns how
// long the query took.
func queryHour(t *testing.T, s *system, end int) time.Duration {
	time.Sleep(queryPause)
	sql := fmt.Sprintf(`SELECT time_bucket('60 seconds', ts) AS minute, max(m0), count(*) FROM readings
		WHERE host IN (SELECT id FROM hosts WHERE name IN ('host_%d')) AND ts >= '%s' AND ts < '%s' GROUP BY minute ORDER BY minute`,
		rand.IntN(freshHosts), stepTime(end-stepsPerHour), stepTime(end))
	began := time.Now()
	results, err := s.conn.PgConn().Exec(t.Context(), sql).ReadAll()
	took := time.Since(began)
	require.NoError(t, err)
	count := 0
	for _, row := range results[0].Rows {
		n, err := strconv.Atoi(string(row[2]))
		require.NoError(t, err)
		count += n
	}
	require.Equal(t, stepsPerHour, count, sql)
	return took
}

// TestFreshRows: a query for one host's newest hour sees every committed reading while a load runs.
// With -bench-report it compares the query's time during the load with its time on the idle server.
func TestFreshRows(t *testing.T) {
	gotest.Slow(t)
	loads := []freshLoad{
		{name: "COPY of 10,000 rows", steps: 3 * stepsPerHour, batchSize: 100, copies: true},
		{name: "INSERT of 100 rows", steps: 2 * stepsPerHour, batchSize: 1},
	}
	idleQueries := 1
	if *reportFlag {
		loads[0].steps, loads[1].steps, idleQueries = 142*stepsPerHour, 22*stepsPerHour, 200
	}
	// The querying goroutine must not wait for a processor behind this process's own writers.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 2*freshWriters))
	for _, l := range loads {
		t.Run(strings.Fields(l.name)[0], func(t *testing.T) {
			server := fastitest.Start(t, "--data", t.TempDir())
			s := newSystem(t, "Fasti", server.DSN())
			s.exec(t, "CREATE TABLE readings "+readings+readingIndexes)
			s.exec(t, "SELECT create_hypertable('readings', 'ts', chunk_time_interval => interval '12 hours')")
			s.exec(t, fmt.Sprintf(readingHosts, freshHosts))

			var progress [freshWriters]atomic.Int64
			loaded, began := make(chan error, 1), time.Now()
			go func() { loaded <- l.write(t.Context(), server.DSN(), &progress) }()
			var busy []time.Duration
			for len(loaded) == 0 {
				if end := int(min(progress[0].Load(), progress[1].Load())); end >= stepsPerHour {
					busy = append(busy, queryHour(t, s, end))
				} else {
					time.Sleep(queryPause)
				}
			}
			rate := float64(l.steps*freshHosts) / time.Since(began).Seconds()
			require.NoError(t, <-loaded)
			quiet := func() float64 {
				var took []time.Duration
				for range idleQueries {
					took = append(took, queryHour(t, s, l.steps))
				}
				return millis(median(took))
			}
			unsealed := quiet()
			if !*reportFlag {
				return
			}
			time.Sleep(sealPause)
			idle := quiet()
			slices.Sort(busy)
			_, err := fmt.Fprintf(os.Stdout, "\n%s, %.0f rows/s. One host's newest hour, median ms: idle %.2f, just after the load %.2f, "+
				"during the load %.2f (90th percentile %.2f, %d queries). During / idle: %.1f\n\n",
				l.name, rate, idle, unsealed, millis(median(busy)), millis(busy[len(busy)*9/10]), len(busy), millis(median(busy))/idle)
			require.NoError(t, err)
		})
	}
}
