package node

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/config"
)

// TestRestart starts a node on disk twice: the second finds what the first stored,
// under the same cluster id.
func TestRestart(t *testing.T) {
	c := config.Default()
	c.Data, c.SQL, c.HTTP, c.RPC, c.Cache = t.TempDir(), "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", 32<<20
	start := func() *Node {
		n, err := Start(t.Context(), Options{Config: c})
		require.NoError(t, err)
		return n
	}
	n := start()
	first := n.cluster.ID()
	conn, err := pgx.Connect(t.Context(), n.DSN())
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), "CREATE TABLE t (a int PRIMARY KEY); INSERT INTO t VALUES (1), (2)")
	require.NoError(t, err)
	r, err := http.Get("http://" + n.HTTP() + "/readyz")
	require.NoError(t, err)
	require.Equal(t, 200, r.StatusCode)
	require.NoError(t, r.Body.Close())
	require.NoError(t, conn.Close(t.Context()))
	require.NoError(t, n.Close(t.Context()))

	n = start()
	require.Equal(t, first, n.cluster.ID())
	conn, err = pgx.Connect(t.Context(), n.DSN())
	require.NoError(t, err)
	var rows int
	require.NoError(t, conn.QueryRow(t.Context(), "SELECT count(*) FROM t").Scan(&rows))
	require.Equal(t, 2, rows)
	require.NoError(t, conn.Close(t.Context()))
	require.NoError(t, n.Close(t.Context()))

	// Without its metadata the node refuses to start, whether the folder is missing or empty.
	meta := filepath.Join(c.Data, "etcd")
	require.NoError(t, os.RemoveAll(meta))
	for range 2 {
		_, err = Start(t.Context(), Options{Config: c})
		require.ErrorContains(t, err, "has lost its folder etcd")
		require.NoError(t, os.MkdirAll(meta, 0o700))
	}
}

// ends returns what SQL says of the ends of a connection: address and port of the client, the same
// as the activity shows them, and address and port of the server.
func ends(t *testing.T, c *pgx.Conn) string {
	t.Helper()
	var s string
	require.NoError(t, c.QueryRow(t.Context(), `SELECT format('%s %s %s %s %s %s', inet_client_addr(), inet_client_port(),
		client_addr, client_port, inet_server_addr(), inet_server_port()) FROM pg_stat_activity WHERE pid = pg_backend_pid()`).Scan(&s))
	return s
}

// TestEnds: SQL knows both ends of a connection over TCP.
func TestEnds(t *testing.T) {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "127.0.0.1:0", "", ""
	n, err := Start(t.Context(), Options{Config: c})
	require.NoError(t, err)
	conn, err := pgx.Connect(t.Context(), n.DSN())
	require.NoError(t, err)
	from, to := conn.PgConn().Conn().LocalAddr().(*net.TCPAddr).Port, n.sql.Addr().(*net.TCPAddr).Port
	require.Equal(t, fmt.Sprintf("127.0.0.1 %d 127.0.0.1 %[1]d 127.0.0.1 %d", from, to), ends(t, conn))
	require.NoError(t, conn.Close(t.Context()))
	require.NoError(t, n.Close(t.Context()))
}

// TestSocket: clients come by the Unix socket too, also when a killed process has left its own,
// and nobody takes it from a server that listens. Such a connection has no addresses, and the port
// -1 in the activity.
func TestSocket(t *testing.T) {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC, c.Socket = true, "127.0.0.1:0", "", "", t.TempDir()
	n, err := Start(t.Context(), Options{Config: c})
	require.NoError(t, err)
	port := n.sql.Addr().(*net.TCPAddr).Port
	conn, err := pgx.Connect(t.Context(), fmt.Sprintf("host=%s port=%d user=fasti dbname=fasti", c.Socket, port))
	require.NoError(t, err)
	require.Equal(t, "   -1  ", ends(t, conn))
	require.NoError(t, conn.Close(t.Context()))
	_, err = listenSocket(c.Socket, port)
	require.ErrorContains(t, err, "another server listens on ")
	limited, ok := n.socket.(*limitedListener)
	require.True(t, ok)
	socket, ok := limited.Listener.(*net.UnixListener)
	require.True(t, ok)
	socket.SetUnlinkOnClose(false)
	require.NoError(t, n.Close(t.Context()))

	require.FileExists(t, n.socket.Addr().String())
	l, err := listenSocket(c.Socket, port)
	require.NoError(t, err)
	require.NoError(t, l.Close())
}

// TestStartFails: a port that is taken is an error, and nothing stays behind.
func TestStartFails(t *testing.T) {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "127.0.0.1:0", "", ""
	n, err := Start(t.Context(), Options{Config: c})
	require.NoError(t, err)
	c.SQL = n.SQL()
	_, err = Start(t.Context(), Options{Config: c})
	require.ErrorContains(t, err, "address already in use")
	require.NoError(t, n.Close(t.Context()))
}

// TestCascadeOnce: rows follow their key once, also where it becomes what another one was, and their table is
// known to be so large that keys would be looked up a thousand at a time.
func TestCascadeOnce(t *testing.T) {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "127.0.0.1:0", "", ""
	n, err := Start(t.Context(), Options{Config: c})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close(t.Context())) }()
	conn, err := pgx.Connect(t.Context(), n.DSN())
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close(t.Context())) }()
	_, err = conn.Exec(t.Context(), `
		CREATE TABLE parent (id int PRIMARY KEY) WITH (partitions = 1);
		CREATE TABLE child (n int, parent int REFERENCES parent ON UPDATE CASCADE);
		INSERT INTO parent SELECT generate_series(1, 1100);
		INSERT INTO child SELECT n, CASE WHEN n <= 1100 THEN n END FROM generate_series(1, 120000) n`)
	require.NoError(t, err)
	var rows int
	require.NoError(t, conn.QueryRow(t.Context(), `SELECT count(*) FROM child`).Scan(&rows)) // when all groups have them
	require.NoError(t, n.reporter.ReportAll(t.Context()))
	_, err = conn.Exec(t.Context(), `UPDATE parent SET id = id % 1100 + 1`)
	require.NoError(t, err)
	require.NoError(t, conn.QueryRow(t.Context(), `SELECT count(*) FROM child WHERE parent = n % 1100 + 1`).Scan(&rows))
	require.Equal(t, 1100, rows)
}
