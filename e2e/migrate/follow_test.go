package migrate

import (
	"bytes"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A follower is a fasti migrate in the background.
type follower struct {
	cmd    *exec.Cmd
	exited chan struct{}
	mu     sync.Mutex
	output bytes.Buffer
}

func (f *follower) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.output.Write(p)
}

func (f *follower) String() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.output.String()
}

func (p pair) launch(t *testing.T, flags ...string) *follower {
	t.Helper()
	return p.spawn(t, append(flags, "--follow")...)
}

func (p pair) spawn(t *testing.T, flags ...string) *follower {
	t.Helper()
	f := &follower{cmd: p.command(t, flags...), exited: make(chan struct{})}
	f.cmd.Stdout, f.cmd.Stderr = f, f
	require.NoError(t, f.cmd.Start())
	go func() {
		defer close(f.exited)
		_ = f.cmd.Wait() // callers look at the exit code
	}()
	t.Cleanup(func() {
		if f.kill(); t.Failed() {
			t.Logf("the output of %v:\n%s", flags, f)
		}
	})
	return f
}

// follow returns once the command has copied and compared all tables.
func (p pair) follow(t *testing.T, flags ...string) *follower {
	t.Helper()
	f := p.launch(t, flags...)
	f.awaitOutput(t, "following the source")
	return f
}

// await waits for a condition, and fails if the command exits first.
func (f *follower) await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for began := time.Now(); !holds(); fastitest.PollPause(began) {
		select {
		case <-f.exited:
			require.True(t, holds(), "the command has exited before: %s", what)
		default:
			require.Less(t, time.Since(began), fastitest.AwaitLimit, "never: %s", what)
		}
	}
}

func (f *follower) awaitOutput(t *testing.T, text string) {
	t.Helper()
	f.await(t, text, func() bool { return strings.Contains(f.String(), text) })
}

func (f *follower) awaitExit(t *testing.T, wantCode int) string {
	t.Helper()
	select {
	case <-f.exited:
	case <-time.After(fastitest.AwaitLimit):
		require.Fail(t, "the command does not exit")
	}
	require.Equal(t, wantCode, f.cmd.ProcessState.ExitCode())
	return f.String()
}

func (f *follower) stop(t *testing.T) string {
	t.Helper()
	require.NoError(t, f.cmd.Process.Signal(syscall.SIGINT))
	return f.awaitExit(t, 0)
}

func (f *follower) hasExited() bool {
	select {
	case <-f.exited:
		return true
	default:
		return false
	}
}

func (f *follower) kill() {
	_ = f.cmd.Process.Kill() // it may have exited
	<-f.exited
}

const ownSlots = " FROM pg_replication_slots WHERE database = current_database()"

// awaitConfirmed waits until the source knows that all its commits so far have been applied.
func (p pair) awaitConfirmed(t *testing.T, f *follower) {
	t.Helper()
	end := p.source.run(t, "SELECT pg_current_wal_flush_lsn()")
	f.await(t, "the slot reaches "+end, func() bool {
		return p.source.run(t, "SELECT confirmed_flush_lsn >= '"+end+"'"+ownSlots+" AND NOT temporary") == "t"
	})
}

// requireSameTables compares all tables without the help of the command.
func (p pair) requireSameTables(t *testing.T) {
	t.Helper()
	tables := p.source.run(t, "SELECT format('%I.%I', schemaname, tablename) FROM pg_tables WHERE schemaname !~ '^(pg_|information_schema)'")
	for table := range strings.SplitSeq(tables, "\n") {
		p.requireSame(t, "SET timezone = 'UTC'; SET extra_float_digits = 1; SELECT count(*), md5(string_agg(md5(r::text), '' ORDER BY md5(r::text))) FROM "+table+" r")
	}
}

func (p pair) requireNoTraces(t *testing.T) {
	t.Helper()
	require.Empty(t, p.source.run(t, "SELECT pubname FROM pg_publication UNION ALL SELECT slot_name"+ownSlots+" AND NOT temporary"))
}

// finish completes the migration, and checks both servers.
func (p pair) finish(t *testing.T, flags ...string) string {
	t.Helper()
	out := p.migrate(t, 0, append(flags, "--finish")...)
	p.requireNoTraces(t)
	require.Equal(t, "|0", p.target.run(t, "SELECT to_regnamespace('fasti_migration'), count(*) FROM pg_publication"))
	p.requireSameTables(t)
	return out
}

// copiedAgain matches the output of a command that has not relied on the stream alone.
const copiedAgain = "that table again|has altered|has lost|has changed copied"

// onBothVersions runs a test with PostgreSQL 15 and 18 as the source.
func onBothVersions(t *testing.T, test func(t *testing.T, postgres, pgDump string)) {
	t.Helper()
	flags := []string{"-c", "wal_level=logical", "-c", "fsync=off"}
	fastitest.Need(t, fastitest.PostgresProgram("postgres"))
	t.Run("15", func(t *testing.T) {
		fastitest.Parallel(t)
		test(t, fastitest.StartPostgres15(t, flags...), fastitest.Postgres15Program("pg_dump"))
	})
	t.Run("18", func(t *testing.T) {
		fastitest.Parallel(t)
		test(t, fastitest.StartPostgres(t, flags...), fastitest.PostgresProgram("pg_dump"))
	})
}

// TestFollow follows several databases of each version of PostgreSQL into one node.
func TestFollow(t *testing.T) {
	gotest.Slow(t)
	onBothVersions(t, func(t *testing.T, postgres, pgDump string) {
		fasti := fastitest.Start(t, "--data", t.TempDir())
		for _, c := range []struct {
			name string
			test func(*testing.T, pair)
			// isVersioned means that the versions differ in something that the test covers.
			isVersioned bool
		}{
			{"objects", testRandomTransactions, true},
			{"altered", testDDL, true},
			{"damaged", testDamage, false},
			{"large", testLargeTransactions, false},
			{"obstacles", testObstacles, false},
			{"cutover", testFailedCutover, false},
			{"fenced", testStoppedWriters, true},
			{"copying", testDDLDuringCopy, false},
			{"stray", testStrayByte, false},
			{"encoded", testEncodingAndWayBack, false},
		} {
			if c.isVersioned || pgDump == fastitest.PostgresProgram("pg_dump") {
				t.Run(c.name, func(t *testing.T) {
					p := newPair(t, postgres, fasti, c.name)
					p.pgDump = pgDump
					c.test(t, p)
				})
			}
		}
	})
}

// testRandomTransactions changes tables of all kinds while the command copies, follows, is killed and
// loses its connections. The source's defaults would print values in other forms.
func testRandomTransactions(t *testing.T, p pair) {
	p.source.runFile(t, "testdata/postgres.sql")
	script, err := os.ReadFile("testdata/follow.sql")
	require.NoError(t, err)
	schema, lines, _ := strings.Cut(strings.TrimSpace(string(script)), "\n\n")
	p.source.run(t, schema)
	p.source.dsn += " options='-c DateStyle=German -c IntervalStyle=sql_standard -c bytea_output=escape'"
	statements, random := strings.Split(lines, "\n")[1:], rand.New(rand.NewPCG(1, 2))
	transact := func(n int) {
		for range n {
			sql := []string{"BEGIN"}
			for range 1 + random.IntN(5) {
				sql = append(sql, statements[random.IntN(len(statements))])
			}
			p.source.run(t, regexp.MustCompile(`\$N`).ReplaceAllStringFunc(strings.Join(sql, ";")+";COMMIT", func(string) string { return strconv.Itoa(1 + random.IntN(20)) }))
		}
	}
	f := p.launch(t)
	f.await(t, "following", func() bool {
		transact(3)
		return strings.Contains(f.String(), "following the source")
	})
	transact(100)
	f.kill()
	require.NotRegexp(t, copiedAgain, f.String())
	transact(100)

	f = p.follow(t)
	transact(50)
	p.source.run(t, "SELECT pg_terminate_backend(active_pid)"+ownSlots)
	for range 3 {
		transact(50)
		p.awaitConfirmed(t, f)
		p.requireSameTables(t)
	}
	require.NotRegexp(t, copiedAgain, f.stop(t))
	transact(50)

	p.source.run(t, "INSERT INTO orders (who, amount) VALUES (1, 1)")
	require.Contains(t, p.migrate(t, 1, "--finish"), "unsupported: stored rows of materialized view public.total")
	p.source.run(t, "REFRESH MATERIALIZED VIEW total")
	out := p.finish(t)
	require.NotRegexp(t, copiedAgain, out)
	require.NotContains(t, out, "verified")
	require.Regexp(t, "the migration is complete.* compared up to [0-9A-F/]+\n$", out)
	p.requireSame(t, "TABLE total", "INSERT INTO orders (who, amount) VALUES (1, 1) RETURNING *")
}

// testDDL changes the schema while the command runs. No write on the source may fail meanwhile.
func testDDL(t *testing.T, p pair) {
	p.source.run(t, gate+`CREATE TABLE rewritten (id int PRIMARY KEY, n int); CREATE TABLE unkeyed (id int PRIMARY KEY); CREATE TABLE renamed (id int PRIMARY KEY);
		INSERT INTO rewritten VALUES (1, 1), (2, 2); INSERT INTO unkeyed VALUES (1); CREATE UNLOGGED TABLE cache (n int CHECK (gate())); INSERT INTO cache VALUES (1);
		CREATE TABLE days (day int PRIMARY KEY, n int REFERENCES rewritten) PARTITION BY LIST (day); CREATE INDEX ON days (n);
		CREATE TABLE day1 PARTITION OF days FOR VALUES IN (1); CREATE TABLE owners (id int PRIMARY KEY); INSERT INTO owners VALUES (1), (2);
		CREATE TABLE pets (id int PRIMARY KEY REFERENCES owners); INSERT INTO pets VALUES (1)`)
	f := p.follow(t)
	p.source.run(t, `ALTER TABLE pets DROP CONSTRAINT pets_id_fkey; TRUNCATE owners; INSERT INTO owners VALUES (1);
		ALTER TABLE pets ADD FOREIGN KEY (id) REFERENCES owners`)
	p.awaitConfirmed(t, f)
	p.requireSame(t, "TABLE owners", "TABLE pets")

	p.source.run(t, "ALTER TABLE unkeyed REPLICA IDENTITY NOTHING")
	f.awaitOutput(t, "public.unkeyed has lost its replica identity")
	p.source.run(t, "UPDATE unkeyed SET id = 2")

	p.source.run(t, "ALTER TABLE renamed RENAME id TO key; INSERT INTO renamed VALUES (1)")
	f.awaitOutput(t, "equal: public.renamed: 1 rows")
	p.requireSame(t, "SELECT key FROM renamed")
	f.stop(t)
	p.source.run(t, "ALTER TABLE renamed RENAME key TO id")

	f = p.follow(t)
	p.source.run(t, `ALTER TABLE rewritten ALTER n TYPE int USING n * 10; CREATE TABLE day2 PARTITION OF days FOR VALUES IN (2);
		INSERT INTO days VALUES (1, 1), (2, 2); CREATE TABLE keyless AS SELECT 1 AS n`)
	f.stop(t)
	require.Contains(t, p.migrate(t, 0, "--verify"), "public.keyless cannot be followed")
	p.source.run(t, "UPDATE keyless SET n = 2; UPDATE days SET n = 1; UPDATE cache SET n = 2; ALTER TABLE keyless REPLICA IDENTITY FULL")

	// A write between the two rounds of --finish must stop it, whether or not the stream has that write.
	for _, sql := range []string{"INSERT INTO owners VALUES (3)", "UPDATE cache SET n = 3"} {
		finishing := p.command(t, "--finish")
		out := &follower{}
		finishing.Stdout, finishing.Stderr = out, out
		p.source.run(t, "UPDATE cache SET n = n + 10")
		// The first round has its snapshot once it waits at the gate.
		p.target.run(t, "SELECT pg_advisory_lock(1)")
		require.NoError(t, finishing.Start())
		p.awaitGate(t)
		p.source.run(t, sql)
		p.target.run(t, "SELECT pg_advisory_unlock(1)")
		require.Error(t, finishing.Wait())
		require.Contains(t, out.String(), "the source is still changing")
	}
	p.finish(t)
	p.requireSame(t, "SELECT count(*) FROM pg_indexes WHERE tablename = 'day2'", "SELECT conname FROM pg_constraint WHERE conrelid = 'days'::regclass AND contype <> 'n' ORDER BY 1")
}

// testDamage changes the target behind the command's back, and takes its slot away.
func testDamage(t *testing.T, p pair) {
	p.source.run(t, gate+`CREATE TABLE accounts (id int PRIMARY KEY, n int); INSERT INTO accounts SELECT i, 0 FROM generate_series(1, 10) i;
		CREATE TABLE held (id int PRIMARY KEY CHECK (gate())); INSERT INTO held VALUES (1)`)
	// The command is killed after it has copied the first table, which it then need not copy again.
	p.target.run(t, "SELECT pg_advisory_lock(1)")
	f := p.launch(t, "--jobs=1")
	f.awaitOutput(t, "uses the replication slot")
	p.awaitGate(t)
	f.kill()
	p.target.run(t, "SELECT pg_advisory_unlock(1)")
	p.source.run(t, "UPDATE accounts SET n = 1; INSERT INTO held VALUES (2)")
	require.Contains(t, p.migrate(t, 1), "go on with --follow or --finish")
	f = p.follow(t)
	require.NotRegexp(t, copiedAgain, f.String())

	// The slot must also advance while only another database is written to.
	open(t, p.source.dsn+" dbname=postgres").run(t, "CREATE TABLE elsewhere AS SELECT generate_series(1, 1000)")
	p.awaitConfirmed(t, f)
	f.awaitOutput(t, "WAL kept by the source")

	p.target.run(t, "DELETE FROM accounts WHERE id = 1")
	p.source.run(t, "UPDATE accounts SET n = 2 WHERE id < 3")
	require.Contains(t, f.awaitExit(t, 1), "public.accounts: the changes do not fit")
	p.migrate(t, 0, "--verify")

	p.target.run(t, "UPDATE accounts SET n = 9 WHERE id = 5")
	out := p.migrate(t, 1, "--finish", "--verify")
	require.Contains(t, out, "DIFFERENT: public.accounts")
	require.NotContains(t, out, "verified")
	f = p.follow(t)
	p.requireSameTables(t)

	require.Contains(t, p.migrate(t, 1, "--abort"), "stop the other fasti migrate first")
	f.stop(t)
	unreachable := p
	unreachable.target.dsn = "host=" + t.TempDir()
	require.Contains(t, unreachable.migrate(t, 1, "--follow"), "keeps WAL for the replication slot fasti_migrate_")
	require.Contains(t, p.migrate(t, 0, "--abort"), "removed the replication slot")
	p.requireNoTraces(t)
	p.source.run(t, "DELETE FROM accounts WHERE id = 7")
	require.Regexp(t, "(?s)all tables are copied again.*verified 11 rows of 2 tables.*no change came later\n$", p.finish(t, "--verify"))
}

// testLargeTransactions kills the command within a transaction that takes several batches. Another
// touches more long values than one transaction may read back.
func testLargeTransactions(t *testing.T, p pair) {
	p.source.run(t, gate+`CREATE TABLE log (n int CHECK (CASE n WHEN 20000 THEN gate() END), filler text); ALTER TABLE log REPLICA IDENTITY FULL;
		CREATE TABLE files (id int PRIMARY KEY, n int, body text); INSERT INTO files SELECT i, 0, repeat(md5(i::text), 32768) FROM generate_series(1, 40) i`)
	f := p.follow(t)
	p.target.run(t, "SELECT pg_advisory_lock(1)")
	p.source.run(t, "INSERT INTO log SELECT i, repeat('x', 1000) FROM generate_series(1, 21000) i")
	p.awaitGate(t)
	f.kill()
	p.target.run(t, "SELECT pg_advisory_unlock(1)")
	require.Equal(t, "t", p.target.run(t, "SELECT count(*) BETWEEN 1 AND 19999 FROM log"))

	f = p.follow(t)
	p.source.run(t, "UPDATE files SET n = 1")
	p.awaitConfirmed(t, f)
	p.source.run(t, "DELETE FROM log WHERE n <= 15000")
	require.NotRegexp(t, copiedAgain, f.stop(t)+p.finish(t))
}

// testObstacles checks that the command names all that is in the way before it changes the source,
// and that an owner who is no superuser can then follow.
func testObstacles(t *testing.T, p pair) {
	p.source.run(t, `CREATE ROLE mover LOGIN; CREATE TABLE theirs (id int PRIMARY KEY); GRANT SELECT ON theirs TO mover; GRANT CREATE ON SCHEMA public TO mover;
		SET ROLE mover; CREATE TABLE keyless AS SELECT 1 AS n; CREATE TABLE deferred (id int PRIMARY KEY DEFERRABLE);
		CREATE TABLE silent (id int PRIMARY KEY); ALTER TABLE silent REPLICA IDENTITY NOTHING;
		CREATE TABLE derived (n int, id int GENERATED ALWAYS AS (n + 1) STORED PRIMARY KEY);
		CREATE TABLE secret (id int PRIMARY KEY); ALTER TABLE secret ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; RESET ROLE`)
	mover := p
	mover.source.dsn += " user=mover"
	var out string
	for _, flags := range [][]string{{"--follow", "--check"}, {"--follow"}} {
		out = mover.migrate(t, 1, flags...)
		for _, obstacle := range []string{"attribute REPLICATION", "privilege CREATE", "must own public.theirs", "hides rows of public.secret", "max_slot_wal_keep_size"} {
			require.Contains(t, out, obstacle)
		}
		p.requireNoTraces(t)
	}
	require.Contains(t, mover.migrate(t, 1, "--finish"), "begin with fasti migrate --follow")
	statements := regexp.MustCompile(`ALTER TABLE .*;`).FindAllString(out, -1)
	require.Len(t, statements, 4)
	p.source.run(t, strings.Join(statements, "")+"ALTER ROLE mover REPLICATION BYPASSRLS; GRANT CREATE ON DATABASE obstacles TO mover; ALTER TABLE theirs OWNER TO mover")
	require.Contains(t, mover.migrate(t, 0, "--follow", "--check", "--skip-unsupported"), "1 cannot; the source can be followed")
	p.requireNoTraces(t)

	f := mover.follow(t, "--skip-unsupported") // Fasti has no deferrable keys
	p.source.run(t, `UPDATE keyless SET n = 2; INSERT INTO secret VALUES (1); INSERT INTO derived VALUES (1); INSERT INTO deferred VALUES (1), (2)`)
	p.awaitConfirmed(t, f)
	p.source.run(t, "UPDATE derived SET n = 5; UPDATE deferred SET id = id + 1")
	p.awaitConfirmed(t, f)
	p.requireSameTables(t)
	require.NotRegexp(t, copiedAgain, f.stop(t))

	p.target.run(t, "CREATE DATABASE second_target")
	second := p
	second.target.dsn += "&dbname=second_target"
	require.Contains(t, second.migrate(t, 1, "--follow"), "another migration has the replication slot")
	second.target.dsn = "host=/nonexistent"
	second.migrate(t, 0, "--abort")
	p.requireNoTraces(t)
}

// testEncodingAndWayBack moves a LATIN1 database. A PostgreSQL database with the same rows then
// subscribes to the target, as the manual describes.
func testEncodingAndWayBack(t *testing.T, p pair) {
	p.source.run(t, "CREATE DATABASE latin TEMPLATE template0 ENCODING LATIN1 LOCALE 'C'")
	old, dsn := p.source, p.source.dsn+" dbname=latin"
	p.source = open(t, dsn+" client_encoding=UTF8")
	p.source.dsn = dsn
	p.source.run(t, `CREATE TABLE "bücher" ("größe" text PRIMARY KEY); INSERT INTO "bücher" VALUES ('é')`)
	f := p.follow(t)
	p.source.run(t, `UPDATE "bücher" SET "größe" = 'ñ'`)
	require.NotRegexp(t, copiedAgain, f.stop(t)+p.migrate(t, 0, "--finish"))
	p.requireSame(t, `TABLE "bücher"`)

	host, port, err := net.SplitHostPort(p.target.conn.Conn().RemoteAddr().String())
	require.NoError(t, err)
	p.target.run(t, "CREATE PUBLICATION way_back FOR ALL TABLES")
	old.run(t, `CREATE TABLE "bücher" ("größe" text PRIMARY KEY); INSERT INTO "bücher" VALUES ('ñ')`)
	old.run(t, "CREATE SUBSCRIPTION way_back CONNECTION 'host="+host+" port="+port+" dbname=new_encoded user="+p.target.run(t, "SELECT current_user")+
		"' PUBLICATION way_back WITH (copy_data = false)")
	p.target.run(t, `UPDATE "bücher" SET "größe" = 'back'`)
	fastitest.AwaitValue(t, old.dsn, `TABLE "bücher"`, "back")
}

// TestFollowNeedsLogicalLog checks the advice for a source with unfit settings, and the refusal of
// tiered chunks. A table stands in for the catalog of TimescaleDB.
func TestFollowNeedsLogicalLog(t *testing.T) {
	gotest.Slow(t)
	postgres := fastitest.StartPostgres(t, "-c", "max_replication_slots=1", "-c", "synchronous_standby_names=*", "-c", "synchronous_commit=local")
	p := newPair(t, postgres, fastitest.Start(t, "--in-memory"), "plain")
	out := p.migrate(t, 1, "--follow", "--check")
	for _, setting := range []string{"wal_level", "max_replication_slots", "synchronous_standby_names"} {
		require.Regexp(t, "cannot follow: .*"+setting, out)
	}
	p.source.run(t, `CREATE FOREIGN DATA WRAPPER tiers; CREATE SERVER cold FOREIGN DATA WRAPPER tiers;
		CREATE TABLE cpu (n int); CREATE FOREIGN TABLE tiered () INHERITS (cpu) SERVER cold; CREATE SCHEMA _timescaledb_catalog;
		CREATE TABLE _timescaledb_catalog.hypertable AS SELECT 1 AS id, 'public' AS schema_name, 'cpu' AS table_name`)
	require.Contains(t, p.migrate(t, 1, "--follow"), "the hypertable public.cpu cannot be followed")
}
