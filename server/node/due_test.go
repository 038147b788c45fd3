package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/config"
)

// A consumer leases only when it is notified, on a node whose clock differs from the leader's. It must
// get every message.
func TestDueRowsWithUnequalClocks(t *testing.T) {
	gotest.Slow(t)
	var behind atomic.Int64
	start := func(clock func() time.Time, token string, join ...string) *Node {
		c := config.Default()
		c.Data, c.SQL, c.HTTP, c.RPC, c.Cache = t.TempDir(), "127.0.0.1:0", "", "127.0.0.1:0", 32<<20
		c.Join, c.Token = join, token
		n, err := Start(t.Context(), Options{Config: c, Testing: Testing{Clock: clock}})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, n.Close(context.WithoutCancel(t.Context()))) })
		return n
	}
	first := start(time.Now, "")
	token, err := Token(first.opts.Config.Data)
	require.NoError(t, err)
	second := start(func() time.Time { return time.Now().Add(-time.Duration(behind.Load())) }, token, first.RPC())

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	conn, err := pgx.Connect(ctx, second.DSN())
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	run := func(sql string) int64 {
		tag, err := conn.Exec(ctx, sql)
		require.NoError(t, err, sql)
		return tag.RowsAffected()
	}
	run("CREATE TABLE q (id int PRIMARY KEY, at timestamptz) WITH (due_column = 'at'); LISTEN q_due")
	// The clock jumps just before each message, so the other node does not know of the jump yet.
	for i, offset := range []time.Duration{0, 10 * time.Millisecond, 1500 * time.Millisecond, -2 * time.Second} {
		behind.Store(int64(offset))
		run(fmt.Sprintf("INSERT INTO q VALUES (%d, now() + interval '%d ms')", i, 50+max(offset, 0).Milliseconds()))
		for leased := int64(0); leased == 0; leased = run("DELETE FROM q WHERE at <= now()") {
			_, err := conn.WaitForNotification(ctx)
			require.NoError(t, err, "behind by %v", offset)
		}
	}
}
