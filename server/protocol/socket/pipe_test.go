package socket

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/nettest"
)

// A pipe keeps the contract of net.Conn: order, deadlines, closes and concurrent calls.
func TestPipeIsAConnection(t *testing.T) {
	nettest.TestConn(t, func() (client, server net.Conn, stop func(), _ error) {
		client, server = Pipe()
		return client, server, func() { _, _ = client.Close(), server.Close() }, nil
	})
}

// A close is noticed behind unread input, which can still be read.
func TestPipeCloses(t *testing.T) {
	client, server := Pipe()
	_, err := client.Write(make([]byte, pipeCapacity))
	require.NoError(t, err)
	require.False(t, IsPeerGone(server))
	require.NoError(t, client.Close())
	require.True(t, IsPeerGone(server))

	_, err = server.Write([]byte("x"))
	require.ErrorIs(t, err, syscall.EPIPE)
	unread, err := io.ReadAll(server)
	require.NoError(t, err)
	require.Len(t, unread, pipeCapacity)
	_, err = client.Read(unread)
	require.ErrorIs(t, err, net.ErrClosed)
}

// A writer waits while nobody reads, so a large result does not pile up in memory.
func TestPipeIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, server := Pipe()
		require.NoError(t, server.SetWriteDeadline(time.Now().Add(time.Second)))
		n, err := server.Write(make([]byte, 2*pipeCapacity))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, pipeCapacity, n)
	})
}
