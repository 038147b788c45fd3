package recovery

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// stormFlag is how long the tests with a storm let clients work.
var stormFlag = flag.Duration("storm", shortStorm, "how long clients work while servers are killed")

const (
	// shortStorm is the length of a storm in make test-slow, which shares the machine with other tests.
	// Its clients work at full speed only for rushTime before and after the start of a strike, so that
	// the strike meets as many statements as possible. At other times they pause between steps.
	shortStorm = 5 * time.Second
	rushTime   = 150 * time.Millisecond
	meanPause  = 15 * time.Millisecond
)

// work is one step of a client. Its error ends the connection; when it is the server's own, and not that of
// a server which is going, it fails the test.
type work func(ctx context.Context, c *pgx.Conn) error

// place is what a storm goes over.
type place interface {
	DSN() string
	Connect(t testing.TB) *pgx.Conn
	// strike does some harm, and returns when all can serve that could before.
	strike(t *testing.T)
}

// inAllPlaces runs a test over one server, which is killed, and over three nodes, of which one
// at a time is killed, frozen or cut off.
func inAllPlaces(t *testing.T, f func(t *testing.T, s place)) {
	fastitest.Parallel(t)
	t.Run("server", func(t *testing.T) {
		fastitest.Parallel(t)
		f(t, startServer(t))
	})
	t.Run("cluster", func(t *testing.T) {
		fastitest.Parallel(t)
		c := fastitest.Cluster{Breakable: true}
		f(t, trio{c.Start(t)})
	})
}

// server is one process, and after a strike the next one with its data and address.
type server struct {
	*fastitest.Server
	dir string
}

func startServer(t *testing.T, flags ...string) *server {
	dir := t.TempDir()
	return &server{fastitest.Start(t, append(flags, "--data", dir)...), dir}
}

func (s *server) strike(t *testing.T) {
	s.Kill()
	s.Server = fastitest.Start(t, "--data", s.dir, "--sql", s.SQL)
}

type trio struct{ *fastitest.Cluster }

func (c trio) strike(t *testing.T) {
	manager := c.Manager(t)
	i := manager
	if rand.IntN(3) == 0 {
		i = rand.IntN(len(c.Nodes))
	}
	n, away := c.Nodes[i], time.Duration(rand.IntN(4000))*time.Millisecond
	how := []string{"frozen", "deaf", "killed", "killed"}[rand.IntN(4)]
	t.Logf("node %d is %s for %v, node %d is the manager", i+1, how, away, manager+1)
	switch how {
	case "frozen":
		require.NoError(t, n.Signal(syscall.SIGSTOP))
		time.Sleep(away)
		require.NoError(t, n.Signal(syscall.SIGCONT))
	case "deaf": // the others hear it
		n.Link.Cut()
		time.Sleep(away)
		n.Link.Heal()
	case "killed":
		n.Kill()
		time.Sleep(away)
		n.Restart(t)
	}
	c.Await(t)
}

// storm lets clients work on s for a while, each over and over on a connection of its own, and
// strikes about once per interval. At the end it interrupts the clients, so their last writes can still commit after it
// returns. A check that compares two things must read both from one snapshot.
//
// Strikes can block all work for the whole length, so storm returns only when every client has completed a step.
func storm(t *testing.T, s place, length, interval time.Duration, clients ...work) {
	t.Helper()
	dsn := s.DSN()
	ctx, cancel := context.WithCancel(t.Context())
	var wait sync.WaitGroup
	defer wait.Wait()
	defer cancel()
	var succeeded atomic.Int64 // clients that have completed a step
	var nextStrike atomic.Pointer[time.Time]
	plan := func() time.Time {
		at := time.Now().Add(interval/2 + rand.N(interval))
		nextStrike.Store(&at)
		return at
	}
	plan()
	for _, step := range clients {
		noteSuccess := sync.OnceFunc(func() { succeeded.Add(1) })
		f := func(ctx context.Context, c *pgx.Conn) error {
			err := step(ctx, c)
			if err == nil {
				noteSuccess()
			}
			if length <= shortStorm && time.Until(*nextStrike.Load()).Abs() > rushTime {
				time.Sleep(rand.N(2 * meanPause))
			}
			return err
		}
		wait.Go(func() {
			for ctx.Err() == nil {
				if err := session(ctx, dsn, f); err != nil {
					t.Error(err)
					return
				}
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	for end := time.Now().Add(length); time.Now().Before(end) && !t.Failed(); {
		time.Sleep(time.Until(plan()))
		s.strike(t)
	}
	require.Eventually(t, func() bool { return succeeded.Load() == int64(len(clients)) || t.Failed() },
		2*time.Minute, time.Millisecond, "a client never completes a step")
}

// session lets a client work until its connection ends, and returns the error that is the
// server's own.
func session(ctx context.Context, dsn string, f work) error {
	c, err := pgx.Connect(ctx, dsn)
	if err != nil {
		return nil
	}
	defer func() { _ = c.Close(context.Background()) }()
	for ctx.Err() == nil {
		if err := f(ctx, c); err != nil {
			switch code := sqlstate(err); {
			case code == "", strings.HasPrefix(code, "57"), code == "08007": // the server goes, or leads no more
				return nil
			}
			return err
		}
	}
	return nil
}

// sqlstate returns the code of the server's error, "" if the server did not answer.
func sqlstate(err error) string {
	var pg *pgconn.PgError
	if errors.As(err, &pg) {
		return pg.Code
	}
	return ""
}

// outcome tells from the answer to a commit what has become of it.
func outcome(err error) fate {
	switch code := sqlstate(err); {
	case err == nil:
		return committed
	case code == "40001", code == "40P01":
		return refused
	default:
		return unknown
	}
}
