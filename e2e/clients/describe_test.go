package clients

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestColumnSources compares the table and column that RowDescription gives for each result
// column with PostgreSQL's. JDBC's metadata and updatable result sets depend on them.
func TestColumnSources(t *testing.T) {
	gotest.Slow(t)
	ours := fastitest.Start(t, "--in-memory").Connect(t)
	theirs, err := pgx.Connect(t.Context(), fastitest.StartPostgres(t))
	require.NoError(t, err)
	defer func() { require.NoError(t, theirs.Close(t.Context())) }()
	for _, c := range []*pgx.Conn{ours, theirs} {
		_, err := c.Exec(t.Context(), `CREATE TABLE t (gone int, a int PRIMARY KEY, b int, c text); ALTER TABLE t DROP gone;
			CREATE TABLE u (a int, x int); CREATE VIEW v AS SELECT c, a, b + 1 AS d FROM t; CREATE VIEW w AS SELECT a FROM v`)
		require.NoError(t, err)
	}
	// OIDs differ between the servers, so the names in pg_attribute are compared.
	sources := func(c *pgx.Conn, text string) (names []string) {
		description, err := c.Prepare(t.Context(), "", text)
		require.NoError(t, err, text)
		for _, f := range description.Fields {
			var name string
			require.NoError(t, c.QueryRow(t.Context(), `SELECT coalesce((SELECT attrelid::regclass::text || '.' || attname
				FROM pg_attribute WHERE attrelid = $1 AND attnum = $2), '-')`, f.TableOID, int16(f.TableAttributeNumber)).Scan(&name))
			names = append(names, name)
		}
		return names
	}
	for _, text := range []string{
		"SELECT * FROM t",
		"SELECT c AS z, a, a, a + 1, a::int8, 1 FROM t ORDER BY b LIMIT 1",
		"SELECT DISTINCT b FROM t",
		"SELECT b, max(a) FROM t GROUP BY b",
		"SELECT a, c, row_number() OVER (ORDER BY b), generate_series(1, b) FROM t",
		"SELECT * FROM t LEFT JOIN u ON u.x = t.b FOR UPDATE OF t",
		"SELECT * FROM t JOIN u USING (a)",
		"SELECT * FROM t FULL JOIN u USING (a)",
		"SELECT * FROM (SELECT b, a + 1 FROM t) s (p, q)",
		"SELECT (SELECT x FROM u), a FROM t",
		"WITH s AS (SELECT a, c FROM t) SELECT * FROM s, s s2",
		"SELECT a FROM t UNION ALL SELECT a FROM t",
		"SELECT a FROM t INTERSECT SELECT a FROM u",
		"SELECT * FROM v, w",
		"SELECT relname, oid FROM pg_class",
		"INSERT INTO t (a, b) SELECT x, x FROM u RETURNING *, a + 1",
		"INSERT INTO t VALUES (1) ON CONFLICT (a) DO UPDATE SET b = 2 RETURNING c, b",
		"UPDATE t SET a = b FROM u RETURNING t.a, b, x",
		"DELETE FROM t RETURNING c",
		"WITH d AS (DELETE FROM t RETURNING c) SELECT * FROM d",
		"EXPLAIN SELECT a FROM t",
	} {
		require.Equal(t, sources(theirs, text), sources(ours, text), text)
	}
}
