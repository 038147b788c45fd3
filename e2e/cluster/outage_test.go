package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Five nodes join zone by zone, so that zone a begins with two of the three voters. Each zone is then
// lost in turn, and the others go on reading and writing in all groups.
func TestFaultLostZone(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	zones := []string{"a", "a", "b", "b", "c"}
	c, byID := &fastitest.Cluster{}, map[int]string{}
	for i, zone := range zones {
		c.Add(t, fastitest.NodeSpec{Zone: zone})
		if byID[i+1] = zone; i == 2 {
			retry(t, func(r require.TestingT) { require.Contains(r, healthz(r, c.Nodes[0]), "zone a has a majority") })
		}
	}
	fastitest.AwaitValue(t, c.DSN(), "SELECT string_agg(zone, '' ORDER BY zone) FROM fasti.nodes WHERE metadata = 'voter'", "aabbc")
	awaitVoters(t, c, "group_id = 0", 5)
	awaitBalanced(t, c.DSN(), byID)
	connectAll(t, c)[0].run(`CREATE TABLE m (at timestamp NOT NULL, zone text) WITH (time_column = 'at');
		INSERT INTO m SELECT '2001-01-01'::timestamp + i * interval '1 day' FROM generate_series(1, 20) i`)
	for _, lost := range []string{"a", "b", "c"} {
		c.Await(t)
		nodes := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *fastitest.ClusterNode) bool { return byID[n.ID] != lost })
		for _, n := range nodes {
			n.Kill()
		}
		fastitest.AwaitValue(t, c.DSN(), "WITH u AS (UPDATE m SET zone = '"+lost+"' RETURNING 1) SELECT count(*)::text FROM u", "20")
		for _, n := range nodes {
			n.Restart(t)
		}
	}
}

// Two of five nodes are killed during two-phase commits across all groups. The tables that those
// commits do not write keep working wherever their group has a majority, and so do the system views.
func TestFaultLostGroups(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	c := fastitest.StartNodes(t, make([]fastitest.NodeSpec, 5)...)
	awaitBalanced(t, c.DSN(), map[int]string{1: "", 2: "", 3: "", 4: "", 5: ""})
	admin := connectAll(t, c)[0]
	const tables = 20
	for i := range tables {
		admin.run("CREATE TABLE quiet%[1]d (id int PRIMARY KEY)", i)
		admin.run("INSERT INTO quiet%d VALUES (1)", i)
	}
	admin.run("CREATE TABLE busy (at timestamp NOT NULL) WITH (time_column = 'at')")
	const insert = "INSERT INTO busy SELECT '2001-01-01'::timestamp + i * interval '1 day' FROM generate_series(%d, 20) i"
	admin.run(insert, 1)
	const healthy = "FROM fasti.shards WHERE table_name LIKE 'quiet%%' AND replicas NOT LIKE '%%node 4%%node 5%%' AND replicas NOT LIKE '%%node 5%%node 4%%'"
	survivors := strings.Fields(admin.run("SELECT string_agg(DISTINCT table_name, ' ') " + healthy))
	require.Less(t, len(survivors), tables)

	var commits atomic.Int64
	var writers sync.WaitGroup
	for first := range 16 { // they begin at different days, and so have different anchors
		conn := c.Nodes[4].Connect(t)
		writers.Go(func() {
			for err := error(nil); err == nil; commits.Add(1) {
				_, err = conn.Exec(t.Context(), fmt.Sprintf(insert, first+1))
			}
		})
	}
	require.Eventually(t, func() bool { return commits.Load() > 40 }, hangAfter, time.Millisecond)
	c.Nodes[3].Kill()
	c.Nodes[4].Kill()
	writers.Wait()

	for _, name := range survivors {
		fastitest.AwaitValue(t, c.Nodes[0].DSN(), "SELECT count(*)::text FROM "+name, "1")
		admin.run("INSERT INTO %s VALUES (2), (3)", name)
		admin.run("DELETE FROM %s WHERE id > 1", name)
	}
	admin.run("TRUNCATE %s", survivors[0])
	require.Equal(t, fmt.Sprint(tables-len(survivors)), admin.run(`SELECT count(DISTINCT table_name) FROM fasti.shards
		WHERE table_name LIKE 'quiet%%' AND rows IS NULL AND leader IS NULL AND replicas LIKE '%%node 4%%'`))
	retry(t, func(r require.TestingT) { require.Contains(r, healthz(r, c.Nodes[0]), "lost their majority") })
	admin.run("INSERT INTO busy SELECT '2002-01-01'::timestamp + i * interval '1 day' FROM generate_series(1, 20) i")
}

// A node that starts from an old copy of its directory exits, and tells the operator what to do.
func TestFaultOldDirectory(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	c := fastitest.StartCluster(t)
	n, old := c.Nodes[2], filepath.Join(t.TempDir(), "old")
	n.Kill()
	require.NoError(t, os.CopyFS(old, os.DirFS(n.Dir)))
	n.Restart(t)
	connectAll(t, c)[2].run("CREATE TABLE later (id int)")
	n.Kill()
	n.Launch(t, "--data", old)
	require.Error(t, n.AwaitReady())
	require.Contains(t, n.Log(), "with an empty one and --replace 3")
}
