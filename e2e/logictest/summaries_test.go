package logictest

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// steps adds to each row of p the previous value, the seconds since the previous row, and the value
// corrected for a counter's resets. x is the time in seconds since 2000.
const steps = `CREATE VIEW steps AS
SELECT *, v + sum(CASE WHEN v < prev THEN prev ELSE 0 END) OVER (PARTITION BY host ORDER BY ts) AS total,
	v - avg(v) OVER (PARTITION BY host) AS d
FROM (SELECT *, lag(v) OVER w AS prev, x - lag(x) OVER w AS dt
	FROM (SELECT *, extract(epoch FROM ts - '2000-01-01Z')::float8 AS x FROM p WHERE v IS NOT NULL) a
	WINDOW w AS (PARTITION BY host ORDER BY ts)) b`

// formulas has, for each aggregate, pairs of an accessor of the summary s and plain SQL over steps.
var formulas = map[string][][2]string{
	"counter_agg(ts, v)": {
		{"delta(s)", "max(total) - min(total)"},
		{"rate(s)", "(max(total) - min(total)) / sum(dt)"},
		{"irate_right(s)", "irate(v, ts)"},
		{"num_resets(s)", "count(*) FILTER (WHERE v < prev)"},
		{"num_changes(s)", "count(*) FILTER (WHERE v <> prev)"},
		{"slope(s)", "regr_slope(total, x)"},
		{"intercept(s)", "regr_intercept(total, x)"},
		{"corr(s)", "corr(total, x)"},
	},
	"gauge_agg(ts, v)": {
		{"delta(s)", "last(v, ts) - first(v, ts)"},
		{"idelta_left(s)", "first(v - prev, ts) FILTER (WHERE prev IS NOT NULL)"},
		{"slope(s)", "regr_slope(v, x)"},
	},
	"time_weight('locf', ts, v)":   {{"average(s)", "sum(prev * dt) / sum(dt)"}},
	"time_weight('linear', ts, v)": {{"integral(s)", "sum((prev + v) / 2 * dt)"}},
	"stats_agg(v)": {
		{"average(s)", "avg(v)"},
		{"stddev(s)", "stddev(v)"},
		{"skewness(s, 'pop')", "avg(d ^ 3) / stddev_pop(v) ^ 3"},
		{"kurtosis(s)", "sum(d ^ 4) / (count(*) - 1) / variance(v) ^ 2"},
	},
	"stats_agg(v, n)": {
		{"variance_x(s, 'pop')", "var_pop(n)"},
		{"sum_y(s)", "sum(v)"},
		{"covariance(s)", "covar_samp(v, n)"},
		{"intercept(s)", "regr_intercept(v, n)"},
		{"determination_coeff(s)", "regr_r2(v, n)"},
	},
}

// TestSummariesMatchPlainSQL loads random series in random order. It compares the accessors with
// plain SQL, for summaries made directly, by rollups of stored rollups, and as window functions.
func TestSummariesMatchPlainSQL(t *testing.T) {
	gotest.Slow(t)
	conn := fastitest.StartSuite(t, "--in-memory").Connect(t)
	exec := func(sql string) {
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
	r := rand.New(rand.NewPCG(1, 2))
	var rows []string
	for _, n := range r.Perm(600) {
		rows = append(rows, fmt.Sprintf("(to_timestamp(%d), %d, %d, %d, nullif(%d, 0) / 4.0)", 1_700_000_000+n*20+r.IntN(20), r.IntN(3), n, r.IntN(1000), r.IntN(30)))
	}
	exec("CREATE TABLE p (ts timestamptz NOT NULL, host int, n int, shuffled int, v float8)")
	exec("INSERT INTO p VALUES " + strings.Join(rows, ", "))
	exec(steps)
	for aggregate, pairs := range formulas {
		var accessors, plain []string
		for _, p := range pairs {
			accessors, plain = append(accessors, p[0]), append(plain, p[1])
		}
		list := func(columns []string) string { return "SELECT ARRAY[" + strings.Join(columns, ", ") + "]::float8[] " }
		want := list(plain) + "FROM steps GROUP BY host ORDER BY host"
		of := func(summaries string) string { return list(accessors) + "FROM (" + summaries + ") x ORDER BY host" }

		// The pieces go through COPY in both formats, as they do in a dump.
		exec(fmt.Sprintf("CREATE TABLE pieces AS SELECT host, (n + %d) / %d AS piece, %s AS s FROM p GROUP BY 1, 2", r.IntN(9), 1+r.IntN(9), aggregate))
		for _, format := range []string{"text", "binary"} {
			var data bytes.Buffer
			_, err := conn.PgConn().CopyTo(t.Context(), &data, "COPY pieces TO STDOUT (FORMAT "+format+")")
			require.NoError(t, err)
			exec("DELETE FROM pieces")
			_, err = conn.PgConn().CopyFrom(t.Context(), &data, "COPY pieces FROM STDIN (FORMAT "+format+")")
			require.NoError(t, err)
		}
		for _, spill := range []string{"off", "on"} {
			exec("SET fasti.spill = " + spill)
			requireSameFloats(t, conn, want, of("SELECT host, "+aggregate+" AS s FROM p GROUP BY 1"))
			requireSameFloats(t, conn, want, of("SELECT host, rollup(s) AS s FROM (SELECT host, rollup(s) AS s FROM pieces GROUP BY 1, piece / 7) y GROUP BY 1"))
			requireSameFloats(t, conn, want, of("SELECT DISTINCT ON (host) host, "+aggregate+" OVER (PARTITION BY host) AS s FROM p"))
			for window, condition := range map[string]string{
				"ts RANGE '50 minutes' PRECEDING":      "b.ts BETWEEN ats - interval '50 minutes' AND ats",
				"ts DESC":                              "b.ts >= ats",
				"shuffled RANGE 300 PRECEDING":         "b.shuffled BETWEEN ashuffled - 300 AND ashuffled",
				"ts DESC RANGE '50 minutes' PRECEDING": "b.ts BETWEEN ats AND ats + interval '50 minutes'",
			} {
				framed := "SELECT n, " + aggregate + " OVER (PARTITION BY host ORDER BY " + window + ") AS s FROM p"
				joined := "SELECT an AS n, " + aggregate + " AS s FROM (SELECT n AS an, ts AS ats, host, shuffled AS ashuffled FROM p WHERE n % 10 = 0) a JOIN p b USING (host) WHERE " + condition + " GROUP BY 1"
				each := func(summaries string) string {
					return list(accessors) + "FROM (" + summaries + ") x WHERE n % 10 = 0 ORDER BY n"
				}
				requireSameFloats(t, conn, each(joined), each(framed))
			}
		}
		exec("DROP TABLE pieces")
	}
}

// requireSameFloats compares the arrays that two queries return, allowing for rounding.
func requireSameFloats(t *testing.T, conn *pgx.Conn, wantSQL, gotSQL string) {
	query := func(sql string) [][]*float64 {
		rows, err := conn.Query(t.Context(), sql)
		require.NoError(t, err, sql)
		all, err := pgx.CollectRows(rows, pgx.RowTo[[]*float64])
		require.NoError(t, err, sql)
		return all
	}
	want, got := query(wantSQL), query(gotSQL)
	require.NotEmpty(t, want)
	require.Len(t, got, len(want), gotSQL)
	for i := range want {
		for k, w := range want[i] {
			if g := got[i][k]; w == nil || g == nil {
				require.Equal(t, w, g, "row %d, column %d of %s", i, k, gotSQL)
			} else {
				require.InDelta(t, *w, *g, 1e-6*max(1e-3, math.Abs(*w)), "row %d, column %d of %s", i, k, gotSQL)
			}
		}
	}
}
