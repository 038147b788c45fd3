package cluster

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// freeGroup selects a group that has no rows of a table.
const freeGroup = "SELECT min(group_id) FROM fasti.groups WHERE group_id > 0 AND group_id NOT IN (SELECT group_id FROM fasti.shards WHERE table_name = '%s')"

// move moves shards of a table to a group that has none yet. selection is empty, or has further
// arguments after a comma. On a busy machine an attempt can run out of time.
func (c client) move(table, selection string) {
	c.t.Helper()
	to := c.run(freeGroup, table)
	retry(c.t, func(r require.TestingT) {
		_, err := c.try("SELECT fasti.move_shards('%s', %s%s)", table, to, selection)
		require.NoError(r, err)
	})
	require.NotEqual(c.t, to, c.run(freeGroup, table))
}

func (c client) requireFailure(state, sql string) {
	c.t.Helper()
	_, err := c.try("%s", sql)
	requireState(c.t, state, err)
}

// A small table moves by itself to the table that begins to refer to it, and the foreign key holds afterwards.
func TestReferencedTableFollows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	a := client{t, c.Nodes[1].Connect(t)}
	a.run("SELECT fasti.balance_shards(false)")
	a.run("CREATE TABLE topic (id int PRIMARY KEY); INSERT INTO topic VALUES (1), (2)")
	a.run("CREATE TABLE message (id int PRIMARY KEY, topic int); INSERT INTO message VALUES (1, 1)")
	a.run("ALTER TABLE message ADD FOREIGN KEY (topic) REFERENCES topic")
	const groups = "SELECT count(DISTINCT group_id) FROM fasti.shards WHERE table_name IN ('topic', 'message')"
	if a.run(groups) == "1" {
		a.move("topic", "")
	}
	require.Equal(t, "2", a.run(groups))
	a.run("SELECT fasti.balance_shards(true)")
	a.await("1", groups)
	for i, n := range c.Nodes {
		b := client{t, n.Connect(t)}
		b.run("INSERT INTO message VALUES (%d, 2)", 10+i)
		b.requireFailure("23503", "INSERT INTO message VALUES (2, 3)")
		b.requireFailure("23503", "DELETE FROM topic WHERE id = 2")
	}
}

// TestMoveShards moves shards on request, under each feature that knows where rows are stored.
func TestMoveShards(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	run := func(name string, test func(t *testing.T, a, b client)) {
		t.Run(name, func(t *testing.T) { test(t, client{t, c.Nodes[1].Connect(t)}, client{t, c.Nodes[2].Connect(t)}) })
	}
	run("requests", func(t *testing.T, a, b client) {
		require.Equal(t, "t", b.run("SELECT fasti.balance_shards()"))
		a.run("SELECT fasti.balance_shards(false); CREATE ROLE plain; CREATE TEMP TABLE mine AS SELECT 1 AS n")
		require.Equal(t, "f", b.run("SELECT fasti.balance_shards()"))
		a.requireFailure("42704", "SELECT fasti.move_shards('mine', 999)")
		a.requireFailure("22023", "SELECT fasti.move_shards('mine', 1, 99)")
		a.requireFailure("42809", "SELECT fasti.move_shards('pg_class', 1)")
		a.requireFailure("55000", "SELECT fasti.move_shards('mine', 1), fasti.move_shards('mine', 2)")
		a.requireFailure("42501", "SET ROLE plain; SELECT fasti.move_shards('mine', 1)")
		a.requireFailure("42501", "SET ROLE plain; SELECT fasti.balance_shards(true)")
	})
	run("unique indexes and history", func(t *testing.T, a, b client) {
		a.run("CREATE TABLE person (id serial PRIMARY KEY, mail text UNIQUE, n int) WITH (gc_ttl = '1 hour'); CREATE INDEX ON person (n)")
		a.run("INSERT INTO person (mail, n) SELECT 'm' || i, 0 FROM generate_series(1, 500) i")
		before := a.run("SELECT clock_timestamp() FROM pg_sleep(0.05)")
		a.run("SELECT pg_sleep(0.05); UPDATE person SET n = 1")
		for _, selection := range []string{", 3", ""} {
			a.move("person", selection)
			a.await("0", "SELECT count(*) FROM fasti.moves")
			b.run("INSERT INTO person (mail) SELECT 'm' || i FROM generate_series(1, 500) i ON CONFLICT (mail) DO UPDATE SET n = person.n + 1")
		}
		require.Equal(t, "7|3", b.run("SELECT id, n FROM person WHERE mail = 'm7'"))
		require.Equal(t, "500", b.run("SELECT count(*) FROM person WHERE n = 3"))
		require.Equal(t, "500|0", b.run("SELECT count(*), sum(n) FROM person AS OF SYSTEM TIME '%s'", before))
		b.requireFailure("23505", "INSERT INTO person (mail) VALUES ('m9')")
	})
	run("another database, a plain role and a running query", func(t *testing.T, a, _ client) {
		a.run("CREATE ROLE tenant LOGIN")
		a.run("CREATE DATABASE other OWNER tenant")
		connect := func(node int, user string) client {
			config, err := pgx.ParseConfig(c.Nodes[node].DSN())
			require.NoError(t, err)
			config.Database, config.User = "other", user
			conn, err := pgx.ConnectConfig(t.Context(), config)
			require.NoError(t, err)
			t.Cleanup(func() { _ = conn.Close(t.Context()) })
			return client{t, conn}
		}
		admin, writer, reader := connect(0, "fasti"), connect(1, "tenant"), connect(2, "tenant")
		writer.run("CREATE TABLE ledger (id int PRIMARY KEY, n int); INSERT INTO ledger SELECT i, 1 FROM generate_series(1, 20000) i")
		writer.requireFailure("42501", "SELECT fasti.move_shards('ledger', 1)")
		reader.run("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT x.id FROM ledger x JOIN ledger y USING (id) WHERE x.n + y.n = 2; MOVE 10 IN c")
		admin.move("ledger", "")
		writer.run("UPDATE ledger SET n = 2 WHERE id %% 100 = 0")
		require.Equal(t, "1", writer.run("SELECT count(DISTINCT table_name) FROM fasti.moves WHERE table_name = 'ledger'"))
		require.Equal(t, "0", a.run("SELECT count(*) FROM fasti.moves WHERE table_name = 'ledger'"))
		tag, err := reader.Exec(t.Context(), "MOVE ALL IN c")
		require.NoError(t, err)
		require.EqualValues(t, 19990, tag.RowsAffected())
		reader.run("COMMIT")
		admin.await("0", "SELECT count(*) FROM fasti.moves")
		require.Equal(t, "20200", reader.run("SELECT sum(n) FROM ledger"))
	})
	run("the request holds no snapshot", func(t *testing.T, a, b client) {
		a.run("CREATE TABLE unheld (id int PRIMARY KEY); INSERT INTO unheld VALUES (1)")
		to, ended := a.run(freeGroup, "unheld"), make(chan error, 1)
		// The lock keeps the statement running after its move. The old copy goes only when no snapshot needs it.
		b.run("SELECT pg_advisory_lock(1)")
		go func() {
			var err error
			// On a busy machine an attempt can run out of time.
			for began := time.Now(); time.Since(began) < fastitest.AwaitLimit && t.Context().Err() == nil; fastitest.PollPause(began) {
				if _, err = a.try("SELECT pg_advisory_xact_lock(least(fasti.move_shards('unheld', %s) + 1, 1))", to); err == nil {
					break
				}
			}
			ended <- err
		}()
		retry(t, func(r require.TestingT) {
			require.Equal(r, to, b.run("SELECT DISTINCT group_id FROM fasti.shards WHERE table_name = 'unheld'"))
			require.Equal(r, "0", b.run("SELECT count(*) FROM fasti.moves"))
		})
		require.Empty(t, ended)
		b.run("SELECT pg_advisory_unlock(1)")
		require.NoError(t, <-ended)
	})
	run("serializable", func(_ *testing.T, a, b client) {
		a.run("CREATE TABLE seat (id int PRIMARY KEY, code text UNIQUE, n int); INSERT INTO seat SELECT i, i::text, 0 FROM generate_series(1, 500) i")
		b.run("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT n FROM seat WHERE code = '1'")
		a.move("seat", "")
		a.run("UPDATE seat SET n = 1 WHERE id = 1")
		b.run("UPDATE seat SET n = 1 WHERE id = 2")
		b.requireFailure("40001", "COMMIT")
	})
	run("a cursor that locks", func(t *testing.T, a, b client) {
		a.run("CREATE TABLE turn (id int PRIMARY KEY, n int); INSERT INTO turn VALUES (1, 0), (2, 0)")
		b.run("BEGIN; DECLARE c CURSOR FOR SELECT n FROM turn ORDER BY id FOR UPDATE")
		// The cursor has locked its table in ROW SHARE, as in PostgreSQL, so a move has to wait for it.
		_, err := a.try("SELECT fasti.move_shards('turn', %s)", a.run(freeGroup, "turn"))
		requireState(t, "55000", err)
		require.ErrorContains(t, err, "cannot move the shards: other transactions keep the table locked")
		b.run("COMMIT")
		a.move("turn", "")
		b.run("BEGIN; DECLARE c CURSOR FOR SELECT n FROM turn ORDER BY id FOR UPDATE")
		a.run("UPDATE turn SET n = 5")
		require.Equal(t, "5", b.run("FETCH c"))
		a.requireFailure("55P03", "SELECT FROM turn FOR UPDATE NOWAIT")
	})
	run("ctid", func(t *testing.T, a, b client) {
		a.run("CREATE TABLE twice AS SELECT i / 2 AS n FROM generate_series(0, 9) i")
		first := b.run("SELECT array_agg(c) FROM (SELECT min(ctid) AS c FROM twice GROUP BY n) f")
		a.move("twice", "")
		require.Equal(t, "5", b.run("DELETE FROM twice WHERE ctid <> ALL ('%s'); SELECT count(*) FROM twice", first))
	})
	run("packed slices", func(t *testing.T, a, b client) {
		a.run(`CREATE TABLE cpu (at timestamp NOT NULL, host text, gone int, v numeric(9,2), f float8)
			WITH (time_column = 'at', slice = '6 hours', partitions = 2, partition_by = 'host', order_by = 'host');
			INSERT INTO cpu SELECT '2024-01-01'::timestamp + i * interval '10 s', 'h' || i %% 7, i, i / 4.0, nullif(i %% 9, 0) FROM generate_series(0, 29999) i`)
		a.run("VACUUM cpu")
		a.run("ALTER TABLE cpu DROP gone; ALTER TABLE cpu ADD later int DEFAULT 5")
		a.run("CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', at) AS day, sum(v) AS v FROM cpu GROUP BY 1")
		a.run("DELETE FROM cpu WHERE v < 3")
		const sum = "SELECT count(*), sum(v), sum(f), sum(later), max(host), sum(v) = (SELECT sum(v) FROM daily) FROM cpu"
		want := a.run(sum)
		b.run("BEGIN ISOLATION LEVEL REPEATABLE READ; DECLARE c CURSOR FOR SELECT v FROM cpu ORDER BY at; FETCH c")
		a.move("cpu", ", 1, '2024-01-02'")
		require.Equal(t, want, a.run(sum))
		require.Equal(t, "switched|requested|t", a.run("SELECT state, reason, shards = shards_copied FROM fasti.moves WHERE table_name = 'cpu' AND state <> 'undoing'"))
		require.Equal(t, "t", a.run("SELECT sum(moves_in) > 0 AND sum(moves_in) = sum(moves_out) FROM fasti.nodes"))
		a.run("UPDATE cpu SET v = 0 WHERE v > 7490")
		require.Equal(t, want, b.run(sum))
		require.Equal(t, "7499.75", b.run("MOVE 29986 c; FETCH ALL c"))
		b.run("COMMIT")

		// Both partitions then share a group, and so a segment.
		want = a.run(sum)
		a.move("cpu", "")
		a.run("VACUUM cpu")
		a.move("cpu", ", 0")
		a.await("0", "SELECT count(*) FROM fasti.moves")
		require.Equal(t, want, b.run(sum))
	})
	run("changes before the old copy is gone", func(t *testing.T, a, b client) {
		a.run(`CREATE TABLE log (at timestamp PRIMARY KEY, n int) WITH (time_column = 'at'); CREATE TABLE scratch AS SELECT 1 AS n;
			INSERT INTO log SELECT '2024-01-01'::timestamp + i * interval '1 hour', i FROM generate_series(0, 9) i`)
		b.run("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE log")
		a.move("log", "")
		a.move("scratch", "")
		a.run("SELECT drop_chunks('log', older_than => '2024-01-01 04:30'::timestamp)")
		a.run("INSERT INTO log VALUES ('2024-01-01', 100); TRUNCATE scratch")
		a.run("CREATE UNIQUE INDEX CONCURRENTLY ON log (n, at)")
		b.run("COMMIT")
		a.await("0", "SELECT count(*) FROM fasti.moves")
		require.Equal(t, "6|135|0", b.run("SELECT count(*), sum(n), (SELECT count(*) FROM scratch) FROM log"))
	})
	run("due and expired rows", func(t *testing.T, a, b client) {
		a.run("CREATE TABLE task (id int PRIMARY KEY, at timestamptz, until timestamptz) WITH (due_column = 'at', ttl_column = 'until')")
		b.run("LISTEN task_due")
		a.run("INSERT INTO task VALUES (1, now() + interval '2 s', NULL), (2, NULL, now() + interval '2 s')")
		a.move("task", "")
		_, err := b.nextNotification()
		require.NoError(t, err)
		a.await("1", "SELECT id FROM task")
	})
	run("recovery with two copies", func(t *testing.T, a, b client) {
		b.run("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE person")
		a.move("person", "")
		a.run("DELETE FROM person WHERE id > 100")
		for _, n := range c.Nodes {
			n.Kill()
		}
		dir := c.Nodes[0].Dir
		runRecover(t, dir, "--yes", "--from", c.Nodes[1].Dir, "--from", c.Nodes[2].Dir)
		requireUndamaged(t, dir)
		require.Equal(t, "100|1", startRecovered(t, dir).run("UPDATE person SET n = 0 WHERE mail = 'm7'; SELECT count(*), count(*) FILTER (WHERE n = 0) FROM person"))
	})
}

// A recovery meets metadata and groups from different sides of a move. The node whose directory is
// old has missed the whole move, and is the only one that stores the metadata.
func TestFaultRecoverAcrossMove(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	c := fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "meta"}, fastitest.NodeSpec{Roles: "meta"},
		fastitest.NodeSpec{Roles: "data"}, fastitest.NodeSpec{Roles: "data"})
	stale, first := c.Nodes[2], c.Nodes[0]
	client{t, first.Connect(t)}.run("CREATE TABLE person (id int PRIMARY KEY, mail text UNIQUE); INSERT INTO person SELECT i, 'm' || i FROM generate_series(1, 300) i")
	fastitest.AwaitValue(t, stale.DSN(), "SELECT count(*) FROM person", "300")
	stale.Stop(t)
	a := client{t, first.Connect(t)}
	a.move("person", "")
	a.run("DELETE FROM person WHERE id > 100")
	a.await("0", "SELECT count(*) FROM fasti.moves")
	for _, n := range c.Nodes {
		n.Kill()
	}
	t.Log(runRecover(t, stale.Dir, "--yes", "--from", c.Nodes[3].Dir, "--from", c.Nodes[4].Dir))
	requireUndamaged(t, stale.Dir)
	require.Equal(t, "100|7", startRecovered(t, stale.Dir).run("SELECT count(*), (SELECT id FROM person WHERE mail = 'm7') FROM person"))
}
