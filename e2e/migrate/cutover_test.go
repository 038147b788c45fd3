package migrate

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// testFailedCutover lets --finish fail at a trigger, and then lets a writer return during its last step.
func testFailedCutover(t *testing.T, p pair) {
	p.follow(t).stop(t)
	require.Contains(t, p.migrate(t, 1, "--finish", "--verify"), "no table to compare")
	p.source.run(t, `CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (-1); ALTER TABLE orders ADD CHECK (id > 0) NOT VALID;
		CREATE TRIGGER quiet BEFORE UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger()`)
	require.Contains(t, p.migrate(t, 1, "--finish"), "failed to create trigger")
	p.source.run(t, "DROP TRIGGER quiet ON orders; INSERT INTO orders SELECT generate_series(1, 998)")
	p.migrate(t, 0, "--abort") // so the row that the check exempts is copied again

	wired, wire := p.withTripwire(t, "NOT VALID")
	f := wired.spawn(t, "--finish")
	f.await(t, "the last step", wire.hasTripped.Load)
	p.source.run(t, "SET synchronous_commit = off; INSERT INTO orders VALUES (999)")
	wire.outcome <- passStatement
	require.Contains(t, f.awaitExit(t, 1), "the source is still changing")
	require.Contains(t, p.finish(t, "--verify"), "verified 1000 rows")
}

// testStoppedWriters stops the writers in the usual ways, while another database has an open write transaction.
func testStoppedWriters(t *testing.T, p pair) {
	p.target.run(t, "CREATE ROLE veteran LOGIN PASSWORD 'example'")
	p.source.run(t, "CREATE ROLE veteran LOGIN; CREATE ROLE shop; CREATE TABLE orders (id int PRIMARY KEY); GRANT SELECT, INSERT ON orders TO shop")
	p.follow(t).stop(t)
	open(t, p.source.dsn+" dbname=postgres").run(t, "BEGIN; CREATE TABLE unfinished ()")
	p.source.run(t, "DROP ROLE veteran; REVOKE INSERT ON orders FROM shop; ALTER DATABASE fenced SET default_transaction_read_only = on")
	const withdrawal = `ALTER ROLE "veteran" NOLOGIN`
	require.Contains(t, p.spawn(t, "--finish").awaitExit(t, 1), withdrawal)
	p.target.run(t, withdrawal)

	out := p.finish(t)
	p.requireSame(t, "SELECT has_table_privilege('shop', 'orders', 'INSERT'), has_table_privilege('shop', 'orders', 'SELECT')")
	open(t, p.target.dsn).run(t, regexp.MustCompile("GRANT .*;").FindString(out)+"SET ROLE shop; INSERT INTO orders VALUES (1)")
}

// testDDLDuringCopy holds up the first copy in one table. DDL on the others must not disturb it, and
// their rows must arrive although the snapshot has lost them.
func testDDLDuringCopy(t *testing.T, p pair) {
	p.source.run(t, gate+`CREATE TABLE archive (id int PRIMARY KEY CHECK (gate())); INSERT INTO archive VALUES (1);
		CREATE TABLE events (day int PRIMARY KEY) PARTITION BY LIST (day); CREATE TABLE day1 PARTITION OF events FOR VALUES IN (1);
		CREATE TABLE kinds (id int PRIMARY KEY); INSERT INTO kinds VALUES (1); CREATE TABLE items (id int PRIMARY KEY REFERENCES kinds); INSERT INTO items VALUES (1)`)
	p.target.run(t, "SELECT pg_advisory_lock(1)")
	f := p.launch(t, "--jobs=1")
	p.awaitGate(t)
	p.source.run(t, `SET lock_timeout = '20s'; CREATE TABLE day2 PARTITION OF events FOR VALUES IN (2); INSERT INTO events VALUES (1), (2);
		DROP TABLE day1; ALTER TABLE kinds ALTER id TYPE int USING id + 0`)
	p.target.run(t, "SELECT pg_advisory_unlock(1)")
	f.awaitOutput(t, "following the source")
	require.NotContains(t, f.stop(t), "trying again")
	require.NotContains(t, p.finish(t), "public.archive", "a dropped partition must cost no other copy")
}

// testPlainGivesWay builds an index concurrently while a run without --follow is held up. Then it swaps
// two columns and rewrites a table between the next snapshots and their reads.
func testPlainGivesWay(t *testing.T, p pair) {
	p.source.run(t, gate+"CREATE TABLE held (n int CHECK (gate())); INSERT INTO held VALUES (1); CREATE TABLE later AS SELECT 1 AS a, 2 AS b; SET lock_timeout = '20s'")
	for _, sql := range []string{
		"CREATE INDEX CONCURRENTLY ON held (n)",
		"ALTER TABLE later RENAME a TO c; ALTER TABLE later RENAME b TO a; ALTER TABLE later RENAME c TO b",
		"ALTER TABLE later ALTER a TYPE int USING a + 1",
	} {
		p.target.run(t, "DROP TABLE IF EXISTS held, later; DROP FUNCTION IF EXISTS gate; SELECT pg_advisory_lock(1)")
		f := p.spawn(t, "--jobs=1")
		p.awaitGate(t)
		p.source.run(t, sql)
		p.target.run(t, "SELECT pg_advisory_unlock(1)")
		require.Contains(t, f.awaitExit(t, 0), "trying again")
		p.requireSameTables(t)
	}
}

// testStrayByte stores a byte that has no form in UTF-8, and corrects it.
func testStrayByte(t *testing.T, p pair) {
	for _, encoding := range []string{"sql_ascii", "win1252"} {
		p.source.run(t, "CREATE DATABASE "+encoding+" TEMPLATE template0 LOCALE 'C' ENCODING "+encoding)
		p.target.run(t, "DROP TABLE IF EXISTS shops")
		p.source = open(t, p.source.dsn+" dbname="+encoding)
		p.source.run(t, "CREATE TABLE shops (id int PRIMARY KEY, name text)")
		p.follow(t).stop(t)
		p.source.run(t, `INSERT INTO shops VALUES (1, E'caf\x81')`)
		require.Contains(t, p.migrate(t, 1, "--finish"), "failed while copying public.shops")
		p.source.run(t, "UPDATE shops SET name = 'cafe'")
		p.finish(t)
	}
}

// TestCommitsOutOfOrder lets a commit wait for a missing standby, so that a snapshot sees only a later
// one. No position of the log matches that snapshot, and the command must take another.
func TestCommitsOutOfOrder(t *testing.T) {
	gotest.Slow(t)
	postgres := fastitest.StartPostgres(t, "-c", "wal_level=logical", "-c", "synchronous_standby_names=missing", "-c", "synchronous_commit=local")
	p := newPair(t, postgres, fastitest.Start(t, "--in-memory"), "reordered")
	p.source.run(t, "CREATE TABLE orders (id int PRIMARY KEY)")
	p.follow(t).stop(t)

	// The command waits for this transaction, but not for the one that begins meanwhile.
	p.source.run(t, "BEGIN; INSERT INTO orders VALUES (2)")
	f := p.spawn(t, "--verify")
	const sessions = " FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND "
	fastitest.AwaitValue(t, p.source.dsn, "SELECT count(*)::text"+sessions+"query LIKE '%xid = ANY%'", "1")
	invisible := open(t, p.source.dsn).conn.Exec(t.Context(), "SET synchronous_commit = on; INSERT INTO orders VALUES (1)")
	fastitest.AwaitValue(t, p.source.dsn, "SELECT count(*)::text"+sessions+"wait_event = 'SyncRep'", "1")
	p.source.run(t, "COMMIT")
	f.awaitOutput(t, "concurrent commits")
	p.source.run(t, "SELECT pg_cancel_backend(pid)"+sessions+"wait_event = 'SyncRep'")
	require.NoError(t, invisible.Close())
	require.Contains(t, f.awaitExit(t, 0), "verified 2 rows")
	p.requireSameTables(t)
}
