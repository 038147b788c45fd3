package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// damagedRows starts nodes 1 and 2, commits rows, and has a block of them damaged on node 1, which leads then.
func damagedRows(t *testing.T) (n *network, oracle *testOracle, last schema.Timestamp) {
	n, oracle = &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	n.tick = 50 * time.Millisecond // nobody else leads when this process has to wait for its turn
	disk := store.MemFS()
	n.start(t, disk, oracle, 1, 1, 2)
	n.start(t, store.MemFS(), oracle, 2, 1, 2)
	t.Cleanup(func() {
		for id := range n.nodes {
			n.stop(id)
		}
	})
	_, l := n.leader(t)
	l.openShards(0, 1)
	var values [3][]byte // the one in the middle has a block that nothing else is in
	var writes []write
	for i := range values {
		values[i] = make([]byte, 100<<10)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(values[i])
		writes = append(writes, insert(fmt.Sprint(i), string(values[i])))
	}
	// One commit keeps the values in one file. The first block of a file may be read when the node starts.
	last = l.mustCommit(1, writes...)
	n.equal(t)
	n.stop(1)
	names, err := disk.List("data")
	require.NoError(t, err)
	found := false
	for _, name := range names {
		f, err := disk.OpenReadWrite("data/"+name, "")
		if err != nil { // a directory
			continue
		}
		b, _ := io.ReadAll(f)
		if at := bytes.Index(b, values[1][1000:1100]); at >= 0 {
			// Only one bit changes. Pebble searches a corrupt block for a flipped bit, and takes a second to find none.
			_, err := f.WriteAt([]byte{b[at] ^ 1}, int64(at))
			found = err == nil
		}
		require.NoError(t, f.Close())
	}
	require.True(t, found)
	n.start(t, disk, oracle, 1, 1, 2)
	return n, oracle, last
}

// lead has a node lead both groups.
func (n *network) lead(t *testing.T, id uint64) *node {
	for g := range 2 {
		eventually(t, "another leader", func() bool {
			_ = n.nodes[3-id].g(g).Transfer(ctx, id)
			return n.nodes[id].g(g).Serving() != 0
		})
	}
	return n.nodes[id]
}

// Rows that are damaged on a follower go when the leader gives them another form.
func TestRewriteOfDamagedRows(t *testing.T) {
	n, _, last := damagedRows(t)
	x := []Exchange{{ID: sh(1, 0), Last: last, In: []Repacked{part(5)}}}
	require.NoError(t, n.lead(t, 2).g(1).Local().Exchange(ctx, x))
	require.True(t, x[0].Done)
	eventually(t, "the follower", func() bool { return n.nodes[1].g(1).Info().Applied >= n.nodes[2].g(1).Info().Applied })
	require.Empty(t, n.nodes[1].versions(1))
}

// A leader that cannot read what a new replica needs leaves that to another.
func TestSnapshotOfDamagedRows(t *testing.T) {
	n, oracle, _ := damagedRows(t)
	l := n.lead(t, 1)
	x := n.start(t, store.MemFS(), oracle, 3)
	require.NoError(t, l.g(1).Change(ctx, Members{Voters: []uint64{1, 2}, Learners: []uint64{3}}))
	eventually(t, "a snapshot", func() bool { return x.peek(1, oracle.now(), "1") != "" })
}

// A snapshot ends where the disk would, unless it is small.
func TestSnapshotWithoutRoom(t *testing.T) {
	full := errors.New("full")
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1, edit: func(o *Options) { o.Room = func() error { return full } }})
	defer n.close()
	n.openShards(0, 1)
	pass := func() error {
		var b bytes.Buffer
		require.NoError(t, n.g(1).driver.writeState(&b, n.data.Reader()))
		files := n.data.NewImport()
		return errors.Join(n.g(1).driver.readState(&b, files), files.Drop())
	}
	require.NoError(t, pass())
	b := segmentBatch(t, n, 1, smallSnapshot)
	require.NoError(t, errors.Join(n.g(1).Local().Apply(b), b.Close()))
	require.ErrorIs(t, pass(), full)
}

// A verification finds a corrupt block that nobody has read. The file and its replicas stay until their
// groups have dropped them, and the same holds for a replica that has failed to apply an entry.
func TestDiscardDamaged(t *testing.T) {
	n, _, _ := damagedRows(t)
	x := n.nodes[1]
	require.NoError(t, x.data.Verify(t.Context(), store.GroupRange{First: 1, Last: 1}))
	require.Contains(t, x.Damaged(), schema.GroupID(1))
	g := x.g(1)
	g.stopDamaged(g.driver.writeState(io.Discard, x.data.Reader()))
	eventually(t, "the quarantine", func() bool { return x.Group(1) == nil })

	require.NoError(t, x.DiscardDamaged(func(id schema.GroupID, _ uint64) bool { return id != 1 }))
	require.Contains(t, x.Damaged(), schema.GroupID(1))
	require.NoError(t, x.DiscardDamaged(func(schema.GroupID, uint64) bool { return true }))
	require.Empty(t, x.Damaged())
	require.NoError(t, x.data.Check(t.Context(), func(_, _ uint64) {}, func(err error) { t.Error(err) }))
	_, err := x.Add(1, 1, nil)
	require.ErrorIs(t, err, ErrReplicaRemoved)
}

// A node starts although a corrupt file spans a group that no longer exists.
func TestOpenWithDamageInRemovedGroup(t *testing.T) {
	fs := store.MemFS()
	log, err := raftlog.OpenStore(raftlog.Options{Dir: "raft", FS: fs})
	require.NoError(t, err)
	require.NoError(t, errors.Join(raftlog.Erase(log, 5, 7), log.Close()))
	data, err := store.Open(store.Options{Dir: "data", FS: fs})
	require.NoError(t, err)
	from, to := keys.GroupBounds(5)
	b := data.NewBatch()
	require.NoError(t, errors.Join(b.Set(from, nil, nil), b.Set(to, nil, nil), data.Apply(b), b.Close(), data.Close()))
	names, err := fs.List("data")
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, ".sst") {
			f, err := fs.OpenReadWrite("data/"+name, "")
			require.NoError(t, err)
			_, err = f.WriteAt([]byte("corrupt"), 0)
			require.NoError(t, errors.Join(err, f.Close()))
		}
	}
	n := openNode(t, fs, nodeOptions{edit: func(o *Options) { o.HasOtherVoters = func(schema.GroupID) bool { return false } }})
	defer n.close()
	require.Equal(t, map[schema.GroupID]uint64{5: 7}, n.Damaged())
	require.NoError(t, n.DiscardDamaged(func(id schema.GroupID, _ uint64) bool { return id == 5 }))
	require.Empty(t, n.Damaged())
}
