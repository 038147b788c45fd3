package backup

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestOneDatabase restores a dropped database, overwrites it and copies it. Everything else must stay as it is.
func TestOneDatabase(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dsn, place := startNode(t), t.TempDir()
	in := func(database string) string { return strings.Replace(dsn, "/fasti?", "/"+database+"?", 1) }
	psql(t, dsn, "CREATE ROLE editor LOGIN SUPERUSER; CREATE ROLE reader; CREATE ROLE unrelated; CREATE TABLE pages AS SELECT 0 AS id",
		`CREATE DATABASE "Wiki" OWNER editor`, `ALTER DATABASE "Wiki" SET work_mem = '9MB'`)
	psql(t, in("Wiki"), "SET ROLE editor; CREATE TABLE pages (id serial); INSERT INTO pages DEFAULT VALUES; CREATE VIEW v AS TABLE pages; GRANT SELECT ON v TO reader")
	backUp(t, dsn, place)
	psql(t, dsn, `DROP DATABASE "Wiki" WITH (FORCE)`, "DROP ROLE editor, unrelated; ALTER ROLE reader LOGIN; INSERT INTO pages VALUES (7)")

	fails(t, `no database "wiki"`, restoreArgs(dsn, place, "--database", "wiki")...)
	fails(t, "the name is empty", restoreArgs(dsn, place, "--overwrite", "--database", "")...)
	require.Contains(t, succeeds(t, restoreArgs(dsn, place, "--overwrite", "--dry-run")...), `database "fasti": table public.pages`)
	require.Contains(t, succeeds(t, restoreArgs(dsn, place, "--database", "Wiki")...), `role "editor" was missing`)
	use := func(database string) {
		require.Equal(t, "3|9MB", psql(t, in(database), "INSERT INTO pages DEFAULT VALUES; SET ROLE reader", "SELECT sum(id), current_setting('work_mem') FROM v"))
	}
	use("Wiki")
	fails(t, "already exists", restoreArgs(dsn, place, "--database", "Wiki")...)
	out := succeeds(t, restoreArgs(dsn, place, "--database", "Wiki", "--overwrite")...)
	require.Regexp(t, `(?s)will replace.*database "Wiki": table public.pages.*restoring`, out)
	require.NotContains(t, out, `"fasti"`)
	use("Wiki")
	succeeds(t, restoreArgs(dsn, place, "--as", "a.Copy", "--database", "Wiki")...)
	use("a.Copy")
	succeeds(t, restoreArgs(dsn, place, "--database", "Wiki", "--table", "pages", "--as", "borrowed")...)
	require.Equal(t, "1\n7\neditor|f|f\nreader|t|f", psql(t, dsn, "TABLE borrowed", "SELECT sum(id) FROM pages",
		"SELECT rolname, rolcanlogin, rolsuper FROM pg_roles WHERE oid >= 16384 ORDER BY 1"))
}

// TestCopyOfFirstDatabase copies the database whose ID and public schema are built in, with every kind of object.
func TestCopyOfFirstDatabase(t *testing.T) {
	gotest.Slow(t)
	fastitest.Need(t, "psql", "pg_dump")
	fastitest.Parallel(t)
	dsn, place := startNode(t), t.TempDir()
	psql(t, dsn, `\i testdata/everything.sql`)
	want := contents(t, dsn)
	backUp(t, dsn, place)
	succeeds(t, restoreArgs(dsn, place, "--database", "fasti", "--as", "twin")...)
	twin := strings.Replace(dsn, "/fasti?", "/twin?", 1)
	require.Equal(t, want, contents(t, twin))
	require.Equal(t, want, contents(t, dsn))
	psql(t, twin, "DROP DATABASE fasti WITH (FORCE)")
	succeeds(t, restoreArgs(twin, place, "--database", "fasti")...)
	require.Equal(t, want, contents(t, dsn))
}
