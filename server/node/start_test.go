package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/server/config"
)

// A node starts with an overdue job, which must run in a complete coordinator. If the scheduler starts
// too early, the node panics now and then, and the race detector always complains.
func TestStartWithOverdueJob(t *testing.T) {
	c := config.Default()
	c.Data, c.SQL, c.HTTP, c.RPC, c.Cache = t.TempDir(), "127.0.0.1:0", "", "", 32<<20
	var days atomic.Int64
	clock := func() time.Time { return time.Now().AddDate(0, 0, int(days.Load())) }
	for round := range 3 {
		days.Add(2)
		n, err := Start(t.Context(), Options{Config: c, Testing: Testing{Clock: clock}})
		require.NoError(t, err)
		conn, err := pgx.Connect(t.Context(), n.DSN())
		require.NoError(t, err)
		if round == 0 {
			_, err = conn.Exec(t.Context(), `CREATE TABLE runs (round int PRIMARY KEY);
				CREATE PROCEDURE note(id int, config jsonb) LANGUAGE sql AS 'INSERT INTO runs SELECT count(*) FROM runs';
				SELECT add_job('note', '1 day', initial_start => now())`)
			require.NoError(t, err)
		}
		require.Eventually(t, func() bool {
			var runs int
			return conn.QueryRow(t.Context(), "SELECT count(*) FROM runs").Scan(&runs) == nil && runs > round
		}, time.Minute, pollEvery, "round %d", round)
		require.NoError(t, errors.Join(conn.Close(t.Context()), n.Close(t.Context())))
	}
}

// A step of the start is repeated while the metadata store is slow, until the node is told to stop.
// Any other failure ends the start.
func TestAwaitMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{log: slog.New(slog.DiscardHandler)}
		results := []error{fmt.Errorf("open: %w", etcd.ErrUnavailable), context.DeadlineExceeded, nil, etcd.ErrClosed}
		step := func(context.Context) (err error) {
			err, results = results[0], results[1:]
			return err
		}
		require.NoError(t, n.awaitMetadata(t.Context(), step))
		require.ErrorIs(t, n.awaitMetadata(t.Context(), step), etcd.ErrClosed)

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Hour, cancel)
		require.ErrorIs(t, n.awaitMetadata(ctx, func(context.Context) error { return etcd.ErrUnavailable }), context.Canceled)
	})
}
