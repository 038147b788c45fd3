package replica

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// stagedLog returns entries that twice drop a table, open its two shards and commit a staged
// transaction. The transaction writes each key several times, in different chunks.
func stagedLog() (entries [][]byte) {
	head := func(c command) []byte { return appendHeader(nil, c, 2, 1) }
	for round := range 2 {
		txn := TxnID{byte(round + 1)}
		entries = append(entries, binary.AppendUvarint(head(cmdDropTable), 1),
			appendOpenShards(head(cmdOpenShards), []ShardOpen{{ID: sh(1, 1)}, {ID: sh(1, 2)}}, 1))
		const chunks = 12
		for chunk := range chunks {
			var writes []write
			for i := range 1000 {
				key := fmt.Sprintf("%05d", (chunk*1000+i)*7919%2500)
				if writes = append(writes, blind(key, fmt.Sprint(round, chunk))); i%9 == 0 {
					writes = append(writes, remove(key))
				}
			}
			entry := binary.LittleEndian.AppendUint32(append(head(cmdStage), txn[:]...), uint32(chunk))
			entries = append(entries, append(entry, set(sh(1, 1+chunk%2), 1, writes...)...))
		}
		commit := commitItem{txn, schema.Timestamp(5 + round), chunks, set(sh(1, 1), 1, blind("00000", "last"))}
		entries = append(entries, appendCommitItem(binary.AppendUvarint(head(cmdCommit), 1), &commit))
	}
	return entries
}

// A replica that ingests a staged transaction stores the same as one that writes it in batches: also
// after a crash that keeps the files but loses the entry, and if it cannot create the files.
func TestIngestedCommit(t *testing.T) {
	const smallMemTable = 256 << 10
	entries := stagedLog()
	replay := func(r *replicaState) []string {
		for _, entry := range entries[r.m.applied-raftlog.BootIndex:] {
			require.NoError(t, r.m.apply(r.m.applied+1, 2, entry, func(r *result) { require.NoError(t, r.err) }))
		}
		return dump(t, r.s, 7)
	}
	batched := openReplica(t, store.MemFS(), 0)
	defer batched.close()
	want := replay(batched)
	require.Zero(t, batched.s.Metrics().Ingest.Count)

	fs := store.NewCrashableMem()
	ingested := openReplica(t, fs, smallMemTable)
	defer ingested.close()
	require.Equal(t, want, replay(ingested))
	require.Positive(t, ingested.s.Metrics().Ingest.Count)

	crashed := openReplica(t, fs.CrashClone(store.CrashCloneCfg{}), smallMemTable)
	defer crashed.close()
	require.Equal(t, want, replay(crashed))

	failing := openReplica(t, store.MemFS(), smallMemTable)
	defer failing.close()
	file, err := failing.fs.Create("d/import", "test") // in the place of the files' directory
	require.NoError(t, err)
	require.NoError(t, file.Close())
	require.Equal(t, want, replay(failing))
	require.Zero(t, failing.s.Metrics().Ingest.Count)
}

// The garbage of a transaction is collected although it has too many keys for the collector's list.
func TestCollectAfterBulkDelete(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	const chunks, keysPerChunk, keyBytes = 8, 100, 5000
	txn := n.ids.Next()
	for chunk := range chunks {
		var inserts, deletes []write
		for i := range keysPerChunk {
			key := fmt.Sprintf("%03d%*s", chunk*keysPerChunk+i, keyBytes, "")
			inserts, deletes = append(inserts, insert(key, "v")), append(deletes, remove(key))
		}
		ts := n.mustCommit(1, inserts...)
		require.NoError(t, n.g(1).Stage(t.Context(), txn, uint32(chunk), set(sh(1, 0), ts, deletes...)))
	}
	_, err := n.g(1).Committer().Commit(t.Context(), CommitRequest{Write: Write{Txn: txn, Staged: chunks}})
	require.NoError(t, err)
	_, err = n.g(1).Collect(t.Context(), Horizons{All: n.oracle.now()})
	require.NoError(t, err)
	require.Empty(t, n.versions(1))
}
