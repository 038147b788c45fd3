package undo

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestKillsDuringUpkeep drops tables while their shards move or merge, and kills all nodes before that work has
// ended. An open transaction holds it after the switch to the new copy. Each table must come back
// whole, and fasti check must find nothing left over.
func TestKillsDuringUpkeep(t *testing.T) {
	gotest.Slow(t)
	const moves = "SELECT coalesce(string_agg(DISTINCT state, ' ' ORDER BY state), '') FROM fasti.moves"
	fastitest.Parallel(t)
	cluster := fastitest.StartCluster(t)
	c := connect(t, cluster.Nodes[cluster.Manager(t)].DSN())
	c.run("SELECT fasti.balance_shards(false)", "CREATE TABLE other AS SELECT 1 AS n")
	tables, freeGroup := []string{"moved", "moved_kept", "merged"}, map[string]string{}
	for _, name := range tables {
		c.run("CREATE TABLE "+name+" (at timestamp NOT NULL, id int PRIMARY KEY, n int) WITH (time_column = 'at', origin = '2024-02-01', merge_after = 'off')",
			"CREATE INDEX ON "+name+" (n)",
			"INSERT INTO "+name+" SELECT timestamp '2024-02-01' + i * interval '90 s', i, i % 10 FROM generate_series(0, 959) i",
			// Shards that were packed during the old snapshot below would be too recently written to merge.
			"VACUUM "+name, "ALTER TABLE "+name+" SET (merge_after = '1 day')")
		freeGroup[name] = c.run("SELECT max(group_id) FROM fasti.groups WHERE group_id NOT IN (SELECT group_id FROM fasti.shards WHERE table_name = '" + name + "')")
	}
	want := c.run(digest("moved"))

	// The old copy of a shard stays as long as a snapshot from before the switch is open.
	c.another().run("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE other")
	const isMerged = "SELECT count(*) < 20 FROM fasti.shards WHERE table_name = 'merged'"
	c.expect("f", isMerged)
	c.expect("t", "VACUUM merged", isMerged)
	c.run("SELECT fasti.move_shards('moved', "+freeGroup["moved"]+")", "DROP TABLE moved, moved_kept, merged")
	// The balancer moves kept tables too. A user can name one to move_shards only by the OID that ends its name.
	oid := strings.TrimPrefix(c.newestKept("moved_kept"), "pg_kept.moved_kept_")
	c.expect("switched", "SELECT fasti.move_shards("+oid+", "+freeGroup["moved_kept"]+")", moves)

	for _, n := range cluster.Nodes {
		n.Kill()
	}
	for _, n := range cluster.Nodes {
		n.Launch(t)
	}
	for _, n := range cluster.Nodes {
		require.NoError(t, n.AwaitReady())
	}
	cluster.Await(t)
	fastitest.AwaitValue(t, cluster.DSN(), moves, "")
	fastitest.AwaitLeaders(t, cluster.DSN(), 3)

	c = connect(t, cluster.Nodes[0].DSN())
	for _, name := range tables {
		c.expect(want, digest(c.newestKept(name)))
		c.expect(want, "SELECT fasti.undrop('"+name+"')", digest(name))
		c.expect("96", "SELECT count(*) FROM "+name+" WHERE n = 3")
		c.fails("23505", "INSERT INTO "+name+" VALUES ('2024-02-01', 959)")
		// The interrupted work has left no shard closed to writers.
		c.expect("960", "WITH changed AS (UPDATE "+name+" SET n = n + 1 RETURNING 1) SELECT count(*) FROM changed")
	}
	for _, n := range cluster.Nodes {
		n.Kill()
	}
	for _, n := range cluster.Nodes {
		checkDirectory(t, n.Dir)
	}
}

var topics = flag.Int("topics", 0, "how many tables TestDropCost drops")

// TestDropCost prints how long it takes to drop many topics with a message each, with and without keeping them.
func TestDropCost(t *testing.T) {
	gotest.Slow(t)
	if *topics == 0 {
		t.Skip("a measurement; -topics runs it")
	}
	var ratios []float64
	for range 3 {
		erased, kept := timeDrops(t, "0"), timeDrops(t, "1h")
		t.Logf("erased in %v, kept in %v", erased, kept)
		ratios = append(ratios, kept.Seconds()/erased.Seconds())
	}
	slices.Sort(ratios)
	t.Logf("keeping takes %.2f times as long, as the median of %.2f", ratios[1], ratios)
}

// timeDrops creates the topics on a new node, and returns the time for dropping them one by one.
func timeDrops(t *testing.T, keepFor string) time.Duration {
	server := fastitest.Start(t, "--data", t.TempDir())
	defer server.Kill()
	c := connect(t, server.DSN())
	for first := 0; first < *topics; first += 100 {
		var create, fill string
		for i := first; i < min(first+100, *topics); i++ {
			create += fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY, due timestamptz NOT NULL, body text) WITH (due_column = 'due');", i)
			fill += fmt.Sprintf("INSERT INTO t%d VALUES (1, now() + interval '1 day', 'message');", i)
		}
		c.run(create, fill)
	}
	c.run("SET fasti.keep_dropped = '" + keepFor + "'")
	began := time.Now()
	for i := range *topics {
		c.run(fmt.Sprint("DROP TABLE t", i))
	}
	return time.Since(began)
}
