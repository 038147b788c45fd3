package bench

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

type idleJob struct{ N int }

func (idleJob) Kind() string { return "idle" }

// workRiverJobs inserts jobs that do nothing, and then works them off with the settings of River's own
// benchmark. It returns the jobs per second of both steps.
func workRiverJobs(t *testing.T, dsn string, jobs int) (inserted, worked float64) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	pool, err := pgxpool.New(ctx, dsn)
	require.NoError(t, err)
	defer pool.Close()
	driver, logger := riverpgxv5.New(pool), slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})
	require.NoError(t, err)
	_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	require.NoError(t, err)
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(context.Context, *river.Job[idleJob]) error { return nil }))
	client, err := river.NewClient(driver, &river.Config{
		Logger: logger, Workers: workers, FetchCooldown: 2 * time.Millisecond, FetchPollInterval: 20 * time.Millisecond,
		Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 2000}},
	})
	require.NoError(t, err)

	began := time.Now()
	batch := make([]river.InsertManyParams, 1000)
	for n := 0; n < jobs; n += len(batch) {
		for i := range batch {
			batch[i].Args = idleJob{n + i}
		}
		_, err := client.InsertMany(ctx, batch)
		require.NoError(t, err)
	}
	inserted = float64(jobs) / time.Since(began).Seconds()
	_, err = pool.Exec(ctx, "ANALYZE river_job") // as autovacuum would in a longer run
	require.NoError(t, err)

	completed, unsubscribe := client.SubscribeConfig(&river.SubscribeConfig{ChanSize: jobs, Kinds: []river.EventKind{river.EventKindJobCompleted}})
	defer unsubscribe()
	began = time.Now()
	require.NoError(t, client.Start(ctx))
	for range jobs {
		select {
		case <-completed:
		case <-ctx.Done():
			t.Fatal("not all jobs were completed")
		}
	}
	worked = float64(jobs) / time.Since(began).Seconds()
	require.NoError(t, client.Stop(ctx))

	var once int
	require.NoError(t, pool.QueryRow(ctx, "SELECT count(*) FROM river_job WHERE state = 'completed' AND attempt = 1").Scan(&once))
	require.Equal(t, jobs, once)
	_, err = migrator.Migrate(ctx, rivermigrate.DirectionDown, &rivermigrate.MigrateOpts{TargetVersion: -1})
	require.NoError(t, err)
	return inserted, worked
}

// TestRiverRate compares how fast the job queue River inserts and works jobs on both systems.
func TestRiverRate(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("needs -bench-report; e2e/clients tests River")
	}
	server, _, systems := start(t)
	t.Logf("Fasti's profiles are at http://%s/debug/pprof/", server.HTTP)
	var inserted, worked [2][]float64
	// The systems take turns, so that a machine that changes its speed affects both.
	for range 3 {
		for i, s := range systems {
			in, out := workRiverJobs(t, s.dsn, 100_000)
			t.Logf("%-10s inserts %.0f jobs/s and works %.0f", s.name, in, out)
			inserted[i], worked[i] = append(inserted[i], in), append(worked[i], out)
		}
	}
	t.Logf("Fasti / PostgreSQL, by the medians: inserting %.2f, working %.2f (floor 1, aim 2)",
		median(inserted[0])/median(inserted[1]), median(worked[0])/median(worked[1]))
}
