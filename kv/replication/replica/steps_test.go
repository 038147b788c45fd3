package replica

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const stepTestChunks = 2 * LargeChunks

// decideLarge commits, but does not resolve, a transaction. Each chunk inserts a row, and writes the key "all".
func (n *node) decideLarge() (TxnID, Outcome) {
	n.openShards(0, 1)
	txn, ts := n.ids.Next(), n.mustCommit(1, insert("all", "old"))
	for chunk := range uint32(stepTestChunks) {
		name := fmt.Sprint(chunk)
		require.NoError(n.t, n.g(1).Stage(ctx, txn, chunk, set(sh(1, 0), ts, insert(name, "v"), update("all", name))))
	}
	request := PrepareRequest{Write: Write{Txn: txn, Staged: stepTestChunks}, Anchor: 1, Participants: []schema.GroupID{1}}
	require.NoError(n.t, n.g(1).Committer().Prepare(ctx, request))
	o, err := n.g(1).Committer().Decide(ctx, txn, 0, true)
	require.NoError(n.t, err)
	return txn, o
}

func (n *node) requireLargeIsWhole(o Outcome, otherRows int) {
	require.Equal(n.t, fmt.Sprint(stepTestChunks-1), n.get(1, o.TS, "all"))
	require.Equal(n.t, "old", n.get(1, o.TS-1, "all"))
	stat, _ := n.g(1).Shard(sh(1, 0))
	require.EqualValues(n.t, 1+stepTestChunks+otherRows, stat.Rows)
	require.Empty(n.t, n.g(1).m.progress)
}

func withoutSweeps(o *Options) { o.SweepInterval = 1 << 50 }

func TestLargeCommitTakesAnEntryForEachChunk(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1, edit: withoutSweeps})
	defer n.close()
	txn, o := n.decideLarge()
	before := n.g(1).Info().Applied
	require.NoError(t, n.g(1).Committer().Resolve(ctx, txn, o))
	require.EqualValues(t, stepTestChunks+1, n.g(1).Info().Applied-before)
	n.requireLargeIsWhole(o, 0)
}

// A reader finishes a half-resolved transaction after a restart, and no chunk counts twice.
func TestLargeCommitContinuesAfterRestart(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1, edit: withoutSweeps})
	txn, o := n.decideLarge()
	for _, next := range []uint32{3, 3, 2} { // a step may be repeated, or come late
		_, err := n.g(1).Local().submit(ctx, cmdResolveStep, 32, func(b []byte) []byte {
			return appendProgress(append(b, txn[:]...), progress{o.TS, next})
		})
		require.NoError(t, err)
	}
	n.mustCommit(1, insert("small", "v"))
	require.Equal(t, "2", n.peek(1, o.TS, "all"))
	n.close()

	n = openNode(t, n.fs, nodeOptions{groups: 1, epoch: 2, oracle: n.oracle})
	defer n.close()
	n.requireLargeIsWhole(o, 1)
}
