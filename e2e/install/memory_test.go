package install

import (
	"io"
	"net/http"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// TestMemoryWithoutSize runs what a shell makes of "--data DIR --memory $SIZE" if SIZE is unset. The
// node must warn wherever an operator looks, and must not start beside a real store.
func TestMemoryWithoutSize(t *testing.T) {
	const warning = "will be lost at exit"
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir, "--memory")
	require.Contains(t, server.Log(), warning)

	response, err := http.Get("http://" + server.HTTP + "/healthz")
	require.NoError(t, err)
	health, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Contains(t, string(health), warning)

	options, err := pgconn.ParseConfig(server.DSN())
	require.NoError(t, err)
	var notices string
	options.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices += n.Severity + ": " + n.Message }
	conn, err := pgconn.ConnectConfig(t.Context(), options)
	require.NoError(t, err)
	require.NoError(t, conn.Close(t.Context()))
	require.Regexp(t, "^WARNING: .*"+warning, notices)

	server = fastitest.Start(t, "--data", dir, "--max-memory", "512MiB")
	server.Stop(t)
	require.NotContains(t, server.Log(), warning)
	_, stderr, code := runFasti(t, "start --memory --sql 127.0.0.1:0 --http= --rpc= --data "+dir)
	require.Equal(t, 2, code)
	require.Contains(t, stderr, "existing store")
}
