package recovery

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

func runScript(t *testing.T, c *pgx.Conn, sql string) error {
	return c.PgConn().Exec(t.Context(), sql).Close()
}

func loopOf(rounds int, body string) string {
	return fmt.Sprintf("DO $$ DECLARE mb text := repeat('x', 1 << 20); a int[]; BEGIN FOR i IN 1..%d LOOP %s; END LOOP; END $$;", rounds, body)
}

// Each kind of state is refused beyond the session's 128 MiB. One session tries all of them, and
// must have its memory back after each.
func TestSessionStateIsBounded(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory", "--cache", "128MiB").Connect(t)
	for name, sql := range map[string]string{
		"settings":    loopOf(150, "PERFORM set_config('app.v' || i, mb, false)"),
		"prepared":    loopOf(150, "EXECUTE 'PREPARE p' || i || ' AS SELECT 1 --' || mb"),
		"cursors":     loopOf(150, "EXECUTE 'DECLARE c' || i || ' CURSOR FOR SELECT length($1)' USING mb"),
		"definitions": loopOf(150, "EXECUTE format('CREATE SCHEMA s%s; COMMENT ON SCHEMA s%1$s IS %L', i, left(mb, 500000))"),
		"savepoints":  strings.Repeat("SELECT set_config('app.v', repeat('x', 1 << 20), true) IS NULL; SAVEPOINT s;", 150),
	} {
		t.Run(name, func(t *testing.T) {
			err := runScript(t, c, "BEGIN;"+sql)
			require.NoError(t, runScript(t, c, "ROLLBACK; DEALLOCATE ALL"))
			require.ErrorContains(t, err, "53200")
			require.NoError(t, runScript(t, c, loopOf(120, "PERFORM set_config('app.v' || i, mb, true)")))
		})
	}
	t.Run("replaced and shared state counts once", func(t *testing.T) {
		require.NoError(t, runScript(t, c, loopOf(150, "PERFORM set_config('app.v', mb, false)")))
		var script strings.Builder
		for i := range 500 {
			fmt.Fprintf(&script, "PREPARE p%d AS SELECT 1; SAVEPOINT s; -- %s\n", i, strings.Repeat("x", 1000))
		}
		require.NoError(t, runScript(t, c, "BEGIN;"+script.String()+"COMMIT"))
	})
}

// A recursion that holds something large at each level runs out of the statement's memory long
// before it reaches the limit of its depth. One that holds little does not.
func TestNestedCallsAreBounded(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory").Connect(t)
	require.NoError(t, runScript(t, c, `SET max_query_memory = '16MB'; CREATE TABLE t (n int, s text);
		CREATE FUNCTION again() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN INSERT INTO t VALUES (NEW.n - 1, NEW.s); RETURN NULL; END';
		CREATE TRIGGER again BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.n > 0) EXECUTE FUNCTION again()`))
	recurse := func(t *testing.T, depth int, body string) error {
		return runScript(t, c, fmt.Sprintf(`CREATE OR REPLACE FUNCTION f(n int, s text) RETURNS int LANGUAGE plpgsql AS
			$$ BEGIN IF n > 0 THEN %s; END IF; RETURN 0; END $$; SELECT f(%d, repeat('x', 500000))`, body, depth))
	}
	for name, body := range map[string]string{
		"arguments": "RETURN f(n - 1, s)",
		"triggers":  "INSERT INTO t VALUES (n, s)",
		"plans":     "EXECUTE 'SELECT f($1, NULL) WHERE $1 NOT IN (' || repeat('99,', 5000) || '99)' USING n - 1",
		"settings":  "EXECUTE 'SET app.v = ''' || repeat('x', 500000) || ''''; PERFORM f(n - 1, NULL)",
		"foreach":   "FOREACH s IN ARRAY ARRAY['', repeat('x', 500000)] LOOP RETURN f(n - 1, s); END LOOP",
	} {
		t.Run(name, func(t *testing.T) {
			require.ErrorContains(t, recurse(t, 60, body), "53200")
			require.NoError(t, recurse(t, 3, body))
		})
	}
	require.NoError(t, recurse(t, 900, "PERFORM f(n - 1, NULL)"))
}

// Statements whose plans do not all fit into the session's cache keep their results and their
// columns. The view puts a long constant into each plan.
func TestEvictedPlansAreMadeAgain(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.Start(t, "--in-memory", "--cache", "128MiB").Connect(t)
	require.NoError(t, runScript(t, c, "CREATE TABLE t AS SELECT 1 AS n; CREATE VIEW v AS SELECT '"+strings.Repeat("x", 400000)+"' AS s"))
	require.NoError(t, runScript(t, c, loopOf(100, "EXECUTE format('PREPARE p%s AS SELECT length(s || n) + %1$s, t.* FROM v, t', i)")))
	require.NoError(t, runScript(t, c, loopOf(100, "DECLARE n int; BEGIN EXECUTE 'EXECUTE p' || i INTO n; ASSERT n = 400001 + i; END")))
	require.NoError(t, runScript(t, c, "ALTER TABLE t ADD m int"))
	for i := range 100 {
		require.ErrorContains(t, runScript(t, c, fmt.Sprint("EXECUTE p", i+1)), "cached plan must not change result type")
	}
}

// Appending does not copy the array. Copies of 10,000 growing arrays would allocate 200 MB.
func TestAppendingToArraysAllocatesLittle(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.Start(t, "--in-memory")
	c := s.Connect(t)
	const allocated = "go_memstats_alloc_bytes_total"
	for _, body := range []string{"a := array_append(a, i)", "a := a || i", "a := a || ARRAY[i]", "a[i] := i"} {
		before := s.Metric(t, allocated)
		require.NoError(t, runScript(t, c, loopOf(10000, body)))
		require.Less(t, s.Metric(t, allocated)-before, 100e6, body)
	}
}
