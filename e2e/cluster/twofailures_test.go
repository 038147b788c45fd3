package cluster

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const countVoters = "SELECT count(*)::text FROM fasti.nodes WHERE metadata = 'voter'"

func startFive(t *testing.T) *fastitest.Cluster {
	c := fastitest.StartNodes(t, make([]fastitest.NodeSpec, 5)...)
	awaitBalanced(t, c.DSN(), map[int]string{1: "", 2: "", 3: "", 4: "", 5: ""})
	return c
}

// awaitVoters waits until some groups have so many live voters, and no other replicas.
func awaitVoters(t *testing.T, c *fastitest.Cluster, groups string, voters int) {
	t.Helper()
	fastitest.AwaitValue(t, c.DSN(), fmt.Sprintf(`SELECT bool_and(leader IS NOT NULL AND live_replicas = %d AND replicas NOT LIKE '%%learner%%'
		AND cardinality(string_to_array(replicas, ';')) = %[1]d)::text FROM fasti.groups WHERE %s`, voters, groups), "true")
}

// Five nodes lose two disks, while the survivor of one group is behind. A client of a healthy group sees
// no error during the recovery. The tables are repaired, and both machines return.
func TestFaultTwoDisks(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	c := startFive(t)
	admin := connectAll(t, c)[4]
	admin.run("SELECT fasti.balance_shards(false)")
	const victim = "1"
	var members []*fastitest.ClusterNode
	var home *fastitest.ClusterNode
	for _, n := range c.Nodes {
		if admin.run("SELECT replicas ~ 'node %d:' FROM fasti.groups WHERE group_id = %s", n.ID, victim) == "t" {
			members = append(members, n)
		} else {
			home = n
		}
	}
	lost, survivor := members[:2], members[2]
	first, second := fmt.Sprint(lost[0].ID), fmt.Sprint(lost[1].ID)
	admin = connectAll(t, c)[home.ID-1]
	others := strings.Split(admin.run("SELECT group_id FROM fasti.groups WHERE replicas !~ 'node %s:' OR replicas !~ 'node %s:'", first, second), ",")
	healthy := others[0]
	admin.run(`CREATE TABLE person (id int PRIMARY KEY, mail text UNIQUE); INSERT INTO person SELECT i, 'm' || i FROM generate_series(1, 200) i;
		CREATE TABLE note (person int REFERENCES person); INSERT INTO note VALUES (1);
		CREATE TABLE split (LIKE person INCLUDING ALL); INSERT INTO split TABLE person;
		CREATE TABLE unwanted (LIKE person INCLUDING ALL); INSERT INTO unwanted TABLE person;
		CREATE TABLE steady (n serial UNIQUE); INSERT INTO steady VALUES (0);
		CREATE TABLE m (at timestamp NOT NULL, id int PRIMARY KEY, v int UNIQUE) WITH (time_column = 'at');
		INSERT INTO m SELECT '2001-01-01'::timestamp + i * interval '1 day', i, i FROM generate_series(1, 60) i`)
	for _, table := range []string{"person", "note", "steady", "split", "unwanted"} {
		admin.run("SELECT fasti.move_shards('%s', %s)", table, healthy)
	}
	admin.await("0", "SELECT count(*) FROM fasti.moves")
	admin.run("SELECT fasti.move_shards('person', %s, 0), fasti.move_shards('unwanted', %[1]s, 0), fasti.move_shards('split', %s, 0)", victim, others[1])
	admin.await("0", "SELECT count(*) FROM fasti.moves")
	createClosedDatabase(t, home, victim)

	survivor.Kill()
	fastitest.AwaitValue(t, home.DSN(), "SELECT count(*)::text FROM person", "200")
	admin.run("INSERT INTO person SELECT i, 'm' || i FROM generate_series(201, 400) i; INSERT INTO note SELECT id FROM person")
	lost[0].Kill()
	lost[1].Kill()
	survivor.Restart(t)
	retry(t, func(r require.TestingT) {
		require.Regexp(r, "(?s)node "+first+" is down.*node "+second+" is down", healthz(r, home))
	})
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
					_, err = writer.Exec(t.Context(), "INSERT INTO steady DEFAULT VALUES")
				}
			}
		}
	}()
	require.Contains(t, nodeCommand(t, home, "recover", "--dry-run"), "table public.person\n  all rows: may lack writes")
	admin = client{t, home.Connect(t)}
	admin.requireFailure("42704", "SELECT fasti.recover_groups('{"+first+",9}')")
	require.Equal(t, "0", admin.run("SELECT count(*) FROM fasti.nodes WHERE state = 'dead'"))
	require.Contains(t, nodeCommand(t, home, "recover", "--dry-run", first), "Group "+victim+" is left as it is")

	// An open transaction holds up person, and the tables with later names. Its row belongs to the healthy group.
	early := client{t, home.Connect(t)}
	early.run("BEGIN; INSERT INTO person VALUES (1001, 'early')")
	var out string
	recovered := make(chan error, 1)
	go func() {
		var err error
		out, err = fastitest.Run(t, "node", "recover", "--yes", first, second, "--dsn", home.DSN())
		recovered <- err
	}()
	admin.await("t", "SELECT count(*) > 0 FROM pg_locks WHERE relation = 'person'::regclass AND mode = 'ExclusiveLock'")
	admin.requireFailure("57P03", "INSERT INTO unwanted VALUES (1002, 'late')")
	admin.run("DROP TABLE unwanted; INSERT INTO split VALUES (1002, 'late')")
	early.requireFailure("40001", "COMMIT")
	err := <-recovered
	require.NoError(t, err, out)
	require.Contains(t, out, "verifying the indexes of table public.split")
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

	lost[1].Launch(t)
	require.ErrorContains(t, lost[1].AwaitReady(), "has left the cluster")
	for _, n := range lost {
		restartEmpty(t, n, home)
	}
	fastitest.AwaitValue(t, home.DSN(), countVoters, "5")
	retry(t, func(r require.TestingT) { require.Equal(r, "ok", strings.TrimSpace(healthz(r, home))) })
}

// createClosedDatabase creates a database with a foreign key in a group. No ordinary session could validate it.
func createClosedDatabase(t *testing.T, n *fastitest.ClusterNode, group string) {
	t.Helper()
	admin := client{t, n.Connect(t)}
	admin.run("CREATE DATABASE closed")
	conn, err := pgx.Connect(t.Context(), n.DSN()+"&dbname=closed")
	require.NoError(t, err)
	inside := client{t, conn}
	inside.run("CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree); INSERT INTO tree VALUES (1, 1)")
	inside.run("SELECT fasti.move_shards('tree', %s)", group)
	inside.await("0", "SELECT count(*) FROM fasti.moves")
	require.NoError(t, conn.Close(t.Context()))
	admin.run("ALTER DATABASE closed SET max_query_memory = '64kB'; ALTER DATABASE closed ALLOW_CONNECTIONS false")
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
	gotest.Slow(t)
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
