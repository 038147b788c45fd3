package clients

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// withVersion returns a connection string of Fasti that asks to be told a version of PostgreSQL.
func withVersion(dsn, version string) string {
	return dsn + "&options=-cfasti.server_version%3D" + version
}

// TestServerVersion connects in several ways, and reads each place that tells the version.
func TestServerVersion(t *testing.T) {
	s := fastitest.Start(t, "--in-memory")
	run(t, s.Connect(t), "CREATE TABLE t (id int NOT NULL); CREATE USER legacy; ALTER ROLE legacy SET fasti.server_version = 16")
	for dsn, want := range map[string]string{
		s.DSN():                               "18.0 180000 18.0 1",
		withVersion(s.DSN(), "17"):            "17.0 170000 17.0 0",
		s.DSN() + "&user=legacy":              "16.0 160000 16.0 0",
		s.DSN() + "&application_name=pg_dump": "15.0 150000 15.0 0",
		withVersion(s.DSN(), "18") + "&application_name=pg_dump": "18.0 180000 18.0 1",
	} {
		conn, err := pgx.Connect(t.Context(), dsn)
		require.NoError(t, err)
		var got string
		require.NoError(t, conn.QueryRow(t.Context(), `SELECT concat_ws(' ', current_setting('server_version_num'), split_part(version(), ' ', 2),
			(SELECT count(*) FROM pg_constraint WHERE conrelid = 't'::regclass))`).Scan(&got))
		require.Equal(t, want, conn.PgConn().ParameterStatus("server_version")[:5]+got, dsn)
		require.Equal(t, "55P02", code(t, conn, "SET fasti.server_version = 15"))
		require.NoError(t, conn.Close(t.Context()))
	}
}

// TestGenericPlan explains a query whose parameters have no values.
func TestGenericPlan(t *testing.T) {
	conn := fastitest.Start(t, "--in-memory").Connect(t)
	run(t, conn, "CREATE TABLE cpu (ts timestamptz NOT NULL, host text); INSERT INTO cpu VALUES (now(), 'a')")
	results, err := conn.PgConn().Exec(t.Context(), "EXPLAIN (GENERIC_PLAN, FORMAT JSON) SELECT * FROM cpu WHERE ts > $1 AND host = $2 LIMIT $3").ReadAll()
	require.NoError(t, err)
	require.Regexp(t, `(?s)\$1.*\$2|\$2.*\$1`, string(results[0].Rows[0][0]))
}

// recentObjects has what dumps of different versions write differently.
const recentObjects = `
CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, v float8 CONSTRAINT has_v NOT NULL, g float8 GENERATED ALWAYS AS (v * 2) STORED);
INSERT INTO t (v) VALUES (8), (16), (4);
CREATE TABLE parts (n int CONSTRAINT has_n NOT NULL) PARTITION BY RANGE (n); CREATE TABLE rest PARTITION OF parts DEFAULT;
CREATE DOMAIN code AS text NOT NULL; CREATE PUBLICATION p FOR TABLE t;
GRANT ALL ON t TO keeper; GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE, REFERENCES, TRIGGER ON t TO writer;
ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE, REFERENCES, TRIGGER ON TABLES TO writer;
CREATE FUNCTION step(float8, float8) RETURNS float8 RETURN ($1 + $2) / 2;
CREATE AGGREGATE a_mean(float8) (SFUNC = step, STYPE = float8, INITCOND = '0', FINALFUNC = abs);
COMMENT ON AGGREGATE a_mean(float8) IS 'halves'; REVOKE ALL ON FUNCTION a_mean FROM PUBLIC; ALTER AGGREGATE a_mean(float8) OWNER TO keeper;
CREATE VIEW smooth AS SELECT id, a_mean(v) OVER (ORDER BY id) FROM t; ANALYZE t;`

const describeRecentObjects = `TABLE smooth ORDER BY id; SELECT nextval('t_id_seq');
SELECT conname FROM pg_constraint WHERE conname ^@ 'has_' AND conrelid <> 'rest'::regclass ORDER BY 1;
SELECT a FROM pg_class, unnest(relacl::text[]) a WHERE relname = 't' ORDER BY 1; SELECT defaclacl FROM pg_default_acl;
SELECT proacl, obj_description(oid) FROM pg_proc WHERE proname = 'a_mean'; SELECT pubname FROM pg_publication_tables;`

// TestDumpsOfEachVersion restores what pg_dump 15 and 18 write into Fasti and into PostgreSQL 18, and what the
// latter dumps with its statistics into Fasti. No object may be lost, and no privilege widened.
func TestDumpsOfEachVersion(t *testing.T) {
	gotest.Slow(t)
	const roles = "CREATE ROLE keeper; CREATE ROLE writer;"
	psql, pgDump := fastitest.PostgresProgram("psql"), fastitest.PostgresProgram("pg_dump")
	script := func(dsn, sql string) string { return printed(t, sql, psql, "-XAtq", "-v", "ON_ERROR_STOP=1", dsn) }
	fasti, postgres := fastitest.Start(t, "--in-memory").DSN(), fastitest.StartPostgres(t)
	script(fasti, roles+recentObjects)
	script(postgres, roles+recentObjects)
	dumps := map[string]string{
		"old":        printed(t, "", fastitest.Postgres15Program("pg_dump"), fasti),
		"new":        printed(t, "", pgDump, fasti),
		"told_16":    printed(t, "", pgDump, withVersion(fasti, "16")),
		"told_17":    printed(t, "", pgDump, withVersion(fasti, "17")),
		"told_18":    printed(t, "", pgDump, "--statistics", withVersion(fasti, "18")),
		"statistics": printed(t, "", pgDump, "--statistics", postgres),
	}
	require.Contains(t, dumps["statistics"], "pg_restore_attribute_stats")
	want := script(postgres, describeRecentObjects)
	for name, text := range dumps {
		for _, server := range []string{fasti, postgres} {
			script(server, "CREATE DATABASE "+name)
			got := script(server, `\connect `+name+"\n"+text+"\n\\echo restored\nRESET search_path;"+describeRecentObjects)
			_, got, _ = strings.Cut(got, "restored\n")
			require.Equal(t, want, got, name)
		}
	}
}

// TestMaintenancePrograms runs the programs of a nightly cleanup, which choose their statements by the server's version.
func TestMaintenancePrograms(t *testing.T) {
	gotest.Slow(t)
	dsn := fastitest.Start(t, "--in-memory").DSN()
	restore(t, dsn, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	for _, program := range []func(string) string{fastitest.Postgres15Program, fastitest.PostgresProgram} {
		for _, option := range []string{"--analyze", "--analyze-only", "--jobs=2", "--full"} {
			require.Contains(t, printed(t, "", program("vacuumdb"), "--echo", option, dsn), "public.t;", option)
		}
	}
	require.Contains(t, printed(t, "", fastitest.PostgresProgram("vacuumdb"), "--echo", "--no-process-main", dsn), "PROCESS_MAIN")
}

// TestDumpOfGrantOptions: pg_dump does not know MAINTAIN, and must not add its grant option by writing ALL.
func TestDumpOfGrantOptions(t *testing.T) {
	gotest.Slow(t)
	dsn := fastitest.Start(t, "--in-memory").DSN()
	restore(t, dsn, `CREATE ROLE keeper; CREATE TABLE t (); GRANT MAINTAIN ON t TO keeper;
		GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE, REFERENCES, TRIGGER ON t TO keeper WITH GRANT OPTION`)
	text := printed(t, "", fastitest.Postgres15Program("pg_dump"), dsn)
	require.Contains(t, text, "GRANT TRIGGER ON TABLE public.t TO keeper WITH GRANT OPTION")
	require.NotContains(t, text, "GRANT ALL")
}

// TestDumpOfMemberships: pg_dumpall keeps the options of memberships, or refuses if it is too old to read them.
func TestDumpOfMemberships(t *testing.T) {
	gotest.Slow(t)
	first, second := fastitest.Start(t, "--in-memory").DSN(), fastitest.Start(t, "--in-memory").DSN()
	restore(t, first, `SET ROLE fasti; CREATE ROLE top; CREATE ROLE boss CREATEROLE; CREATE ROLE deputy; CREATE ROLE clerk NOINHERIT;
		SET ROLE boss; GRANT top TO deputy WITH ADMIN OPTION; SET ROLE deputy; GRANT top TO clerk`)
	old := []string{"--roles-only", "--dbname", first}
	require.Contains(t, printed(t, "", fastitest.Postgres15Program("pg_dumpall"), old...), "GRANT top TO clerk")
	restore(t, first, "SET ROLE deputy; GRANT top TO clerk WITH INHERIT TRUE, SET FALSE; RESET ROLE; GRANT pg_maintain TO boss")
	out, err := fastitest.Command(t, fastitest.Postgres15Program("pg_dumpall"), old...).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "server version mismatch")

	existsAlready := func(line string) bool { return line == "CREATE ROLE postgres;" || line == "CREATE ROLE fasti;" }
	text := slices.DeleteFunc(strings.Split(printed(t, "", fastitest.PostgresProgram("pg_dumpall"), "--dbname", first, "--globals-only"), "\n"), existsAlready)
	restore(t, second, strings.Join(text, "\n"))
	const members = "SELECT roleid::regrole, member::regrole, grantor::regrole, admin_option, inherit_option, set_option FROM pg_auth_members WHERE member >= 16384 ORDER BY member::regrole::text"
	require.Equal(t, "pg_maintain|boss|postgres|f|t|t\ntop|clerk|deputy|f|t|f\ntop|deputy|postgres|t|t|t\n", printed(t, "", "psql", "-XAt", "-c", members, second))
}
