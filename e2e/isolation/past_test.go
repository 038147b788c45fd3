package isolation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// contents lists what a table of int8 pairs holds, read with some clause behind FROM and WHERE.
func contents(t *testing.T, c *pgx.Conn, query string) string {
	t.Helper()
	rows, err := c.Query(t.Context(), query)
	require.NoError(t, err)
	var out strings.Builder
	var k, v int64
	_, err = pgx.ForEachRow(rows, []any{&k, &v}, func() error {
		fmt.Fprint(&out, k, "=", v, " ")
		return nil
	})
	require.NoError(t, err)
	return out.String()
}

// AS OF SYSTEM TIME shows a table as it was at every moment that is asked for, by scans, by its key and
// by an index, from versions and from columns, in a statement and in a block, also after a restart.
func TestPast(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	s := fastitest.StartSuite(t, "--data", t.TempDir())
	c := s.Connect(t)
	exec := func(sql string) {
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	exec("CREATE TABLE p (k int8 PRIMARY KEY, v int8) WITH (partitions = 4, gc_ttl = '1h'); CREATE INDEX ON p (v); INSERT INTO p SELECT g, g FROM generate_series(1, 100) g")
	type moment struct{ at, rows string }
	var moments []moment
	for i := range 12 {
		switch i % 4 {
		case 0:
			exec(fmt.Sprintf("UPDATE p SET v = v + 100 WHERE k %% 7 = %d", rand.IntN(7)))
		case 1:
			exec(fmt.Sprintf("DELETE FROM p WHERE k %% 9 = %d", rand.IntN(9)))
		case 2:
			exec(fmt.Sprintf("INSERT INTO p SELECT g, 0 FROM generate_series(1, 100) g WHERE g %% 5 = %d ON CONFLICT (k) DO NOTHING", rand.IntN(5)))
		case 3:
			exec("VACUUM")
		}
		var at time.Time
		require.NoError(t, c.QueryRow(t.Context(), "SELECT clock_timestamp()").Scan(&at))
		moments = append(moments, moment{at.Format(time.RFC3339Nano), contents(t, c, "SELECT k, v FROM p ORDER BY k")})
		time.Sleep(2 * time.Millisecond) // a moment is a millisecond
	}
	exec("SELECT fasti.run_work('garbage')")
	for range 2 {
		for _, m := range moments {
			asOf := " AS OF SYSTEM TIME '" + m.at + "' "
			require.Equal(t, m.rows, contents(t, c, "SELECT k, v FROM p"+asOf+"ORDER BY k"))
			require.Equal(t, m.rows, contents(t, c, "SELECT a.k, b.v FROM p a JOIN p b ON a.k = b.k"+asOf+"WHERE a.v >= 0 ORDER BY a.k"))
			for _, pair := range strings.Fields(m.rows)[:10] {
				k, v, _ := strings.Cut(pair, "=")
				require.Equal(t, pair+" ", contents(t, c, "SELECT * FROM p"+asOf+"WHERE k = "+k))
				require.Contains(t, contents(t, c, "SELECT * FROM p"+asOf+"WHERE v = "+v), pair+" ")
			}
			exec("BEGIN" + asOf)
			require.Equal(t, m.rows, contents(t, c, "SELECT k, v FROM p ORDER BY k"))
			require.Equal(t, m.rows, contents(t, c, "SELECT k, v FROM p ORDER BY k"))
			exec("COMMIT")
		}
		s.Crash(t)
		c = s.Connect(t)
	}
}

// What AS OF SYSTEM TIME cannot do is refused.
func TestNoPast(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartSuite(t, "--in-memory").Connect(t)
	_, err := c.Exec(t.Context(), "CREATE TABLE q (k int PRIMARY KEY, v int); CREATE TABLE r (k int)")
	require.NoError(t, err)
	time.Sleep(2 * time.Millisecond)
	var made time.Time
	require.NoError(t, c.QueryRow(t.Context(), "SELECT clock_timestamp()").Scan(&made))
	time.Sleep(2 * time.Millisecond)
	_, err = c.Exec(t.Context(), "INSERT INTO q VALUES (1, 1); ALTER TABLE r ADD COLUMN v int")
	require.NoError(t, err)
	then := " AS OF SYSTEM TIME '" + made.Format(time.RFC3339Nano) + "' "
	for _, x := range []struct{ sql, code string }{
		{"SELECT * FROM q AS OF SYSTEM TIME '1 minute'", "22023"},
		{"SELECT * FROM q AS OF SYSTEM TIME '2999-01-01'", "22023"},
		{"SELECT * FROM q AS OF SYSTEM TIME 'whenever'", "22007"},
		{"SELECT * FROM q AS OF SYSTEM TIME 'infinity'", "22007"},
		{"SELECT * FROM q AS OF SYSTEM TIME now() - interval '1s'", "42601"},
		{"SELECT * FROM q AS OF SYSTEM TIME INTERVAL '-1h'", "0A000"},
		{"EXPLAIN ANALYZE SELECT * FROM q AS OF SYSTEM TIME TIMESTAMPTZ '2020-01-01'", "0A000"},
		{"SELECT * FROM (SELECT * FROM q" + then + ") x", "42601"},
		{"INSERT INTO q SELECT * FROM q" + then, "42601"},
		{"SELECT * FROM q" + then + "FOR UPDATE", "25006"},
		{"CREATE TABLE s AS SELECT * FROM q AS OF SYSTEM TIME '-1h'", "42601"},
		{"SELECT * FROM q AS OF SYSTEM TIME '-1h'", "0A000"}, // there was none
		{"SELECT * FROM r" + then, "0A000"},                  // it had another column
		{"SELECT 1; SELECT * FROM q" + then, "0A000"},
		{"SELECT * FROM q" + then + "; SELECT * FROM q", "0A000"},
		{"BEGIN; SELECT * FROM q" + then, "0A000"},
		{"BEGIN; SELECT * FROM q; SET TRANSACTION" + then, "25001"},
		{"BEGIN" + then + "; INSERT INTO q VALUES (2)", "25006"},
		{"BEGIN" + then + "; SET TRANSACTION READ WRITE", "42601"},
		{"BEGIN READ WRITE" + then, "42601"},
		{"SET SESSION CHARACTERISTICS AS TRANSACTION" + then, "0A000"},
	} {
		_, err := c.Exec(t.Context(), x.sql)
		var pg *pgconn.PgError
		require.ErrorAs(t, err, &pg, x.sql)
		require.Equal(t, x.code, pg.Code, "%s: %s", x.sql, pg.Message)
		_, err = c.Exec(t.Context(), "ROLLBACK")
		require.NoError(t, err)
	}
	var n int
	require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*) FROM q"+then).Scan(&n))
	require.Zero(t, n)
	exec := func(sql string) string {
		t.Helper()
		_, err := c.Exec(t.Context(), sql)
		var pg *pgconn.PgError
		if errors.As(err, &pg) {
			return pg.Code
		}
		require.NoError(t, err)
		return ""
	}
	collect := func() {
		t.Helper()
		require.Empty(t, exec("SELECT * FROM q")) // nobody reads before it any more
		require.Empty(t, exec("VACUUM"))
	}
	// Without gc_ttl the past of a table ends where its rows were changed last.
	require.Empty(t, exec("UPDATE q SET v = v + 1"))
	collect()
	require.Equal(t, "72000", exec("SELECT * FROM q"+then))
	// With it, that does not bring back what is gone.
	require.Empty(t, exec("ALTER TABLE q SET (gc_ttl = '1h')"))
	require.Equal(t, "72000", exec("SELECT * FROM q"+then))
	time.Sleep(2 * time.Millisecond)
	require.NoError(t, c.QueryRow(t.Context(), "SELECT clock_timestamp()").Scan(&made))
	then = " AS OF SYSTEM TIME '" + made.Format(time.RFC3339Nano) + "' "
	time.Sleep(2 * time.Millisecond)
	require.Empty(t, exec("DELETE FROM q"))
	collect()
	require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*) FROM q"+then).Scan(&n))
	require.Equal(t, 1, n)
	require.Empty(t, exec("ALTER TABLE q RESET (gc_ttl)"))
	collect()
	require.Equal(t, "72000", exec("SELECT * FROM q"+then))
}
