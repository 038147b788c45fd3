package member

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAddressOfPeerURL(t *testing.T) {
	for _, address := range []string{"10.0.0.1:7433", "[::1]:7433"} {
		require.Equal(t, address, AddressOf([]string{PeerURL(address)}))
	}
	require.Empty(t, AddressOf(nil))
}

// A later term wins over a longer log.
func TestCompareSalvages(t *testing.T) {
	long, late := &Salvage{LastTerm: 1, LastIndex: 9}, &Salvage{LastTerm: 2, LastIndex: 5}
	require.Negative(t, long.Compare(late))
	require.Positive(t, late.Compare(&Salvage{LastTerm: 2, LastIndex: 4}))
}
