package databases

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// startFilled starts a node whose databases have different objects under the same names.
func startFilled(t *testing.T) *fastitest.Server {
	s := fastitest.Start(t, "--in-memory")
	connect(t, s, "fasti", "fasti").run("CREATE USER ada")
	tool(t, s, "", "createdb", "-O", "ada", "-E", "UTF8", "-T", "template0", "--locale=C", "shop", "a comment")
	for _, name := range []string{"fasti", "postgres", "shop"} {
		c := connect(t, s, "postgres", name)
		c.run("ALTER DATABASE "+name+" SET application_name = '"+name+"'", "CREATE SCHEMA s", "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO ada",
			"CREATE TYPE s.e AS ENUM ('"+name+"')", "CREATE TABLE t (id serial PRIMARY KEY, e s.e)", "INSERT INTO t (e) VALUES ('"+name+"')",
			"CREATE TABLE cpu (ts timestamptz NOT NULL, v int)", "SELECT create_hypertable('cpu', 'ts')", "INSERT INTO cpu VALUES ('2025-01-01', length('"+name+"'))",
			"CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), sum(v) FROM cpu GROUP BY 1")
		c.close()
	}
	connect(t, s, "fasti", "fasti").run("ALTER DATABASE shop CONNECTION LIMIT 9", "REVOKE TEMP ON DATABASE shop FROM PUBLIC")
	return s
}

var restrictKey = regexp.MustCompile(`(?m)^\\(un)?restrict .*$`)

// contents returns the sorted lines of pg_dumpall, without the random key of newer versions.
func contents(t *testing.T, s *fastitest.Server) []string {
	dump, _ := tool(t, s, "", "pg_dumpall")
	return slices.Sorted(strings.Lines(restrictKey.ReplaceAllString(dump, "")))
}

func TestDumpAll(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	from := startFilled(t)
	want := contents(t, from)
	require.Contains(t, want, "1\tshop\n")
	for _, args := range [][]string{nil, {"--clean", "--if-exists"}} {
		to := fastitest.Start(t, "--in-memory")
		dump, _ := tool(t, from, "", "pg_dumpall", args...)
		_, complaints := tool(t, to, dump, "psql", "-Xq", "postgres")
		// As in PostgreSQL, the statements that create or drop what a new cluster has are refused.
		for line := range strings.Lines(complaints) {
			require.Regexp(t, `NOTICE|(role|database) "(fasti|postgres)" already exists|current user cannot be dropped`, line)
		}
		require.Equal(t, want, contents(t, to))
	}
}

func TestCommands(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := startFilled(t)
	out, _ := tool(t, s, "\\c shop\nTABLE t;\n\\c fasti\nTABLE t;\n\\l+ shop", "psql", "-XqAt")
	require.Regexp(t, `^1\|shop\n1\|fasti\nshop\|ada\|UTF8\|(?s:.*)\|pg_default\|a comment\n$`, out)
	tool(t, s, "", "dropdb", "shop")
	tool(t, s, "", "dropdb", "--if-exists", "--force", "shop")
	refused(t, s, "fasti", "shop", "3D000")
}

func TestBackup(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	from, to, place := startFilled(t), fastitest.Start(t, "--in-memory"), t.TempDir()
	fasti := func(args ...string) {
		out, err := fastitest.Run(t, args...)
		require.NoError(t, err, out)
	}
	fasti("backup", "--dsn", dsn(from, "postgres", "shop"), "--to", place)
	// The target has used some IDs already, so that a reference which is not translated goes wrong.
	connect(t, to, "fasti", "postgres").run("CREATE DATABASE x", "DROP DATABASE x")
	for _, args := range [][]string{nil, {"--overwrite"}} {
		fasti(append([]string{"restore", "--dsn", dsn(to, "postgres", "postgres"), "--from", place}, args...)...)
		require.Equal(t, contents(t, from), contents(t, to))
	}
	shop := connect(t, to, "postgres", "shop")
	require.Equal(t, "4", shop.run("SELECT sum FROM daily"))
	fasti("restore", "--dsn", dsn(to, "postgres", "shop"), "--from", place, "--table", "t", "--as", "old")
	require.Equal(t, "1 shop 2 shop", shop.run("INSERT INTO old (e) VALUES ('shop')", "TABLE old ORDER BY 1"))
}

// A role whose password was cleared is still locked after pg_dumpall.
func TestDumpKeepsLockedRoles(t *testing.T) {
	gotest.Slow(t)
	from, to := fastitest.Start(t, "--in-memory"), fastitest.Start(t, "--in-memory")
	connect(t, from, "fasti", "fasti").run("CREATE USER ada", "CREATE USER bob PASSWORD NULL")
	dump, _ := tool(t, from, "", "pg_dumpall", "--roles-only")
	tool(t, to, dump, "psql", "-X", "fasti")
	connect(t, to, "ada", "fasti").run("SELECT 1")
	_, err := pgconn.Connect(t.Context(), to.DSN()+"&user=bob")
	require.ErrorContains(t, err, "28P01")
}
