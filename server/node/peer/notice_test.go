package peer

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// A notice convinces the holders of its secret and nobody else.
func TestNotice(t *testing.T) {
	old, current := NewSecret(), NewSecret()
	keyring, err := NewKeyring(Secrets{Current: current})
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	port := Serve(t.Context(), l, keyring, func(net.Conn) bool { return false })
	defer port.Close()
	address := l.Addr().String()
	require.False(t, HasNotice(t.Context(), address, old))

	notice, err := NewNotice(old)
	require.NoError(t, err)
	keyring.SetNotices([]Notice{notice})
	require.True(t, HasNotice(t.Context(), address, old))
	require.False(t, HasNotice(t.Context(), address, current))
	require.False(t, HasNotice(t.Context(), address, NewSecret()))
}
