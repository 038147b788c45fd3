package differential

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Sessions send the same texts again and again, so that they share and keep plans. Each must get its own
// answer, whatever its settings, its role, the variables of a function, the clock and DDL make of a text.
func TestSharedPlans(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.Start(t, "--in-memory")
	admin := connect(t, server.DSN())
	exec := func(c *pgconn.PgConn, sql string) { require.NoError(t, c.Exec(t.Context(), sql).Close(), sql) }
	exec(admin, `CREATE SCHEMA other; CREATE TABLE notes (id int PRIMARY KEY, owner name); CREATE TABLE other.notes (id text);
		INSERT INTO notes VALUES (1, 'ann'), (2, 'bob'); INSERT INTO other.notes VALUES ('other');
		CREATE ROLE ann; CREATE ROLE bob; CREATE ROLE eve; GRANT SELECT ON notes TO ann, bob; ALTER TABLE notes ENABLE ROW LEVEL SECURITY;
		CREATE POLICY anns ON notes TO ann USING (owner = 'ann'); CREATE POLICY bobs ON notes TO bob USING (owner = 'bob');
		CREATE FUNCTION shadowed(x anyelement) RETURNS text LANGUAGE plpgsql AS $$ DECLARE a text; b text; BEGIN
			SELECT x || '.' INTO a; DECLARE x text := 'inner'; BEGIN SELECT x || '.' INTO b; END; RETURN a || b; END $$;
		CREATE FUNCTION second_of() RETURNS int LANGUAGE sql AS 'SELECT 1; SELECT 2'`)
	texts := []string{
		"SELECT * FROM notes ORDER BY id", "SELECT '1/2/2024'::timestamptz - '2024-01-01Z'", "SELECT public.shadowed(1), public.shadowed(true), public.second_of()",
	}
	changes := []string{
		"", "SET ROLE ann", "SET ROLE bob", "SET ROLE eve", "SET search_path = other", "SET TimeZone = 'Asia/Tokyo'", "SET DateStyle = DMY",
		"CREATE TEMP TABLE notes (mine bool)", "BEGIN; ALTER TABLE other.notes ADD uncommitted int; SET search_path = other",
	}
	for _, change := range changes {
		var answers [2][]string
		for i, options := range []string{"", "&fasti.reuse_plans=off"} {
			c := connect(t, server.DSN()+options)
			for _, step := range []string{"", change} {
				exec(c, step)
				for round := range 4 * len(texts) {
					answers[i] = append(answers[i], answer(t, c, texts[round/4], round%2 == 0))
				}
			}
			exec(c, "ROLLBACK")
		}
		require.Equal(t, answers[1], answers[0], change)
	}

	// A literal that names the present is read for each unnamed statement, which may also change its columns.
	const present, all = "SELECT ('{now}'::timestamptz[])[1] = now()", "TABLE other.notes"
	for round := range 8 {
		require.Contains(t, answer(t, admin, present, round%2 == 0), `[["t"]]`)
	}
	for range 4 {
		answer(t, admin, all, false)
	}
	exec(admin, "ALTER TABLE other.notes ADD n int DEFAULT 7")
	require.Contains(t, answer(t, admin, all, false), `[["other" "7"]]`)

	// A new session plans neither a prepared statement nor the statements of its functions.
	reusedBy := func(work func()) float64 {
		before := server.Metric(t, reusedPlans)
		work()
		return server.Metric(t, reusedPlans) - before
	}
	prepareAndRun := func() {
		c := connect(t, server.DSN())
		_, err := c.Prepare(t.Context(), "call", "SELECT second_of()", nil)
		require.NoError(t, err)
		require.Equal(t, "[[\"2\"]]", fmt.Sprintf("%q", c.ExecPrepared(t.Context(), "call", nil, nil, nil).Read().Rows))
	}
	prepareAndRun()
	require.InDelta(t, 3, reusedBy(prepareAndRun), 0)
}
