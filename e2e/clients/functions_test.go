package clients

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestInlinedFunctions: a query that calls a simple SQL function gets the plan of the query that
// spells out its body, so it prunes slices and uses indexes alike.
func TestInlinedFunctions(t *testing.T) {
	gotest.Slow(t)
	dsn := fastitest.Start(t, "--in-memory").DSN()
	restore(t, dsn, `
		CREATE TABLE cpu (ts timestamptz NOT NULL, host text, usage int);
		CREATE FUNCTION on_day(t timestamptz, day timestamptz) RETURNS bool LANGUAGE sql STABLE RETURN t >= day AND t < day + interval '1 day';
		CREATE FUNCTION folded(text) RETURNS text LANGUAGE sql IMMUTABLE STRICT SET search_path = '' AS 'SELECT lower($1)';
		CREATE FUNCTION since(t timestamptz) RETURNS SETOF cpu LANGUAGE sql STABLE AS 'SELECT * FROM cpu WHERE ts >= t';
		CREATE INDEX ON cpu (folded(host));`)
	plan := func(query string) string {
		return printed(t, "", "psql", "-X", "-At", "-c", "EXPLAIN (COSTS OFF) "+query, dsn)
	}
	for call, spelled := range map[string]string{
		"cpu WHERE on_day(ts, '2026-01-01Z')":   "cpu WHERE ts >= '2026-01-01Z' AND ts < '2026-01-01Z'::timestamptz + interval '1 day'",
		"cpu WHERE folded(host) = 'a'":          "cpu WHERE lower(host) = 'a'",
		"since('2026-01-01Z') WHERE usage > 90": "cpu WHERE ts >= '2026-01-01Z' AND usage > 90",
	} {
		require.Equal(t, plan("SELECT usage FROM "+spelled), plan("SELECT usage FROM "+call), call)
	}
	require.Contains(t, plan("SELECT usage FROM cpu WHERE folded(host) = 'a'"), "cpu_folded_idx")
	require.Contains(t, printed(t, "", "psql", "-X", "-At", "-c", `\df+ since`, dsn), "public|since|SETOF cpu|t timestamp with time zone|func|stable|")
	require.Contains(t, printed(t, "", "psql", "-X", "-c", `\sf folded`, dsn), " IMMUTABLE STRICT\n SET search_path TO ''\nAS $function$SELECT lower($1)$function$")
}
