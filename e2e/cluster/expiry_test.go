package cluster

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Rows expire for the clients of all nodes, also in plans that run on other nodes. Of producers on
// different nodes one gets an expired key, and a new manager takes over the removal.
func TestExpiry(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes))
	clients := connectAll(t, c)
	clients[0].run("CREATE TABLE seen (id int PRIMARY KEY, u int UNIQUE, at timestamptz) WITH (ttl_column = 'at')")
	const insertExpired = "INSERT INTO seen SELECT i, i, '2001-01-01Z' FROM generate_series(%d, %d) i"
	const stored = "SELECT rows FROM fasti.tables WHERE table_name = 'seen'"

	// The remover cannot take uncommitted rows, so the other nodes have to filter them out.
	// One node leads the table and sends no fragment, so two nodes try.
	var plans strings.Builder
	for i, end := range []string{"ROLLBACK", "COMMIT"} {
		clients[i].run("BEGIN; "+insertExpired+"; INSERT INTO seen VALUES (0, 0, NULL)", 1, 200)
		plans.WriteString(clients[i].run("EXPLAIN ANALYZE SELECT count(*) FROM seen"))
		require.Equal(t, "1", clients[i].run("SELECT count(*) FROM seen"))
		clients[i].run("%s", end)
	}
	require.Contains(t, plans.String(), "Node ")

	won, errs := make([]string, len(clients)), make([]error, len(clients))
	var wg sync.WaitGroup
	for i, producer := range clients {
		wg.Go(func() {
			won[i], errs[i] = producer.try("INSERT INTO seen SELECT i, 101 - i FROM generate_series(1, 100) i ON CONFLICT DO NOTHING RETURNING 'won'")
		})
	}
	wg.Wait()
	for _, err := range errs {
		require.NoError(t, err)
	}
	require.Equal(t, 100, strings.Count(strings.Join(won, ""), "won"))
	clients[1].await("101", stored)

	manager := c.Manager(t)
	c.Nodes[manager].Kill()
	survivor := c.Nodes[(manager+1)%len(c.Nodes)]
	// After an attempt with an unknown outcome, the next one finds the keys expired or free.
	fastitest.AwaitValue(t, survivor.DSN(), `WITH added AS (INSERT INTO seen SELECT i, i, '2001-01-01Z' FROM generate_series(101, 300) i RETURNING id)
		SELECT count(*)::text FROM added`, "200")
	fastitest.AwaitValue(t, survivor.DSN(), strings.Replace(stored, "rows", "rows::text", 1), "101")
	fastitest.AwaitValue(t, survivor.DSN(), "SELECT count(*)::text FROM seen", "101")
}
