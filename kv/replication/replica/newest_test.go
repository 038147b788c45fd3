package replica

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// What is in memory of a row is what the store has, whatever changed it: small and large
// commits, those in pieces and of two phases, the end of its shard.
func TestNewest(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 2})
	defer n.close()
	n.openShards(0, 1, 2)
	g, shard := n.g(1), sh(1, 0)
	rows := strings.Split("abcdefgh", "")
	random := rand.New(rand.NewPCG(1, 2))
	late := func() {} // what is left of a commit of two phases, when others have committed and read
	for i := range 2000 {
		if random.IntN(2) == 0 {
			late()
			late = func() {}
		}
		k := rows[random.IntN(len(rows))]
		w := update(k, string(rune('a'+i%26)))
		at := n.oracle.now()
		require.NoError(t, g.KeyBarrier(ctx, at, &mvcc.Write{Shard: shard, Key: []byte(k + "\x00")}))
		switch old := n.peek(1, at, k); {
		case old == "":
			w = insert(k, w.value)
		case random.IntN(4) == 0:
			w = remove(k)
		}
		load := blind("load", strings.Repeat("x", 4<<10))
		switch random.IntN(10) {
		case 0:
			n.mustCommit(1, w, load)
		case 3: // in pieces, one of them large
			pieces := [][]write{{w}, {update(k, "last")}}
			if random.IntN(2) == 0 {
				pieces[1][0] = remove(k)
			}
			pieces[i%2] = append(pieces[i%2], load)
			txn := n.ids.Next()
			for c, ws := range pieces {
				require.NoError(t, g.Stage(ctx, txn, uint32(c), set(shard, at, ws...)))
			}
			_, err := g.Committer().Commit(ctx, CommitRequest{Write: Write{Txn: txn, ReadTS: at, Staged: 2}})
			require.NoError(t, err)
		case 4: // a new row, if there is none
			_, err := n.commit(1, 0, insert(k, "new"))
			if w.kind == mvcc.Insert {
				require.NoError(t, err)
			} else {
				require.ErrorIs(t, err, ErrDuplicateKey)
			}
		case 1:
			txn := n.ids.Next()
			require.NoError(t, n.prepare(txn, 2, []int{1, 2}, 2, update("other", "1")))
			require.NoError(t, n.prepare(txn, 2, []int{1, 2}, 1, w))
			o, err := n.g(2).Committer().Decide(ctx, txn, 0, true)
			require.NoError(t, err)
			late()
			late = func() {
				require.NoError(t, g.Committer().Resolve(ctx, txn, o))
				require.NoError(t, n.g(2).Committer().Resolve(ctx, txn, o))
			}
		case 2:
			if i%10 == 0 {
				require.NoError(t, g.DropShards(ctx, []schema.ShardID{shard}))
				n.openShards(0, 1)
			}
		default:
			n.mustCommit(1, w)
		}
		at = n.oracle.now()
		for _, k := range rows {
			require.NoError(t, g.KeyBarrier(ctx, at, &mvcc.Write{Shard: shard, Key: []byte(k + "\x00")}))
			require.Equal(t, n.peek(1, at, k), n.lookUp(at, k, rowstore.Access(random.IntN(2))), "step %d, row %s", i, k)
		}
	}
}

// lookUp is peek through the caches.
func (n *node) lookUp(at schema.Timestamp, key string, access rowstore.Access) string {
	l := n.Rows().NewLookup(access)
	defer l.Close()
	v, err := l.Get(append(keys.AppendRowPrefix(nil, 1, sh(1, 0)), key+"\x00"...), mvcc.Query{At: at})
	require.NoError(n.t, err)
	return string(v.Value)
}

// A transaction may change a row more than once, in small pieces and in large ones: the last change counts.
func TestNewestOfPieces(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	n.openShards(0, 1)
	n.mustCommit(1, insert("a", "0"), insert("b", "0"))
	txn, at := n.ids.Next(), n.oracle.now()
	load := blind("load", strings.Repeat("x", 4<<10))
	for i, ws := range [][]write{{update("a", "1"), remove("b")}, {update("a", "2"), update("b", "2"), load}} {
		require.NoError(t, n.g(1).Stage(ctx, txn, uint32(i), set(sh(1, 0), at, ws...)))
	}
	_, err := n.g(1).Committer().Commit(ctx, CommitRequest{Write: Write{Txn: txn, ReadTS: at, Staged: 2}})
	require.NoError(t, err)
	require.Equal(t, "2", n.lookUp(n.oracle.now(), "a", rowstore.One))
	_, err = n.commit(1, 0, insert("b", "3"))
	require.ErrorIs(t, err, ErrDuplicateKey)
}
