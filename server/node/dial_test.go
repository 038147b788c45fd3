package node

import (
	"context"
	"database/sql"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/lib/pq"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/config"
)

// inProcess is a lib/pq dialer whose connections fail instead of hanging.
type inProcess struct{ node *Node }

func (d inProcess) Dial(network, address string) (net.Conn, error) {
	c, err := d.node.DialFunc(context.Background(), network, address)
	if err != nil {
		return nil, err
	}
	return c, c.SetDeadline(time.Now().Add(20 * time.Second))
}

func (d inProcess) DialTimeout(network, address string, _ time.Duration) (net.Conn, error) {
	return d.Dial(network, address)
}

// TestDialFuncFailedBind: lib/pq writes Bind, Execute and Sync before it reads, so the server's
// error for a large Bind must not wait for a reader.
func TestDialFuncFailedBind(t *testing.T) {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC = true, "", "", ""
	n, err := Start(t.Context(), Options{Config: c})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close(t.Context())) }()
	connector, err := pq.NewConnector("user=fasti dbname=fasti sslmode=disable")
	require.NoError(t, err)
	connector.Dialer(inProcess{n})
	db := sql.OpenDB(connector)
	defer func() { require.NoError(t, db.Close()) }()
	for _, size := range []int{16 << 10, 4 << 20} {
		_, err := db.ExecContext(t.Context(), "SELECT $1::int, $2::text", "no number", strings.Repeat("x", size))
		require.ErrorContains(t, err, "invalid input syntax for type integer")
	}
}
