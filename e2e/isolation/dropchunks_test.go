package isolation

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestDropChunksKeepsLaterRows: a writer that has waited for drop_chunks keeps its rows, although
// their times are in the dropped range.
func TestDropChunksKeepsLaterRows(t *testing.T) {
	dsn := serverWith(t, "--memory")
	dropper, writer, watcher := newExpiryClient(t, dsn), newExpiryClient(t, dsn), newExpiryClient(t, dsn)
	dropper.expect("CREATE TABLE reloaded (ts timestamptz, v int)", "CREATE TABLE")
	dropper.expect("INSERT INTO reloaded VALUES (PAST, 0)", "INSERT 0 1")
	isWaiting := fmt.Sprintf("SELECT cardinality(pg_blocking_pids(%d)) > 0", writer.PgConn().PID())
	// A writer that comes too early does not always win the race, so there are several rounds.
	for round := 1; round <= 10; round++ {
		dropper.expect("BEGIN; SELECT count(*) FROM drop_chunks('reloaded', now())", "1")
		inserted := make(chan string, 1)
		go func() { inserted <- writer.answer(fmt.Sprintf("INSERT INTO reloaded VALUES (PAST, %d)", round)) }()
		watcher.await(isWaiting, "t")
		dropper.expect("COMMIT", "COMMIT")
		require.Equal(t, "INSERT 0 1", <-inserted)
		watcher.expect("SELECT v FROM reloaded", strconv.Itoa(round))
	}
	watcher.expect("DROP TABLE reloaded", "DROP TABLE")
}
