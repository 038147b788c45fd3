package cluster

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Transactions on different nodes behave like those of one server, also when a node fails.
func TestTransactions(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	t.Run("schema changes are visible at once", func(t *testing.T) { testSchemaVisibility(t, c) })
	t.Run("row deadlock", func(t *testing.T) {
		testDeadlock(t, c, "CREATE TABLE r (k int PRIMARY KEY, v int); INSERT INTO r VALUES (1, 0), (2, 0)",
			"UPDATE r SET v = v + 1 WHERE k = 1", "UPDATE r SET v = v + 1 WHERE k = 2")
	})
	t.Run("table deadlock", func(t *testing.T) {
		testDeadlock(t, c, "CREATE TABLE x (k int); CREATE TABLE y (k int)", "LOCK TABLE x", "LOCK TABLE y")
	})
	t.Run("a schema change waits for writers", func(t *testing.T) { testSchemaChangeWaits(t, c) })
	t.Run("a frozen coordinator cannot commit", func(t *testing.T) { testFrozenCoordinator(t, c) })
	t.Run("a killed coordinator leaves nothing", func(t *testing.T) { testKilledCoordinator(t, c) })
}

// connectWhenSettled first waits until the leaders are spread. They move back to a node that has
// stalled, and a leader that moves fails the transactions that hold locks in its group.
func connectWhenSettled(t *testing.T, c *fastitest.Cluster) []client {
	t.Helper()
	fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes))
	return connectAll(t, c)
}

func testSchemaVisibility(t *testing.T, c *fastitest.Cluster) {
	all := connectWhenSettled(t, c)
	for i := range 6 {
		a, b, third := all[i%3], all[(i+1)%3], all[(i+2)%3]
		a.run("CREATE TABLE seen (k int PRIMARY KEY)")
		b.run("INSERT INTO seen VALUES (1)")
		third.run("ALTER TABLE seen ADD COLUMN v int DEFAULT 7")
		require.Equal(t, "1|7", a.run("SELECT * FROM seen"))
		_, err := third.try("INSERT INTO seen VALUES (1)")
		requireState(t, "23505", err)
		b.run("DROP TABLE seen")
		_, err = third.try("SELECT * FROM seen")
		requireState(t, "42P01", err)
	}
}

// testDeadlock runs two statements in opposite orders on two nodes. Exactly one must give way.
func testDeadlock(t *testing.T, c *fastitest.Cluster, setup, first, second string) {
	all := connectWhenSettled(t, c)
	a, b := all[1], all[2]
	a.run("%s", setup)
	a.run("BEGIN; %s", first)
	b.run("BEGIN; %s", second)
	fromA, fromB := a.start(second), b.start(first)
	errA, errB := <-fromA, <-fromB
	require.NotEqual(t, errA == nil, errB == nil, "%v, %v", errA, errB)
	requireState(t, "40P01", errors.Join(errA, errB))
	a.run("ROLLBACK")
	b.run("ROLLBACK")
}

func testSchemaChangeWaits(t *testing.T, c *fastitest.Cluster) {
	all := connectWhenSettled(t, c)
	writer, changer, observer := all[0], all[1], all[2]
	writer.run("CREATE TABLE w (k int)")
	writer.run("BEGIN; INSERT INTO w VALUES (NULL)")
	changed := changer.start("ALTER TABLE w ALTER k SET NOT NULL")
	observer.await("t", "SELECT %d = ANY (pg_blocking_pids(%d))", writer.pid(), changer.pid())
	writer.run("COMMIT")
	requireState(t, "23502", <-changed)
}

// awaitSuccessors waits until other nodes lead all groups. A statement waits only a few seconds for
// an election, and a busy machine may need longer.
func awaitSuccessors(t *testing.T, c *fastitest.Cluster, lost int) {
	t.Helper()
	sql := fmt.Sprintf("SELECT count(*)::text FROM fasti.groups WHERE leader IS NULL OR leader = %d", c.Nodes[lost].ID)
	fastitest.AwaitValue(t, c.Nodes[(lost+1)%len(c.Nodes)].DSN(), sql, "0")
}

// A node that was declared dead while it was frozen has lost its row locks, so it must not commit.
func testFrozenCoordinator(t *testing.T, c *fastitest.Cluster) {
	all := connectWhenSettled(t, c)
	at := (c.Manager(t) + 1) % len(all)
	frozen, other := all[at], all[(at+1)%len(all)]
	other.run("CREATE TABLE f (k int PRIMARY KEY, v int); INSERT INTO f VALUES (1, 0), (2, 0)")
	frozen.run("BEGIN; SELECT * FROM f WHERE k = 1 FOR UPDATE; UPDATE f SET v = 100 WHERE k = 2")
	require.NoError(t, c.Nodes[at].Signal(syscall.SIGSTOP))
	awaitSuccessors(t, c, at)
	_, err := other.try("UPDATE f SET v = 1 WHERE k = 1")
	require.NoError(t, c.Nodes[at].Signal(syscall.SIGCONT))
	require.NoError(t, err)
	_, err = frozen.try("COMMIT")
	require.Error(t, err)
	fastitest.AwaitValue(t, c.Nodes[at].DSN(), "SELECT sum(v)::text FROM f", "1")
	// A dead coordinator still serves reads until its node replaces it and ends its sessions. It
	// cannot write, so this keeps the next test from connecting to it.
	fastitest.AwaitValue(t, c.Nodes[at].DSN(), "UPDATE f SET v = 2 WHERE k = 1 RETURNING v", "2")
}

func testKilledCoordinator(t *testing.T, c *fastitest.Cluster) {
	all := connectWhenSettled(t, c)
	at := (c.Manager(t) + 1) % len(all)
	victim, other := all[at], all[(at+1)%len(all)]
	victim.run("CREATE TABLE locked (k int)")
	victim.run("CREATE TEMP TABLE scratch AS SELECT 1 k")
	victim.run("BEGIN; LOCK TABLE locked; INSERT INTO locked VALUES (1); CREATE TABLE draft AS SELECT 1 k")
	c.Nodes[at].Kill()
	awaitSuccessors(t, c, at)
	other.run("INSERT INTO locked VALUES (2)")
	require.Equal(t, "2", other.run("SELECT k FROM locked"))
	other.await("0", "SELECT count(*) FROM pg_class WHERE relname IN ('scratch', 'draft')")
}
