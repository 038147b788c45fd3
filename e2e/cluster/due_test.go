package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// TestDueRowsSurviveTheirLeader kills the node whose timer waits for rows. A listener on another node
// must hear of each of them, and of none before its time.
func TestDueRowsSurviveTheirLeader(t *testing.T) {
	const rows = 30
	c := fastitest.StartCluster(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	w := c.Connect(t)
	_, err := w.Exec(ctx, "CREATE TABLE job (id int PRIMARY KEY, at timestamptz, name text) WITH (due_column = 'at', due_by = 'name')")
	require.NoError(t, err)
	_, err = w.Exec(ctx, "INSERT INTO job VALUES (-1, now() + interval '1 day', 'tomorrow')")
	require.NoError(t, err)
	const leaderQuery = "SELECT coalesce(min(leader), 0) FROM fasti.shards WHERE table_name = 'job'"
	leader := 0
	for leader == 0 {
		require.NoError(t, w.QueryRow(ctx, leaderQuery).Scan(&leader))
	}

	// If the leader is also the manager, its death disconnects the listener, which then reconnects.
	listen := func() *pgx.Conn {
		for ; ; time.Sleep(50 * time.Millisecond) {
			require.NoError(t, ctx.Err())
			if l, err := pgx.Connect(ctx, c.Nodes[leader%len(c.Nodes)].DSN()); err == nil {
				t.Cleanup(func() { _ = l.Close(context.Background()) })
				if _, err := l.Exec(ctx, "LISTEN job_due"); err == nil {
					return l
				}
			}
		}
	}
	l := listen()
	start := time.Now().Truncate(time.Millisecond)
	_, err = w.Exec(ctx, "INSERT INTO job SELECT i, $1::timestamptz + i * interval '100 ms', i::text FROM generate_series(0, $2::int - 1) i", start, rows)
	require.NoError(t, err)
	due := map[string]time.Time{}
	for i := range rows {
		due[fmt.Sprint(i)] = start.Add(time.Duration(i) * 100 * time.Millisecond)
	}

	for heard, killed := map[string]bool{}, false; len(heard) < rows; {
		n, err := l.WaitForNotification(ctx)
		if err != nil {
			require.NoError(t, ctx.Err(), "heard only %v", heard)
			l = listen()
			continue
		}
		require.Contains(t, due, n.Payload)
		require.False(t, time.Now().Before(due[n.Payload]), "row %s is early", n.Payload)
		if heard[n.Payload] = true; len(heard) >= 3 && !killed {
			c.Nodes[leader-1].Kill()
			killed = true
		}
	}
}
