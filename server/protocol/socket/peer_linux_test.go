package socket

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func connect(t *testing.T) (client, server net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = l.Close() }()
	client, err = net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	server, err = l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	return client, Wrap(server)
}

// IsPeerGone notices a close behind unread input, and leaves that input alone.
func TestIsPeerGone(t *testing.T) {
	client, server := connect(t)
	_, err := client.Write([]byte("x"))
	require.NoError(t, err)
	require.False(t, IsPeerGone(server))
	require.NoError(t, client.Close())
	require.Eventually(t, func() bool { return IsPeerGone(server) }, time.Minute, time.Millisecond)
	n, err := server.Read(make([]byte, 2))
	require.NoError(t, err)
	require.Equal(t, 1, n)
}

// The probes reach the kernel, and the zero value restores the defaults.
func TestSetProbes(t *testing.T) {
	_, server := connect(t)
	for probes, want := range map[Probes][]int{{7 * time.Second, 2 * time.Second, 3, time.Minute}: {7, 2, 3, 60_000}, {}: {15, 15, 9, 0}} {
		require.NoError(t, SetProbes(server, probes))
		var got []int
		for _, option := range []int{unix.TCP_KEEPIDLE, unix.TCP_KEEPINTVL, unix.TCP_KEEPCNT, unix.TCP_USER_TIMEOUT} {
			require.NoError(t, control(server, func(fd int) error {
				value, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, option)
				got = append(got, value)
				return err
			}))
		}
		require.Equal(t, want, got)
	}
}
