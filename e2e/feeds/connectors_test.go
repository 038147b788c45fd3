package feeds

import (
	"fmt"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/stretchr/testify/require"
)

// testMessages emits logical messages among writes, savepoints and rollbacks, and decodes them with pglogrepl.
func testMessages(t *testing.T, f fixture) {
	first, err := pglogrepl.ParseLSN(f.run("SELECT pg_logical_emit_message(true, 'alone', 'a')"))
	require.NoError(t, err)
	f.run(`BEGIN; INSERT INTO t VALUES (1); SELECT pg_logical_emit_message(true, 'kept', '\x00ff'::bytea);
		SAVEPOINT s; SELECT pg_logical_emit_message(true, 'undone', ''); ROLLBACK TO s; INSERT INTO t VALUES (2); COMMIT`,
		"BEGIN; SELECT pg_logical_emit_message(true, 'undone', ''), pg_logical_emit_message(false, 'now', 'b'); ROLLBACK",
		`DO $$ DECLARE at pg_lsn; BEGIN
			at := pg_logical_emit_message(true, 'called', 'c');
			BEGIN at := pg_logical_emit_message(true, 'undone', ''); RAISE 'no'; EXCEPTION WHEN OTHERS THEN END;
		END $$`,
		"SELECT pg_logical_emit_message(true, 'row', id::text) FROM (SELECT id FROM t ORDER BY id) s")
	f.newDatabase("other_messages").run("SELECT pg_logical_emit_message(true, 'foreign', '')")

	read := func(wanted string) (all []string) {
		rows, err := f.Exec(t.Context(), "SELECT encode(data, 'hex') FROM pg_logical_slot_peek_binary_changes('"+f.slot+
			"', NULL, NULL, 'proto_version', '1', 'publication_names', 'p', 'messages', '"+wanted+"')").ReadAll()
		require.NoError(t, err)
		for _, row := range rows[0].Rows {
			var data []byte
			_, err := fmt.Sscanf(string(row[0]), "%x", &data)
			require.NoError(t, err)
			message, err := pglogrepl.Parse(data)
			require.NoError(t, err)
			if m, ok := message.(*pglogrepl.LogicalDecodingMessage); ok {
				require.Greater(t, m.LSN, first)
				all = append(all, fmt.Sprintf("%t:%s:%x", m.Transactional, m.Prefix, m.Content))
			} else {
				all = append(all, string(data[:1]))
			}
		}
		return all
	}
	require.Equal(t, "[B true:alone:61 C B R I true:kept:00ff I C false:now:62 B true:called:63 C B true:row:31 true:row:32 C]", fmt.Sprint(read("on")))
	require.Equal(t, "[B R I I C]", fmt.Sprint(read("off")))
}

// testCopiedSlot copies a slot that a consumer is using. The copy delivers the same changes after its source is gone.
func testCopiedSlot(_ *testing.T, f fixture) {
	f.run("INSERT INTO t VALUES (1)")
	source := f.follow(f.slot)
	f.expect("the_copy", "SELECT slot_name FROM pg_copy_logical_replication_slot('"+f.slot+"', 'the_copy')")
	f.fails("42710", "SELECT pg_copy_logical_replication_slot('"+f.slot+"', 'the_copy', false)")
	f.fails("42704", "SELECT pg_copy_logical_replication_slot('missing', 'another_copy', false, 'pgoutput')")
	source.stop()
	f.run("SELECT pg_drop_replication_slot('"+f.slot+"')", "INSERT INTO t VALUES (2)")
	f.follow("the_copy").expectChanges(f.client, "[[I t 1] [I t 2]]")
	f.expect("1|t", "SELECT timeline_id, checkpoint_lsn <= pg_current_wal_lsn() FROM (SELECT * FROM pg_control_checkpoint() OFFSET 0) c")
}

// testPartitionRoots writes to partitions that are gone when the consumer reads. As in PostgreSQL, the changes have
// the name of the root, and only a truncation of the root is sent.
func testPartitionRoots(_ *testing.T, f fixture) {
	f.run(`CREATE TABLE root (id int PRIMARY KEY, note text) PARTITION BY RANGE (id);
		CREATE TABLE middle PARTITION OF root FOR VALUES FROM (0) TO (10) PARTITION BY RANGE (id);
		CREATE TABLE leaf PARTITION OF middle FOR VALUES FROM (0) TO (10);
		CREATE TABLE other PARTITION OF root FOR VALUES FROM (10) TO (20)`,
		"ALTER PUBLICATION p SET (publish_via_partition_root)",
		"CREATE PUBLICATION lower FOR TABLE middle WITH (publish_via_partition_root = true)")
	f.expect("lower|middle\np|marks\np|root\np|t", "SELECT pubname, tablename FROM pg_publication_tables ORDER BY 1, 2")
	f.run("INSERT INTO leaf VALUES (1, 'a')", "INSERT INTO root VALUES (11, 'b')", "TRUNCATE other", "ALTER TABLE root RENAME TO top",
		"UPDATE top SET note = 'c'", "TRUNCATE top", "DROP TABLE middle, other")
	f.follow(f.slot).expectChanges(f.client, "[[I root 1|a] [I root 11|b] [U top 1|c] [T top 0]]")
}
