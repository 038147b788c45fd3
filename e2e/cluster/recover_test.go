package cluster

import (
	"bufio"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
)

// runRecover runs fasti recover, and requires it to succeed.
func runRecover(t *testing.T, dir string, args ...string) string {
	t.Helper()
	out, err := fastitest.Run(t, append([]string{"recover", "--data", dir}, args...)...)
	require.NoError(t, err, out)
	return out
}

// requireRefusal runs fasti recover --yes, and requires it to fail with a message.
func requireRefusal(t *testing.T, message, dir string, args ...string) {
	t.Helper()
	out, err := fastitest.Run(t, append([]string{"recover", "--yes", "--data", dir}, args...)...)
	require.Error(t, err, out)
	require.Contains(t, out, message)
}

func recoverCommand(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	bin, err := fastitest.Binary()
	require.NoError(t, err)
	return exec.CommandContext(t.Context(), bin, append([]string{"recover"}, args...)...)
}

// fingerprint sums up the names, sizes and modification times of the files in a directory.
func fingerprint(t *testing.T, dir string) string {
	t.Helper()
	sum := sha256.New()
	require.NoError(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			_, err = fmt.Fprintln(sum, path, info.Size(), info.ModTime().UnixNano())
		}
		return err
	}))
	return fmt.Sprintf("%x", sum.Sum(nil))
}

func requireUndamaged(t *testing.T, dir string) {
	t.Helper()
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
	require.Contains(t, out, "indexes", "the tables were verified")
}

// startRecovered starts a recovered directory at new addresses.
func startRecovered(t *testing.T, dir string) client {
	t.Helper()
	return client{t, fastitest.Start(t, "--data", dir, "--cache", "64MiB").Connect(t)}
}

// transferUntilKilled commits transfers between groups on several connections, and kills the nodes
// in the middle of that. It returns the IDs of the acknowledged transfers.
func transferUntilKilled(t *testing.T, nodes ...*fastitest.ClusterNode) (acknowledged []string) {
	var mu sync.Mutex
	var count atomic.Int32
	var killed atomic.Bool
	var clients sync.WaitGroup
	for i := range 6 {
		c := client{t, nodes[i%len(nodes)].Connect(t)}
		clients.Go(func() {
			for !killed.Load() && t.Context().Err() == nil {
				// Each connection has accounts of its own, so that there are no deadlocks.
				id, err := c.try(`UPDATE accounts SET balance = balance - 7 WHERE id = %d; UPDATE accounts SET balance = balance + 7 WHERE id = %d;
					INSERT INTO transfers DEFAULT VALUES RETURNING id`, 10*i+rand.N(10), 10*i+rand.N(10))
				if err == nil {
					mu.Lock()
					acknowledged = append(acknowledged, id)
					mu.Unlock()
					count.Add(1)
				}
			}
		})
	}
	require.Eventually(t, func() bool { return count.Load() >= 100 }, time.Minute, time.Millisecond)
	for _, n := range nodes {
		require.NoError(t, n.Signal(syscall.SIGKILL))
	}
	killed.Store(true)
	clients.Wait()
	for _, n := range nodes {
		n.Kill()
	}
	return acknowledged
}

// killRecoverAt kills fasti recover when it prints a line of progress.
func killRecoverAt(t *testing.T, dir, progress string) {
	t.Helper()
	cmd := recoverCommand(t, "--data", dir, "--yes")
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	found := false
	for lines := bufio.NewScanner(out); !found && lines.Scan(); {
		found = strings.HasPrefix(lines.Text(), progress)
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	require.True(t, found, "never printed: %s", progress)
}

// One node of three survives a crash under load. It was needed for every majority, so it has all
// acknowledged writes, although it does not know that the last ones are committed.
func TestRecoverOneOfThree(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	survivor, oldCluster := c.Nodes[2], c.Nodes[2].ClusterID
	requireRefusal(t, "is in use by another process", survivor.Dir)
	c.Nodes[0].Stop(t)
	db := client{t, survivor.Connect(t)}
	db.run(`CREATE TABLE accounts (id int PRIMARY KEY, balance int) WITH (partitions = 8, partition_by = 'id');
		INSERT INTO accounts SELECT g, 100 FROM generate_series(0, 59) g;
		CREATE TABLE transfers (id bigserial PRIMARY KEY); CREATE ROLE auditor`)
	lastTxid := db.run("SELECT txid_current()")
	acknowledged := transferUntilKilled(t, c.Nodes[1], survivor)

	before := fingerprint(t, survivor.Dir)
	report := runRecover(t, survivor.Dir, "--dry-run")
	require.Contains(t, report, "table public.accounts\n  all rows: may lack writes")
	require.Contains(t, report, "node 1 ("+c.Nodes[0].Advertised+") is missing")
	for answer, message := range map[string]string{"no\n": "was not confirmed", "": "pass --yes"} {
		cmd := recoverCommand(t, "--data", survivor.Dir)
		cmd.Stdin = strings.NewReader(answer)
		out, err := cmd.CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), message)
	}
	require.Equal(t, before, fingerprint(t, survivor.Dir))

	killRecoverAt(t, survivor.Dir, "applying the logs")
	killRecoverAt(t, survivor.Dir, "verifying the indexes")
	cmd := recoverCommand(t, "--data", survivor.Dir)
	cmd.Stdin = strings.NewReader("yes\n")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	require.Contains(t, runRecover(t, survivor.Dir, "--yes"), "There is nothing to recover")

	survivor.Restart(t) // with its old flags and addresses
	require.NotEqual(t, oldCluster, survivor.ClusterID)
	db = client{t, survivor.Connect(t)}
	require.Equal(t, "6000", db.run("SELECT sum(balance) FROM accounts"))
	require.Equal(t, fmt.Sprint(len(acknowledged)), db.run("SELECT count(*) FROM transfers WHERE id IN (%s)", strings.Join(acknowledged, ",")))
	require.Equal(t, "t|t", db.run("SELECT txid_current() > %s, nextval('transfers_id_seq') > max(id) FROM transfers", lastTxid))
	db.run("UPDATE accounts SET balance = balance + 1; GRANT SELECT ON accounts TO auditor")

	// The other two would be a majority of the old cluster.
	for _, old := range c.Nodes[:2] {
		old.Launch(t)
	}
	for _, old := range c.Nodes[:2] {
		require.ErrorAs(t, old.Wait(time.Minute), new(*exec.ExitError))
		require.Contains(t, old.Log(), "fasti recover has turned the node at "+survivor.Advertised+" into a new cluster")
	}
	_, err = fastitest.TryStart(t, "--data", t.TempDir(), "--join", survivor.Advertised, "--token", c.Token)
	require.ErrorContains(t, err, "the token (--token or --token-file) is not the one")

	// New nodes get replicas of everything, so the recovered node may be lost in turn.
	grown := &fastitest.Cluster{Nodes: []*fastitest.ClusterNode{survivor}}
	grown.Token, err = fastitest.Run(t, "token", "--data", survivor.Dir)
	require.NoError(t, err)
	grown.Add(t, fastitest.NodeSpec{})
	last := grown.Add(t, fastitest.NodeSpec{})
	grown.Await(t)
	require.Equal(t, "4,5,6", db.run("SELECT node_id FROM fasti.nodes ORDER BY 1"))
	survivor.Stop(t)
	fastitest.AwaitValue(t, last.DSN(), "SELECT sum(balance) FROM accounts", "6060")
	// Their copies of the metadata have the same revisions, which every change of the schema compares.
	retry(t, func(c require.TestingT) {
		rows, err := client{t, last.Connect(t)}.try("CREATE TABLE IF NOT EXISTS later AS SELECT 7; TABLE later")
		require.NoError(c, err)
		require.Equal(c, "7", rows)
	})
}

// The second node of two has no vote anywhere, but a copy of everything.
func TestRecoverLearner(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "gateway"})
	first, second, gateway := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	db := client{t, first.Connect(t)}
	const copied = "SELECT bool_and(replicas LIKE '%node 2: insync (learner)%') FROM fasti.groups"
	fastitest.AwaitValue(t, first.DSN(), copied, "t")
	awaitLog(t, second.Server, "this node stores the metadata")
	db.run(`CREATE TABLE m (ts timestamptz NOT NULL, v int) WITH (origin = '2024-01-01');
		INSERT INTO m SELECT '2024-05-01Z'::timestamptz + g * interval '1 hour', g FROM generate_series(1, 100) g`)
	require.Equal(t, "100", client{t, second.Connect(t)}.run("SELECT count(*) FROM m"))
	// A learner of the metadata store may be behind, and no query shows that, because its node reads
	// from the voter. So wait until its log has a change that was made after the rows.
	const marker = "the learner has caught up"
	retry(t, func(c require.TestingT) {
		db.run("COMMENT ON TABLE m IS '%s at %d'", marker, time.Now().UnixNano())
		logs, err := filepath.Glob(filepath.Join(second.Dir, "etcd", "member", "wal", "*.wal"))
		require.NoError(c, err)
		require.True(c, slices.ContainsFunc(logs, func(path string) bool { return strings.Contains(readFile(t, path), marker) }), logs)
	})
	fastitest.AwaitValue(t, first.DSN(), copied, "t")
	for _, n := range c.Nodes {
		n.Kill()
	}

	requireRefusal(t, "no directory has a usable copy of the metadata", gateway.Dir)
	requireRefusal(t, "is not a Fasti data directory", t.TempDir())
	requireRefusal(t, "is the directory of --data", second.Dir, "--from", second.Dir)
	stranger := t.TempDir()
	fastitest.Start(t, "--data", stranger, "--cache", "16MiB").Stop(t)
	requireRefusal(t, "belong to different clusters", second.Dir, "--from", stranger)

	require.Contains(t, runRecover(t, second.Dir, "--yes"),
		"table public.m\n  ts from 2024-05-01T01:00:00Z to 2024-05-05T04:15:00Z: may lack writes")
	db = startRecovered(t, second.Dir)
	require.Equal(t, "5051", db.run("INSERT INTO m VALUES ('2024-05-01 01:00Z', 1); SELECT sum(v) FROM m"))

	// The first node was the only voter, so nothing is in doubt with it.
	require.Contains(t, runRecover(t, first.Dir, "--dry-run"), "The directories have every acknowledged write.")
}

// No node of five has all groups. Node 2 stops early, so its metadata and replicas are old.
func TestRecoverFromSeveral(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	both, dataOnly := fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "data"}
	c := fastitest.StartNodes(t, both, both, both, dataOnly, dataOnly)
	awaitBalanced(t, c.DSN(), map[int]string{1: "", 2: "", 3: "", 4: "", 5: ""})
	db := client{t, c.Nodes[0].Connect(t)}
	db.run(`CREATE TABLE events (ts timestamptz NOT NULL, id serial PRIMARY KEY, tag text, v int) WITH (time_column = 'ts');
		CREATE UNIQUE INDEX ON events (lower(tag)); CREATE INDEX ON events (v)`)
	const insert = "INSERT INTO events (ts, tag, v) SELECT '2024-01-01Z'::timestamptz + g * interval '1 day', 'T' || g, g FROM generate_series(%d, %d) g"
	// The table stays below 128 shards, from which on neighbouring days would share a group.
	db.run(insert, 1, 40)
	db.run("CREATE TABLE notes (event int REFERENCES events) WITH (partitions = 16, partition_by = 'event'); INSERT INTO notes SELECT id FROM events")
	db.run(`CREATE MATERIALIZED VIEW weekly WITH (timescaledb.continuous) AS
		SELECT time_bucket('7 days', ts) AS week, sum(v) AS total FROM events GROUP BY 1`)
	db.run("CALL refresh_continuous_aggregate('weekly', NULL, NULL)")
	db.run(`CREATE TYPE mood AS ENUM ('sad', 'glad');
		CREATE TABLE keyed (k int PRIMARY KEY, m mood, s text) WITH (partitions = 16, partition_by = 'k');
		CREATE TYPE size AS ENUM ('small'); CREATE TYPE parcel AS (n int, sizes size[]);
		CREATE TABLE nested (k int PRIMARY KEY, parcels parcel[]) WITH (partitions = 16, partition_by = 'k');
		INSERT INTO nested SELECT generate_series(1, 100);
		CREATE TABLE packed (k int, m mood, s text) WITH (partitions = 16, partition_by = 'k');
		INSERT INTO keyed SELECT generate_series(1, 100); INSERT INTO packed TABLE keyed`)
	require.Equal(t, "40", client{t, c.Nodes[1].Connect(t)}.run("SELECT count(*) FROM events"))
	c.Nodes[1].Stop(t)

	// The rows move to other groups, so an old and a new replica have them both.
	retry(t, func(c require.TestingT) {
		_, err := db.try("UPDATE events SET ts = ts + interval '100 days' WHERE ts < '2024-04-01'")
		require.NoError(c, err)
	})
	db.run("SELECT setval('events_id_seq', 5000000)")
	db.run("ALTER TYPE mood ADD VALUE 'unused'; ALTER TYPE mood ADD VALUE 'calm'; ALTER TABLE keyed ADD a float8, ADD b text; ALTER TABLE packed ADD a date, ADD b numeric")
	db.run("INSERT INTO keyed SELECT g, 'calm', 's', 1, 'b' FROM generate_series(101, 5000) g")
	db.run("INSERT INTO packed SELECT g, 'calm', 's', '2024-01-01', g FROM generate_series(101, 50000) g")
	db.run("ALTER TYPE size ADD VALUE 'large'")
	db.run("INSERT INTO nested SELECT generate_series(101, 500), ARRAY[(1, '{small,large}')::parcel]")
	db.run(insert, 301, 330)
	db.run("CREATE TABLE late (k int PRIMARY KEY) WITH (partitions = 16, partition_by = 'k')")
	db.run("INSERT INTO late SELECT generate_series(1, 200)")
	const everything = "SELECT count(*), sum(v), sum(id), max(ts), (SELECT sum(total) FROM weekly), (SELECT sum(k) FROM late) FROM events"
	want := db.run(everything)
	for _, n := range c.Nodes {
		n.Kill()
	}

	t.Run("all addresses have changed", func(t *testing.T) {
		before := fingerprint(t, c.Nodes[3].Dir)
		out := runRecover(t, c.Nodes[0].Dir, "--yes", "--from", c.Nodes[1].Dir, "--from", c.Nodes[2].Dir, "--from", c.Nodes[3].Dir, "--from", c.Nodes[4].Dir)
		require.Contains(t, out, "The directories have every acknowledged write.")
		require.Equal(t, before, fingerprint(t, c.Nodes[3].Dir))
		requireUndamaged(t, c.Nodes[0].Dir)
		require.Equal(t, want, startRecovered(t, c.Nodes[0].Dir).run(everything))
	})

	t.Run("old metadata and newer rows", func(t *testing.T) {
		// Nodes 4 and 5 store no metadata, and the groups on node 2 alone are old.
		out := runRecover(t, c.Nodes[4].Dir, "--yes", "--from", c.Nodes[1].Dir)
		require.Contains(t, out, "The metadata is OLDER than the rows.")
		require.Contains(t, out, "rows are DISCARDED")
		require.Contains(t, out, "rebuilding table public.events")
		require.Contains(t, out, "were moved to table public.events_duplicates1")
		db := requireConsistent(t, c.Nodes[4].Dir)
		require.Equal(t, "t", db.run("SELECT bool_and(id IN (SELECT id FROM events)) FROM events_duplicates1"))
		require.Equal(t, "t", db.run("SELECT count(*) > 0 FROM events WHERE v > 300"), "shards that the metadata did not know")
		require.Equal(t, "0", db.run("CREATE TABLE late (k int PRIMARY KEY); SELECT count(*) FROM late"))

		// A later column or label takes over no values of a lost one.
		db.run("ALTER TYPE mood ADD VALUE 'angry'; ALTER TYPE size ADD VALUE 'huge'")
		require.Equal(t, "{small,lost_label_2}", db.run("SELECT DISTINCT parcels[1].sizes FROM nested WHERE k > 100"))
		for _, table := range []string{"keyed", "packed"} {
			require.Contains(t, out, "rows of table public."+table+" have 2 more columns")
			db.run("ALTER TABLE %s ADD c float8, ADD d text; UPDATE %[1]s SET s = s || 't'", table)
			require.Equal(t, "0|lost_label_4|st", db.run("SELECT count(c) + count(d), m, s FROM %s WHERE k > 100 GROUP BY m, s", table))
		}
	})

	t.Run("groups without a replica", func(t *testing.T) {
		out := runRecover(t, c.Nodes[2].Dir, "--yes")
		require.Regexp(t, `table public.events\n(  .*\n)*  ts from \S+ to \S+: NO REPLICA, the rows are lost`, out)
		require.Contains(t, out, "its foreign key notes_event_fkey is now NOT VALID")
		db := requireConsistent(t, c.Nodes[2].Dir)
		require.Equal(t, "f", db.run("SELECT convalidated FROM pg_constraint WHERE conname = 'notes_event_fkey'"))
	})
}

// The recovery takes one node of a cluster of any level, and leaves it at a level that this release supports.
func TestRecoverOldCluster(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	for _, fixture := range []string{level6, level8, release13} {
		dir := filepath.Join(unpack(t, fixture, "cluster.tar.gz"), "node1")
		runRecover(t, dir, "--yes")
		salvage, err := etcdserver.ReadSalvage(t.Context(), filepath.Join(dir, "etcd"))
		require.NoError(t, err)
		view, err := cluster.SalvagedView(salvage)
		require.NoError(t, err)
		require.EqualValues(t, cluster.MinLevel, view.Level())
		requireOldAnswers(t, fixture, fastitest.Start(t, "--data", dir))
	}
}

// requireConsistent starts a directory that has lost some of the rows of events. It checks that all
// derived data follows the remaining rows, and that the table takes the lost rows again.
func requireConsistent(t *testing.T, dir string) client {
	t.Helper()
	requireUndamaged(t, dir)
	db := startRecovered(t, dir)
	require.Equal(t, "t|t|t", db.run(`SELECT count(*) = count(DISTINCT id), count(*) = count(DISTINCT tag), sum(v) = (SELECT sum(total) FROM weekly) FROM events`))
	require.Equal(t, "t", db.run("SELECT nextval('events_id_seq') > max(id) FROM events"))
	_, err := db.try("INSERT INTO events (ts, tag) SELECT '2020-01-01Z', tag FROM events LIMIT 1")
	requireState(t, "23505", err)
	db.run(`INSERT INTO events (ts, tag, v) SELECT '2024-01-01Z'::timestamptz + (g + 100) * interval '1 day', 'T' || g, g
		FROM generate_series(1, 40) g ON CONFLICT DO NOTHING`)
	require.Equal(t, "40|820", db.run("SELECT count(*), sum(v) FROM events WHERE v <= 40"))
	return db
}
