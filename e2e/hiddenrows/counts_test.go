package hiddenrows

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// A role that searches an index for a hidden value cannot tell from the counts or estimated rows whether it exists. A
// superuser can ask for those counts.
func TestCountsOfHiddenRows(t *testing.T) {
	s := connect(t, fastitest.Start(t, "--in-memory").DSN())
	s.mustRun(`CREATE ROLE reader; CREATE TABLE docs (id int PRIMARY KEY, team int, code text); CREATE INDEX ON docs (code);
		INSERT INTO docs SELECT g, g % 2, CASE WHEN g % 50 = 0 THEN 'secret' ELSE g::text END FROM generate_series(1, 5000) g;
		ALTER TABLE docs ENABLE ROW LEVEL SECURITY; CREATE POLICY odd ON docs USING (team = 1); GRANT SELECT ON docs TO reader;
		CREATE FUNCTION find(text) RETURNS bigint LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT count(*) FROM docs WHERE code = $1); END $$`)
	s.mustRun("ANALYZE docs")
	text := func(sql string) string {
		o := s.try(statement{sql: sql})
		require.Empty(t, o.err, sql)
		return fmt.Sprint(o.rows)
	}
	const search = "EXPLAIN (ANALYZE, TIMING OFF, SUMMARY OFF) SELECT id FROM docs WHERE code = 'secret'"
	hidden := text("SET LOCAL ROLE reader; " + search)
	absent := text("SET LOCAL ROLE reader; " + strings.Replace(search, "secret", "absent", 1))
	estimate := regexp.MustCompile(`rows=\d+ width`)
	require.Equal(t, estimate.FindString(absent), estimate.FindString(hidden))
	require.Contains(t, hidden, "actual rows=0 loops=1")
	require.NotRegexp(t, "Removed|Shards", hidden)
	require.Equal(t, hidden, text("SET LOCAL SESSION AUTHORIZATION reader; SET LOCAL fasti.count_hidden_rows = on; "+search))
	require.Contains(t, text("SET LOCAL ROLE reader; SET LOCAL fasti.count_hidden_rows = on; "+search), "Rows Removed by Filter: 100")

	s.mustRun("SET ROLE reader")
	require.Contains(t, text("EXPLAIN ANALYZE SELECT find('secret')"), "Rows Examined: 0")
	s.mustRun("SELECT team FROM docs WHERE code = 'secret'")
	require.Equal(t, `[["1" "0"]]`, text("SELECT calls, rows_examined FROM pg_stat_statements WHERE query ^@ 'SELECT team FROM docs'"))
}
