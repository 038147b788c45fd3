package replica

import (
	"bytes"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// A log that outgrows its bound is flushed away: the data store is flushed, the log
// truncated behind what is durable, and a restart has little to apply. When writes
// end, the rest is flushed too.
func TestTruncation(t *testing.T) { synctest.Test(t, testTruncation) }

func testTruncation(t *testing.T) {
	fs := store.MemFS()
	n := openNode(t, fs, nodeOptions{groups: 2, edit: func(o *Options) {
		o.LogBytesMax, o.FlushIdle = 1<<20, 50*time.Millisecond
	}})
	n.openShards(0, 1, 2)
	value := string(bytes.Repeat([]byte("v"), 32<<10))
	for i := range 100 {
		n.mustCommit(1, insert(fmt.Sprint(i), value))
	}
	for i := range 300 {
		n.mustCommit(2, insert(fmt.Sprint(i), "v"))
	}
	eventually(t, "flushed and truncated", func() bool {
		a, b := n.g(1).Info(), n.g(2).Info()
		return a.Durable == a.Applied && b.Durable == b.Applied && b.First > raftlog.BootIndex+250 && a.LogBytes+b.LogBytes < 8<<20
	})
	n.close()
	n = openNode(t, fs, nodeOptions{groups: 2, epoch: 2, oracle: n.oracle})
	defer n.close()
	for i := range 100 {
		require.Equal(t, value, n.get(1, n.oracle.now(), fmt.Sprint(i)))
	}
	i := n.g(2).Info()
	require.Greater(t, i.First, uint64(raftlog.BootIndex+250))
	require.True(t, i.Leading)
	require.Equal(t, i.Replica, i.Leader)
	require.Equal(t, []ReplicaInfo{{ID: 1, Match: i.Last, Active: true}}, i.Replicas)
}

// Stores of different nodes or ages do not pass for one: data ahead of the log and a
// log that begins behind the data are refused.
func TestOpenRefusesMismatch(t *testing.T) { synctest.Test(t, testOpenRefusesMismatch) }

func testOpenRefusesMismatch(t *testing.T) {
	fs := store.MemFS()
	n := openNode(t, fs, nodeOptions{groups: 1, edit: func(o *Options) { o.TruncateMin = 1; o.LogBytesMax = 1 }})
	n.openShards(0, 1)
	for i := range 20 {
		n.mustCommit(1, insert(fmt.Sprint(i), "v"))
	}
	eventually(t, "truncated", func() bool { return n.g(1).Info().First > raftlog.BootIndex+5 })
	n.close()
	for _, lost := range []string{"raft", "data"} {
		dirs := map[string]string{"raft": "raft", "data": "data"}
		dirs[lost] = "new " + lost
		log, err := raftlog.OpenStore(raftlog.Options{Dir: dirs["raft"], FS: fs})
		require.NoError(t, err)
		data, err := store.Open(store.Options{Dir: dirs["data"], FS: fs})
		require.NoError(t, err)
		_, err = Open(Options{Log: log, Data: data, Node: 1, Epoch: 2, Groups: []schema.GroupID{0, 1}})
		require.ErrorContains(t, err, "is lost or of another node")
		require.NoError(t, log.Close())
		require.NoError(t, data.Close())
	}
	_, err := Open(Options{})
	require.Error(t, err)
}

// A change of members goes through the log into raft and the state: a learner that
// nobody has heard of does not disturb the only voter, also after a restart.
func TestMembers(t *testing.T) { synctest.Test(t, testMembers) }

func testMembers(t *testing.T) {
	fs := store.MemFS()
	n := openNode(t, fs, nodeOptions{groups: 1})
	n.openShards(0, 1)
	g := n.g(1)
	kind, id := pb.ConfChangeAddLearnerNode, uint64(2)
	g.driver.post(func(in *letters) {
		in.calls = append(in.calls, func() {
			_ = g.driver.raft.ProposeConfChange(&pb.ConfChangeV2{Changes: []*pb.ConfChangeSingle{{Type: &kind, NodeId: &id}}})
		})
	})
	eventually(t, "the learner is known", func() bool { return len(g.Info().Replicas) == 2 })
	n.mustCommit(1, insert("a", "1"))
	n.close()
	n = openNode(t, fs, nodeOptions{groups: 1, epoch: 2, oracle: n.oracle})
	defer n.close()
	n.mustCommit(1, insert("b", "1"))
	i := n.g(1).Info()
	require.Len(t, i.Replicas, 2)
	require.True(t, i.Replicas[1].Learner)
	require.False(t, i.Replicas[1].Active)
}
