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

// TestDirectory: a directory is made, locked and recognised; what is not Fasti's,
// is newer or damaged is refused with one sentence.
func TestDirectory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	d, err := openDirectory(path)
	require.NoError(t, err)
	_, err = openDirectory(path)
	require.EqualError(t, err, "data directory "+path+" is in use by another process")
	require.NoError(t, d.close())
	d, err = openDirectory(path)
	require.NoError(t, err)
	require.NoError(t, d.close())

	format := filepath.Join(path, formatFile)
	require.NoError(t, os.WriteFile(format, []byte("fasti 99\n"), 0o600))
	_, err = openDirectory(path)
	require.EqualError(t, err, "data directory "+path+" has format 99, this version of Fasti knows formats up to 2")
	require.NoError(t, os.WriteFile(format, []byte("xyz"), 0o600))
	_, err = openDirectory(path)
	require.ErrorContains(t, err, "is damaged")

	volume := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(volume, "lost+found"), 0o700))
	d, err = openDirectory(volume)
	require.NoError(t, err)
	require.NoError(t, d.close())

	foreign := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(foreign, "letter.txt"), nil, 0o600))
	_, err = openDirectory(foreign)
	require.ErrorContains(t, err, "it is not Fasti's")

	t.Setenv("TMPDIR", t.TempDir())
	killed, err := temporaryDirectory()
	require.NoError(t, err)
	held, err := temporaryDirectory()
	require.NoError(t, err)
	require.NoError(t, killed.lock.Close())
	m, err := temporaryDirectory()
	require.NoError(t, err)
	require.NoDirExists(t, killed.path, "left by a process that was killed")
	require.DirExists(t, held.path)
	require.NoError(t, m.close())
	require.NoDirExists(t, m.path)
	require.NoError(t, held.close())
}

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
	n.socket.(*limitedListener).Listener.(*net.UnixListener).SetUnlinkOnClose(false)
	require.NoError(t, n.Close(t.Context()))

	require.FileExists(t, n.socket.Addr().String())
	l, err := listenSocket(c.Socket, port)
	require.NoError(t, err)
	require.NoError(t, l.Close())
}

// TestPassed: the node that serves knows where a client is whom another node passes on, and has the
// one from another machine prove who he is, even if its own address for SQL is not public.
func TestPassed(t *testing.T) {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "127.0.0.1:0", "", "127.0.0.1:0"
	n, err := Start(t.Context(), Options{Config: c})
	require.NoError(t, err)
	door := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 6}
	for _, c := range []struct {
		client, door net.Addr
		err, ends    string
	}{
		{&net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 5}, door, "must use TLS", ""},
		{&net.TCPAddr{IP: net.ParseIP("fe80::7"), Port: 5, Zone: "eth0"}, door, "must use TLS", ""},
		{&net.TCPAddr{IP: net.IPv6loopback, Port: 5}, door, "", "::1 5 ::1 5 192.0.2.1 6"},
		{&net.UnixAddr{Net: "unix"}, &net.UnixAddr{Net: "unix"}, "", "   -1  "},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		go accept(l, func(conn net.Conn) { go n.door.pass(passed{conn, c.client, c.door}, n.RPC()) })
		conn, err := pgx.Connect(t.Context(), "postgres://fasti@"+l.Addr().String()+"/fasti?sslmode=disable")
		if c.err != "" {
			require.ErrorContains(t, err, c.err, c.client)
		} else {
			require.NoError(t, err, c.client)
			require.Equal(t, c.ends, ends(t, conn))
			require.NoError(t, conn.Close(t.Context()))
		}
		require.NoError(t, l.Close())
	}
	require.NoError(t, n.Close(t.Context()))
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
