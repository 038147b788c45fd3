package feeds

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestHabitsOfConsumers does what consumers do that rely on PostgreSQL's internals. None may lose a change.
func TestHabitsOfConsumers(t *testing.T) {
	gotest.Slow(t)
	runCases(t, habits())
}

// TestHabitsInCluster repeats that where other nodes have most of the rows.
func TestHabitsInCluster(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	runCasesAt(t, fastitest.StartCluster(t).DSN(), nil, habits())
}

func habits() map[string]func(*testing.T, fixture) {
	return map[string]func(*testing.T, fixture){
		"position_plus_length": testPositionPlusLength, "restart_lsn": testRestartLSN, "transaction_ids": testTransactionIDs,
		"expired_rows": testExpiredRows, "filled_table": testFilledTable, "ranges_of_blocks": testRangesOfBlocks,
		"styles": testStyles, "unlogged": testUnlogged, "slot_limit": testSlotLimit,
		"messages": testMessages, "copied_slot": testCopiedSlot, "partition_roots": testPartitionRoots,
		"transaction_timeout": testTransactionTimeout,
	}
}

// testPositionPlusLength stops after each message of some transactions that follow each other closely. The consumer
// confirms that message's position plus its length, and returns with that. It must get all unfinished transactions.
func testPositionPlusLength(t *testing.T, f fixture) {
	f.run("ALTER TABLE t ADD note text", `DO $$ BEGIN
		INSERT INTO t VALUES (1, repeat('n', 300000)), (2, 'short'); COMMIT;
		INSERT INTO t VALUES (3, 'a'); BEGIN INSERT INTO t VALUES (3, 'undone'); EXCEPTION WHEN OTHERS THEN END; COMMIT;
		DELETE FROM t WHERE id = 3; COMMIT;
		DELETE FROM t WHERE id = 2; COMMIT;
		TRUNCATE t;
	END $$`)
	f.mark()
	conn := f.replication()
	var all []change
	feed := conn.stream(f.slot, 0)
	for len(all) < 2 || all[len(all)-2].table != "marks" {
		all = append(all, feed.next())
	}
	feed.stop()
	unfinished := 0
	for i, last := range all[:len(all)-1] {
		if last.op == 'C' {
			unfinished = i + 1
		}
		reached := last.position + pglogrepl.LSN(last.length)
		feed := conn.stream(f.slot, 0)
		feed.confirm(reached)
		feed.stop()
		feed = conn.stream(f.slot, reached)
		require.Equal(t, all[unfinished], feed.next(), "after message %d", i)
		feed.stop()
	}
}

// testRestartLSN confirms a position inside a transaction. Consumers skip what lies below restart_lsn.
func testRestartLSN(_ *testing.T, f fixture) {
	f.run("INSERT INTO t SELECT generate_series(1, 100)")
	rows := " FROM " + peek(f.slot) + " WHERE get_byte(data, 0) = ascii('I')"
	f.run("SELECT pg_replication_slot_advance('" + f.slot + "', '" + f.run("SELECT max(lsn)"+rows) + "')")
	f.expect("100", "SELECT count(*)"+rows+" AND lsn > '"+f.run(f.ofSlot("restart_lsn"))+"'")
}

// testTransactionIDs compares the IDs of a stream with an earlier snapshot, modulo 2^32. So many commits leave
// no chance that unrelated numbers pass.
func testTransactionIDs(_ *testing.T, f fixture) {
	snapshot := f.run("SELECT pg_current_snapshot()")
	f.run("DO $$ BEGIN FOR i IN 1..40 LOOP INSERT INTO t VALUES (i); COMMIT; END LOOP; END $$")
	f.expect("40|t|t", fmt.Sprintf(`SELECT count(*), bool_and((xid::text::bigint - s) & 4294967295 BETWEEN 1 AND 2147483647),
		bool_and(s & 4294967295 < 1 << 30 AND xid::text::bigint >> 30 = 1) -- so that it holds after any time
		FROM %s, (SELECT pg_snapshot_xmax('%s')::text::bigint) x (s) WHERE get_byte(data, 0) = ascii('I')`, peek(f.slot), snapshot))
}

// exportingSlot creates a slot, and returns the statements that begin a transaction with its snapshot.
func (f fixture) exportingSlot(name string) string {
	f.t.Helper()
	slot, err := pglogrepl.CreateReplicationSlot(f.t.Context(), f.replication().PgConn, name, "pgoutput", pglogrepl.CreateReplicationSlotOptions{})
	require.NoError(f.t, err)
	return importing(slot.SnapshotName)
}

func importing(snapshot string) string {
	return "BEGIN ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '" + snapshot + "'"
}

// testExpiredRows extends a row in time, but commits when it has expired. The stream has only the update, so
// the snapshots of slots from before and after the expiry must have the row. So must an earlier exported one.
func testExpiredRows(_ *testing.T, f fixture) {
	f.run("CREATE TABLE logins (token text PRIMARY KEY, ends timestamptz) WITH (ttl_column = 'ends')")
	exporter, extender := f.another(), f.another()
	var snapshots []string
	for attempt := 1; ; attempt++ { // a slow machine needs a longer life
		f.run(fmt.Sprintf("UPSERT INTO logins VALUES ('kept', now() + %d * interval '1 s')", attempt))
		snapshots = []string{importing(exporter.run("BEGIN", "SELECT pg_export_snapshot()")), f.exportingSlot(fmt.Sprint("alive_", attempt))}
		if extender.run("BEGIN", "UPDATE logins SET ends = 'infinity' RETURNING token") != "" {
			break
		}
		exporter.run("ROLLBACK")
		extender.run("ROLLBACK")
	}
	f.await("0", "SELECT count(*) FROM logins")
	snapshots = append(snapshots, f.exportingSlot("expired"))
	extender.run("COMMIT")
	for _, begin := range snapshots {
		copier := f.another()
		copier.run(begin)
		copier.expect("kept", "SELECT token FROM logins")
		second := f.another() // as a parallel copy does
		second.run(importing(copier.run("SELECT pg_export_snapshot()")))
		second.expect("kept", "SELECT token FROM logins")
	}
	f.follow("expired").expectChanges(f.client, "[[U logins kept|infinity]]")
}

// testFilledTable takes snapshots while the rows of CREATE TABLE AS are stored but not committed.
func testFilledTable(_ *testing.T, f fixture) {
	creator, reader, serializable := f.another(), f.another(), f.another()
	creator.run("BEGIN; CREATE TABLE report AS SELECT generate_series(1, 2) AS n")
	begin := f.exportingSlot("during")
	reader.run("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE t")
	serializable.run("BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE t")
	creator.run("COMMIT")
	copier := f.another()
	copier.run(begin)
	for _, older := range []client{copier, reader} {
		older.expect("", "TABLE report")
		older.expect("0|NULL", "SELECT count(*), max(n) FROM report")
	}
	serializable.fails("40001", "TABLE report")
	f.expect("2", "SELECT count(*) FROM report")
	f.follow("during").expectChanges(f.client, "[[I report 1 I report 2]]")
}

// testRangesOfBlocks copies tables in ranges of ctid up to their size, in the ways in which consumers write them.
func testRangesOfBlocks(t *testing.T, f fixture) {
	f.run(`INSERT INTO t VALUES (1); CREATE TABLE cpu (ts timestamptz NOT NULL, note text);
		INSERT INTO cpu SELECT now() - i * interval '1 min', md5(i::text) FROM generate_series(1, 2000) i; ANALYZE t, cpu`)
	for table, want := range map[string]int{"t": 1, "cpu": 2000} {
		for _, size := range []string{"pg_relation_size(oid) / current_setting('block_size')::int", "relpages"} {
			blocks := f.number("SELECT " + size + " FROM pg_class WHERE relname = '" + table + "'")
			for _, bounds := range []string{
				"ctid >= '(%[1]d,0)' AND ctid < '(%[2]d,0)'", "ctid >= '(%[1]d,1)' AND ctid < '(%[2]d,1)'",
				"ctid > '(%[1]d,0)' AND ctid <= '(%[2]d,0)'", "ctid BETWEEN '(%[1]d,1)' AND '(%[1]d,291)'",
			} {
				rows := 0
				for block := range blocks {
					rows += f.number("SELECT count(*) FROM " + table + " WHERE " + fmt.Sprintf(bounds, block, block+1))
				}
				require.Equal(t, want, rows, "%s of %s by %s", bounds, table, size)
			}
		}
	}
	pair := func(item byte) []byte { return []byte{0, 0, 0, 0, item, item} }
	result := f.ExecParams(t.Context(), "SELECT $2 FROM t WHERE ctid BETWEEN $1 AND $2", [][]byte{pair(0), pair(1)},
		[]uint32{pgtype.TIDOID, pgtype.TIDOID}, []int16{pgtype.BinaryFormatCode}, []int16{pgtype.BinaryFormatCode}).Read()
	require.NoError(t, result.Err)
	require.Equal(t, [][][]byte{{pair(1)}}, result.Rows)
	// The ranges without rows must not each scan the table.
	require.Contains(t, f.run("EXPLAIN ANALYZE SELECT * FROM cpu WHERE ctid BETWEEN '(1,0)' AND '(2,0)'"), "Rows Examined: 0")
}

// testStyles checks that a consumer gets its changes as it gets its copy, whatever its settings.
func testStyles(t *testing.T, f fixture) {
	f.run(`CREATE DOMAIN pause AS interval; CREATE TYPE visit AS (day date, stay pause, note text);
		CREATE TABLE styled (n int, i interval, p pause, many interval[], v visit, ts timestamp, tz timestamptz, r tstzrange, x float8, b bytea, none date);
		INSERT INTO styled VALUES (1, '-1 day 2 hours', '1 year 3 s', '{1 min,NULL}', '(2024-03-04,5 days,"1 day")', '0044-03-15 12:00 BC',
			'2024-07-01 12:00:00.5Z', '[2024-01-01Z,infinity)', 0.1 + 0.2::float8, '\x5c00ff41', NULL);
		UPDATE styled SET n = n`)
	f.mark()
	for _, settings := range [][]string{
		{"IntervalStyle", "iso_8601"},
		{"IntervalStyle", "sql_standard", "timezone", "Asia/Kolkata"},
		{"IntervalStyle", "postgres_verbose", "DateStyle", "German", "extra_float_digits", "0", "bytea_output", "escape"},
	} {
		conn := f.replication(settings...)
		row := conn.run("TABLE styled")
		feed := conn.stream(f.slot, 0)
		require.Equal(t, strings.ReplaceAll("[[I styled @ U styled O:@ @]]", "@", row), fmt.Sprint(feed.untilMark()))
		feed.stop()
	}
}

// A stream is no transaction, so it outlasts the transaction_timeout of its role or database.
func testTransactionTimeout(_ *testing.T, f fixture) {
	f.run("CREATE TABLE late (n int)")
	feed := f.replication("transaction_timeout", "500ms").stream(f.slot, 0)
	f.run("SELECT pg_sleep(0.7)", "INSERT INTO late VALUES (1)")
	feed.expectChanges(f.client, "[[I late 1]]")
}

func testUnlogged(_ *testing.T, f fixture) {
	f.run("CREATE UNLOGGED TABLE leader AS SELECT 1 AS n", "INSERT INTO leader VALUES (2)", "ALTER TABLE leader SET LOGGED",
		"INSERT INTO leader VALUES (3)", "ALTER TABLE leader SET UNLOGGED", "INSERT INTO leader VALUES (4)")
	f.follow(f.slot).expectChanges(f.client, "[[I leader 3]]")
}

func testSlotLimit(_ *testing.T, f fixture) {
	f.expect("t", "SELECT pg_size_bytes(setting || unit) = pg_size_bytes(current_setting(name)) FROM pg_settings WHERE name = 'max_slot_wal_keep_size'")
}
