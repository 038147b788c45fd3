package feeds

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

const publishedObjects = `CREATE ROLE publisher; CREATE SCHEMA app; CREATE TABLE marks (n int);
	CREATE TABLE app.cpu (ts timestamptz NOT NULL, v int); ALTER TABLE app.cpu REPLICA IDENTITY FULL;
	CREATE TABLE users (id int PRIMARY KEY, gone int, name text NOT NULL); CREATE UNIQUE INDEX names ON users (name);
	ALTER TABLE users DROP gone, REPLICA IDENTITY USING INDEX names;
	CREATE TABLE log (id int PRIMARY KEY); ALTER TABLE log REPLICA IDENTITY NOTHING;
	CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE part PARTITION OF parts DEFAULT;
	ALTER TABLE part REPLICA IDENTITY USING INDEX part_pkey;
	CREATE UNLOGGED TABLE app.leader (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY); INSERT INTO app.leader DEFAULT VALUES;
	INSERT INTO app.cpu VALUES ('2024-01-01', 1); INSERT INTO users VALUES (1, 'a'); INSERT INTO parts VALUES (1); INSERT INTO log VALUES (1);
	CREATE PUBLICATION p FOR TABLE marks, users, parts, TABLES IN SCHEMA app; COMMENT ON PUBLICATION p IS 'for the warehouse';
	CREATE PUBLICATION everything FOR ALL TABLES WITH (publish = 'insert, truncate');
	CREATE PUBLICATION "Of users" FOR TABLE users; ALTER PUBLICATION "Of users" OWNER TO publisher`

// checkCopy checks that a copy of publishedObjects has no slot, and sends the right changes to a new one.
func checkCopy(db client) {
	db.expect("", "TABLE pg_replication_slots")
	db.expect("publisher", "SELECT pubowner::regrole FROM pg_publication WHERE pubname = 'Of users'")
	db.expect("for the warehouse", "SELECT obj_description(oid, 'pg_publication') FROM pg_publication WHERE pubname = 'p'")
	db.createSlot("s")
	db.run("DELETE FROM app.cpu; DELETE FROM users; DELETE FROM parts; DELETE FROM log; DELETE FROM app.leader")
	db.follow("s").expectChanges(db, "[[D cpu O:2024-01-01 00:00:00+00|1 D users K:NULL|a D part K:1]]")
}

func checkRoundTrip(t *testing.T, options roundtrip.Options) {
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	db := connect(t, server.DSN())
	db.run(publishedObjects)
	db.createSlot("s")
	db.newDatabase("second").run("CREATE TABLE t (n int); CREATE PUBLICATION p FOR TABLE t")
	options.Use = func(s *fastitest.Server) { checkCopy(connect(t, s.DSN())) }
	require.Empty(t, roundtrip.Check(t, server.DSN(), options))
}

// TestBackup restores publications and replica identities from a backup.
func TestBackup(t *testing.T) {
	gotest.Slow(t)
	checkRoundTrip(t, roundtrip.Options{SkipDump: true})
}

// TestDump restores them from pg_dump's output.
func TestDump(t *testing.T) {
	gotest.Slow(t)
	fastitest.Need(t, fastitest.PostgresProgram("pg_dumpall"))
	checkRoundTrip(t, roundtrip.Options{SkipBackup: true})
}

// TestMigrate moves them from PostgreSQL. A row filter must be refused, and not be left out silently.
func TestMigrate(t *testing.T) {
	gotest.Slow(t)
	postgres := fastitest.StartPostgres(t, "-c", "fsync=off")
	fastitest.Parallel(t)
	source, server := connect(t, postgres), fastitest.Start(t, "--in-memory")
	source.run(publishedObjects, "CREATE PUBLICATION filtered FOR TABLE users WHERE (name > 'm')")
	args := []string{"migrate", "--from", postgres, "--dsn", server.DSN(), "--pg-dump", fastitest.PostgresProgram("pg_dump")}
	out, err := fastitest.Run(t, args...)
	require.Error(t, err, out)
	require.Contains(t, out, "filtered")
	source.run("DROP PUBLICATION filtered")
	runFasti(t, args...)
	checkCopy(connect(t, server.DSN()))
}

// TestOlderSnapshotOfRestoredTable reads a restored table with a snapshot from before the restore. It must be empty, and not fail.
func TestOlderSnapshotOfRestoredTable(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server, place := fastitest.Start(t, "--in-memory"), t.TempDir()
	db := connect(t, server.DSN())
	db.run("CREATE TABLE t AS SELECT 1 AS n")
	runFasti(t, "backup", "--dsn", server.DSN(), "--to", place)
	older := db.another()
	older.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT")
	runFasti(t, "restore", "--dsn", server.DSN(), "--from", place, "--table", "t", "--as", "again")
	older.expect("", "TABLE again")
	db.expect("1", "TABLE again")
}
