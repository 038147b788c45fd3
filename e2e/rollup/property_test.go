package rollup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// patience bounds the wait for a statement or for a server, so that a hang fails the test.
const patience = 2 * time.Minute

// run is the tables and views of one seed, in a schema of their own.
type run struct {
	t       *testing.T
	seed    uint64
	source  source
	clients uint64
}

// eachSeed runs f for so many seeds, and then for more until -length has passed.
func eachSeed(t *testing.T, seeds uint64, f func(r *run)) {
	end := time.Now().Add(*lengthFlag)
	for seed := *seedFlag; (seed < *seedFlag+seeds || time.Now().Before(end)) && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			f(&run{t: t, seed: seed, source: sources[seed%uint64(len(sources))]})
		})
	}
}

func (r *run) schema() string { return fmt.Sprint("seed", r.seed) }

// newClient returns a client that is not connected yet.
func (r *run) newClient() *client {
	r.clients++
	c := &client{source: r.source, rng: rand.New(rand.NewPCG(r.seed, r.clients)), keyed: r.source.key != "", head: windowEnd, focus: windowStart}
	r.t.Cleanup(func() {
		if c.conn != nil {
			_ = c.conn.Close(context.Background()) // the server may have been killed
		}
	})
	return c
}

// connect gives c a new connection, as soon as a server takes one.
func (r *run) connect(c *client, dsn string) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	if c.conn != nil {
		_ = c.conn.Close(ctx) // the server may have been killed
	}
	for {
		// The views must equal their queries even if a DELETE happens to take the oldest rows.
		conn, err := pgx.Connect(ctx, dsn+"&fasti.erase_history=on&search_path="+r.schema())
		if err == nil {
			c.conn = conn
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// create creates the tables and views, and returns a connected client.
func (r *run) create(dsn string) *client {
	c := r.newClient()
	require.NoError(r.t, r.connect(c, dsn))
	for _, sql := range append([]string{"CREATE SCHEMA " + r.schema()}, r.source.setup()...) {
		require.NoError(r.t, c.exec(r.t.Context(), sql), sql)
	}
	return c
}

// finish compares every view before and after a refresh, and drops the schema.
func (r *run) finish(c *client) {
	ctx := r.t.Context()
	for _, v := range c.views() {
		r.check(c, c.compareReads(ctx, v, everyRow, nil, true))
		r.check(c, c.refresh(ctx, v))
		r.check(c, c.compareReads(ctx, v, everyRow, nil, true))
	}
	r.check(c, c.exec(ctx, "DROP SCHEMA "+r.schema()+" CASCADE"))
}

func (r *run) check(c *client, err error) {
	r.t.Helper()
	if err != nil {
		require.FailNow(r.t, err.Error(), "the last statements:\n%s", c.lastStatements())
	}
}

// Errors that a statement may meet without any fault: a random row has a key that is taken, or a
// transaction conflicts with another.
const (
	uniqueViolation      = "23505"
	serializationFailure = "40001"
	deadlockDetected     = "40P01"
)

// ignore returns nil for an error with one of some SQLSTATEs.
func ignore(err error, states ...string) error {
	if slices.Contains(states, sqlState(err)) {
		return nil
	}
	return err
}

// One client changes the source and compares views, so every change is compared in isolation. A
// second client writes and refreshes during the first one's transactions. Halfway, the server is
// killed right after writes that no refresh has seen.
func TestOneClient(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	eachSeed(t, 2, func(r *run) {
		ctx := r.t.Context()
		c, other := r.create(server.DSN()), r.newClient()
		between := func() error {
			defer func() { c.log, other.log = append(c.log, "-- another session: "+strings.Join(other.log, "; ")), nil }()
			if err := ignore(other.write(ctx), uniqueViolation); err != nil {
				return err
			}
			return other.refresh(ctx, pick(other.rng, views...))
		}
		for half := range 2 {
			require.NoError(r.t, r.connect(other, server.DSN()))
			for range 75 {
				// A REPEATABLE READ transaction cannot read a table that has been truncated since.
				r.check(c, ignore(c.step(ctx, true, between), uniqueViolation, serializationFailure))
			}
			if half == 0 {
				for range 3 {
					r.check(c, ignore(c.write(ctx), uniqueViolation))
				}
				server.Kill()
				server = fastitest.Start(t, "--data", dir)
				require.NoError(r.t, r.connect(c, server.DSN()))
				for _, v := range views {
					r.check(c, c.compareReads(ctx, v, everyRow, nil, true))
				}
			}
		}
		r.finish(c)
	})
}

// crowd is clients that work concurrently, and reconnect when their server is killed.
type crowd struct {
	run      *run
	compared atomic.Int64
	failed   atomic.Bool
	// faulty is set before the first server is killed.
	faulty atomic.Bool
}

// work starts so many clients and stops them when f returns.
func (w *crowd) work(clients int, dsn func() string, f func()) {
	var all sync.WaitGroup
	var stop atomic.Bool
	defer all.Wait()
	defer stop.Store(true)
	for range clients {
		c := w.run.newClient()
		all.Go(func() {
			err := w.run.connect(c, dsn())
			for err == nil && !stop.Load() {
				err = w.step(c, dsn)
			}
			if err != nil {
				w.failed.Store(true)
				w.run.t.Errorf("%v\nthe last statements:\n%s", err, c.lastStatements())
			}
		})
	}
	f()
}

func (w *crowd) step(c *client, dsn func() string) error {
	ctx, cancel := context.WithTimeout(w.run.t.Context(), patience)
	defer cancel()
	before := c.compared
	err := ignore(c.step(ctx, false, func() error { return nil }), uniqueViolation, serializationFailure, deadlockDetected)
	w.compared.Add(int64(c.compared - before))
	if err == nil || errors.Is(err, errDiffers) || ctx.Err() != nil || !w.faulty.Load() {
		return err
	}
	// After a fault, a connection may turn out broken and a node may be unable to serve.
	if state := sqlState(err); state != "" && !strings.HasPrefix(state, "08") && !strings.HasPrefix(state, "57P") {
		return err
	}
	c.note("-- reconnect after: " + err.Error())
	return w.run.connect(c, dsn())
}

// await waits until the clients have made so many more comparisons.
func (w *crowd) await(comparisons int64) {
	if w.run.source.isShop {
		comparisons /= 3 // each takes about three times as long
	}
	goal := w.compared.Load() + comparisons
	require.Eventually(w.run.t, func() bool { return w.compared.Load() >= goal || w.failed.Load() }, patience, 10*time.Millisecond)
	if w.failed.Load() {
		w.run.t.FailNow()
	}
}

// Four clients write, refresh and compare concurrently, and the server is killed among them.
func TestConcurrentClients(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	args := []string{"--data", t.TempDir(), "--sql", fastitest.FreeAddress(t)}
	server := fastitest.Start(t, args...)
	dsn := server.DSN()
	eachSeed(t, 2, func(r *run) {
		r.source.isShop = r.seed%3 == 2
		c, w := r.create(dsn), &crowd{run: r}
		w.work(4, func() string { return dsn }, func() {
			w.await(80)
			w.faulty.Store(true)
			server.Kill()
			server = fastitest.Start(t, args...)
			w.await(50)
		})
		require.NoError(r.t, r.connect(c, dsn))
		r.finish(c)
	})
}

// Clients work on all three nodes of a cluster while one node is killed and comes back. For odd
// seeds that is the manager, which runs the background refreshes.
func TestFailover(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	cluster := fastitest.StartCluster(t)
	eachSeed(t, 2, func(r *run) {
		r.source.isShop = r.seed%3 == 2
		fastitest.AwaitLeaders(r.t, cluster.DSN(), len(cluster.Nodes))
		// The nodes keep their addresses, but their fields change while they restart.
		var dsns []string
		for range 16 {
			dsns = append(dsns, cluster.DSN())
		}
		c, w := r.create(dsns[0]), &crowd{run: r}
		w.work(4, func() string { return dsns[rand.IntN(len(dsns))] }, func() {
			w.await(30)
			victim := cluster.Nodes[(cluster.Manager(r.t)+int(r.seed+1)%2)%len(cluster.Nodes)]
			w.faulty.Store(true)
			victim.Kill()
			w.await(30)
			victim.Restart(t)
			w.await(30)
		})
		cluster.Await(r.t)
		require.NoError(r.t, r.connect(c, dsns[0]))
		r.finish(c)
	})
}
