package undo

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestCluster drops tables through a gateway, and brings them back on other nodes after the manager has been
// killed. It then recovers one node's directory with a kept table in it.
func TestCluster(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	cluster := fastitest.StartCluster(t)
	gateway := connect(t, cluster.Add(t, fastitest.NodeSpec{Roles: "gateway"}).DSN())
	createShop(gateway)
	differences, orders := roundtrip.Remember(t, gateway.dsn), gateway.run(digest("shop.orders"))
	gateway.run("DROP SCHEMA shop CASCADE")
	for _, n := range cluster.Nodes {
		c := connect(t, n.DSN())
		c.expect(orders, digest(c.newestKept("orders")))
	}
	manager := cluster.Manager(t)
	cluster.Nodes[manager].Kill()
	cluster.Nodes[manager].Restart(t)
	cluster.Await(t)
	fastitest.AwaitLeaders(t, gateway.dsn, 3)
	gateway = gateway.another()
	undropShop(gateway)
	c := connect(t, cluster.Nodes[(manager+1)%3].DSN())
	require.Empty(t, differences(c.dsn))
	useShop(c)

	events := c.run(digest("shop.events"))
	c.run("SET fasti.keep_dropped = '1ms'", "TRUNCATE shop.queue", "RESET fasti.keep_dropped", "DROP TABLE shop.events")
	fastitest.AwaitValue(t, gateway.dsn, "SELECT string_agg(former_name, ' ') FROM fasti.kept_tables", "events")
	for _, n := range cluster.Nodes {
		n.Kill()
	}
	survivor := cluster.Nodes[0]
	out, err := fastitest.Run(t, "recover", "--yes", "--data", survivor.Dir, "--from", cluster.Nodes[1].Dir, "--from", cluster.Nodes[2].Dir)
	require.NoError(t, err, out)
	checkDirectory(t, survivor.Dir)
	connect(t, fastitest.Start(t, "--data", survivor.Dir).DSN()).expect(events, "SELECT fasti.undrop('shop.events')", digest("shop.events"))
}

// TestKills kills a node while one session drops a table and brings it back, and another lets kept tables
// expire. The rows must be in exactly one place afterwards, and no storage may be left over.
func TestKills(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	c := connect(t, server.DSN())
	c.run("CREATE TABLE t (id serial PRIMARY KEY, s text UNIQUE); INSERT INTO t (s) SELECT g FROM generate_series(1, 500) g; CREATE TABLE scratch (n int)")
	want := c.run(digest("t"))
	for round := range 4 {
		stopped := make(chan error, 2)
		repeat := func(c client, statements ...string) {
			var err error
			for i := 0; err == nil; i++ {
				_, err = c.try(statements[i%len(statements)])
			}
			stopped <- err
		}
		go repeat(c, "DROP TABLE t", "SELECT fasti.undrop('t')")
		go repeat(c.another(), "SET fasti.keep_dropped = '1ms'", "INSERT INTO scratch VALUES (1)", "TRUNCATE scratch", "SELECT pg_sleep(0.05)")
		time.Sleep(time.Duration(1+round) * 550 * time.Millisecond) // the last rounds include a purge
		require.Empty(t, stopped)
		server.Kill()
		require.Error(t, <-stopped)
		require.Error(t, <-stopped)
		checkDirectory(t, dir)
		server = fastitest.Start(t, "--data", dir)
		c = connect(t, server.DSN())
		if c.run("SELECT to_regclass('t') IS NULL") == "t" {
			c.run("SELECT fasti.undrop('t')")
		}
		c.expect(want, digest("t"))
		c.expect("0", "SELECT count(*) FROM fasti.kept_tables WHERE former_name = 't'")
		c.expect("t", fmt.Sprint("SELECT nextval('t_id_seq') > ", 500+round))
	}
}
