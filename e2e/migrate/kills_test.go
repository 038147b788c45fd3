package migrate

import (
	"context"
	"flag"
	"log/slog"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var killsFlag = flag.Int("kills", 0, "how often TestFollowUnderKills kills the command, and how often the manager")

type job struct{ N int }

func (job) Kind() string { return "job" }

// startRiver inserts and works jobs until the returned function is called.
func startRiver(t *testing.T, dsn string) (stop func()) {
	t.Helper()
	pool, err := pgxpool.New(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(pool.Close)
	driver, logger := riverpgxv5.New(pool), slog.New(slog.DiscardHandler)
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})
	require.NoError(t, err)
	_, err = migrator.Migrate(t.Context(), rivermigrate.DirectionUp, nil)
	require.NoError(t, err)
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(context.Context, *river.Job[job]) error { return nil }))
	client, err := river.NewClient(driver, &river.Config{Logger: logger, Workers: workers, Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 20}}})
	require.NoError(t, err)
	require.NoError(t, client.Start(t.Context()))
	inserting, cancel := context.WithCancel(t.Context())
	var producer errgroup.Group
	producer.Go(func() error {
		for n := 0; inserting.Err() == nil; n++ {
			if _, err := client.Insert(t.Context(), job{n}, nil); err != nil {
				return err
			}
			time.Sleep(20 * time.Millisecond)
		}
		return nil
	})
	return func() {
		cancel()
		require.NoError(t, producer.Wait())
		require.NoError(t, client.Stop(t.Context()))
	}
}

// TestFollowUnderKills moves a source into a cluster while pgbench and River run. It kills the command
// at random moments, and the manager while the command runs. No write on the source may fail, and all
// tables must end up equal.
func TestFollowUnderKills(t *testing.T) {
	gotest.Slow(t)
	if *killsFlag == 0 {
		t.Skip("make follow-kills runs it")
	}
	onBothVersions(t, func(t *testing.T, postgres, pgDump string) {
		cluster := fastitest.StartCluster(t)
		p := pair{source: open(t, postgres), target: database{dsn: cluster.DSN()}, pgDump: pgDump}
		pgbench := fastitest.PostgresProgram("pgbench")
		out, err := fastitest.Command(t, pgbench, "-i", "-q", "--foreign-keys", postgres).CombinedOutput()
		require.NoError(t, err, "%s", out)
		p.source.run(t, "ALTER TABLE pgbench_history REPLICA IDENTITY FULL")
		stopRiver := startRiver(t, postgres)
		load, complaints := fastitest.Command(t, pgbench, "-n", "-c", "2", "--rate", "200", "-T", "86400", postgres), &follower{}
		load.Stderr = complaints
		require.NoError(t, load.Start())

		pause := func() { time.Sleep(rand.N(3 * time.Second)) }
		for range *killsFlag {
			f := p.launch(t)
			pause()
			f.kill()

			f = p.follow(t)
			pause()
			manager := cluster.Nodes[cluster.Manager(t)]
			manager.Kill()
			p.awaitConfirmed(t, f)
			manager.Restart(t)
			cluster.Await(t)
			p.awaitConfirmed(t, f)
			f.kill()
			require.NotContains(t, f.String(), "that table again")
		}
		f := p.follow(t)
		stopRiver()
		require.NoError(t, load.Process.Signal(syscall.SIGTERM))
		require.EqualError(t, load.Wait(), "signal: terminated")
		require.Empty(t, complaints.String())
		f.stop(t)

		began := time.Now()
		finished := p.migrate(t, 0, "--finish")
		t.Logf("--finish took %v, after %s transactions of pgbench and %s jobs", time.Since(began),
			p.source.run(t, "SELECT count(*) FROM pgbench_history"), p.source.run(t, "SELECT count(*) FROM river_job"))
		require.NotContains(t, finished, "equal: public.pgbench")
		p.target = open(t, cluster.DSN())
		p.requireNoTraces(t)
		p.requireSameTables(t)
	})
}
