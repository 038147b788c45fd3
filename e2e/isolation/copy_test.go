package isolation

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// COPY FROM that has waited for a change of its table takes rows for the table as it is then,
// also when that is another storage: the client sends them but once.
func TestCopyWaits(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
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
		}, time.Minute, 10*time.Millisecond)
		_, err := c[0].Exec(t.Context(), "COMMIT")
		require.NoError(t, err)
		require.NoError(t, <-done, change)
		n := 0
		require.NoError(t, c[0].QueryRow(t.Context(), "SELECT n FROM load WHERE id = 2").Scan(&n))
		require.Equal(t, 3, n)
	}
}

// A session keeps the plan of its last COPY, but each COPY obeys the definitions and settings of its own time.
func TestRepeatedCopy(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c, err := pgx.Connect(t.Context(), server(t)())
	require.NoError(t, err)
	defer func() { _ = c.Close(context.Background()) }()
	for _, step := range []struct{ before, table, want string }{
		{"CREATE TABLE again (id int, n int DEFAULT 1)", "again", "1"},
		{"", "again", "1,1"},
		{"ALTER TABLE again ALTER n SET DEFAULT 2", "again", "1,1,2"},
		{"BEGIN; ALTER TABLE again ALTER n SET DEFAULT 3", "again", "1,1,2,3"},
		{"ROLLBACK", "again", "1,1,2,2"},
		{"CREATE SCHEMA elsewhere; CREATE TABLE elsewhere.again (id int, n int DEFAULT 4)", "public.again", "1,1,2,2,2"},
		{"SET search_path = elsewhere", "elsewhere.again", "4"},
		{"CREATE TEMPORARY TABLE again (id int, n int DEFAULT 5)", "pg_temp.again", "5"},
	} {
		_, err := c.Exec(t.Context(), step.before)
		require.NoError(t, err)
		_, err = c.PgConn().CopyFrom(t.Context(), strings.NewReader("7\n"), "COPY again (id) FROM STDIN")
		require.NoError(t, err, step.before)
		var got string
		require.NoError(t, c.QueryRow(t.Context(), "SELECT string_agg(n::text, ',' ORDER BY n) FROM "+step.table).Scan(&got))
		require.Equal(t, step.want, got, step.before)
	}
}
