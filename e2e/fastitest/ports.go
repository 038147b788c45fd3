package fastitest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// portsVariable names the environment variable that confines nodes to a range of ports, written
// as FIRST-LAST.
const portsVariable = "TEST_PORTS"

// portsTried counts the ports of that range that FreeAddress has tried. It takes them in turn,
// because a port that it has just returned may not be listened on yet.
var portsTried atomic.Int64

// FreeAddress returns a loopback address that nobody listens on. By default its port is below the
// range from which the kernel assigns ports, so that no other socket of the tests takes it by chance.
func FreeAddress(t testing.TB) string {
	t.Helper()
	next := func() int { return 10000 + rand.IntN(22000) }
	if ports := os.Getenv(portsVariable); ports != "" {
		var first, last int
		_, err := fmt.Sscanf(ports, "%d-%d", &first, &last)
		require.True(t, err == nil && first <= last, "%s must be FIRST-LAST", portsVariable)
		next = func() int { return first + int(portsTried.Add(1)-1)%(last-first+1) }
	}
	for range 1 << 16 {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", next()))
		if !errors.Is(err, syscall.EADDRINUSE) {
			require.NoError(t, err)
			require.NoError(t, l.Close())
			return l.Addr().String()
		}
	}
	require.FailNow(t, "no free port")
	return ""
}

// anyAddress returns an address for a listener whose port need not be known in advance.
func anyAddress(t testing.TB) string {
	t.Helper()
	if os.Getenv(portsVariable) == "" {
		return "127.0.0.1:0"
	}
	return FreeAddress(t)
}
