package clients

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// TestJoinsDoNotCompareAllPairs runs joins of 100,000 rows with themselves. If one of them compared
// all 10^10 pairs, it would reach the statement timeout on any machine.
func TestJoinsDoNotCompareAllPairs(t *testing.T) {
	c := fastitest.Start(t, "--memory").Connect(t)
	_, err := c.Exec(t.Context(), `CREATE TABLE n (i int, a int, b int);
		INSERT INTO n SELECT i, i / 300, i % 300 FROM generate_series(0, 99999) i;
		SET statement_timeout = '30s'`)
	require.NoError(t, err)
	for sql, want := range map[string]int{
		`n x JOIN n y ON y.i >= x.i AND y.i < x.i + 2`:                                             199999,
		`n x JOIN n y ON x.i >= y.i AND x.i < y.i + CASE y.i WHEN 0 THEN 1e6::int ELSE 1 END`:      199999,
		`n x WHERE EXISTS (SELECT FROM n y WHERE y.i > x.i)`:                                       99999,
		`n x WHERE EXISTS (SELECT FROM n y WHERE y.i > x.i AND y.b % 5 = x.b % 5 + 0 * y.a * x.a)`: 99995,
		`n x WHERE NOT EXISTS (SELECT FROM n y WHERE y.i BETWEEN x.i + 10 AND x.i + 20)`:           10,
		`n WHERE (a, b) NOT IN (SELECT a, b FROM n WHERE i >= 7)`:                                  7,
		`n WHERE (nullif(a, a), i) NOT IN (SELECT i, i FROM n WHERE i >= 7)`:                       7,
	} {
		var got int
		require.NoError(t, c.QueryRow(t.Context(), "SELECT count(*) FROM "+sql).Scan(&got), sql)
		require.Equal(t, want, got, sql)
	}
}
