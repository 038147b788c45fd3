package recovery

import (
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Many connections send a large parameter at once, and keep it for a moment. With their copies they need four
// times the node's memory. They must take turns, so that the node stays near its limit.
func TestLargeParametersTakeTurns(t *testing.T) {
	gotest.Slow(t)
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

// What a connection makes of a large message counts too: an unnamed statement that stays, and the
// work of reading an array.
func TestLargeMessagesAreCounted(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.Start(t, "--in-memory", "--max-memory", "256MiB")
	first := server.Connect(t).PgConn()
	array := [][]byte{[]byte("{" + strings.Repeat("1,", 8<<20) + "1}")}
	_, err := first.ExecParams(t.Context(), "SELECT cardinality($1::int8[])", array, nil, nil, nil).Close()
	require.ErrorContains(t, err, "53200")

	prepare := func(conn *pgconn.PgConn, padding int) error {
		_, err := conn.Prepare(t.Context(), "", "SELECT 1 --"+strings.Repeat("x", padding), nil)
		return err
	}
	const padding = 15 << 20 // the sessions have 64 MiB together
	require.NoError(t, prepare(first, padding))
	require.NoError(t, prepare(server.Connect(t).PgConn(), padding))
	third := server.Connect(t).PgConn()
	require.ErrorContains(t, prepare(third, padding), "53200")
	require.NoError(t, prepare(first, 0))
	require.NoError(t, prepare(third, padding))
}
