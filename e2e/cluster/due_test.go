package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestDueRowsSurviveTheirLeader kills the node whose timer waits for rows. A listener on another node
// must hear of each of them, and of none before its time. Its connection outlives the manager.
func TestDueRowsSurviveTheirLeader(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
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

	manager := c.Manager(t) + 1
	l := c.Nodes[slices.IndexFunc(c.Nodes, func(n *fastitest.ClusterNode) bool { return n.ID != leader && n.ID != manager })].Connect(t)
	_, err = l.Exec(ctx, "LISTEN job_due")
	require.NoError(t, err)
	if manager != leader { // otherwise the kill changes the manager
		nodeCommand(t, c.Nodes[0], "drain", fmt.Sprint(manager))
	}
	start := time.Now().Truncate(time.Millisecond)
	_, err = w.Exec(ctx, "INSERT INTO job SELECT i, $1::timestamptz + i * interval '100 ms', i::text FROM generate_series(0, $2::int - 1) i", start, rows)
	require.NoError(t, err)
	due := map[string]time.Time{}
	for i := range rows {
		due[fmt.Sprint(i)] = start.Add(time.Duration(i) * 100 * time.Millisecond)
	}

	for heard, killed := map[string]bool{}, false; len(heard) < rows; {
		n, err := l.WaitForNotification(ctx)
		require.NoError(t, err, "heard only %v", heard)
		require.Contains(t, due, n.Payload)
		require.False(t, time.Now().Before(due[n.Payload]), "row %s is early", n.Payload)
		if heard[n.Payload] = true; len(heard) >= 3 && !killed {
			c.Nodes[leader-1].Kill()
			killed = true
		}
	}
}
