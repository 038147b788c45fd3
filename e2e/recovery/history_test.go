package recovery

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// What a table's gc_ttl keeps is there after another node has taken over, though all of them have
// removed what nobody keeps.
func TestHistoryOutlivesNode(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	conn := c.Connect(t)
	exec := func(sql string) {
		t.Helper()
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	exec("CREATE TABLE kept (k int8 PRIMARY KEY, v int8) WITH (gc_ttl = '1 hour')")
	exec("INSERT INTO kept SELECT g, 0 FROM generate_series(1, 100) g")
	var then [5]time.Time
	for i := range then {
		time.Sleep(2 * time.Millisecond) // a moment is a millisecond
		require.NoError(t, conn.QueryRow(t.Context(), "SELECT clock_timestamp()").Scan(&then[i]))
		time.Sleep(2 * time.Millisecond)
		exec("UPDATE kept SET v = v + 1")
		exec(fmt.Sprintf("DELETE FROM kept WHERE k = %d", i+1))
	}
	exec("SELECT * FROM kept") // nobody reads before it any more
	exec("VACUUM")
	exec("SELECT fasti.await_idle('5 min')") // the followers collect by themselves
	for taken := range 2 {
		for i, at := range then {
			var rows, sum int
			err := conn.QueryRow(t.Context(), "SELECT count(*), sum(v) FROM kept AS OF SYSTEM TIME '"+at.Format(time.RFC3339Nano)+"'").Scan(&rows, &sum)
			require.NoError(t, err)
			require.Equal(t, [2]int{100 - i, i * (100 - i)}, [2]int{rows, sum})
		}
		if taken == 0 {
			c.Nodes[c.Manager(t)].Kill()
			conn = c.Connect(t)
		}
	}
}
