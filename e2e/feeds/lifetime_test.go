package feeds

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestRestarts takes a slot with unread changes through kill -9, a shutdown and fasti check.
func TestRestarts(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	db := connect(t, server.DSN())
	restart := func() {
		server = fastitest.Start(t, "--data", dir)
		db = connect(t, server.DSN())
	}
	db.publishAll("s")
	db.run("CREATE TABLE t (id int PRIMARY KEY) WITH (partitions = 4); INSERT INTO t VALUES (1)", "SELECT pg_create_logical_replication_slot('brief', 'pgoutput', true)")
	feed := db.follow("s")
	feed.expectChanges(db, "[[I t 1]]")
	feed.confirm(feed.end)
	db.await(feed.end.String(), "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = 's'")
	db.run("INSERT INTO t VALUES (2), (3), (4)")
	db.mark()
	unconfirmed := feed.untilMark()
	db.run("BEGIN; INSERT INTO t VALUES (5)")
	server.Kill()

	restart()
	db.expect("s|f", "SELECT slot_name, active FROM pg_replication_slots")
	feed = db.follow("s")
	require.Equal(t, unconfirmed, feed.untilMark(), "also the positions must be the same")
	db.run("DELETE FROM t WHERE id = 2")
	server.Stop(t)
	feed.endsWith("57P01")
	runFasti(t, "check", "--data", dir)

	restart()
	db.replication().stream("s", feed.end).expectChanges(db, "[[D t K:2]]")
}

// TestRecover streams through a gateway. It then runs fasti recover, which loses the slot.
func TestRecover(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	nodes := fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "gateway"}).Nodes
	db := connect(t, nodes[1].DSN())
	db.publishAll("s")
	db.run("CREATE TABLE t (id int PRIMARY KEY)", "INSERT INTO t VALUES (1), (2)")
	db.run("DELETE FROM t WHERE id = 1")
	db.follow("s").expectChanges(db, "[[I t 1 I t 2] [D t K:1]]")
	nodes[1].Kill()
	nodes[0].Kill()
	runFasti(t, "recover", "--yes", "--data", nodes[0].Dir)

	nodes[0].Restart(t)
	db = connect(t, nodes[0].DSN())
	db.replaceLostSlot("s")
	db.run("DELETE FROM t")
	db.follow("s").expectChanges(db, "[[D t K:2]]")
}

// replaceLostSlot checks that a slot is lost, and creates it again.
func (c client) replaceLostSlot(name string) {
	c.t.Helper()
	c.expect("lost|NULL|lost|0|t", `SELECT wal_status, restart_lsn, state, bytes, lost_because <> ''
		FROM pg_replication_slots JOIN fasti.slots USING (slot_name) WHERE slot_name = '`+name+"'")
	c.replication().fails("55000", startCommand(name))
	c.fails("55000", "SELECT * FROM "+peek(name))
	c.run("SELECT pg_drop_replication_slot('" + name + "')")
	c.createSlot(name)
}

// TestAbandonedSlot writes until a slot is at risk, and then until it is lost. A slot that keeps up is unaffected.
func TestAbandonedSlot(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir, "--max-slot-wal-keep-size", "8MiB")
	db := connect(t, server.DSN())
	db.publishAll("abandoned")
	db.createSlot("current")
	db.run("SET fasti.keep_dropped = 0") // so that only the feed takes space after a TRUNCATE
	db.run("CREATE TABLE t (id int PRIMARY KEY, s text)")
	write := func() { // about 6 MB that do not compress
		db.run("INSERT INTO t SELECT i % 100, string_agg(encode(sha512(i::text::bytea), 'base64'), '') FROM generate_series(1, 66000) i GROUP BY 1",
			"TRUNCATE t", "SELECT pg_replication_slot_advance('current', pg_current_wal_lsn())")
	}
	write()
	db.expect("extended|t|at risk|t", `SELECT wal_status, safe_wal_size BETWEEN 1 AND 4 << 20, state, limit_used BETWEEN 0.5 AND 1
		FROM pg_replication_slots JOIN fasti.slots USING (slot_name) WHERE slot_name = 'abandoned'`)
	metrics := server.AwaitMetrics(t, map[string]float64{`fasti_slots{state="at_risk"}`: 1, `fasti_slots{state="inactive"}`: 1})
	require.Greater(t, metrics["fasti_slot_limit_ratio"], 0.5)
	db.run("VACUUM")
	require.Greater(t, storedBytes(t, dir), int64(4<<20))

	write()
	server.AwaitMetrics(t, map[string]float64{`fasti_slots{state="lost"}`: 1, `fasti_slots{state="inactive"}`: 1})
	for began := time.Now(); storedBytes(t, dir) > 2<<20; fastitest.PollPause(began) {
		require.Less(t, time.Since(began), time.Minute, "the store keeps %d bytes", storedBytes(t, dir))
		db.run("INSERT INTO t VALUES (0)", "VACUUM FULL t", "TRUNCATE t") // an idle store flushes its deletions only after 30 seconds
	}
	db.replaceLostSlot("abandoned")
	db.run("SELECT pg_replication_slot_advance('current', pg_current_wal_lsn())", "INSERT INTO t VALUES (1)")
	db.follow("current").expectChanges(db, "[[I t 1|NULL]]")
}

// storedBytes returns the size of the store's files.
func storedBytes(t *testing.T, dir string) (sum int64) {
	require.NoError(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if kind := filepath.Ext(path); err == nil && (kind == ".sst" || kind == ".blob") { // a file can vanish meanwhile
			sum += info.Size()
		}
		return nil
	}))
	return sum
}

// TestRestores restores a table under a new name, which sends its rows, and then over itself, which loses the slot.
func TestRestores(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server, place := fastitest.Start(t, "--in-memory"), t.TempDir()
	db := connect(t, server.DSN())
	db.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, 3), 0; CREATE PUBLICATION named FOR TABLE t",
		"CREATE TABLE cpu (ts timestamptz NOT NULL); INSERT INTO cpu VALUES ('2024-01-01'), ('2025-01-01')")
	db.publishAll("s")
	runFasti(t, "backup", "--dsn", server.DSN(), "--to", place)
	restore := func(args ...string) {
		runFasti(t, append([]string{"restore", "--dsn", server.DSN(), "--from", place}, args...)...)
	}
	feed := db.follow("s")
	restore("--table", "t", "--as", "t2")
	restore("--table", "cpu", "--as", "cpu2", "--jobs", "2")
	mirror{}.catchUp(feed, db, "t2", "cpu2")
	for i, args := range [][]string{{"--table", "t"}, nil} {
		restore(append(args, "--overwrite")...)
		feed.endsWith("55000")
		db.replaceLostSlot("s")
		db.expect("t", "SELECT tablename FROM pg_publication_tables WHERE pubname = 'named'")
		db.run(fmt.Sprint("INSERT INTO t VALUES (9, ", i, ")"))
		feed = db.follow("s")
		feed.expectChanges(db, fmt.Sprint("[[I t 9|", i, "]]"))
	}
}
