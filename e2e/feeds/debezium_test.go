package feeds

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/stretchr/testify/require"
)

// These tests take the steps of Debezium's connector for PostgreSQL. They do not run Debezium itself.

// testDebeziumStart inspects the server, creates a slot, reads its snapshot on another connection, and streams.
func testDebeziumStart(t *testing.T, f fixture) {
	f.run(`CREATE ROLE connector LOGIN REPLICATION; CREATE TYPE mood AS ENUM ('sad', 'glad');
		ALTER TABLE t ADD mood mood; GRANT SELECT ON t TO connector; INSERT INTO t VALUES (1, 'sad')`)
	db := f.another("user", "connector")
	for query, want := range map[string]string{
		"SHOW wal_level": "logical",
		"SELECT rolcanlogin, rolreplication FROM pg_roles WHERE pg_has_role('connector', oid, 'member')": "t|t",
		"SELECT puballtables FROM pg_publication WHERE pubname = 'p'":                                    "t",
		"SELECT tablename FROM pg_publication_tables WHERE pubname = 'p' ORDER BY 1":                     "marks\nt",
		"SELECT relreplident FROM pg_class WHERE relname = 't'":                                          "d",
		f.ofSlot("plugin, active, catalog_xmin, restart_lsn <= confirmed_flush_lsn"):                     "pgoutput|f|NULL|t",
	} {
		db.expect(want, query)
	}
	conn := db.replication()
	slot, err := pglogrepl.ParseCreateReplicationSlot(conn.Exec(t.Context(), `CREATE_REPLICATION_SLOT "connector"  LOGICAL pgoutput `))
	require.NoError(t, err)
	f.run("INSERT INTO t VALUES (2, 'glad')")
	db.run("BEGIN", "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET TRANSACTION SNAPSHOT '"+slot.SnapshotName+"'", "LOCK t IN ACCESS SHARE MODE")
	db.expect("1|sad", "TABLE t")

	// Java keeps transaction IDs and positions in signed numbers of 64 bits.
	_, err = strconv.ParseInt(db.run("SELECT CASE pg_is_in_recovery() WHEN 't' THEN '0'::xid8 ELSE pg_current_xact_id() END"), 10, 64)
	require.NoError(t, err)
	start, err := pglogrepl.ParseLSN(slot.ConsistentPoint)
	require.NoError(t, err)
	require.Positive(t, int64(start))
	db.expect("t", "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_lsn() END > '"+slot.ConsistentPoint+"'")
	db.run("COMMIT")
	system, err := pglogrepl.IdentifySystem(t.Context(), conn.PgConn)
	require.NoError(t, err)
	require.Greater(t, system.XLogPos, start)

	conn.run(fmt.Sprintf("SELECT pg_replication_slot_advance('connector', '%s')", start))
	feed := conn.stream("connector", start, `"messages" 'true'`)
	feed.expectChanges(f.client, "[[I t 2|glad]]")
	require.Len(t, feed.types, 1)
	for oid := range feed.types { // the connector finds the labels by this OID
		db.expect("E|{sad,glad}", fmt.Sprint(`SELECT typcategory, array_agg(enumlabel ORDER BY enumsortorder)
			FROM pg_type t JOIN pg_enum ON enumtypid = t.oid WHERE t.oid = `, oid, " GROUP BY 1"))
	}
	require.GreaterOrEqual(t, feed.keepalive().ServerWALEnd, feed.end)
}

// testDebeziumRestart restarts a connector after each message of some transactions, two of which have overlapped.
// The connector has stored the positions of its last message and its last commit. It streams once to search for the
// place after that message, and then again, skipping everything before that place. Nothing may be lost or repeated.
func testDebeziumRestart(t *testing.T, f fixture) {
	f.run("BEGIN; INSERT INTO t VALUES (1), (2), (3)")
	f.another().run("INSERT INTO t VALUES (4)")
	f.run("DELETE FROM t WHERE id = 1; COMMIT", "TRUNCATE t")
	f.mark()
	conn := f.replication()
	read := func(from pglogrepl.LSN) (messages []change) {
		feed := conn.stream(f.slot, from)
		defer feed.stop()
		for len(messages) < 2 || messages[len(messages)-2].table != "marks" {
			messages = append(messages, feed.next())
		}
		return messages
	}
	all := read(0)
	require.Len(t, all, 15)
	lastCommit, err := pglogrepl.ParseLSN(f.run(f.ofSlot("confirmed_flush_lsn")))
	require.NoError(t, err)
	for i, last := range all[:len(all)-1] {
		if last.op == 'C' {
			lastCommit = last.position
		}
		conn.run(fmt.Sprintf("SELECT pg_replication_slot_advance('%s', '%s')", f.slot, lastCommit))
		for _, from := range []pglogrepl.LSN{lastCommit, last.position} {
			place, again := resumePosition(read(from), last.position, lastCommit), read(from)
			first := slices.IndexFunc(again, func(c change) bool { return c.position == place })
			require.GreaterOrEqual(t, first, 0)
			require.Equal(t, all[i+1:], again[first:], "after message %d", i)
		}
	}
}

// resumePosition returns the first other position after the last processed one. If a new commit comes before
// that one has been seen, it returns the beginning of that commit's transaction.
func resumePosition(messages []change, last, lastCommit pglogrepl.LSN) (begin pglogrepl.LSN) {
	for i, m := range messages {
		switch {
		case i > 0 && messages[i-1].position == last && m.position != last:
			return m.position
		case m.op == 'B':
			begin = m.position
		case m.op == 'C' && m.position > lastCommit:
			return begin
		}
	}
	return 0
}
