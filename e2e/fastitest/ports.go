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

// portsTried counts the ports of that range that FreePorts has tried. It takes them in turn,
// because a port that it has just returned may not be listened on yet.
var portsTried atomic.Int64

// FreeAddress returns a loopback address that nobody listens on, and reserves its port until the
// test ends. A server can therefore start there later, or be restarted there, without losing the
// port to another process. The server must set SO_REUSEADDR, as all Go programs do.
//
// With TEST_PORTS, the address is the next free one of that range, and is not reserved. Only Linux
// can reserve a port.
func FreeAddress(t testing.TB) string {
	t.Helper()
	if os.Getenv(portsVariable) != "" {
		return loopback(FreePorts(t, 1))
	}
	return reserveAddress(t)
}

// FreePorts returns the first of n consecutive loopback ports that nobody listens on. They are not
// reserved. By default they are below the range from which the kernel assigns ports, so that no
// other socket of the tests takes one by chance.
func FreePorts(t testing.TB, n int) int {
	t.Helper()
	next := func() int { return 10000 + rand.IntN(22000) }
	if ports := os.Getenv(portsVariable); ports != "" {
		var first, last int
		_, err := fmt.Sscanf(ports, "%d-%d", &first, &last)
		require.True(t, err == nil && first+n-1 <= last, "%s must be FIRST-LAST, with at least %d ports", portsVariable, n)
		next = func() int { return first + int(portsTried.Add(1)-1)%(last-first+2-n) }
	}
	for range 1 << 16 {
		first, free := next(), 0
		for free < n && isFree(t, first+free) {
			free++
		}
		if free == n {
			return first
		}
	}
	require.FailNow(t, "no free port")
	return 0
}

func isFree(t testing.TB, port int) bool {
	t.Helper()
	l, err := net.Listen("tcp", loopback(port))
	if errors.Is(err, syscall.EADDRINUSE) {
		return false
	}
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return true
}

func loopback(port int) string { return fmt.Sprintf("127.0.0.1:%d", port) }
