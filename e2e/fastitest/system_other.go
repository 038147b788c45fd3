//go:build !linux

package fastitest

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// EndWithParent returns empty attributes, because only Linux signals a process whose parent dies.
func EndWithParent(syscall.Signal) *syscall.SysProcAttr { return &syscall.SysProcAttr{} }

// reserveAddress only finds a free port, because a bound socket would keep the server from listening.
func reserveAddress(t testing.TB) string {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", loopback(0))
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return l.Addr().String()
}
