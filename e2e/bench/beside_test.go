package bench

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const (
	besideCounters = 10_000
	// besideClients is the number of connections that commit, and also of those that do long work.
	besideClients = 4
)

// longWork does one piece of long work, such as a query. Each concurrent worker has its own number.
type longWork func(ctx context.Context, s *system, c *pgx.Conn, worker int) error

// TestCommitsBesideLongWork prints the rate and the latency of one-row updates while other clients
// keep the server busy with each kind of long work.
func TestCommitsBesideLongWork(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("make bench NAME=beside runs it")
	}
	fastitest.Need(t, fastitest.PostgresProgram("pg_dump"))
	file := unpack(t, cmp.Or(os.Getenv("FLIGHTS"), "../testdata/flights-100k.csv.gz"))
	kinds := []struct {
		name string
		work longWork
	}{
		{"Nothing", nil},
		{"A window query", runSQL(`SELECT count(*) FROM (SELECT origin, destination, ts, rank() OVER (PARTITION BY origin ORDER BY delay) r
			FROM flights GROUP BY 1, 2, 3, delay) s WHERE r < 9`)},
		{"Sorts", runSQL("SELECT delay FROM flights ORDER BY delay, distance, origin, destination, ts OFFSET (SELECT count(*) - 10 FROM flights)")},
		{"Backups", backUp(t)},
		{"COPY", copyFile(file)},
		{"Index builds", buildIndex},
	}
	server, _, systems := start(t)
	var rates, tails [2][]float64
	for i, s := range systems {
		s.load(t, "flights", flights, file)
		s.exec(t, "CREATE TABLE counter (id int PRIMARY KEY, n int8)")
		s.exec(t, fmt.Sprintf("INSERT INTO counter SELECT i, 0 FROM generate_series(0, %d) i", besideCounters-1))
		for worker := range besideClients {
			s.exec(t, fmt.Sprintf("CREATE TABLE loaded_%d %s", worker, flights))
			s.exec(t, fmt.Sprintf("CREATE TABLE indexed_%d (id int PRIMARY KEY, v text)", worker))
			s.exec(t, fmt.Sprintf("INSERT INTO indexed_%d SELECT i, md5(i::text) FROM generate_series(1, 250000) i", worker))
		}
		s.exec(t, "VACUUM ANALYZE")
		for _, kind := range kinds {
			rate, tail := commitBeside(workload{t: t, s: s}, kind.work)
			rates[i], tails[i] = append(rates[i], rate), append(tails[i], millis(tail))
		}
		if s.isFasti() {
			server.Kill() // its compactions would slow PostgreSQL down
		}
	}
	printf(t, "\n| Updates beside | Fasti, per second | PostgreSQL 18 | Fasti, 99th percentile | PostgreSQL 18 |\n| --- | ---: | ---: | ---: | ---: |\n")
	for k, kind := range kinds {
		printf(t, "| %s | %.0f | %.0f | %.1f ms | %.1f ms |\n", kind.name, rates[0][k], rates[1][k], tails[0][k], tails[1][k])
	}
	printf(t, "\n")
}

// commitBeside updates counters while work is repeated, and returns the updates per second and the
// 99th percentile of their latency. The work may be nil.
func commitBeside(w workload, work longWork) (rate float64, tail time.Duration) {
	ctx := w.t.Context()
	var stop atomic.Bool
	var workers errgroup.Group
	if work != nil {
		for worker, c := range w.connect(besideClients) {
			workers.Go(func() error {
				for !stop.Load() {
					if err := work(ctx, w.s, c, worker); err != nil {
						return err
					}
				}
				return nil
			})
		}
	}
	// The long work gets a head start, because commits that arrive on a busy server are the harder case.
	time.Sleep(*spanFlag / 8)
	const total = "SELECT sum(n)::int8 FROM counter"
	before := w.count(total)
	var mu sync.Mutex
	var latencies []time.Duration
	commits, elapsed := w.run(w.connect(besideClients), *spanFlag, func(c *pgx.Conn, _ int64) (int64, error) {
		began := time.Now()
		_, err := c.Exec(ctx, "UPDATE counter SET n = n + 1 WHERE id = $1", rand.IntN(besideCounters))
		took := time.Since(began)
		mu.Lock()
		defer mu.Unlock()
		latencies = append(latencies, took)
		return 1, err
	})
	// The last pieces run to their end, so that they do not disturb the next measurement.
	stop.Store(true)
	require.NoError(w.t, workers.Wait(), w.s.name)
	require.Equal(w.t, before+commits, w.count(total), w.s.name)
	slices.Sort(latencies)
	return perSecond(commits, elapsed), latencies[len(latencies)*99/100]
}

func runSQL(sql string) longWork {
	return func(ctx context.Context, _ *system, c *pgx.Conn, _ int) error {
		_, err := c.Exec(ctx, sql)
		return err
	}
}

// backUp takes a full backup with each system's own program.
func backUp(t *testing.T) longWork {
	bin, err := fastitest.Binary()
	require.NoError(t, err)
	dir := t.TempDir()
	return func(ctx context.Context, s *system, _ *pgx.Conn, worker int) error {
		target := filepath.Join(dir, fmt.Sprint(worker))
		cmd := exec.CommandContext(ctx, fastitest.PostgresProgram("pg_dump"), "-Fc", "-f", target, s.dsn)
		if s.isFasti() {
			cmd = exec.CommandContext(ctx, bin, "backup", "--dsn", s.dsn, "--to", target)
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return os.RemoveAll(target) // otherwise Fasti's next backup would be incremental
	}
}

func copyFile(path string) longWork {
	return func(ctx context.Context, _ *system, c *pgx.Conn, worker int) error {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		_, err = c.PgConn().CopyFrom(ctx, file, fmt.Sprintf("COPY loaded_%d FROM STDIN (FORMAT csv, HEADER)", worker))
		return err
	}
}

func buildIndex(ctx context.Context, _ *system, c *pgx.Conn, worker int) error {
	if _, err := c.Exec(ctx, fmt.Sprintf("CREATE INDEX by_v_%[1]d ON indexed_%[1]d (v)", worker)); err != nil {
		return err
	}
	_, err := c.Exec(ctx, fmt.Sprintf("DROP INDEX by_v_%d", worker))
	return err
}
