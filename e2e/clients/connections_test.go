package clients

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestConnectionBurst opens many sockets before any of them logs in, as a pool does at its start.
// Every one must be served.
func TestConnectionBurst(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	config, err := pgconn.ParseConfig(s.DSN())
	require.NoError(t, err)
	sockets := make(chan net.Conn, 600)
	for range cap(sockets) {
		c, err := config.DialFunc(t.Context(), "tcp", s.SQL)
		require.NoError(t, err)
		t.Cleanup(func() { _ = c.Close() })
		sockets <- c
	}
	config.DialFunc = func(context.Context, string, string) (net.Conn, error) { return <-sockets, nil }
	for i := range cap(sockets) {
		_, err := pgconn.ConnectConfig(t.Context(), config)
		require.NoError(t, err, "connection %d", i)
	}
}

// TestFewFileDescriptors connects more clients at once than the server has file descriptors.
// Each is either served or told that there are too many, and the server keeps descriptors for
// its own files.
func TestFewFileDescriptors(t *testing.T) {
	gotest.Slow(t)
	const descriptors = 256
	bin, err := fastitest.Binary()
	require.NoError(t, err)
	wrapper := filepath.Join(t.TempDir(), "fasti")
	script := fmt.Sprintf("#!/bin/sh\nulimit -n %d\nexec '%s' \"$@\"\n", descriptors, bin)
	require.NoError(t, os.WriteFile(wrapper, []byte(script), 0o700))
	t.Setenv("FASTI_BINARY", wrapper)
	s := fastitest.Start(t, "--data", t.TempDir())
	admin := s.Connect(t)
	var shown string
	require.NoError(t, admin.QueryRow(t.Context(), "SHOW max_connections").Scan(&shown))
	maxConnections, err := strconv.Atoi(shown)
	require.NoError(t, err)
	require.Less(t, maxConnections, descriptors/2)

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var served atomic.Int64
	var clients errgroup.Group
	for range descriptors + 50 {
		clients.Go(func() error {
			c, err := pgconn.Connect(ctx, s.DSN())
			var refusal *pgconn.PgError
			if errors.As(err, &refusal) && refusal.Code == "53300" {
				return nil
			}
			if err == nil {
				served.Add(1)
				t.Cleanup(func() { _ = c.Conn().Close() })
			}
			return err
		})
	}
	require.NoError(t, clients.Wait())
	require.EqualValues(t, maxConnections-1, served.Load())
	_, err = admin.Exec(ctx, "CREATE TABLE t AS SELECT generate_series(1, 1000) AS n")
	require.NoError(t, err)
	s.Stop(t) // which flushes the stores
}

// TestManyStatements sends one query string with 250,000 statements. The server must not hold the
// syntax trees of all at once, and must still run none if the last one has a syntax error.
func TestManyStatements(t *testing.T) {
	gotest.Slow(t)
	const statements = 250_000
	s := fastitest.Start(t, "--in-memory")
	c := s.Connect(t).PgConn()
	before := s.MaxRSS(t)
	count := func(text string) (n int, err error) {
		results := c.Exec(t.Context(), text)
		for ; results.NextResult(); n++ {
			_, _ = results.ResultReader().Close() // Close below returns the error too
		}
		return n, results.Close()
	}
	n, err := count(strings.Repeat("select 1;", statements))
	require.NoError(t, err)
	require.Equal(t, statements, n)
	require.Less(t, s.MaxRSS(t)-before, int64(300<<20))
	n, err = count(strings.Repeat("select 1;", 5000) + "selec")
	require.ErrorContains(t, err, "syntax error")
	require.Zero(t, n)
}

// TestShutdownDuringWrites sends SIGTERM while clients insert rows. A client that is told FATAL
// 57P01 (admin_shutdown) retries its write, so that write must not have been committed.
func TestShutdownDuringWrites(t *testing.T) {
	gotest.Slow(t)
	const clients = 20
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	_, err := s.Connect(t).Exec(t.Context(), "CREATE TABLE t (id int PRIMARY KEY)")
	require.NoError(t, err)
	var lastID, acknowledged atomic.Int64
	var writers sync.WaitGroup
	for range clients {
		c := s.Connect(t)
		writers.Go(func() {
			for {
				if _, err := c.Exec(t.Context(), "INSERT INTO t VALUES ($1)", lastID.Add(1)); err != nil {
					return // the shutdown ends every writer with an error
				}
				acknowledged.Add(1)
			}
		})
	}
	require.Eventually(t, func() bool { return acknowledged.Load() > 10*clients }, time.Minute, time.Millisecond)
	s.Stop(t)
	writers.Wait()

	var stored int64
	require.NoError(t, fastitest.Start(t, "--data", dir).Connect(t).QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(&stored))
	require.Equal(t, acknowledged.Load(), stored)
}
