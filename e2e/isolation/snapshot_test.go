package isolation

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestSharedSnapshots covers exported snapshots and pg_current_snapshot, on one node and across nodes.
func TestSharedSnapshots(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	inBothPlaces(t, func(t *testing.T, dsn func() string) {
		t.Run("export", func(t *testing.T) { testExport(t, dsn) })
		t.Run("parallel dump", func(t *testing.T) { testParallelDump(t, dsn) })
		t.Run("running", func(t *testing.T) { testRunning(t, dsn) })
		t.Run("gap", func(t *testing.T) { testGapInSerialIDs(t, dsn) })
		t.Run("outbox", func(t *testing.T) { testOutbox(t, dsn) })
	})
}

func testExport(t *testing.T, dsn func() string) {
	exporter, importer, writer := dial(t, dsn()), dial(t, dsn()), dial(t, dsn())
	require.NotContains(t, writer("CREATE TABLE shared (k int PRIMARY KEY, v int); INSERT INTO shared VALUES (1, 0), (2, 0)"), "ERROR")
	exporter("BEGIN") // under READ COMMITTED its next statement moves on, and the exported snapshot must not
	name := strings.Trim(exporter("SELECT pg_export_snapshot()"), "()")
	change := func() {
		require.Equal(t, "UPDATE 2", writer("UPDATE shared SET v = v + 1"))
		writer("SELECT * FROM shared")
		require.Equal(t, "VACUUM", writer("VACUUM shared")) // removes the versions that nobody holds
	}
	change()
	require.Equal(t, "(2)", exporter("SELECT sum(v) FROM shared"))
	change()
	const begin = "BEGIN ISOLATION LEVEL %s; SET TRANSACTION SNAPSHOT '%s'"
	require.Equal(t, "BEGIN; SET", importer(begin, "SERIALIZABLE", name))
	exporter("COMMIT")
	change()
	require.Equal(t, "(2, 0)", importer("SELECT count(*), sum(v) FROM shared"), "the snapshot outlives its exporter")
	require.Contains(t, importer("INSERT INTO shared VALUES (3, 0); COMMIT"), "40001", "its reads are validated from the snapshot on")
	require.Contains(t, importer(begin, "REPEATABLE READ", name), "22023")
	require.Contains(t, importer("ROLLBACK; "+begin, "READ COMMITTED", name), "0A000")
	require.Contains(t, importer("ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; SET TRANSACTION SNAPSHOT '%s'", name), "25001")
}

func testParallelDump(t *testing.T, dsn func() string) {
	run, dir := dial(t, dsn()), filepath.Join(t.TempDir(), "dump")
	for _, table := range []string{"one", "two", "three"} {
		require.Equal(t, "SELECT 100", run("CREATE TABLE dumped_%s AS SELECT g, g::text::xid8 AS tx FROM generate_series(1, 100) g", table))
	}
	out, err := fastitest.Command(t, "pg_dump", "-Fd", "-j", "2", "-t", "dumped_*", "-f", dir, dsn()).CombinedOutput()
	require.NoError(t, err, "%s", out)
	run("DROP TABLE dumped_one, dumped_two, dumped_three")
	out, err = fastitest.Command(t, "pg_restore", "-j", "2", "-d", dsn(), dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "(100, 100)", run("SELECT count(*), max(tx) FROM dumped_one NATURAL JOIN dumped_two NATURAL JOIN dumped_three"))
}

func testRunning(t *testing.T, dsn func() string) {
	writer, reader, cursor := dial(t, dsn()), dial(t, dsn()), dial(t, dsn())
	writer("CREATE TABLE stamped (tx xid8 DEFAULT pg_current_xact_id())")
	require.Equal(t, "BEGIN; (null); INSERT 0 1", writer("BEGIN; SELECT pg_current_xact_id_if_assigned(); INSERT INTO stamped DEFAULT VALUES"))
	id := strings.Trim(writer("SELECT txid_current_if_assigned()"), "()")
	ask := fmt.Sprintf("SELECT pg_snapshot_xmin(s) = '%s', pg_visible_in_snapshot('%[1]s', s), (SELECT count(*) FROM stamped) FROM pg_current_snapshot() s", id)
	// The writer commits between these snapshots and the question. For them it is still running.
	reader("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
	cursor("BEGIN; DECLARE c CURSOR FOR %s", ask)
	require.Equal(t, "COMMIT", writer("COMMIT"))
	require.Equal(t, "(t, f, 0)", reader("%s", ask))
	require.Equal(t, "("+id+")", reader("SELECT pg_snapshot_xip(pg_current_snapshot())"))
	require.Equal(t, "(1); (t, f, 0); COMMIT", cursor("SELECT 1; FETCH c; COMMIT"))
	require.Equal(t, "COMMIT; (f, t, 1)", reader("COMMIT; %s", ask))
	// A transaction that fails or rolls back holds nothing back.
	writer("BEGIN; SELECT pg_current_xact_id(); SELECT 1 / count(*) FROM stamped WHERE tx IS NULL")
	require.Equal(t, "(t)", reader("SELECT pg_snapshot_xmin(s) = pg_snapshot_xmax(s) FROM pg_current_snapshot() s"))
}

// testGapInSerialIDs has writers that never ask for their IDs. A reader who sees a gap must be told to
// wait for exactly those that were open at its snapshot.
func testGapInSerialIDs(t *testing.T, dsn func() string) {
	slow, other, reader := dial(t, dsn()), dial(t, dsn()), dial(t, dsn())
	const insert = "INSERT INTO numbered (v) VALUES (0)"
	other("CREATE TABLE numbered (id serial PRIMARY KEY, v int)")
	mark := func() string { return strings.Trim(reader("SELECT pg_snapshot_xmax(pg_current_snapshot())"), "()") }
	const hasPassed = "SELECT pg_snapshot_xmin(pg_current_snapshot()) >= '%s'"

	require.Equal(t, "BEGIN; INSERT 0 1", slow("BEGIN; "+insert))
	gap := mark()
	require.Equal(t, "BEGIN; INSERT 0 1", other("BEGIN; "+insert))
	require.Equal(t, "(f)", reader(hasPassed, gap))
	slow("SELECT pg_current_xact_id()")
	reader("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
	require.Equal(t, "COMMIT", slow("COMMIT"))
	require.Equal(t, "(f); COMMIT", reader(hasPassed+"; COMMIT", gap))
	require.Equal(t, "(t)", reader(hasPassed, gap))

	// A single statement has drawn its number, and waits for the key that the other transaction has written.
	other("INSERT INTO numbered VALUES (-1, 0)")
	waiter := startWaiting(t, dsn, "INSERT INTO numbered VALUES (DEFAULT, 0), (-1, 0)")
	require.Equal(t, "(2)", reader("SELECT count(*) FROM pg_snapshot_xip(pg_current_snapshot())"))
	require.Equal(t, "ROLLBACK", other("ROLLBACK"))
	require.Equal(t, "INSERT 0 2", <-waiter)
	require.Equal(t, "(0)", reader("SELECT count(*) FROM pg_snapshot_xip(pg_current_snapshot())"))
}

// testOutbox has readers follow an outbox below the snapshot's xmin, while writers commit in another
// order than that of their IDs. A row that appeared below a reader's mark would be missing at the end.
func testOutbox(t *testing.T, dsn func() string) {
	const readers, writers, rows = 2, 4, 25
	require.NotContains(t, dial(t, dsn())("CREATE TABLE outbox (tx xid8, n int, PRIMARY KEY (tx, n))"), "ERROR")
	var finished atomic.Int32
	workers(t, dsn, readers+writers, func(ctx context.Context, worker int, c *pgx.Conn) error {
		if worker >= readers {
			defer finished.Add(1)
			for n := range rows {
				_, err := c.Exec(ctx, fmt.Sprintf(
					"BEGIN; INSERT INTO outbox VALUES (pg_current_xact_id(), %d); SELECT pg_sleep(random() / 200); COMMIT", n))
				if err != nil {
					return err
				}
			}
			return nil
		}
		mark, seen := uint64(0), 0
		for last := false; !last; {
			last = finished.Load() == writers
			var n int
			err := c.QueryRow(ctx, `SELECT count(*), coalesce(max(tx), $1) FROM outbox
				WHERE tx > $1 AND tx < pg_snapshot_xmin(pg_current_snapshot())`, mark).Scan(&n, &mark)
			if err != nil {
				return err
			}
			seen += n
		}
		if seen != writers*rows {
			return fmt.Errorf("saw %d of %d rows", seen, writers*rows)
		}
		return nil
	})
}
