package isolation

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// server starts what the flags ask for, on disk. Each connection calls dsn, which in a cluster names
// another node each time.
func server(t *testing.T) (dsn func() string) { return serverWith(t, "--data", t.TempDir()) }

func serverWith(t *testing.T, args ...string) (dsn func() string) {
	if *postgresFlag {
		postgres := fastitest.StartPostgres(t)
		return func() string { return postgres }
	}
	return fastitest.StartSuite(t, args...).DSN
}

// workers runs f on so many connections at once and returns how long it took.
func workers(t *testing.T, dsn func() string, n int, f func(ctx context.Context, worker int, c *pgx.Conn) error) time.Duration {
	t.Helper()
	conns := make([]*pgx.Conn, n)
	for i := range conns {
		c, err := pgx.Connect(t.Context(), dsn())
		require.NoError(t, err)
		defer func() { _ = c.Close(context.Background()) }()
		conns[i] = c
	}
	start := time.Now()
	var wg sync.WaitGroup
	for i, c := range conns {
		wg.Go(func() {
			if err := f(t.Context(), i, c); err != nil {
				t.Errorf("worker %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	return time.Since(start)
}

// Workers take jobs in batches, the earliest first, and delete them, in one statement or
// in a block of two, one in ten of which is rolled back. Each job is done exactly once, and nobody waits for a lock.
//
// With 64 connections and 100,000 jobs: go test ./e2e/isolation -run TestClaims -full -v
func TestClaims(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	jobs, clients := 5000, 16
	if *fullFlag {
		jobs, clients = 100000, 64
	}
	dsn := server(t)
	c, err := pgx.Connect(t.Context(), dsn())
	require.NoError(t, err)
	defer func() { _ = c.Close(context.Background()) }()
	for _, block := range []bool{false, true} {
		_, err := c.Exec(t.Context(), `DROP TABLE IF EXISTS job; CREATE TABLE job (id int PRIMARY KEY, due int NOT NULL, body text);
				CREATE INDEX ON job (due); INSERT INTO job SELECT i, i / 7, 'job ' || i FROM generate_series(1, `+strconv.Itoa(jobs)+`) i`)
		require.NoError(t, err)
		done := make([]atomic.Int32, jobs+1)
		claim := func(ctx context.Context, tx pgx.Tx, back bool) (int, error) {
			rows, err := tx.Query(ctx, "SELECT id FROM job ORDER BY due LIMIT 20 FOR UPDATE SKIP LOCKED")
			if err != nil {
				return 0, err
			}
			ids, err := pgx.CollectRows(rows, pgx.RowTo[int32])
			if err != nil || back || len(ids) == 0 {
				return len(ids), errors.Join(err, tx.Rollback(ctx))
			}
			if _, err := tx.Exec(ctx, "DELETE FROM job WHERE id = ANY($1)", ids); err != nil {
				return 0, err
			}
			if err := tx.Commit(ctx); err != nil {
				return 0, err
			}
			for _, id := range ids {
				done[id].Add(1)
			}
			return len(ids), nil
		}
		once := func(ctx context.Context, c *pgx.Conn) (int, error) {
			rows, err := c.Query(ctx, "DELETE FROM job WHERE id IN (SELECT id FROM job ORDER BY due LIMIT 20 FOR UPDATE SKIP LOCKED) RETURNING id")
			if err != nil {
				return 0, err
			}
			ids, err := pgx.CollectRows(rows, pgx.RowTo[int32])
			for _, id := range ids {
				done[id].Add(1)
			}
			return len(ids), err
		}
		took := workers(t, dsn, clients, func(ctx context.Context, _ int, c *pgx.Conn) error {
			if _, err := c.Exec(ctx, "SET lock_timeout = '1ms'"); err != nil {
				return err
			}
			for i, idle := 1, 0; idle < 3; i++ {
				var got int
				var err error
				if block {
					var tx pgx.Tx
					if tx, err = c.Begin(ctx); err == nil {
						got, err = claim(ctx, tx, i%10 == 0)
					}
				} else {
					got, err = once(ctx, c)
				}
				if err != nil {
					return err
				}
				if idle++; got > 0 {
					idle = 0
				} else {
					time.Sleep(20 * time.Millisecond) // somebody may roll back
				}
			}
			return nil
		})
		for id := 1; id <= jobs; id++ {
			if d := done[id].Load(); d != 1 {
				t.Fatalf("block %v: job %d was done %d times", block, id, d)
			}
		}
		t.Logf("%d workers, block %v: %.0f jobs/s", clients, block, float64(jobs)/took.Seconds())
	}
}

// Increments in blocks and alone, of few rows by many connections, are all counted. Who
// is told of a deadlock tries again.
func TestIncrements(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const n, each, rows = 16, 40, 4
	dsn := server(t)
	c, err := pgx.Connect(t.Context(), dsn())
	require.NoError(t, err)
	defer func() { _ = c.Close(context.Background()) }()
	_, err = c.Exec(t.Context(), "CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter SELECT i, 0 FROM generate_series(0, 3) i")
	require.NoError(t, err)
	var deadlocks atomic.Int64
	took := workers(t, dsn, n, func(ctx context.Context, worker int, c *pgx.Conn) error {
		for i := 0; i < each; i++ {
			if worker%4 == 0 {
				if _, err := c.Exec(ctx, "UPDATE counter SET n = n + 2 WHERE id = $1", i%rows); err != nil {
					return err
				}
				continue
			}
			tx, err := c.Begin(ctx)
			if err != nil {
				return err
			}
			a, b := i%rows, (i+worker)%rows
			if i%20 != 0 {
				a, b = min(a, b), max(a, b)
			}
			_, err = tx.Exec(ctx, "UPDATE counter SET n = n + 1 WHERE id = $1", a)
			if err == nil {
				_, err = tx.Exec(ctx, "UPDATE counter SET n = n + 1 WHERE id = $1", b)
			}
			if err == nil {
				err = tx.Commit(ctx)
			}
			var pg *pgconn.PgError
			if errors.As(err, &pg) && pg.Code == "40P01" {
				deadlocks.Add(1)
				i--
				err = tx.Rollback(ctx)
			}
			if err != nil {
				return fmt.Errorf("increment %d: %w", i, err)
			}
		}
		return nil
	})
	var sum int64
	require.NoError(t, c.QueryRow(t.Context(), "SELECT sum(n) FROM counter").Scan(&sum))
	require.EqualValues(t, 2*n*each, sum)
	t.Logf("%.0f transactions/s, %d deadlocks", n*each/took.Seconds(), deadlocks.Load())
}
