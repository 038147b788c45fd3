package migrate

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

type database struct {
	dsn  string
	conn *pgconn.PgConn
}

func open(t *testing.T, dsn string) database {
	t.Helper()
	conn, err := pgconn.Connect(t.Context(), dsn)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(t.Context())) })
	return database{dsn, conn}
}

// run returns the rows of the last statement, one in each line.
func (d database) run(t *testing.T, sql string) string {
	t.Helper()
	results, err := d.conn.Exec(t.Context(), sql).ReadAll()
	require.NoError(t, err, sql)
	var lines []string
	for _, row := range results[len(results)-1].Rows {
		lines = append(lines, string(bytes.Join(row, []byte("|"))))
	}
	return strings.Join(lines, "\n")
}

func (d database) runFile(t *testing.T, path string) {
	t.Helper()
	script, err := os.ReadFile(path)
	require.NoError(t, err)
	for paragraph := range strings.SplitSeq(string(script), "\n\n") {
		d.run(t, paragraph)
	}
}

type pair struct {
	source, target database
	// pgDump is empty for the default.
	pgDump string
}

// newPair creates a database on each server, with different names.
func newPair(t *testing.T, postgres string, fasti *fastitest.Server, name string) pair {
	t.Helper()
	open(t, postgres).run(t, "CREATE DATABASE "+name)
	open(t, fasti.DSN()).run(t, "CREATE DATABASE new_"+name)
	return pair{source: open(t, postgres+" dbname="+name), target: open(t, fasti.DSN()+"&dbname=new_"+name)}
}

func (p pair) command(t *testing.T, flags ...string) *exec.Cmd {
	t.Helper()
	binary, err := fastitest.Binary()
	require.NoError(t, err)
	pgDump := cmp.Or(p.pgDump, os.Getenv("TEST_PG_DUMP"), fastitest.PostgresProgram("pg_dump"))
	args := []string{"migrate", "--from", p.source.dsn, "--dsn", p.target.dsn, "--jobs=2", "--piece-size=1", "--pg-dump", pgDump}
	return exec.CommandContext(t.Context(), binary, append(args, flags...)...)
}

func (p pair) migrate(t *testing.T, wantCode int, flags ...string) string {
	t.Helper()
	cmd := p.command(t, flags...)
	out, err := cmd.CombinedOutput()
	require.Equal(t, wantCode, cmd.ProcessState.ExitCode(), "%v: %s", err, out)
	return string(out)
}

// start runs a migration in the background. The returned function waits for its success.
func (p pair) start(t *testing.T, flags ...string) (wait func()) {
	t.Helper()
	cmd := p.command(t, flags...)
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	require.NoError(t, cmd.Start())
	return func() { require.NoError(t, cmd.Wait()) }
}

func (p pair) requireSame(t *testing.T, queries ...string) {
	t.Helper()
	for _, sql := range queries {
		want := p.source.run(t, sql)
		require.NotEmpty(t, want, sql)
		require.Equal(t, want, p.target.run(t, sql), sql)
	}
}

// gate is for CHECK constraints. It lets a test hold up the copy of one row with an advisory lock.
const gate = `CREATE FUNCTION gate() RETURNS bool LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN true; END';`

func (p pair) awaitGate(t *testing.T) {
	t.Helper()
	fastitest.AwaitValue(t, p.target.dsn, "SELECT count(*)::text FROM pg_locks WHERE locktype = 'advisory' AND objid = 1 AND NOT granted", "1")
}

// killAtGate starts a migration, and kills it while it waits in gate.
func (p pair) killAtGate(t *testing.T) {
	t.Helper()
	p.target.run(t, "SELECT pg_advisory_lock(1)")
	cmd := p.command(t, "--jobs=1")
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	require.NoError(t, cmd.Start())
	p.awaitGate(t)
	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait())
	p.target.run(t, "SELECT pg_advisory_unlock(1)")
}

// TestFromPostgres migrates several databases of one PostgreSQL server into one node.
func TestFromPostgres(t *testing.T) {
	gotest.Slow(t)
	postgres, fasti := fastitest.StartPostgres(t), fastitest.Start(t, "--data", t.TempDir())
	for _, c := range []struct {
		name string
		test func(*testing.T, pair)
	}{
		{"objects", testObjects},
		{"unsupported", testUnsupported},
		{"hosted", testHosted},
		{"resume", testResume},
		{"difference", testDifference},
		{"stale", testMaterialized},
		{"details", testDetails},
		{"queued", testQueuedDDL},
		{"yielding", testPlainGivesWay},
	} {
		t.Run(c.name, func(t *testing.T) { c.test(t, newPair(t, postgres, fasti, c.name)) })
	}
	require.NotContains(t, fasti.Log(), "SCRAM-SHA-256$")
	require.NotContains(t, open(t, fasti.DSN()).run(t, "SELECT query FROM pg_stat_statements"), "SCRAM-SHA-256$")
}

// testHosted has what hosted services set up: extensions in their own schema, grants on built-in objects
// and a search_path. A default that cannot move costs only itself, and --check finds a function that would fail.
func testHosted(t *testing.T, p pair) {
	p.source.run(t, `CREATE SCHEMA addons; CREATE EXTENSION "uuid-ossp" SCHEMA addons; CREATE SCHEMA shop; ALTER DATABASE hosted SET search_path = shop, addons;
		CREATE ROLE operator_of_host; GRANT pg_checkpoint TO operator_of_host;
		CREATE ROLE tenant; GRANT operator_of_host TO tenant WITH SET FALSE; GRANT pg_maintain TO tenant WITH INHERIT FALSE;
		CREATE FUNCTION shop.plus(int, int) RETURNS int RETURN $1 + $2; CREATE AGGREGATE shop.total(int) (SFUNC = shop.plus, STYPE = int, INITCOND = '5');
		GRANT EXECUTE ON FUNCTION pg_reload_conf(), addons.uuid_generate_v4() TO operator_of_host;
		CREATE FUNCTION shop.twice(n int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 2 * n';
		CREATE FUNCTION shop.is_small(n int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN twice(n) < 10; END';
		SET search_path = shop;
		CREATE TABLE carts (id uuid DEFAULT addons.uuid_generate_v4() NOT NULL, n int CHECK (is_small(n))); INSERT INTO carts (n) VALUES (1);
		GRANT SELECT, MAINTAIN ON carts TO tenant`)
	require.NotContains(t, p.migrate(t, 0, "--check"), "unsupported")

	p.source.run(t, `CREATE FUNCTION size(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN area(box(point(0, 0), point(n, n))); END';
		CREATE FUNCTION native() RETURNS int LANGUAGE internal AS 'pg_backend_pid';
		CREATE TABLE plots (n int CHECK (size(n) > 0)); INSERT INTO plots VALUES (1);
		CREATE TABLE fields (n int, m int DEFAULT native()); INSERT INTO fields VALUES (1, 2)`)
	checked := p.migrate(t, 1, "--check")
	for _, refused := range []string{"table shop.plots: a function", "default of shop.fields.m"} {
		require.Contains(t, checked, "unsupported: "+refused)
	}
	p.migrate(t, 0, "--skip-unsupported")
	p.requireSame(t, "SELECT shop.total(n), has_table_privilege('tenant', 'shop.carts', 'MAINTAIN') FROM shop.carts",
		"SELECT roleid::regrole::text, inherit_option, set_option FROM pg_auth_members WHERE member = 'tenant'::regrole ORDER BY 1")
	p.requireSame(t, "TABLE shop.carts", "TABLE shop.fields", "SET search_path = shop; INSERT INTO carts (n) VALUES (2) RETURNING id IS NOT NULL")
}

// testObjects moves every kind of type and object, and asks both servers the same questions.
func testObjects(t *testing.T, p pair) {
	p.source.runFile(t, "testdata/postgres.sql")
	p.migrate(t, 0, "--check")
	require.Equal(t, "||", p.target.run(t, "SELECT to_regrole('reader'), to_regclass('orders'), to_regnamespace('fasti_migration')"))
	require.Contains(t, pair{source: p.target, target: p.source}.migrate(t, 1), "the target is not Fasti")

	require.Contains(t, p.migrate(t, 0), "equal: public.kinds: 5 rows")
	p.requireSame(t, "SET timezone = 'UTC'; SELECT k::text FROM kinds k ORDER BY 1", "TABLE total", "TABLE by_key ORDER BY 1",
		`INSERT INTO "Odd 'schema"."a ""b"";" DEFAULT VALUES RETURNING *`, "INSERT INTO orders (who, amount) VALUES (3, 1) RETURNING *",
		`SELECT relname, relkind, relowner::regrole, relacl, obj_description(oid, 'pg_class') FROM pg_class WHERE relnamespace::regnamespace::text ~ 'public|Odd' ORDER BY 1`,
		"SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'orders'::regclass ORDER BY 1",
		"SELECT has_database_privilege('reader', current_database(), 'TEMP'), to_regnamespace('fasti_migration')")
	owner := open(t, p.target.dsn+"&user=App%20Owner&password=owner%20secret")
	require.Equal(t, "11|Odd 'schema|Asia/Tokyo", owner.run(t, "SELECT amount, current_schema, current_setting('timezone') FROM orders"))
	for _, user := range []string{"App%20Owner", "trusted"} {
		_, err := pgconn.Connect(t.Context(), p.target.dsn+"&user="+user)
		require.ErrorContains(t, err, "SQLSTATE 28")
	}
	require.Contains(t, p.migrate(t, 1), "the target database is not empty")
	require.Empty(t, roundtrip.Check(t, p.target.dsn, roundtrip.Options{}))
}

// testUnsupported checks that objects which cannot move are listed, and stop everything unless they are skipped.
func testUnsupported(t *testing.T, p pair) {
	p.source.run(t, `CREATE TABLE shapes (c circle); CREATE VIEW round AS SELECT count(*) FROM shapes; SELECT lo_create(0); CREATE TABLE plain AS SELECT 1 AS n;
		CREATE EXTENSION pgcrypto; CREATE TABLE member AS TABLE plain; ALTER EXTENSION pgcrypto ADD TABLE member;
		CREATE FOREIGN DATA WRAPPER remote OPTIONS (password 'wrapper secret'); REVOKE ALL ON DATABASE unsupported FROM PUBLIC, CURRENT_USER`)
	escaping := pair{source: database{dsn: p.source.dsn + " options='-c standard_conforming_strings=off'"}, target: p.target}
	require.Contains(t, escaping.migrate(t, 1), "standard_conforming_strings=on")
	for _, out := range []string{p.migrate(t, 1, "--check"), p.migrate(t, 1)} {
		require.Regexp(t, "unsupported: table public.shapes: .*circle", out)
		require.Contains(t, out, "unsupported: view public.round: it needs table public.shapes")
		require.Contains(t, out, "unsupported: large objects")
		require.Contains(t, out, "unsupported: table public.member: it belongs to the extension pgcrypto")
		require.Contains(t, out, "remote: fasti migrate does not copy")
	}
	require.Equal(t, "|", p.target.run(t, "SELECT to_regclass('plain'), to_regnamespace('fasti_migration')"))
	require.Contains(t, p.migrate(t, 0, "--skip-unsupported"), "objects left out: 5")
	p.requireSame(t, "TABLE plain", "SELECT has_database_privilege('public', current_database(), 'CONNECT')")
}

// testResume kills the command in the middle of a piece, and again after it has created the foreign
// keys. The source changes each time.
func testResume(t *testing.T, p pair) {
	p.source.run(t, gate+`CREATE TABLE accounts (id int PRIMARY KEY, balance int); INSERT INTO accounts VALUES (1, 0), (2, 0);
		CREATE TABLE log (n int CHECK (CASE n WHEN 3000 THEN gate() END), account int REFERENCES accounts, filler text);
		INSERT INTO log SELECT i, 1, repeat('x', 500) FROM generate_series(1, 5000) i`)
	p.killAtGate(t)
	require.Equal(t, "t", p.target.run(t, "SELECT count(*) BETWEEN 2000 AND 2999 FROM log"))

	p.source.run(t, `ALTER TABLE accounts RENAME balance TO debt; DELETE FROM log WHERE n = 3000; UPDATE accounts SET debt = 5 WHERE id = 1;
		CREATE MATERIALIZED VIEW late AS SELECT gate()`)
	p.killAtGate(t)

	p.source.run(t, "DELETE FROM accounts WHERE id = 2; INSERT INTO accounts VALUES (3, 3); INSERT INTO log VALUES (5001, 3, repeat('y', 600))")
	require.Contains(t, p.migrate(t, 0), "resuming with 4999 rows already copied")
	p.requireSame(t, "SELECT id, debt FROM accounts ORDER BY 1", "SELECT count(*), md5(string_agg(log::text, '' ORDER BY n)) FROM log", "TABLE late",
		"SELECT conname FROM pg_constraint WHERE contype = 'f'")
}

// testDifference changes two equal rows on the target, which neither a count nor an XOR would notice.
func testDifference(t *testing.T, p pair) {
	p.source.run(t, gate+"CREATE TABLE twins AS VALUES (1), (1); CREATE TABLE held (n int CHECK (gate())); INSERT INTO held VALUES (1)")
	p.killAtGate(t)
	p.target.run(t, "UPDATE twins SET column1 = 2")
	require.Regexp(t, "DIFFERENT: public.twins: the source has 2 rows.* the target has 2 rows", p.migrate(t, 1))
}

// testMaterialized checks that a materialized view moves without consent only if a refresh would not change it.
func testMaterialized(t *testing.T, p pair) {
	p.source.run(t, `CREATE TABLE prices AS SELECT 1 AS n; CREATE MATERIALIZED VIEW yesterday AS TABLE prices; DELETE FROM prices;
		INSERT INTO prices VALUES (2); CREATE FUNCTION top() RETURNS int LANGUAGE sql AS 'SELECT max(n) FROM public.prices';
		CREATE MATERIALIZED VIEW "100% today" (best) AS SELECT top(); ALTER DATABASE stale SET timezone = 'Asia/Tokyo';
		SET timezone = 'Asia/Tokyo'; CREATE MATERIALIZED VIEW local_today AS SELECT timestamptz '2024-01-01 23:00+00'::date`)
	for _, out := range []string{p.migrate(t, 1, "--check"), p.migrate(t, 1)} {
		require.Contains(t, out, "unsupported: stored rows of materialized view public.yesterday")
		require.NotContains(t, out, "today")
	}
	require.Contains(t, p.migrate(t, 0, "--skip-unsupported"), "objects left out: 1")
	require.Equal(t, "2|2024-01-02", p.target.run(t, "SELECT * FROM yesterday, local_today"))
}

// testQueuedDDL lets DDL wait for a table that the command has locked, while the command waits for
// another that the same transaction holds. The command must give way and start again.
func testQueuedDDL(t *testing.T, p pair) {
	p.source.run(t, "CREATE TABLE first AS SELECT 1 AS n; CREATE TABLE second AS SELECT 2 AS n")
	p.source.run(t, "BEGIN; LOCK second")
	wait := p.start(t)
	const waiting = "SELECT count(*)::text FROM pg_locks WHERE NOT granted AND relation = "
	fastitest.AwaitValue(t, p.source.dsn, waiting+"'second'::regclass", "1")
	p.source.run(t, "SET deadlock_timeout = '20s'; ALTER TABLE first ALTER n TYPE bigint USING n + 2; COMMIT")
	wait()
	p.requireSame(t, "TABLE first", "TABLE second")
}

// testDetails migrates with options that only libpq knows, with words that another stemmer has stored,
// and with a sum of reals whose rows have changed their order.
func testDetails(t *testing.T, p pair) {
	p.source.run(t, `CREATE DOMAIN words AS tsvector;
		CREATE TABLE notes (body text, stored words[], derived tsvector GENERATED ALWAYS AS (to_tsvector('english', body)) STORED);
		CREATE TABLE rain AS SELECT i, (i * 37 % 100 / 10.0)::real AS mm FROM generate_series(1, 2000) i;
		CREATE MATERIALIZED VIEW totals AS SELECT sum(mm), sum(mm) / count(*) AS mean FROM rain GROUP BY i / 70;
		UPDATE rain SET mm = mm WHERE i % 3 = 0`)
	const options = "keepalives=1 keepalives_idle=30 gssencmode=disable tcp_user_timeout=1000"
	p.source.dsn += " " + options
	p.target.dsn += "&" + strings.ReplaceAll(options, " ", "&")
	require.Contains(t, p.migrate(t, 0, "--check"), `the source stems "added" as 'add':1, and Fasti as 'ad':1`)

	p.source.run(t, "UPDATE rain SET mm = mm + 0.1 WHERE i = 1")
	p.source.dsn += " options='-c default_text_search_config=pg_catalog.german'"
	out := p.migrate(t, 1, "--check")
	require.Contains(t, out, "unsupported: stored rows of materialized view public.totals")
	require.Contains(t, out, "searches can miss words in public.notes.stored, because the source stems words with the configuration pg_catalog.german")
	require.NotContains(t, out, "derived")
}
