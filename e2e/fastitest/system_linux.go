package fastitest

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// EndWithParent returns the attributes of a process that gets a signal if the test's process dies.
func EndWithParent(signal syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: signal}
}

func reserveAddress(t testing.TB) string {
	t.Helper()
	// The reservation is a socket that is bound but does not listen. Linux gives its port neither to
	// a listener on port 0 nor to an outgoing connection, and refuses connections to it.
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = syscall.Close(socket) })
	require.NoError(t, syscall.SetsockoptInt(socket, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1))
	require.NoError(t, syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	name, err := syscall.Getsockname(socket)
	require.NoError(t, err)
	bound, ok := name.(*syscall.SockaddrInet4)
	require.True(t, ok)
	return loopback(bound.Port)
}
