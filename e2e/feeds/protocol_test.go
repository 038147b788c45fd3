package feeds

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
)

// TestProtocol checks who may stream, what is refused, and how streams and slots end.
func TestProtocol(t *testing.T) {
	runCases(t, map[string]func(*testing.T, fixture){
		"privileges": testPrivileges, "databases": testDatabases, "refusals": testRefusals, "malformed": testMalformed, "endings": testEndings,
		"timeout": testTimeout, "stalled": testStalledClient, "temporary_slots": testTemporarySlots, "functions": testFunctions,
		"debezium_start": testDebeziumStart, "debezium_restart": testDebeziumRestart,
	})
}

func peek(slot string) string {
	return "pg_logical_slot_peek_binary_changes('" + slot + "', NULL, NULL, 'proto_version', '1', 'publication_names', 'p')"
}

func testPrivileges(t *testing.T, f fixture) {
	f.run("CREATE ROLE feeder LOGIN REPLICATION; CREATE ROLE plain LOGIN CREATEROLE IN ROLE feeder")
	plain := f.another("user", "plain")
	for _, call := range []string{
		"pg_create_logical_replication_slot('x', 'pgoutput')", "pg_drop_replication_slot('privileges')",
		"pg_replication_slot_advance('privileges', pg_current_wal_lsn())", peek(f.slot),
	} {
		plain.fails("42501", "SELECT * FROM "+call)
	}
	plain.fails("42501", "ALTER ROLE plain REPLICATION")
	plain.fails("42501", "CREATE ROLE accomplice REPLICATION")
	plain.fails("42501", "ALTER ROLE feeder PASSWORD 'known'")
	plain.fails("42601", startCommand(f.slot))
	plain.config.RuntimeParams["replication"] = "database"
	_, err := pgconn.ConnectConfig(t.Context(), plain.config)
	require.ErrorContains(t, err, "42501")

	idle := f.replication("user", "feeder")
	idle.fails("42501", "TABLE t")
	feed := idle.follow(f.slot)
	f.run("INSERT INTO t VALUES (1)")
	feed.expectChanges(f.client, "[[I t 1]]")
	f.run("ALTER ROLE feeder NOREPLICATION")
	feed.endsWith("42501")
	idle.fails("42501", startCommand(f.slot))
}

func testDatabases(_ *testing.T, f fixture) {
	other := f.newDatabase("other")
	other.publishAll("other")
	other.run("CREATE TABLE t AS SELECT 1; CREATE ROLE stranger LOGIN REPLICATION")
	stranger := f.replication("user", "stranger")
	for _, command := range []string{startCommand("other"), "DROP_REPLICATION_SLOT other", "SELECT * FROM " + peek("other")} {
		stranger.fails("55000", command)
	}
	f.follow(f.slot).expectChanges(f.client, "[]")
	feed := other.follow("other")
	f.run("DROP DATABASE other WITH (FORCE)")
	feed.endsWith("57P01")
	f.expect("", "SELECT 1 FROM pg_replication_slots WHERE slot_name = 'other'")
	f.newDatabase("other").createSlot("other")
}

func testRefusals(t *testing.T, f fixture) {
	conn, start := f.replication(), startCommand(f.slot)
	with := func(option string) string { return strings.Replace(start, "(", "("+option+", ", 1) }
	for code, commands := range map[string][]string{
		"0A000": {
			with("binary 'true'"), with("two_phase"), with("colour 'red'"), strings.Replace(start, "'1'", "'9'", 1),
			"START_REPLICATION 0/0", "BASE_BACKUP", "TIMELINE_HISTORY 1", "CREATE_REPLICATION_SLOT x PHYSICAL",
			"CREATE_REPLICATION_SLOT x LOGICAL test_decoding", "CREATE_REPLICATION_SLOT x LOGICAL pgoutput (TWO_PHASE)",
			"SELECT pg_create_physical_replication_slot('x')", "SELECT pg_create_logical_replication_slot('x', 'pgoutput', false, true)",
			"CREATE PUBLICATION x FOR TABLE t WHERE (id > 0)", "CREATE PUBLICATION x FOR TABLE t (id)",
		},
		"42601": {"START_REPLICATION SLOT", start + " more", with("proto_version '1'")},
		"42602": {`CREATE_REPLICATION_SLOT "a/b" LOGICAL pgoutput`},
		"42704": {startCommand("missing"), "DROP_REPLICATION_SLOT missing", strings.Replace(start, "'p'", "'missing'", 1)},
		"42710": {"CREATE_REPLICATION_SLOT refusals LOGICAL pgoutput"},
		"22023": {strings.Replace(start, "0/0", "FFFFFFFF/0", 1)},
	} {
		for _, command := range commands {
			conn.fails(code, command)
		}
	}
	f.expect(f.slot, "SELECT slot_name FROM pg_replication_slots WHERE database = current_database()")
	conn.stream(f.slot, 0).expectChanges(f.client, "[]")
	f.replication().fails("55006", start)
	conn.config.RuntimeParams["replication"] = "true"
	_, err := pgconn.ConnectConfig(t.Context(), conn.config)
	require.ErrorContains(t, err, "0A000")
}

func testMalformed(t *testing.T, f fixture) {
	f.createSlot("bystander")
	bystander := f.follow("bystander")
	f.run("INSERT INTO t VALUES (1)")
	for _, message := range []string{
		"d\x00\x00\x00\x04", "d\x00\x00\x00\x06r1", "d\x00\x00\x00\x05?", "d\x00\x00\x00\x01", "d\x7f\xff\xff\xff", "d\x01\x00\x00\x00",
		"Q\x00\x00\x00\x05\x00", "\x00\x00\x00\x00\x04",
	} {
		feed := f.follow(f.slot)
		_, err := feed.Conn().Write([]byte(message))
		require.NoError(t, err)
		feed.endsWith("08P01")
		require.True(t, feed.IsClosed(), "%q", message)
	}
	bystander.expectChanges(f.client, "[[I t 1]]")
	require.Equal(t, "[[I t 1]]", fmt.Sprint(f.follow(f.slot).untilMark()))
}

func testEndings(t *testing.T, f fixture) {
	// After CopyDone the connection goes on. A position in the future must not make the slot skip later commits.
	feed := f.follow(f.slot)
	feed.expectChanges(f.client, "[]")
	f.expect("streaming", fmt.Sprint("SELECT state FROM pg_stat_replication WHERE pid = ", feed.PID()))
	feed.confirm(1 << 62)
	feed.stop()
	feed.run("INSERT INTO t VALUES (1)")
	feed.stream(f.slot, 0).expectChanges(f.client, "[[I t 1]]")

	require.NoError(t, feed.CancelRequest(t.Context()))
	feed.endsWith("57014")
	feed = f.follow(f.slot)
	f.expect("t", f.ofSlot("pg_terminate_backend(active_pid)"))
	feed.endsWith("57P01")
	feed = f.follow(f.slot)
	dropping := f.replication().Exec(t.Context(), "DROP_REPLICATION_SLOT endings WAIT")
	f.run("DROP PUBLICATION p")
	feed.endsWith("42704")
	require.NoError(t, dropping.Close())
	f.expect("", f.ofSlot("1"))
}

func testTimeout(_ *testing.T, f fixture) {
	f.replication("wal_sender_timeout", "200ms").stream(f.slot, 0).endsWith("08006")
	f.await("f", f.ofSlot("active"))
}

// testStalledClient fills the socket of a client that does not read. Writers must go on, and the blocked stream
// must still end by its timeout.
func testStalledClient(t *testing.T, f fixture) {
	f.run("CREATE TABLE large AS SELECT repeat('x', 100000) FROM generate_series(1, 200)")
	f.replication("wal_sender_timeout", "500ms").stream(f.slot, 0)
	f.run("INSERT INTO t VALUES (1)", "DROP TABLE large")
	f.await("f", f.ofSlot("active"))
	f.mark()
	transactions := f.follow(f.slot).untilMark()
	require.Len(t, transactions, 2)
	require.Len(t, transactions[0], 200)
}

func testTemporarySlots(t *testing.T, f fixture) {
	conn := f.replication()
	_, err := pglogrepl.CreateReplicationSlot(t.Context(), conn.PgConn, "brief", "pgoutput", pglogrepl.CreateReplicationSlotOptions{Temporary: true})
	require.NoError(t, err)
	conn.run("SELECT pg_create_logical_replication_slot('brief2', 'pgoutput', true)", "INSERT INTO t VALUES (1)")
	feed := conn.stream("brief", 0)
	feed.expectChanges(f.client, "[[I t 1]]")
	feed.stop()
	const list = "SELECT temporary, active FROM pg_replication_slots WHERE slot_name LIKE 'brief%'"
	f.expect("t|t\nt|t", list)
	require.NoError(t, conn.Conn().Close())
	f.await("", list)
}

func testFunctions(_ *testing.T, f fixture) {
	kinds := func(verb, limits string) string {
		return "SELECT string_agg(chr(get_byte(data, 0)), '') FROM " + strings.NewReplacer("peek", verb, "NULL, NULL", limits).Replace(peek(f.slot))
	}
	middle := f.run("INSERT INTO t VALUES (1), (2)", "UPDATE t SET id = 3 WHERE id = 1", "SELECT pg_current_wal_lsn()")
	f.run("DELETE FROM t", "TRUNCATE t")
	f.expect("BRIICBUCBDDCBTC", kinds("peek", "NULL, NULL"))
	f.expect("BRIICBUC", kinds("peek", "'"+middle+"', NULL"))
	f.expect("BRIIC", kinds("get", "NULL, 1"))
	f.expect("functions|"+middle, "SELECT * FROM pg_replication_slot_advance('functions', '"+middle+"')")
	f.expect(middle+"|t", f.ofSlot("confirmed_flush_lsn, pg_wal_lsn_diff(pg_current_wal_lsn(), restart_lsn) > 0"))
	f.fails("55000", "SELECT pg_replication_slot_advance('functions', '0/1')")
	f.run("SELECT pg_replication_slot_advance('functions', NULL)", "SELECT pg_drop_replication_slot(NULL)")
	f.expect("BRDDC\nBRTC", kinds("get", "NULL, 1")+" UNION ALL "+kinds("get", "NULL, 2")+" ORDER BY 1")
	f.expect("f", f.ofSlot("active"))
	f.expect("NULL", kinds("get", "NULL, NULL"))

	// A statement that restarts after a write conflict must not lose the changes that its first attempt has taken.
	f.run("CREATE TABLE inbox AS SELECT '' AS kinds")
	rival := f.another()
	rival.run("BEGIN; UPDATE inbox SET kinds = 'rival'")
	waiting := f.Exec(f.t.Context(), "UPDATE inbox SET kinds = s.k FROM ("+kinds("get", "NULL, 1")+") s (k)")
	f.another().await("1", fmt.Sprint("SELECT count(*) FROM pg_locks WHERE NOT granted AND pid = ", f.PID()))
	rival.run("COMMIT")
	require.NoError(f.t, waiting.Close())
	f.expect("BRIC", "TABLE inbox")

	f.run(f.ofSlot("pg_drop_replication_slot(slot_name)"))
	f.fails("42704", kinds("peek", "NULL, NULL"))
}
