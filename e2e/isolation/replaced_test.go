package isolation

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Transactions take their snapshots while a statement replaces the rows of a table. When they read again
// afterwards, each gets its first answer or 40001 (serialization_failure).
func TestSnapshotBesideReplacedRows(t *testing.T) {
	gotest.Slow(t)
	servers := fastitest.StartSuite(t, "--data", t.TempDir())
	writer, readers := servers.Connect(t), make([]*pgx.Conn, 12)
	for i := range readers {
		readers[i] = servers.Connect(t)
	}
	do := func(c *pgx.Conn, sql string) {
		_, err := c.Exec(t.Context(), sql)
		require.NoError(t, err, sql)
	}
	read := func(c *pgx.Conn, sql string) (sum string) {
		results, err := c.PgConn().Exec(t.Context(), sql).ReadAll()
		if err != nil {
			require.ErrorContains(t, err, "SQLSTATE 40001")
			return ""
		}
		return string(results[len(results)-1].Rows[0][0])
	}
	do(writer, "CREATE TABLE plain (n int); CREATE TABLE parent (n int) PARTITION BY LIST (n); CREATE MATERIALIZED VIEW stored AS SELECT random() AS n")
	const insert = "INSERT INTO plain VALUES (1)"
	for _, c := range []struct{ table, before, replace string }{
		{"plain", insert, "TRUNCATE plain"},
		{"plain", insert, "ALTER TABLE plain ALTER n TYPE int USING n + 1"},
		{"plain", insert, "DROP TABLE plain; CREATE TABLE plain (n int)"},
		{"stored", "", "REFRESH MATERIALIZED VIEW stored"},
		{"parent", "CREATE TABLE child PARTITION OF parent DEFAULT; INSERT INTO child VALUES (1)", "DROP TABLE child"},
	} {
		query := "SELECT coalesce(sum(n), 0) FROM " + c.table
		for range 5 {
			do(writer, c.before)
			done, first := make(chan error, 1), make([]string, len(readers))
			go func() { _, err := writer.Exec(t.Context(), c.replace); done <- err }()
			for i := 0; len(done) == 0; i = (i + 1) % len(readers) { // the last snapshots are those around the commit
				first[i] = read(readers[i], "ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; "+query)
			}
			require.NoError(t, <-done)
			for i, reader := range readers {
				if first[i] != "" {
					require.Contains(t, []string{first[i], ""}, read(reader, query), c.replace)
				}
				do(reader, "ROLLBACK")
			}
		}
	}
}
