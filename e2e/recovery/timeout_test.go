package recovery

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// statement_timeout ends a statement soon after its time, whatever it is at: reading a long
// text, planning, one long value, or many steps for few rows. What counts is the processor time
// that the server takes from then on, since others use the machine too; the best of some runs,
// since its own background work does.
func TestStatementTimeout(t *testing.T) {
	gotest.Slow(t)
	fastitest.NeedLinux(t) // for Server.CPU
	s := fastitest.Start(t, "--in-memory")
	c := s.Connect(t)
	exec := func(sql string) error {
		_, err := c.Exec(t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
		return err
	}
	require.NoError(t, exec(`CREATE TABLE big (id int, t text)`))
	require.NoError(t, exec(`INSERT INTO big SELECT i, 'text ' || i FROM generate_series(1, 100000) i`))

	list := func(n int, separator, item string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = strings.ReplaceAll(item, "#", fmt.Sprint(i+1))
		}
		return strings.Join(items, separator)
	}
	const timeout, late, runs = 100 * time.Millisecond, 300 * time.Millisecond, 8
	require.NoError(t, exec(`SET statement_timeout = '100ms'`))
	for name, sql := range map[string]string{
		"reading":             "SELECT 1 WHERE 1 IN (" + list(2_000_000, ",", "#") + ")",
		"planning":            "SELECT count(*) FROM big WHERE " + list(60000, " OR ", "t = 'x#' AND id = #"),
		"many arguments":      "SELECT concat(" + list(100000, ",", "id") + ") FROM big",
		"many steps":          "SELECT CASE " + list(30000, " ", "WHEN id = -# THEN 'x#'") + " END FROM big",
		"many joins":          "SELECT count(*) FROM big b0 " + list(200, " ", "JOIN big b# ON b#.id % 10 = b0.id % 10"),
		"logarithms":          "SELECT sum(ln(id + 0.5)) FROM big a, generate_series(1, 100)",
		"logarithm of 9s":     "SELECT sum(ln((repeat('9', 40000) || id)::numeric)) FROM big",
		"long divisions":      "SELECT sum(repeat('9', 10000)::numeric / id) FROM big",
		"regular expression":  `SELECT regexp_replace(repeat('ab', 5000000), '(a)(b)', '\2\1', 'g') FROM big`,
		"path in a path":      "SELECT jsonb_path_exists(('[' || repeat('1,', 100000) || '1]')::jsonb, '$[*] ? (@ == $[*])') FROM big",
		"long jsonb":          "SELECT jsonb_typeof(to_jsonb(array_fill(id, ARRAY[3000000]))) FROM big",
		"arrays of a window":  "SELECT array_agg(id) OVER (ORDER BY id) FROM big",
		"endless recursion":   "WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT (n * 7 + 1) % 100000007 FROM r) SELECT count(*) FROM r",
		"sort of random keys": "SELECT id FROM big, generate_series(1, 100) ORDER BY random()",
	} {
		best := time.Hour
		for range runs {
			// Exec returns once the text has been sent, which can take longer than the timeout on a
			// busy machine. The server's timer starts no earlier than that.
			running := c.PgConn().Exec(t.Context(), sql)
			used := make(chan time.Duration, 1)
			began := time.Now()
			time.AfterFunc(timeout, func() { used <- s.CPU(t) })
			err := running.Close()
			over := time.Since(began) - timeout
			var e *pgconn.PgError
			require.ErrorAs(t, err, &e, name)
			require.Equal(t, "57014", e.Code, "%s: %v", name, err)
			atTimeout := <-used
			if best = min(best, over, s.CPU(t)-atTimeout); best < late/2 {
				break
			}
		}
		t.Logf("%s: ended %v after the timeout", name, best)
		require.Less(t, best, late, name)
	}
}
