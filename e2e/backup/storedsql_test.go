package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestStoredSQLOfEarlierRelease restores definitions whose names an earlier release did not fix. They
// must ignore namesakes, block drops, follow renames and survive pg_dump.
func TestStoredSQLOfEarlierRelease(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node := startNode(t)
	succeeds(t, restoreArgs(node, "testdata/unfixed_names")...)
	require.Equal(t, "1|a|ok\napp.named", psql(t, node,
		"CREATE TEMP TABLE audit (id int, what text, m text); CREATE TEMP SEQUENCE ids START 50; CREATE TABLE named ()",
		"CREATE FUNCTION lower(text) RETURNS text RETURN 'mine'; SET search_path = public, pg_catalog",
		"CALL note('A')", "SELECT * FROM notes()", "TABLE source", "INSERT INTO app.copied VALUES (1)",
		"DROP TABLE pg_temp.audit, public.named; DROP SEQUENCE pg_temp.ids; DROP FUNCTION public.lower"))
	require.Empty(t, roundtrip.Check(t, node, roundtrip.Options{}))

	for _, drop := range []string{"DROP DOMAIN app.code", "DROP SEQUENCE app.ids", "DROP TABLE app.named", "ALTER TABLE app.audit DROP m"} {
		psql(t, node, "DO $$ BEGIN "+drop+"; RAISE 'it was dropped'; EXCEPTION WHEN dependent_objects_still_exist THEN NULL; END $$")
	}
	require.Equal(t, "1|a|fine\n2|b|fine\nshop.named", psql(t, node, "SET client_min_messages = error",
		"CREATE OR REPLACE FUNCTION app.small(int) RETURNS bool IMMUTABLE RETURN $1 < '9'",
		"DROP DOMAIN app.code CASCADE", "DROP FUNCTION app.small CASCADE", "INSERT INTO app.copied VALUES (10)",
		"ALTER TABLE app.audit ADD t text", "ALTER TABLE app.audit RENAME what TO note", "ALTER TABLE app.audit RENAME TO log",
		"ALTER TYPE app.mood RENAME VALUE 'ok' TO 'fine'", "ALTER SCHEMA app RENAME TO shop",
		"CALL note('B')", "SELECT * FROM notes() ORDER BY 1", "TABLE source"))
	require.Empty(t, roundtrip.Check(t, node, roundtrip.Options{}))
}

// TestNamesakesInEarlierBodies checks that the bodies of an earlier release neither take a stranger's
// table nor choose between equal ones, and that their literals keep their time zone and date order.
func TestNamesakesInEarlierBodies(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node := startNode(t)
	succeeds(t, restoreArgs(node, "testdata/namesakes")...)
	psql(t, node, "SET ROLE u", "CREATE TABLE public.sec (n int); CREATE TABLE u.sec (n int); CREATE TABLE public.gone (n int)", "CALL sd()")
	require.Equal(t, "1|0", psql(t, node, "SELECT count(*), (SELECT count(*) FROM public.sec) FROM a.sec"))
	require.Equal(t, "2|3 4", psql(t, node, "CALL plain()", "CALL api.declared()", "CALL api.reads()",
		"SELECT (SELECT sum(n) FROM public.log), string_agg(n::text, ' ' ORDER BY n) FROM a.log"))
	require.Equal(t, "2024-01-31 15:00:00+00|2024-02-01 05:00:00+00|2024-01-01 22:00:00+00",
		psql(t, node, "SET TimeZone = 'UTC'; SET DateStyle = 'ISO, YMD'", "SELECT by_database(), by_owner(), by_function()"))

	for _, name := range []string{"api.w", "copies", "orphan"} {
		psql(t, node, "DO $$ BEGIN CALL "+name+"(); RAISE 'it ran'; EXCEPTION WHEN ambiguous_alias THEN NULL; END $$")
	}
	// Only the three bodies that are in doubt cannot be created from a dump.
	for _, problem := range roundtrip.Check(t, node, roundtrip.Options{}) {
		require.Regexp(t, `(?s)^pg_dump: .*\b(w|copies|orphan)\b`, problem)
	}
	psql(t, node, "CREATE OR REPLACE PROCEDURE api.w() BEGIN ATOMIC INSERT INTO a.log VALUES (1); END", "CALL api.w()",
		"CREATE TABLE a.gone (n int)", "CALL orphan()", "DROP PROCEDURE copies")
}

// TestStoredSQLSurvivesDump dumps definitions that need objects which pg_dump creates late, or whose
// names have changed.
func TestStoredSQLSurvivesDump(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	node := startNode(t)
	psql(t, node, `
		CREATE TABLE t (id int PRIMARY KEY, v int);
		CREATE VIEW sums AS SELECT id + 1 AS k, sum(v) FROM t GROUP BY k ORDER BY k;
		CREATE FUNCTION ignore() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
		CREATE TRIGGER ignore INSTEAD OF UPDATE ON sums FOR EACH ROW EXECUTE FUNCTION ignore();
		CREATE PROCEDURE put() BEGIN ATOMIC INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET v = 1; UPDATE sums SET k = 1; END;
		CREATE PROCEDURE keep() BEGIN ATOMIC INSERT INTO t VALUES (1) ON CONFLICT ON CONSTRAINT t_pkey DO NOTHING; END;
		CREATE FUNCTION grouped() RETURNS int RETURN (SELECT v FROM t WHERE EXISTS (SELECT * FROM t a JOIN t b ON true) GROUP BY id);
		CREATE POLICY whole ON t USING (t IS NOT NULL);
		ALTER VIEW sums RENAME k TO next;
		ALTER TABLE t RENAME TO u`)
	require.Empty(t, roundtrip.Check(t, node, roundtrip.Options{}))
}
