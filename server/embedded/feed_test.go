package embedded_test

import (
	"context"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/embedded"
)

// TestChangeFeed streams a transaction over a connection within the process, ends the stream and starts it
// again. It then closes the database while the consumer is not reading.
func TestChangeFeed(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	db := open(t, t.TempDir(), embedded.Options{})
	conn, config := connect(t, db), db.ConnConfig()
	run(t, conn, "CREATE TABLE t (n int); CREATE PUBLICATION p FOR TABLE t")
	run(t, conn, "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
	run(t, conn, "INSERT INTO t VALUES (1), (2)")

	config.RuntimeParams["replication"] = "database"
	consumer, err := pgconn.ConnectConfig(ctx, &config.Config)
	require.NoError(t, err)
	defer func() { _ = consumer.Close(ctx) }()
	options := pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names 'p'"}}
	require.NoError(t, pglogrepl.StartReplication(ctx, consumer, "s", 0, options))
	var kinds []byte
	for len(kinds) < 5 {
		message, err := consumer.ReceiveMessage(ctx)
		require.NoError(t, err)
		if data, ok := message.(*pgproto3.CopyData); ok && data.Data[0] == pglogrepl.XLogDataByteID {
			frame, err := pglogrepl.ParseXLogData(data.Data[1:])
			require.NoError(t, err)
			kinds = append(kinds, frame.WALData[0])
		}
	}
	require.Equal(t, "BRIIC", string(kinds))
	_, err = pglogrepl.SendStandbyCopyDone(ctx, consumer)
	require.NoError(t, err)
	require.NoError(t, pglogrepl.StartReplication(ctx, consumer, "s", 0, options))
	require.NoError(t, db.Close())
}
