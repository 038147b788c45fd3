package cluster

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

const countVoters = "SELECT count(*)::text FROM fasti.nodes WHERE metadata = 'voter'"

func startFive(t *testing.T) *fastitest.Cluster {
	c := fastitest.StartNodes(t, make([]fastitest.NodeSpec, 5)...)
	fastitest.AwaitValue(t, c.DSN(), countVoters, "5")
	awaitVoters(t, c, "group_id = 0", 5)
	awaitBalanced(t, c.DSN(), map[int]string{1: "", 2: "", 3: "", 4: "", 5: ""})
	return c
}

// awaitVoters waits until some groups have so many live voters, and no other replicas.
func awaitVoters(t *testing.T, c *fastitest.Cluster, groups string, voters int) {
	t.Helper()
	fastitest.AwaitValue(t, c.Nodes[4].DSN(), fmt.Sprintf(`SELECT bool_and(leader IS NOT NULL AND live_replicas = %d AND replicas NOT LIKE '%%learner%%'
		AND cardinality(string_to_array(replicas, ';')) = %[1]d)::text FROM fasti.groups WHERE %s`, voters, groups), "true")
}

// Five nodes lose the disks of the first two, while the survivor of one group is behind. A client of a
// healthy group sees no error during the recovery. The tables are repaired, and both machines return.
func TestFaultTwoDisks(t *testing.T) {
	skipUnlessStorm(t)
	c := startFive(t)
	admin := connectAll(t, c)[4]
	admin.run("SELECT fasti.balance_shards(false)")
	const doomed = "replicas LIKE '%%node 1:%%' AND replicas LIKE '%%node 2:%%'"
	victim := admin.run("SELECT min(group_id) FROM fasti.groups WHERE group_id > 0 AND " + doomed)
	healthy := admin.run("SELECT min(group_id) FROM fasti.groups WHERE NOT (" + doomed + ")")
	survivorID, err := strconv.Atoi(admin.run("SELECT substring(replicas FROM 'node ([345])') FROM fasti.groups WHERE group_id = %s", victim))
	require.NoError(t, err)
	survivor, home := c.Nodes[survivorID-1], c.Nodes[2+(survivorID-2)%3]
	admin = connectAll(t, c)[home.ID-1]
	admin.run(`CREATE TABLE person (id int PRIMARY KEY, mail text UNIQUE); INSERT INTO person SELECT i, 'm' || i FROM generate_series(1, 200) i;
		CREATE TABLE note (person int REFERENCES person); INSERT INTO note VALUES (1);
		CREATE TABLE steady (n int); INSERT INTO steady VALUES (0);
		CREATE TABLE m (at timestamp NOT NULL, id int PRIMARY KEY, v int UNIQUE) WITH (time_column = 'at');
		INSERT INTO m SELECT '2001-01-01'::timestamp + i * interval '1 day', i, i FROM generate_series(1, 60) i`)
	for _, table := range []string{"person", "note", "steady"} {
		admin.run("SELECT fasti.move_shards('%s', %s)", table, healthy)
	}
	admin.await("0", "SELECT count(*) FROM fasti.moves")
	admin.run("SELECT fasti.move_shards('person', %s, 0)", victim)
	admin.await("0", "SELECT count(*) FROM fasti.moves")

	survivor.Kill()
	fastitest.AwaitValue(t, home.DSN(), "SELECT count(*)::text FROM person", "200")
	admin.run("INSERT INTO person SELECT i, 'm' || i FROM generate_series(201, 400) i; INSERT INTO note SELECT id FROM person")
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	survivor.Restart(t)
	retry(t, func(r require.TestingT) { require.Regexp(r, "(?s)node 1 is down.*node 2 is down", healthz(r, home)) })
	fastitest.AwaitValue(t, home.DSN(), "SELECT count(*)::text FROM steady", "1")

	writer, stop, written := home.Connect(t), make(chan struct{}), make(chan error)
	go func() {
		for err := error(nil); ; time.Sleep(20 * time.Millisecond) {
			select {
			case <-stop:
				written <- err
				return
			default:
				if err == nil {
					_, err = writer.Exec(t.Context(), "INSERT INTO steady VALUES (1)")
				}
			}
		}
	}()
	require.Contains(t, nodeCommand(t, home, "recover", "--dry-run"), "table public.person\n  all rows: may lack writes")
	out := nodeCommand(t, home, "recover", "--yes", "1", "2")
	t.Log(out)
	require.Contains(t, out, "rebuilding table public.person")
	require.Contains(t, out, "its foreign key note_person_fkey is now NOT VALID")
	require.Contains(t, out, "verifying the indexes of table public.m")
	require.NotContains(t, out, "rebuilding table public.m")
	require.NotContains(t, out, "public.steady")
	awaitVoters(t, c, "true", 3)
	close(stop)
	require.NoError(t, <-written)

	// The lost rows have left no keys behind.
	admin = client{t, home.Connect(t)}
	require.Equal(t, "260", admin.run("SELECT count(*) + (SELECT count(*) FROM m) FROM person WHERE id <= 200"))
	admin.run("INSERT INTO person SELECT i, 'm' || i FROM generate_series(1, 400) i ON CONFLICT (id) DO NOTHING")
	admin.run("ALTER TABLE note VALIDATE CONSTRAINT note_person_fkey")

	c.Nodes[1].Launch(t)
	require.ErrorContains(t, c.Nodes[1].AwaitReady(), "has left the cluster")
	for _, n := range c.Nodes[:2] {
		restartEmpty(t, n, home)
	}
	fastitest.AwaitValue(t, home.DSN(), countVoters, "5")
	retry(t, func(r require.TestingT) { require.Equal(r, "ok", strings.TrimSpace(healthz(r, home))) })
}

// restartEmpty starts a stopped node at its address with an empty disk.
func restartEmpty(t *testing.T, n, other *fastitest.ClusterNode) {
	t.Helper()
	token, err := fastitest.Run(t, "token", "--data", other.Dir)
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(n.Dir))
	n.Restart(t, "--replace-self", "--join", other.RPC, "--token", token)
}

// With five replicas, two nodes lose their disks at once. All data stays available, and the cluster is
// whole again without an operator. Back at three replicas, an operator has a silent node repaired.
func TestFaultFiveReplicas(t *testing.T) {
	skipUnlessStorm(t)
	c := startFive(t)
	admin, home := connectAll(t, c)[4], c.Nodes[4]
	admin.run(`CREATE TABLE m (at timestamp NOT NULL, v int) WITH (time_column = 'at');
		INSERT INTO m SELECT '2001-01-01'::timestamp + i * interval '1 day', 0 FROM generate_series(1, 60) i`)
	admin.run("SELECT fasti.group_replicas(5)")
	admin.requireFailure("55000", "SELECT fasti.decommission_node(1)")
	awaitVoters(t, c, "true", 5)
	c.Nodes[0].Kill()
	c.Nodes[1].Kill()
	const update = "WITH u AS (UPDATE m SET v = v + 1 RETURNING 1) SELECT count(*)::text FROM u"
	fastitest.AwaitValue(t, home.DSN(), update, "60")
	for _, n := range c.Nodes[:2] {
		restartEmpty(t, n, home)
	}
	awaitVoters(t, c, "true", 5)
	fastitest.AwaitValue(t, home.DSN(), "SELECT string_agg(node_id::text, '' ORDER BY node_id) FROM fasti.nodes WHERE metadata = 'voter'", "34567")

	fastitest.AwaitValue(t, home.DSN(), "SELECT fasti.group_replicas(3)::text", "3")
	awaitVoters(t, c, "group_id > 0", 3)
	c.Nodes[2].Kill()
	retry(t, func(r require.TestingT) { require.Contains(r, healthz(r, home), "node 3 is down") })
	nodeCommand(t, home, "repair", "3")
	awaitVoters(t, c, "true", 3)
	c.Nodes[2].Restart(t)
	awaitVoters(t, c, "group_id = 0", 5)
	fastitest.AwaitValue(t, c.Nodes[2].DSN(), update, "60")
}
