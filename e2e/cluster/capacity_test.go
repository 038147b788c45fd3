package cluster

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestWorkStaysWithClients checks that reads and appends run on the node that a client is connected to.
func TestWorkStaysWithClients(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	first := c.Manager(t)
	manager, follower := c.Nodes[first], c.Nodes[(first+1)%3]
	admin := client{t, manager.Connect(t)}
	admin.run("SELECT fasti.balance_shards(false)")
	x := forwarder{client{t, follower.Connect(t)}, admin, manager}
	x.readsFromOwnReplica()
	x.appendsToOwnShard((first+1)%3 + 1)

	// A follower that has served reads does not answer from its old rows while it is alone.
	require.NoError(t, follower.Signal(syscall.SIGSTOP))
	admin.run("UPDATE account SET balance = -1 WHERE id = 1")
	others := []*fastitest.ClusterNode{manager, c.Nodes[(first+2)%3]}
	for _, n := range others {
		require.NoError(t, n.Signal(syscall.SIGSTOP))
	}
	require.NoError(t, follower.Signal(syscall.SIGCONT))
	balance, err := x.try("SELECT balance FROM account WHERE id = 1")
	require.Error(t, err, "it has answered %s", balance)
}

// Queries see each commit at once, although the manager gets neither them nor their scans.
func (x forwarder) readsFromOwnReplica() {
	x.admin.run(`CREATE TABLE owner (id int PRIMARY KEY, name text); INSERT INTO owner VALUES (1, 'a');
		CREATE TABLE account (id int PRIMARY KEY, owner int, balance int); INSERT INTO account SELECT g, 1, 0 FROM generate_series(1, 100) g`)
	balance := 0
	read := func() {
		for _, sql := range []string{
			"SELECT balance FROM account WHERE id = 1",
			"SELECT sum(balance) FROM account JOIN owner o ON o.id = owner",
			"BEGIN; SELECT max(balance) FROM account WHERE id < 5",
			"COMMIT; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT sum(balance) FROM account",
		} {
			balance++
			x.admin.run("UPDATE account SET balance = %d WHERE id = 1", balance)
			results, err := x.PgConn().Exec(x.t.Context(), sql).ReadAll()
			require.NoError(x.t, err)
			require.Equal(x.t, fmt.Sprint(balance), string(results[len(results)-1].Rows[0][0]), sql)
		}
		x.run("COMMIT")
	}
	// On an overloaded machine a follower sometimes keeps its readers waiting, and they then use the leader.
	retry(x.t, func(r require.TestingT) {
		require.Zero(r, x.countForwarded(func() { read(); read() }))
		require.NotContains(r, x.run("EXPLAIN ANALYZE SELECT sum(balance) FROM account"), "ode ")
	})
	x.run("SET fasti.optimizations_off = follower_reads")
	retry(x.t, func(r require.TestingT) { require.NotZero(r, x.countForwarded(read)) })
	x.run("RESET fasti.optimizations_off")
}

// A stream of batches gets a shard on its node, which a slow table and a table with a key do not.
func (x forwarder) appendsToOwnShard(node int) {
	x.admin.run(`CREATE TABLE stream (ts timestamptz NOT NULL, n int, pad text) WITH (time_column = 'ts', slice = '30 days'); CREATE INDEX ON stream (n, ts);
		CREATE TABLE trickle (ts timestamptz NOT NULL, n int) WITH (time_column = 'ts', slice = '30 days');
		CREATE TABLE keyed (ts timestamptz, n int, pad text, PRIMARY KEY (ts, n)) WITH (time_column = 'ts', slice = '30 days')`)
	batches := 0
	for x.admin.run("SELECT count(*) FROM fasti.shards WHERE table_name = 'stream' AND leader = %d", node) == "0" || batches%10 != 0 {
		require.Less(x.t, batches, 200, "the stream gets no shard of its own")
		for _, table := range []string{"stream", "keyed"} {
			x.run("INSERT INTO %s SELECT now(), g, 'x' FROM generate_series(1, 4000) g", table)
		}
		x.run("INSERT INTO trickle VALUES (now(), 1)")
		batches++
		x.run("SELECT pg_sleep(0.05)")
	}
	require.Equal(x.t, "keyed 1, stream 2, trickle 1", x.admin.run(`SELECT string_agg(table_name || ' ' || n, ', ' ORDER BY table_name)
		FROM (SELECT table_name, count(*) n FROM fasti.shards WHERE table_name IN ('stream', 'trickle', 'keyed') GROUP BY 1) s`))
	for _, reader := range []client{x.client, x.admin} {
		require.Equal(x.t, fmt.Sprint(4000*batches, "|", batches), reader.run("SELECT count(*), (SELECT count(*) FROM stream WHERE n = 7) FROM stream"))
	}
	// A later unique index judges the rows of both shards.
	x.admin.run("DELETE FROM stream WHERE n > 1; CREATE UNIQUE INDEX ON stream (ts)")
	for _, which := range []string{"min", "max"} {
		x.requireFailure("23505", fmt.Sprintf("INSERT INTO stream SELECT %s(ts) FROM stream", which))
	}
}
