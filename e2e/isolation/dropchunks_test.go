package isolation

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// TestDropChunksKeepsLaterRows: a writer that has waited for drop_chunks keeps its rows, although
// their times are in the dropped range.
func TestDropChunksKeepsLaterRows(t *testing.T) {
	fastitest.Parallel(t)
	dsn := serverWith(t, "--in-memory")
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

// TestDropChunksOfJoinedTableKeepsLaterRows: the same holds for a table that a continuous aggregate
// joins, whose lock ends with the commit if the transaction drops chunks of another table too.
func TestDropChunksOfJoinedTableKeepsLaterRows(t *testing.T) {
	fastitest.Parallel(t)
	dsn := serverWith(t, "--in-memory")
	dropper, writer, watcher := newExpiryClient(t, dsn), newExpiryClient(t, dsn), newExpiryClient(t, dsn)
	for _, table := range []string{"source", "joined", "unrelated"} {
		dropper.expect("CREATE TABLE "+table+" (ts timestamptz, v int)", "CREATE TABLE")
		dropper.expect("SELECT created FROM create_hypertable('"+table+"', 'ts', chunk_time_interval => interval '1 hour')", "t")
	}
	dropper.expect(`CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS
		SELECT time_bucket('1 hour', s.ts), count(*) FROM source s JOIN joined j USING (v) GROUP BY 1 WITH NO DATA`, "CREATE MATERIALIZED VIEW")
	isWaiting := fmt.Sprintf("SELECT cardinality(pg_blocking_pids(%d)) > 0", writer.PgConn().PID())
	for round := 1; round <= 5; round++ {
		dropper.expect("INSERT INTO unrelated VALUES (PAST, 0); INSERT INTO joined VALUES (PAST, 0)", "INSERT 0 1")
		dropper.expect("BEGIN; SELECT count(*) FROM drop_chunks('unrelated', now())", "1")
		dropper.expect("SELECT count(*) FROM drop_chunks('joined', now())", "1")
		inserted := make(chan string, 1)
		go func() { inserted <- writer.answer(fmt.Sprintf("INSERT INTO joined VALUES (PAST, %d)", round)) }()
		watcher.await(isWaiting, "t")
		dropper.expect("COMMIT", "COMMIT")
		require.Equal(t, "INSERT 0 1", <-inserted)
		watcher.expect("SELECT max(v) FROM joined", strconv.Itoa(round))
	}
	// Without a writer in between, the chunks go.
	dropper.expect("INSERT INTO unrelated VALUES (PAST, 0)", "INSERT 0 1")
	dropper.expect("SELECT count(*) FROM drop_chunks('unrelated', now()) a, drop_chunks('joined', now()) b", "1")
	watcher.expect("SELECT count(*) FROM joined", "0")
	watcher.expect("DROP TABLE source, joined, unrelated CASCADE", "DROP TABLE")
}
