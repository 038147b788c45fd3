package replica

import (
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
)

// After a turn that has failed nobody takes another, whoever comes: what it had to write is
// lost, and raft would go on behind it.
func TestTurnAfterFailure(t *testing.T) {
	disk := store.MemFS()
	n := openNode(t, disk, nodeOptions{groups: 1})
	defer n.close()
	g := n.g(1)
	w := g.driver.w
	w.busy <- struct{}{}
	defer func() { <-w.busy }()

	// A snapshot that raft has no use for, and whose file cannot be removed.
	s := &incoming{m: &pb.Message{Type: pb.MsgSnap.Enum()}, files: n.data.NewImport(), done: make(chan error, 1)}
	require.NoError(t, s.files.Set(keys.Applied(1), nil))
	files, err := disk.List("data/import")
	require.NoError(t, err)
	require.NoError(t, disk.Remove("data/import/"+files[0]))
	g.driver.in.put(func(in *letters) { in.snapshots = append(in.snapshots, s) })
	for err = nil; err == nil; time.Sleep(time.Millisecond) { // it waits until what is committed is applied
		err = w.turn([]*driver{&g.driver})
	}
	g.driver.in.put(func(in *letters) { in.calls = append(in.calls, func() { t.Error("another turn") }) })
	require.NoError(t, w.turn([]*driver{&g.driver}))
}

// A panic of the raft library fails the turn, so that a program that embeds the node survives it.
func TestTurnReportsRaftPanic(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	g := n.g(1)
	g.driver.w.busy <- struct{}{}
	defer func() { <-g.driver.w.busy }()

	// A leader claims that this replica has committed entries that its log lacks.
	from, term, commit := g.log.Replica+1, g.term.Load()+1, uint64(1<<40)
	heartbeat := &pb.Message{Type: pb.MsgHeartbeat.Enum(), From: &from, To: &g.log.Replica, Term: &term, Commit: &commit}
	g.driver.in.put(func(in *letters) { in.msgs = append(in.msgs, heartbeat) })
	require.ErrorContains(t, g.driver.w.turn([]*driver{&g.driver}), "out of range")
}
