package clients

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/riverqueue/river/rivertype"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

type riverArgs struct {
	N        int
	FailOnce bool
}

func (riverArgs) Kind() string { return "numbered" }

// riverWorker counts the successful runs of each job.
type riverWorker struct {
	river.WorkerDefaults[riverArgs]
	mu   sync.Mutex
	runs map[int]int
}

func (w *riverWorker) Work(_ context.Context, job *river.Job[riverArgs]) error {
	if job.Args.FailOnce && job.Attempt == 1 {
		return errors.New("as planned")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.runs[job.Args.N]++
	return nil
}

// riverErrors fails the test if River logs an error, which is how it reports a failed statement of its
// background services.
type riverErrors struct{ t *testing.T }

func (w riverErrors) Write(line []byte) (int, error) {
	w.t.Errorf("%s", line)
	return len(line), nil
}

// TestRiver takes the job queue River through its migrations, works jobs, and migrates down again.
func TestRiver(t *testing.T) {
	gotest.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	pool, err := pgxpool.New(ctx, startForApplication(t))
	require.NoError(t, err)
	defer pool.Close()
	driver, logger := riverpgxv5.New(pool), slog.New(slog.NewTextHandler(riverErrors{t}, &slog.HandlerOptions{Level: slog.LevelError}))
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})
	require.NoError(t, err)
	_, err = migrator.Migrate(ctx, rivermigrate.DirectionUp, nil)
	require.NoError(t, err)

	worker, workers := &riverWorker{runs: map[int]int{}}, river.NewWorkers()
	river.AddWorker(workers, worker)
	periodic := func() (river.JobArgs, *river.InsertOpts) { return riverArgs{N: 0}, nil }
	client, err := river.NewClient(driver, &river.Config{
		Logger: logger, Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 20}},
		// Only the elected leader inserts periodic jobs.
		PeriodicJobs: []*river.PeriodicJob{river.NewPeriodicJob(river.PeriodicInterval(time.Hour), periodic, &river.PeriodicJobOpts{RunOnStart: true})},
	})
	require.NoError(t, err)
	completed, unsubscribe := client.Subscribe(river.EventKindJobCompleted)
	defer unsubscribe()
	require.NoError(t, client.Start(ctx))
	defer func() { require.NoError(t, client.Stop(context.WithoutCancel(ctx))) }()

	const jobs = 105 // numbered from 0
	insertRiverJobs(ctx, t, client, pool)
	for range jobs {
		select {
		case <-completed:
		case <-ctx.Done():
			t.Fatal("not all jobs were completed")
		}
	}
	listed, err := client.JobList(ctx, river.NewJobListParams().States(rivertype.JobStateCompleted).Kinds("numbered").First(1000))
	require.NoError(t, err)
	require.Len(t, listed.Jobs, jobs)
	listed, err = client.JobList(ctx, river.NewJobListParams().Metadata(`{"tenant": 7}`))
	require.NoError(t, err)
	require.Len(t, listed.Jobs, 1)
	require.Equal(t, "as planned", listed.Jobs[0].Errors[0].Error)
	_, err = client.JobDelete(ctx, listed.Jobs[0].ID)
	require.NoError(t, err)
	require.NoError(t, client.QueuePause(ctx, river.QueueDefault, nil))
	require.NoError(t, client.QueueResume(ctx, river.QueueDefault, nil))
	require.NoError(t, client.Stop(ctx))
	require.Len(t, worker.runs, jobs)
	for n := range jobs {
		require.Equal(t, 1, worker.runs[n], "job %d", n)
	}

	_, err = migrator.Migrate(ctx, rivermigrate.DirectionDown, &rivermigrate.MigrateOpts{TargetVersion: -1})
	require.NoError(t, err)
	var left int
	require.NoError(t, pool.QueryRow(ctx, "SELECT count(*) FROM pg_class WHERE relname LIKE 'river%'").Scan(&left))
	require.Zero(t, left)
}

// insertRiverJobs inserts the jobs 1 to 104 in all of River's ways, and some that must not run.
func insertRiverJobs(ctx context.Context, t *testing.T, client *river.Client[pgx.Tx], pool *pgxpool.Pool) {
	var many []river.InsertManyParams
	for n := 1; n <= 100; n++ {
		many = append(many, river.InsertManyParams{Args: riverArgs{N: n}})
	}
	_, err := client.InsertMany(ctx, many[:50])
	require.NoError(t, err)
	_, err = client.InsertManyFast(ctx, many[50:])
	require.NoError(t, err)
	insert := func(args riverArgs, opts river.InsertOpts) *rivertype.JobInsertResult {
		result, err := client.Insert(ctx, args, &opts)
		require.NoError(t, err)
		return result
	}
	insert(riverArgs{N: 101, FailOnce: true}, river.InsertOpts{Metadata: []byte(`{"tenant": 7}`), Tags: []string{"retried"}})
	unique := river.InsertOpts{UniqueOpts: river.UniqueOpts{ByArgs: true}}
	require.False(t, insert(riverArgs{N: 102}, unique).UniqueSkippedAsDuplicate)
	require.True(t, insert(riverArgs{N: 102}, unique).UniqueSkippedAsDuplicate)

	later := river.InsertOpts{ScheduledAt: time.Now().Add(time.Hour)}
	_, err = client.JobRetry(ctx, insert(riverArgs{N: 103}, later).Job.ID)
	require.NoError(t, err)
	cancelled, err := client.JobCancel(ctx, insert(riverArgs{N: -1}, later).Job.ID)
	require.NoError(t, err)
	require.Equal(t, rivertype.JobStateCancelled, cancelled.State)

	for n, end := range map[int]func(pgx.Tx, context.Context) error{104: pgx.Tx.Commit, -2: pgx.Tx.Rollback} {
		tx, err := pool.Begin(ctx)
		require.NoError(t, err)
		_, err = client.InsertTx(ctx, tx, riverArgs{N: n}, nil)
		require.NoError(t, errors.Join(err, end(tx, ctx)))
	}
}
