// Package recovery kills, floods and fills the real server and looks whether it
// kept its promises.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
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
	"github.com/dejaq/fasti/internal/gotest"
)

// TestKillAfterCopy kills the server with SIGKILL the moment a COPY over many
// slices and groups was acknowledged: all of it must be there after the restart,
// and a COPY that was not acknowledged must be there entirely or not at all.
func TestKillAfterCopy(t *testing.T) {
	fastitest.Parallel(t)
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	c := s.Connect(t)
	ctx := t.Context()
	_, err := c.Exec(ctx, "CREATE TABLE m (ts timestamp, k int, v text)")
	require.NoError(t, err)
	const rows = 60000
	load := func(c *pgx.Conn, k int) error {
		src := make([][]any, rows)
		base := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
		for i := range src {
			src[i] = []any{base.Add(time.Duration(i) * time.Minute), int32(k), fmt.Sprint("value ", i)}
		}
		_, err := c.CopyFrom(ctx, pgx.Identifier{"m"}, []string{"ts", "k", "v"}, pgx.CopyFromRows(src))
		return err
	}
	require.NoError(t, load(c, 1))
	s.Kill()

	start := time.Now()
	s = fastitest.Start(t, "--data", dir)
	require.Less(t, time.Since(start), 30*time.Second, "recovery takes seconds")
	c = s.Connect(t)
	require.EqualValues(t, rows, count(t, c, "SELECT count(*) FROM m WHERE k = 1"))

	done := make(chan error, 1)
	go func() { done <- load(c, 2) }()
	time.Sleep(time.Duration(50+rand.IntN(400)) * time.Millisecond)
	s.Kill()
	acknowledged := <-done == nil
	s = fastitest.Start(t, "--data", dir)
	n := count(t, s.Connect(t), "SELECT count(*) FROM m WHERE k = 2")
	if n != 0 && n != rows || acknowledged && n == 0 {
		t.Fatalf("acknowledged=%v, but %d of %d rows are there", acknowledged, n, rows)
	}
	s.Stop(t)
}

// TestKillDuringInserts kills the server at random moments while 8 connections insert;
// each statement writes three rows into different slices, so into different groups.
// Every acknowledged statement is there with all its rows, and no statement is there in
// part.
func TestKillDuringInserts(t *testing.T) {
	gotest.Slow(t)
	inAllPlaces(t, testKillDuringInserts)
}

func testKillDuringInserts(t *testing.T, s place) {
	_, err := s.Connect(t).Exec(t.Context(), "CREATE TABLE r (ts timestamptz NOT NULL, id int8, part int)")
	require.NoError(t, err)

	var acknowledged sync.Map
	var next atomic.Int64
	insert := func(ctx context.Context, c *pgx.Conn) error {
		id := next.Add(1)
		base := time.Date(2024, 1, 1, 0, int(id%500)*15, 0, 0, time.UTC)
		_, err := c.Exec(ctx, "INSERT INTO r VALUES ($1, $4, 1), ($2, $4, 2), ($3, $4, 3)",
			base, base.Add(26*time.Hour), base.Add(53*time.Hour), id)
		if err == nil {
			acknowledged.Store(id, true)
		}
		return err
	}
	storm(t, s, *stormFlag, *stormFlag/10, slices.Repeat([]work{insert}, 8)...)

	rows, err := s.Connect(t).Query(t.Context(), "SELECT id, count(*), sum(part) FROM r GROUP BY id")
	require.NoError(t, err)
	var id, n, sum int64
	found := 0
	_, err = pgx.ForEachRow(rows, []any{&id, &n, &sum}, func() error {
		if n != 3 || sum != 6 {
			t.Errorf("statement %d is there in part: %d rows, sum %d", id, n, sum)
		}
		acknowledged.Delete(id)
		found++
		return nil
	})
	require.NoError(t, err)
	acknowledged.Range(func(id, _ any) bool {
		t.Errorf("acknowledged statement %d is lost", id)
		return true
	})
	t.Logf("%d of %d statements are there", found, next.Load())
	require.NotZero(t, found)
}

func count(t *testing.T, c *pgx.Conn, query string, args ...any) (n int64) {
	t.Helper()
	require.NoError(t, c.QueryRow(t.Context(), query, args...).Scan(&n))
	return n
}

// TestShutdown: SIGTERM lets a running statement finish, tells idle clients why
// they are dropped, and exits with 0. The data is there afterwards.
func TestShutdown(t *testing.T) {
	fastitest.Parallel(t)
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	idle, busy := s.Connect(t), s.Connect(t)
	_, err := busy.Exec(t.Context(), "CREATE TABLE n (i int8 PRIMARY KEY); INSERT INTO n SELECT g FROM generate_series(1, 1500) g")
	require.NoError(t, err)
	// The statement waits for a lock of the idle session, so it is still running when the shutdown
	// ends that session.
	_, err = idle.Exec(t.Context(), "SELECT pg_advisory_lock(1)")
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() {
		_, err := busy.Exec(t.Context(), "SELECT pg_advisory_xact_lock(1), count(*) FROM n a, n b WHERE a.i + b.i = -1")
		done <- err
	}()
	fastitest.AwaitValue(t, s.DSN(), "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted", "1")
	s.Stop(t)
	require.NoError(t, <-done, "a running statement is finished first")
	var pg *pgconn.PgError
	_, err = idle.Exec(t.Context(), "SELECT 1")
	if errors.As(err, &pg) {
		require.Equal(t, "57P01", pg.Code)
	}
	require.Error(t, err)

	s = fastitest.Start(t, "--data", dir)
	require.EqualValues(t, 1500, count(t, s.Connect(t), "SELECT count(*) FROM n"))
}

// TestDirectoryInUse: a second server on the same directory is refused with one
// sentence and exit code 1, and harms nothing.
func TestDirectoryInUse(t *testing.T) {
	fastitest.Parallel(t)
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	_, err := fastitest.TryStart(t, "--data", dir)
	require.ErrorContains(t, err, "exit status 1")
	require.ErrorContains(t, err, "is in use by another process")
	require.NoError(t, s.Connect(t).Ping(t.Context()))
}

// TestSecondSignal: a second SIGTERM ends the process at once, although a
// statement is running.
func TestSecondSignal(t *testing.T) {
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory")
	c := s.Connect(t)
	_, err := c.Exec(t.Context(), "CREATE TABLE n (i int8 PRIMARY KEY); INSERT INTO n SELECT g FROM generate_series(1, 4000) g")
	require.NoError(t, err)
	state := fmt.Sprint("SELECT state FROM pg_stat_activity WHERE query LIKE 'SELECT count%' AND pid = ", c.PgConn().PID())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = c.Exec(context.Background(), "SELECT count(*) FROM n a, n b, n c WHERE a.i + b.i + c.i = -1")
	}()
	fastitest.AwaitValue(t, s.DSN(), state, "active")
	require.NoError(t, s.Signal(syscall.SIGTERM))
	// The kernel would merge the two signals if the first were still pending.
	require.Eventually(t, func() bool { return strings.Contains(s.Log(), "msg=stopping") }, time.Minute, 10*time.Millisecond)
	require.NoError(t, s.Signal(syscall.SIGTERM))
	err = s.Wait(8 * time.Second) // below the 10 s that a drain may take
	require.Error(t, err)
	require.False(t, strings.Contains(err.Error(), "still running"), "%v", err)
	<-done
}
