package isolation

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestDropChunksKeepsLaterRows: a writer that has waited for drop_chunks keeps its rows, although
// their times are in the dropped range.
func TestDropChunksKeepsLaterRows(t *testing.T) {
	gotest.Slow(t)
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
	gotest.Slow(t)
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

// A snapshot from before a drop of slices fails if it needs them, and goes on otherwise.
func TestDroppedSlicesFailOlderSnapshots(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dsn := serverWith(t, "--in-memory")
	dropper, reader := newExpiryClient(t, dsn), newExpiryClient(t, dsn)
	dropper.expect("CREATE TABLE aging (ts timestamptz, v int) WITH (gc_ttl = '1 hour')", "CREATE TABLE")
	dropper.expect("INSERT INTO aging VALUES (now(), 1)", "INSERT 0 1")
	for _, drop := range []string{"SELECT drop_chunks('aging', timestamptz '2021-01-01')", "ALTER TABLE aging SET (retention = '1 year')"} {
		dropper.expect("INSERT INTO aging VALUES ('2020-01-01', 2)", "INSERT 0 1")
		reader.expect("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1", "1")
		before := dropper.answer("SELECT clock_timestamp() FROM pg_sleep(0.01)")
		dropper.answer("SELECT pg_sleep(0.01); " + drop)
		dropper.expect("VACUUM aging", "VACUUM")
		reader.expect("SELECT sum(v) FROM aging WHERE ts > '2022-01-01'", "1")
		require.Contains(t, reader.answer("SELECT sum(v) FROM aging"), "40001")
		reader.expect("ROLLBACK; SELECT sum(v) FROM aging", "1")
		require.Contains(t, reader.answer("SELECT sum(v) FROM aging AS OF SYSTEM TIME '"+before+"'"), "72000")
	}
	dropper.expect("DROP TABLE aging", "DROP TABLE")
}

// Two serializable transactions each see both old rows, and remove one of them.
func TestDropChunksIsSerializable(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dsn := serverWith(t, "--in-memory")
	first, second := newExpiryClient(t, dsn), newExpiryClient(t, dsn)
	for _, table := range []string{"skew_a", "skew_b"} {
		first.expect("CREATE TABLE "+table+" (ts timestamptz); INSERT INTO "+table+" VALUES (PAST)", "INSERT 0 1")
	}
	for _, c := range []expiryClient{first, second} {
		c.expect("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM skew_a, skew_b", "1")
	}
	first.expect("SELECT drop_chunks('skew_a', now()); COMMIT", "COMMIT")
	require.Contains(t, second.answer("SELECT drop_chunks('skew_b', now()); COMMIT"), "40001")
	first.expect("SELECT count(*) FROM skew_b", "1")
	first.expect("DROP TABLE skew_a, skew_b", "DROP TABLE")
}
