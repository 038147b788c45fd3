package fastitest

import (
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A reserved port behaves like a free one for its server and for clients, but the kernel does not
// hand it out again, not even after its server has stopped.
func TestFreeAddressStaysReserved(t *testing.T) {
	NeedLinux(t)
	t.Setenv(portsVariable, "")
	// Without reservations, so many random ports would almost certainly include a repetition.
	seen := map[string]bool{}
	for range 500 {
		address := FreeAddress(t)
		require.False(t, seen[address], "%s was handed out twice", address)
		seen[address] = true

		l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", address)
		require.NoError(t, err)
		require.NoError(t, l.Close())
		_, err = (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
	}
}
