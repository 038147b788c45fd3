package isolation

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// COPY FROM that has waited for a change of its table takes rows for the table as it is then,
// also when that is another storage: the client sends them but once.
func TestCopyWaits(t *testing.T) {
	dsn := server(t)
	var c [2]*pgx.Conn
	for i := range c {
		var err error
		c[i], err = pgx.Connect(t.Context(), dsn())
		require.NoError(t, err)
		defer func() { _ = c[i].Close(context.Background()) }()
	}
	for _, change := range []string{"ALTER TABLE load ADD COLUMN n int", "TRUNCATE load; ALTER TABLE load ADD COLUMN n int"} {
		for _, sql := range []string{"DROP TABLE IF EXISTS load; CREATE TABLE load (id int); INSERT INTO load VALUES (1)", "BEGIN; " + change} {
			_, err := c[0].Exec(t.Context(), sql)
			require.NoError(t, err)
		}
		done := make(chan error, 1)
		go func() {
			_, err := c[1].PgConn().CopyFrom(t.Context(), strings.NewReader("2\t3\n"), "COPY load FROM STDIN")
			done <- err
		}()
		require.Eventually(t, func() bool {
			waits := false
			err := c[0].QueryRow(t.Context(), "SELECT cardinality(pg_blocking_pids($1)) > 0", int32(c[1].PgConn().PID())).Scan(&waits)
			return err == nil && waits
		}, 10*time.Second, 10*time.Millisecond)
		_, err := c[0].Exec(t.Context(), "COMMIT")
		require.NoError(t, err)
		require.NoError(t, <-done, change)
		n := 0
		require.NoError(t, c[0].QueryRow(t.Context(), "SELECT n FROM load WHERE id = 2").Scan(&n))
		require.Equal(t, 3, n)
	}
}
