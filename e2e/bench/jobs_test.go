package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// timedJob is a background job and the statements that give it work. In them, :n stands for a number of rows.
type timedJob struct {
	name string
	rows int
	work []string
}

const (
	createSeries = "CREATE TABLE t (ts timestamptz NOT NULL, host int, usage float8)"
	// fillSeries has a row for each second until a month ago.
	fillSeries = "INSERT INTO t SELECT now() - interval '30 days' - g * interval '1 second', g % 100, g % 977 FROM generate_series(1, :n) g"
	createKeys = "CREATE TABLE t (id uuid PRIMARY KEY, body text) WITH (time_column = '')"
	fillKeys   = "INSERT INTO t SELECT gen_random_uuid(), repeat(md5(g::text), 4) FROM generate_series(1, :n) g"
)

var timedJobs = []timedJob{
	{"compactions", 700_000, []string{createKeys, fillKeys, fillKeys, fillKeys}},
	{"garbage", 500_000, []string{createKeys, fillKeys, "UPDATE t SET body = ''"}},
	{"expiry", 100_000, []string{
		"CREATE TABLE t (id int PRIMARY KEY, until timestamptz) WITH (ttl_column = 'until')",
		"INSERT INTO t SELECT g, now() - interval '1 hour' FROM generate_series(1, :n) g",
	}},
	{"packing", 2_000_000, []string{createSeries, "CREATE INDEX ON t (host, ts)", fillSeries}},
	{"merges", 2_000_000, []string{createSeries, fillSeries, "SELECT fasti.run_work('packing')"}},
	{"rollups", 2_000_000, []string{
		createSeries, fillSeries,
		"CREATE MATERIALIZED VIEW r WITH (timescaledb.continuous) AS SELECT time_bucket('10 minutes', ts), host, avg(usage) FROM t GROUP BY 1, 2 WITH NO DATA",
	}},
	{"statistics", 1_000_000, []string{createKeys, fillKeys}},
	{"scrub", 1_500_000, []string{createKeys, fillKeys}},
}

// TestJobsBesideCommits times one run of each background job on an idle server, and the same run
// beside 200 small commits a second.
func TestJobsBesideCommits(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("make bench NAME=jobs runs it")
	}
	const rounds = 3
	printf(t, "\n| Job | Idle | Beside commits | Speed kept |\n| --- | ---: | ---: | ---: |\n")
	for _, job := range timedJobs {
		t.Run(job.name, func(t *testing.T) {
			var idle, beside []time.Duration
			for range rounds {
				t.Run("idle", func(t *testing.T) { idle = append(idle, timeJob(t, job, 0)) })
				t.Run("beside", func(t *testing.T) { beside = append(beside, timeJob(t, job, 4)) })
			}
			printf(t, "| `%s` | %.0f ms | %.0f ms | %.2f |\n", job.name, millis(median(idle)), millis(median(beside)), median(idle).Seconds()/median(beside).Seconds())
		})
	}
}

// timeJob returns the duration of a job's run on a new server, while some clients commit 50 times a second each.
func timeJob(t *testing.T, job timedJob, clients int) time.Duration {
	server := fastitest.Start(t, "--data", t.TempDir(), "--max-memory", "1GiB", "--hold-work", "all")
	s := newSystem(t, "Fasti", server.DSN())
	s.exec(t, "CREATE TABLE commits (id int8 PRIMARY KEY)")
	for _, sql := range job.work {
		s.exec(t, strings.ReplaceAll(sql, ":n", strconv.Itoa(job.rows)))
	}
	ctx, stop := context.WithCancel(t.Context())
	var writers errgroup.Group
	for i := range clients {
		c := server.Connect(t)
		writers.Go(func() error { return commitSteadily(ctx, c, i<<32) })
	}
	// The share of the cores takes a moment to follow the commits, and the load's last flush has to end.
	time.Sleep(time.Second)
	began := time.Now()
	s.exec(t, fmt.Sprintf("SELECT fasti.run_work('%s')", job.name))
	took := time.Since(began)
	stop()
	require.NoError(t, writers.Wait())
	return took
}

// commitSteadily inserts a row every 20 ms until ctx ends. The IDs count up from first.
func commitSteadily(ctx context.Context, c *pgx.Conn, first int) error {
	const period = 20 * time.Millisecond
	for id, planned := first, time.Now().Add(rand.N(period)); ctx.Err() == nil; id, planned = id+1, planned.Add(period) {
		time.Sleep(time.Until(planned))
		if _, err := c.Exec(context.WithoutCancel(ctx), "INSERT INTO commits VALUES ($1)", id); err != nil {
			return err
		}
	}
	return nil
}
