package isolation

import (
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Each statement that makes an option name a timestamp without time zone warns once that it is read as UTC.
func TestWarnsOfLocalDeadlines(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	config, err := pgconn.ParseConfig(fastitest.Start(t, "--in-memory").DSN())
	require.NoError(t, err)
	var warned []string
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.Severity == "WARNING" && strings.Contains(n.Message, "UTC") {
			warned = append(warned, strings.Fields(n.Message)[0])
		}
	}
	conn, err := pgconn.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	for _, step := range [][2]string{
		{"CREATE TABLE t (id int PRIMARY KEY, a timestamp, b timestamptz) WITH (due_column = 'a', ttl_column = 'b')", "due_column"},
		{"ALTER TABLE t RENAME a TO c; ALTER TABLE t ADD d int", ""},
		{"ALTER TABLE t ADD e timestamp, ADD f timestamptz; ALTER TABLE t SET (ttl_column = 'f')", ""},
		{"ALTER TABLE t ALTER b TYPE timestamp", ""},
	} {
		warned = nil
		require.NoError(t, conn.Exec(t.Context(), step[0]).Close())
		require.Equal(t, step[1], strings.Join(warned, " "), step[0])
	}
	for _, sql := range []string{
		"ALTER TABLE t SET (ttl_column = 'c')", "ALTER TABLE t ALTER f TYPE timestamp", "CREATE TABLE u (a timestamp) WITH (ttl_column = 'a')",
		"SET TIME ZONE 'America/New_York'; ALTER TABLE t SET (due_column = 'e')",
	} {
		require.ErrorContains(t, conn.Exec(t.Context(), sql).Close(), "22023", sql)
	}
	require.NoError(t, conn.Exec(t.Context(), "SET TIME ZONE 'America/New_York'; ALTER TABLE t SET (ttl_column = 'b', ttl_zone = 'UTC')").Close())
}
