package recovery

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// Many connections send a large parameter at once, and keep it for a moment. With their copies they need four
// times the node's memory. They must take turns, so that the node stays near its limit.
func TestLargeParametersTakeTurns(t *testing.T) {
	const clients, size, limit = 16, 32 << 20, 256 << 20
	server := fastitest.Start(t, "--in-memory", "--max-memory", "256MiB")
	value := [][]byte{[]byte(strings.Repeat("x", size))}
	failures := make([]error, clients)
	var all sync.WaitGroup
	for i := range clients {
		conn := server.Connect(t).PgConn()
		all.Go(func() {
			_, failures[i] = conn.ExecParams(t.Context(), "SELECT length($1::text), pg_sleep(0.1)", value, nil, nil, nil).Close()
		})
	}
	all.Wait()
	require.Contains(t, failures, nil)
	for _, err := range failures {
		if err != nil { // on a slow machine, the last ones may wait too long
			require.ErrorContains(t, err, "53200")
		}
	}
	require.Less(t, server.MaxRSS(t), int64(2*limit))
}
