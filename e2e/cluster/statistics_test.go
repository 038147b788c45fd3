package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Each node shows and resets the statistics of all nodes.
func TestStatisticsOfAllNodes(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	nodes := connectAll(t, fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "gateway"}))
	nodes[0].run("CREATE TABLE t (id int)")
	for i, n := range nodes {
		n.run("INSERT INTO t VALUES (%d), (9)", i)
	}
	const inserts = "SELECT query, calls, rows FROM pg_stat_statements WHERE query ^@ 'INSERT'"
	for _, n := range nodes {
		n.await("INSERT INTO t VALUES ($1), ($2)|2|4", inserts)
		n.await("4|4", "SELECT n_tup_ins, tup_inserted FROM pg_stat_user_tables, pg_stat_database WHERE datname = 'fasti'")
	}
	// The first node scans the rows for the gateway.
	require.Equal(t, "19", nodes[1].run("SELECT sum(id) FROM t"))
	nodes[1].await("t", "SELECT tup_returned >= 4 FROM pg_stat_database WHERE datname = 'fasti'")
	// Those rows count for the statement on the gateway, but only once in the totals.
	const read = "SELECT tup_returned FROM pg_stat_database WHERE datname = 'fasti'"
	before := nodes[1].run(read)
	require.Equal(t, "19", nodes[0].run("SELECT sum(id) FROM t"))
	require.Regexp(t, `Rows Examined: 4,\s*Peak Memory`, nodes[1].run("EXPLAIN ANALYZE SELECT sum(id) FROM t"))
	nodes[1].await("2|2|8", "SELECT calls, rows, rows_examined FROM pg_stat_statements WHERE query ^@ 'SELECT sum'")
	nodes[1].await("8", "SELECT (%s) - %s", read, before)

	nodes[1].run("SELECT pg_stat_statements_reset()")
	require.Empty(t, nodes[0].run(inserts))
}
