package backup

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

var connectedTables = flag.Int("tables", 600, "the number of tables in TestConnectedTables")

// TestAwkwardBackup restores an earlier release's backup of testdata/awkward.sql. All rows must come
// back, and the result must survive another backup.
func TestAwkwardBackup(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const place = "testdata/awkward"
	node := strings.Replace(startNode(t), "postgres@", "fasti@", 1)
	verified, restored := succeeds(t, "backup", "--verify", "--to", place), succeeds(t, restoreArgs(node, place)...)
	for _, note := range []string{`index "broken"`, `trigger "pass" was left out`, "view public.counts uses", `"postgres" is not in the backup`} {
		require.Contains(t, verified, note)
		require.Contains(t, restored, note)
	}
	require.Contains(t, restored, "a number that names nothing")
	for query, want := range map[string]string{
		"TABLE leaning":                 "1|2|4",
		"TABLE counted_once":            "1",
		"SELECT sum FROM daily":         "7",
		"SELECT sum FROM daily_doubled": "14",
		"SELECT count(*), count(*) FILTER (WHERE r = 'm'::regclass) FROM watched":                          "3|1",
		"SELECT string_agg(indexname, ' ' ORDER BY indexname) FROM pg_indexes WHERE schemaname = 'public'": "of_words sound watched_pkey",

		"SELECT count(*) FROM pg_policies":                            "0",
		"SELECT length(doc #>> '{}') FROM long":                       "12000000",
		"SELECT rolcanlogin FROM pg_roles WHERE rolname = 'postgres'": "f",
	} {
		require.Equal(t, want, psql(t, node, `\c metrics`, query), query)
	}
	psql(t, node, `\c metrics`, "INSERT INTO leaning (id, n) VALUES (5, 6)", "DROP TABLE long", "ALTER ROLE postgres LOGIN")
	require.Empty(t, roundtrip.Check(t, node, roundtrip.Options{SkipDump: true}))
}

// TestVerifyPlansTheRestore removes a table from a manifest, and keeps all checksums right.
func TestVerifyPlansTheRestore(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	place := t.TempDir()
	require.NoError(t, os.CopyFS(place, os.DirFS("testdata/format1")))
	paths, err := filepath.Glob(filepath.Join(place, "backups", "*"))
	require.NoError(t, err)
	data, err := os.ReadFile(paths[0])
	require.NoError(t, err)
	_, body, _ := strings.Cut(string(data), "\n")
	body = regexp.MustCompile(`"tables":\[\{"id":\d+`).ReplaceAllString(body, `"tables":[{"id":1`)
	require.NoError(t, os.WriteFile(paths[0], fmt.Appendf(nil, "fasti-backup 1 %x\n%s", sha256.Sum256([]byte(body)), body), 0o600))
	fails(t, "the manifest lacks the table", "backup", "--verify", "--to", place)
}

// TestConnectedTables restores and overwrites more connected tables than one transaction can change.
// They share a function and a parent, which refers to the last of them and names it in a row.
func TestConnectedTables(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server, place, n := fastitest.Start(t, "--in-memory"), t.TempDir(), *connectedTables
	conn := server.Connect(t)
	script := `CREATE TABLE hub (id int PRIMARY KEY, last int, name regclass);
		CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.u := 9; RETURN NEW; END';
		CREATE TABLE m (ts timestamptz NOT NULL, h int REFERENCES hub) WITH (retention = '100 years');`
	psql(t, server.DSN(), script)
	for first := 1; first <= n; first += 100 {
		var batch strings.Builder
		for i := first; i < first+100 && i <= n; i++ {
			fmt.Fprintf(&batch, `CREATE TABLE t%d (id serial PRIMARY KEY, h int REFERENCES hub ON DELETE CASCADE, u int UNIQUE);
				CREATE TRIGGER touch BEFORE INSERT ON t%[1]d FOR EACH ROW EXECUTE FUNCTION touch();`, i)
		}
		_, err := conn.Exec(t.Context(), batch.String())
		require.NoError(t, err)
	}
	last := fmt.Sprint("t", n)
	psql(t, server.DSN(), "ALTER TABLE hub ADD FOREIGN KEY (last) REFERENCES "+last, "INSERT INTO hub VALUES (1, NULL, '"+last+"')",
		"INSERT INTO "+last+" (h) VALUES (1)", "INSERT INTO m VALUES ('2024-01-01')",
		"CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), count(*) FROM m GROUP BY 1",
		"SELECT drop_chunks('m', timestamptz '2024-02-01')")
	backUp(t, server.DSN(), place)
	definitions := []string{
		countTables, "TABLE hub", "TABLE daily", "TABLE " + last, "SELECT count(*) FROM pg_trigger", "SELECT count(*) FROM pg_constraint",
		"SELECT count(*) FROM pg_namespace", "SELECT max(retention) FROM fasti.tables", "SELECT pg_get_serial_sequence('t1', 'id')",
	}
	want := psql(t, server.DSN(), definitions...)
	server.Kill()

	target := fastitest.StartSuite(t, "--in-memory").DSN()
	for _, extra := range [][]string{nil, {"--overwrite"}} {
		succeeds(t, restoreArgs(target, place, extra...)...)
		require.Equal(t, want, psql(t, target, definitions...))
		require.Equal(t, "2||9", psql(t, target, "DELETE FROM hub", "INSERT INTO "+last+" DEFAULT VALUES", "TABLE "+last))
	}
}

// TestJobsAndOddIndexes overwrites more jobs than one transaction holds. The backup also has an
// unbuilt index that names an object, and an index whose function has lost a temporary type.
func TestJobsAndOddIndexes(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node, place := startNode(t), t.TempDir()
	psql(t, node, "CREATE TABLE t AS SELECT 1 AS a", "CREATE DOMAIN pg_temp.d AS int",
		"CREATE FUNCTION naming(x int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN PERFORM 'int4'::regtype; RETURN x; END $$",
		"CREATE FUNCTION broken(x int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'DECLARE v pg_temp.d; BEGIN RETURN x + 1; END'",
		"CREATE INDEX unbuilt ON t (naming(a))", "CREATE UNIQUE INDEX lost ON t (broken(a))",
		"CREATE PROCEDURE j(int, jsonb) LANGUAGE sql AS 'SELECT 1'",
		"SELECT add_job('j', '1 day', '{\"k\": 1}', scheduled => false) FROM generate_series(1, 700)",
		"CREATE TEMP TABLE brief (a int)", "CREATE FUNCTION orphan(int, jsonb) RETURNS bigint RETURN (SELECT count(*) FROM brief)",
		"SELECT add_job('orphan', '1 day')", "DISCARD TEMP")
	require.Equal(t, "700", psql(t, node, "SELECT count(*) FROM pg_catalog.fasti_jobs"))
	backUp(t, node, place)
	require.Contains(t, succeeds(t, restoreArgs(node, place, "--overwrite")...), `index "lost"`)
	require.Equal(t, "1\nunbuilt\n700", psql(t, node, "TABLE t", "SELECT indexname FROM pg_indexes WHERE tablename = 't'", "SELECT count(*) FROM pg_catalog.fasti_jobs"))

	// A dump adds the deleted job, and neither the existing ones nor one without a procedure.
	file := filepath.Join(t.TempDir(), "jobs")
	psql(t, node, "CREATE PROCEDURE gone(int, jsonb) LANGUAGE sql AS 'SELECT 1'", "SELECT add_job('gone', '1 day')", `\copy (TABLE pg_catalog.fasti_jobs) TO `+file,
		"DROP PROCEDURE gone CASCADE", "SELECT delete_job(min(job_id)) FROM timescaledb_information.jobs", `\copy pg_catalog.fasti_jobs FROM `+file)
	require.Equal(t, "700", psql(t, node, "SELECT count(*) FROM pg_catalog.fasti_jobs"))
}

// TestBackupBesideDDL takes a backup while another session removes rows and renames labels without a pause.
func TestBackupBesideDDL(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server, place := fastitest.Start(t, "--in-memory"), t.TempDir()
	psql(t, server.DSN(), "CREATE TABLE accounts AS SELECT i, md5(i::text) FROM generate_series(1, 100000) i",
		"CREATE MATERIALIZED VIEW report AS SELECT 1", "CREATE TYPE label AS ENUM ('0')", "CREATE TABLE tags AS SELECT '0'::label")
	conn := server.Connect(t)
	var stop atomic.Bool
	var group sync.WaitGroup
	var err error
	group.Go(func() {
		for i := 0; !stop.Load() && err == nil; i++ {
			_, err = conn.Exec(t.Context(), fmt.Sprintf(`UPDATE accounts SET md5 = '' WHERE i = 1; REFRESH MATERIALIZED VIEW report;
				ALTER TYPE label RENAME VALUE '%d' TO '%d'`, i, i+1))
		}
	})
	out, backupErr := fastitest.Run(t, "backup", "--dsn", server.DSN(), "--to", place)
	stop.Store(true)
	group.Wait()
	require.NoError(t, backupErr, out)
	require.NoError(t, err)
	target := startNode(t)
	succeeds(t, restoreArgs(target, place)...)
	require.Equal(t, "1\n1", psql(t, target, "TABLE report", "SELECT count(*) FROM tags"))
}

// TestChangesAfterTheBackup restores tables whose types, names and start times have been overtaken.
func TestChangesAfterTheBackup(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node, place := startNode(t), t.TempDir()
	psql(t, node, "CREATE TABLE old (n int)", "CREATE TYPE link AS (r regclass)", "CREATE TABLE links AS SELECT '(old)'::link, '(1)'::old",
		"CREATE TYPE spot AS (lat int, lon int)", "CREATE TABLE spots AS SELECT '(52,13)'::spot", "CREATE TABLE m (ts timestamptz)",
		"SELECT add_retention_policy('m', interval '1 day', schedule_interval => interval '1 day', initial_start => now() - interval '1 hour')")
	backUp(t, node, place)
	psql(t, node, "ALTER TABLE old RENAME TO new")
	backUp(t, node, place)
	succeeds(t, restoreArgs(node, place, "--table", "links", "--overwrite")...)
	require.Equal(t, "(new)|1", psql(t, node, "SELECT link, (old).n FROM links"))

	// Without the table of its row type, a column keeps the text of its values.
	psql(t, node, "DROP TABLE links, new")
	require.Contains(t, succeeds(t, restoreArgs(node, place, "--table", "links")...), `column "old" has the type text now`)
	require.Equal(t, "(1)", psql(t, node, "SELECT old FROM links"))

	psql(t, node, "DROP TABLE spots", "DROP TYPE spot", "CREATE TYPE spot AS (lon int, lat int)")
	fails(t, "exists with another definition", restoreArgs(node, place, "--table", "spots")...)

	// The first run is a minute after the restore. A job that had run would be due in 23 hours.
	before := psql(t, node, "SELECT now()")
	succeeds(t, restoreArgs(node, place, "--table", "m", "--overwrite")...)
	fastitest.AwaitValue(t, node, "SELECT (next_start - '"+before+"' BETWEEN '59 seconds' AND '1 hour')::text "+
		"FROM timescaledb_information.jobs WHERE hypertable_name = 'm'", "true")
}

// TestDumpKeepsWhatComesLate copies tables and continuous aggregates that depend on what pg_dump
// restores after the rows: keys, indexes and the rows of materialized views.
func TestDumpKeepsWhatComesLate(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node := startNode(t)
	psql(t, node, `\i testdata/late.sql`)
	require.Empty(t, roundtrip.Check(t, node, roundtrip.Options{}))
}

// TestExtremeRows restores rows whose text is huge or unreadable, a row that a later default has made
// too long, and indexes that fail on the new number of an object.
func TestExtremeRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	source, target, place := startNode(t), startNode(t), t.TempDir()
	psql(t, source, `\i testdata/extreme.sql`)
	backUp(t, source, place)
	succeeds(t, "backup", "--to", place, "--verify")
	// The target has other numbers for the labels and for all new objects.
	psql(t, target, "CREATE TYPE mood AS ENUM ('glad')", "ALTER TYPE mood ADD VALUE 'sad' BEFORE 'glad'", "CREATE TABLE other (id serial UNIQUE)")
	out := succeeds(t, restoreArgs(target, place)...)
	for _, query := range []string{
		"SELECT to_jsonb(v) FROM deep", "TABLE shortest", "SELECT md5(body), md5(added) FROM long",
		"SELECT cardinality(a), md5(a[70000]::text), md5(j::text) FROM zeros", "SELECT name FROM names WHERE name::oid::int8 + n > 0",
	} {
		require.Equal(t, psql(t, source, query), psql(t, target, query), query)
	}
	for _, index := range []string{"fails", "collides", "inlined"} {
		require.Regexp(t, `index "`+index+`" .* was left out`, out)
	}
	require.Equal(t, "works|t", psql(t, target, "SELECT indexrelid::regclass, indisvalid FROM pg_index WHERE indrelid = 'names'::regclass"))
}

// TestSkipRows copies a server on which one table has a row that is too long for the target.
func TestSkipRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node, place := startNode(t), t.TempDir()
	psql(t, node, "CREATE TABLE good AS SELECT 1", "CREATE TABLE bad AS SELECT repeat('x', 3000000)")
	full, _ := backUp(t, node, place)
	fails(t, "does not name exactly one table", "backup", "--dsn", node, "--to", place, "--skip-rows", "bad")
	backUp(t, node, place, "--skip-rows", "fasti.public.bad")
	fails(t, `--skip-rows with the name "fasti.public.bad"`, restoreArgs(startNode(t, "--max-txn-bytes", "2MiB"), place, "--backup", full)...)
	for _, extra := range [][]string{nil, {"--backup", full, "--skip-rows", "fasti.public.bad"}} {
		psql(t, node, "DROP TABLE good, bad")
		require.Contains(t, succeeds(t, restoreArgs(node, place, extra...)...), "were left out by --skip-rows")
		require.Equal(t, "1", psql(t, node, "TABLE good", "TABLE bad"))
	}
}

// TestManyLongRows restores a table in which fewer rows than a batch exceed the limit of a transaction.
func TestManyLongRows(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	source, target, place := startNode(t), startNode(t, "--max-txn-bytes", "24MiB"), t.TempDir()
	psql(t, source, "CREATE TABLE t AS SELECT i, repeat('x', 100000) || i FROM generate_series(1, 300) i")
	backUp(t, source, place)
	succeeds(t, restoreArgs(target, place)...)
	require.Equal(t, "300", psql(t, target, "SELECT count(*) FROM t"))
}
