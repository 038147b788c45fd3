package replica

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// network joins the nodes of a test; the replicas of node i have the id i in all groups.
type network struct {
	mu    sync.Mutex
	nodes map[uint64]*node
	apart map[uint64]bool // who is cut off
	// keep is Options.LogKeep of the nodes, 5 at least.
	keep int64
	// tick is Options.Tick of the nodes, unless 0.
	tick time.Duration
	// edit, if set, changes the options of the nodes.
	edit func(*Options)
}

func (n *network) reach(from, to uint64) *node {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.apart[from] != n.apart[to] {
		return nil
	}
	return n.nodes[to]
}

// setApart cuts a node off from the others, or connects it again.
func (n *network) setApart(id uint64, apart bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.apart[id] = apart
}

// nodeTransport is the Transport of one node.
type nodeTransport struct {
	*network
	from uint64
}

func (w nodeTransport) Send(g schema.GroupID, m *pb.Message) bool {
	to := w.reach(w.from, m.GetTo())
	if to != nil {
		to.Receive(g, m)
	}
	return to != nil
}

func (w nodeTransport) SendSnapshot(ctx context.Context, g schema.GroupID, m *pb.Message, write func(io.Writer) error) error {
	to := w.reach(w.from, m.GetTo())
	if to == nil {
		return errors.New("out of reach")
	}
	r, p := io.Pipe()
	var writer sync.WaitGroup
	defer writer.Wait() // write holds an iterator, which must be closed before the sender's store is
	writer.Go(func() { _ = p.CloseWithError(write(p)) })
	err := to.ReceiveSnapshot(ctx, g, m, r)
	_ = r.CloseWithError(io.ErrClosedPipe)
	return err
}

// start opens node id with one group besides the system group, whose first members are
// given; none: it waits to be brought in.
func (n *network) start(t testing.TB, fs store.FS, oracle *testOracle, id uint64, first ...uint64) *node {
	x := openNode(t, fs, nodeOptions{groups: 1, oracle: oracle, edit: func(o *Options) {
		o.Node, o.Transport = schema.NodeID(id), nodeTransport{n, id}
		o.Members = func(schema.GroupID) (uint64, []uint64) { return id, first }
		o.TruncateMin, o.LogKeep = 5, max(5, n.keep)
		o.FlushIdle = 20 * time.Millisecond
		o.Tick = cmp.Or(n.tick, o.Tick)
		if n.edit != nil {
			n.edit(o)
		}
	}})
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodes[id] = x
	return x
}

func (n *network) stop(id uint64) {
	n.mu.Lock()
	x := n.nodes[id]
	delete(n.nodes, id)
	n.mu.Unlock()
	x.close()
}

// leader waits for the node that leads group 1.
func (n *network) leader(t testing.TB) (id uint64, x *node) {
	eventually(t, "a leader", func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		for i, c := range n.nodes {
			if !n.apart[i] && c.g(1).Serving() != 0 {
				id, x = i, c
				return true
			}
		}
		return false
	})
	return id, x
}

// equal waits until all nodes have applied the same and compares what they hold.
func (n *network) equal(t testing.TB) {
	_, l := n.leader(t)
	want := l.g(1).Info().Applied
	for id, x := range n.nodes {
		eventually(t, fmt.Sprintf("node %d at %d", id, want), func() bool { return x.g(1).Info().Applied >= want })
		// Each replica collects garbage in the background, and records for itself how far it has come.
		for tries := 0; tries < 6000 && !slices.Equal(dump(t, l.data, 1), dump(t, x.data, 1)); tries++ {
			time.Sleep(5 * time.Millisecond)
		}
		require.Equal(t, dump(t, l.data, 1), dump(t, x.data, 1), "node %d", id)
	}
}

// Three nodes go on when one is lost, whichever; it catches up, by the log or by a snapshot,
// and every replica then holds the same.
func TestVoters(t *testing.T) { synctest.Test(t, testVoters) }

func testVoters(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	disks := map[uint64]store.FS{}
	for id := uint64(1); id <= 3; id++ {
		disks[id] = store.MemFS()
		n.start(t, disks[id], oracle, id, 1, 2, 3)
	}
	_, l := n.leader(t)
	l.openShards(0, 1)
	l.mustCommit(1, insert("a", "1"))
	n.equal(t)

	for _, many := range []int{1, 100} {
		lost, _ := n.leader(t)
		n.stop(lost)
		_, l = n.leader(t)
		for i := range many {
			l.mustCommit(1, insert(fmt.Sprintf("%d-%d", many, i), "x"))
		}
		if many > 1 {
			eventually(t, "a shorter log", func() bool { return l.g(1).Info().First > 50 })
		}
		n.start(t, disks[lost], oracle, lost, 1, 2, 3)
		n.equal(t)
	}

	// Who is cut off learns that it does not lead any more, and answers nothing meanwhile: nor
	// does it refuse what the next leader may have accepted, or has it carried out what that has prepared.
	old, x := n.leader(t)
	n.setApart(old, true)
	questions := []func() error{
		func() error { _, err := x.commit(1, 0, insert("a", "3")); return err },
		func() error { return x.g(1).ReadBarrier(ctx, oracle.now()) },
		func() error { _, _, err := x.g(1).Committer().Status(ctx, x.ids.Next(), 0); return err },
		func() error {
			return x.g(1).Committer().Resolve(ctx, x.ids.Next(), Outcome{Committed: true, TS: oracle.now()})
		},
	}
	answers := make(chan error, len(questions))
	for _, ask := range questions {
		go func() { answers <- ask() }()
	}
	for range questions {
		require.ErrorIs(t, <-answers, ErrNotLeader)
	}
	_, l = n.leader(t)
	l.mustCommit(1, update("a", "2"))
	require.ErrorIs(t, x.g(1).ReadBarrier(ctx, oracle.now()), ErrNotLeader)
	n.setApart(old, false)
	n.equal(t)
	for id := range disks {
		n.stop(id)
	}
}

// A fourth replica comes, takes the place of one that goes, and leads.
func TestChange(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	for id := uint64(1); id <= 3; id++ {
		n.start(t, store.MemFS(), oracle, id, 1, 2, 3)
	}
	_, l := n.leader(t)
	l.openShards(0, 1)
	for i := range 50 {
		l.mustCommit(1, insert(fmt.Sprint(i), "x"))
	}
	require.ErrorIs(t, l.g(1).Change(ctx, Members{Voters: []uint64{l.g(1).Info().Replica, 7, 8}}), ErrNoQuorum)
	disk := store.MemFS()
	n.start(t, disk, oracle, 4)
	require.NoError(t, l.g(1).Change(ctx, Members{Voters: []uint64{1, 2, 3}, Learners: []uint64{4}}))
	n.equal(t)
	id, l := n.leader(t)
	gone := id%3 + 1
	var stay []uint64
	for i := uint64(1); i <= 4; i++ {
		if i != gone {
			stay = append(stay, i)
		}
	}
	require.NoError(t, l.g(1).Change(ctx, Members{Voters: stay}))
	require.NoError(t, l.g(1).Change(ctx, Members{Voters: stay}))
	require.NoError(t, l.g(1).Transfer(ctx, 4))
	n.stop(gone)
	id, l = n.leader(t)
	require.Equal(t, uint64(4), id)
	l.mustCommit(1, insert("a", "1"))
	n.equal(t)

	// It knows the members after a restart, though it was not among the first.
	n.stop(4)
	n.start(t, disk, oracle, 4)
	n.equal(t)
	for id := range n.nodes {
		n.stop(id)
	}
}

// A node that leaves hands its groups over, and they go on without it.
func TestLeave(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	for id := uint64(1); id <= 3; id++ {
		n.start(t, store.MemFS(), oracle, id, 1, 2, 3)
	}
	first, leader := n.leader(t)
	leader.openShards(0, 1) // a follower has answered, so there is a successor
	require.NoError(t, leader.Leave(ctx))
	require.Zero(t, leader.g(1).Serving())
	n.stop(first)
	_, leader = n.leader(t)
	leader.mustCommit(1, insert("a", "1"))
	for id := range n.nodes {
		n.stop(id)
	}
}

// awaitInstall waits until the applier of group 1 is about to install a snapshot.
func (n *node) awaitInstall() {
	n.t.Helper()
	eventually(n.t, "a snapshot is installed", n.g(1).log.Installing)
}

// A snapshot lacks the versions that its sender has collected: reads that need them are refused from
// the moment it is in place.
func TestSnapshotRaisesHorizon(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	disks := map[uint64]store.FS{}
	for id := uint64(1); id <= 3; id++ {
		disks[id] = store.MemFS()
		n.start(t, disks[id], oracle, id, 1, 2, 3)
	}
	id, l := n.leader(t)
	l.openShards(0, 1)
	l.mustCommit(1, insert("a", "0"))
	lost := id%3 + 1
	n.stop(lost)
	for i := range 100 {
		l.mustCommit(1, update("a", fmt.Sprint(i)))
	}
	at := oracle.now()
	_, err := l.g(1).Collect(ctx, Horizons{All: at})
	require.NoError(t, err)
	eventually(t, "a shorter log", func() bool { return l.g(1).Info().First > 50 })
	x := n.start(t, disks[lost], oracle, lost, 1, 2, 3)
	g := x.g(1)
	g.m.rows.Pause(nil)
	x.awaitInstall()
	g.m.mu.Lock() // the state comes into its place, and cannot be loaded yet
	g.m.rows.Resume()
	eventually(t, "a snapshot", func() bool { return x.peek(1, at, "a") == "99" })
	horizon := x.Horizon()
	g.m.mu.Unlock()
	require.GreaterOrEqual(t, horizon, at)
	eventually(t, "the horizon of the snapshot", func() bool { return x.Horizon() == at })
	for id := range disks {
		n.stop(id)
	}
}

// A crash while a snapshot is being installed, before its data is in place, leaves the state and the log of
// before.
func TestCrashBeforeInstall(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	disk := store.NewCrashableMem()
	n.start(t, disk, oracle, 1, 1, 2, 3)
	n.start(t, store.MemFS(), oracle, 2, 1, 2, 3)
	n.start(t, store.MemFS(), oracle, 3, 1, 2, 3)
	_, l := n.leader(t)
	l.openShards(0, 1)
	l.mustCommit(1, insert("a", "0"))
	n.stop(1)
	_, l = n.leader(t)
	for i := range 100 {
		l.mustCommit(1, update("a", fmt.Sprint(i)))
	}
	eventually(t, "a shorter log", func() bool { return l.g(1).Info().First > 50 })
	x := n.start(t, disk, oracle, 1, 1, 2, 3)
	x.g(1).m.rows.Pause(nil)
	x.awaitInstall()
	time.Sleep(5 * x.opts.Tick) // whatever the log begins with meanwhile
	// The node keeps running after its disk is copied, and installs the snapshot. The leader must not
	// hear of that, because it would then count on entries that the copy lacks.
	n.setApart(1, true)
	crashed := disk.CrashClone(store.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	x.g(1).m.rows.Resume()
	n.stop(1)
	n.setApart(1, false)
	n.start(t, crashed, oracle, 1, 1, 2, 3)
	n.equal(t)
	for id := uint64(1); id <= 3; id++ {
		n.stop(id)
	}
}

// Whoever asks after his term, late, gets raft's answer for the next one: that confirms nothing.
func TestConfirmAfterTerm(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer n.close()
	l, err := n.g(1).current(ctx)
	require.NoError(t, err)
	require.NoError(t, l.confirm(ctx))
	n.nextTerm(1)
	require.ErrorIs(t, l.confirm(ctx), ErrNotLeader)
}

// When the leader collects old versions, the other replicas do so too.
func TestFollowersCollect(t *testing.T) { synctest.Test(t, testFollowersCollect) }

func testFollowersCollect(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, newTestOracle()
	for id := uint64(1); id <= 3; id++ {
		n.start(t, store.MemFS(), oracle, id, 1, 2, 3)
	}
	_, l := n.leader(t)
	l.openShards(0, 1)
	l.mustCommit(1, insert("a", "0"), insert("b", "0"))
	for i := range 10 {
		l.mustCommit(1, update("a", fmt.Sprint(i)))
	}
	l.mustCommit(1, remove("b"))
	_, err := l.g(1).Collect(ctx, Horizons{All: oracle.now()})
	require.NoError(t, err)
	for id, x := range n.nodes {
		eventually(t, fmt.Sprintf("one version at node %d", id), func() bool { return len(x.versions(1)) == 1 })
	}
	for id := range n.nodes {
		n.stop(id)
	}
}

// A learner counts as a replica though it has no vote: it is told what to collect, and the log is kept
// for it while it is away.
func TestLearner(t *testing.T) { synctest.Test(t, testLearner) }

func testLearner(t *testing.T) {
	n, oracle := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}, keep: 1 << 20}, newTestOracle()
	l, disk := n.start(t, store.MemFS(), oracle, 1, 1), store.MemFS()
	x := n.start(t, disk, oracle, 2)
	require.NoError(t, l.g(1).Change(ctx, Members{Voters: []uint64{1}, Learners: []uint64{2}}))
	l.openShards(0, 1)
	l.mustCommit(1, insert("a", "0"))
	l.mustCommit(1, update("a", "1"))
	n.equal(t)
	_, err := l.g(1).Collect(ctx, Horizons{All: oracle.now()})
	require.NoError(t, err)
	eventually(t, "one version at the learner", func() bool { return len(x.versions(1)) == 1 })
	n.equal(t) // a learner that stopped in the middle of its collection would never record the end of it

	n.stop(2)
	for i := range 50 {
		l.mustCommit(1, insert(fmt.Sprint(i), "x"))
	}
	eventually(t, "a flush", func() bool { i := l.g(1).Info(); return i.Durable == i.Applied })
	time.Sleep(50 * time.Millisecond) // some ticks, at which logs are truncated
	require.EqualValues(t, raftlog.BootIndex+1, l.g(1).Info().First)
	n.start(t, disk, oracle, 2)
	n.equal(t)
	for id := range n.nodes {
		n.stop(id)
	}
}

// A stream that is cut off, damaged or of another group is refused, whatever it says.
func TestSnapshotStream(t *testing.T) {
	n := openNode(t, store.MemFS(), nodeOptions{groups: 2})
	defer n.close()
	n.openShards(0, 1, 2)
	n.mustCommit(1, insert("a", "1"))
	var b bytes.Buffer
	s := n.data.NewSnapshot()
	require.NoError(t, n.g(1).driver.writeState(&b, s))
	require.NoError(t, s.Close())
	read := func(g int, b []byte) error {
		files := n.data.NewImport()
		err := n.g(g).driver.readState(bytes.NewReader(b), files)
		_ = files.Drop()
		return err
	}
	require.NoError(t, read(1, b.Bytes()))
	require.Error(t, read(2, b.Bytes()))
	for i := range b.Len() {
		require.Error(t, read(1, b.Bytes()[:i]), "%d bytes", i)
		bad := bytes.Clone(b.Bytes())
		bad[i] ^= 0x41
		require.Error(t, read(1, bad), "byte %d", i)
	}
}

// A snapshot that arrives when the node closes leaves neither files nor a writer.
func TestSnapshotAtClose(t *testing.T) {
	from := openNode(t, store.MemFS(), nodeOptions{groups: 1})
	defer from.close()
	from.openShards(0, 1)
	from.mustCommit(1, insert("a", "1"))
	var state bytes.Buffer
	snap := from.data.NewSnapshot()
	meta, err := from.g(1).driver.snapshotOf(snap)
	require.NoError(t, err)
	require.NoError(t, from.g(1).driver.writeState(&state, snap))
	require.NoError(t, snap.Close())

	n, disk := &network{nodes: map[uint64]*node{}, apart: map[uint64]bool{}}, store.MemFS()
	to := n.start(t, disk, newTestOracle(), 2)
	sender, self, typ := uint64(1), uint64(2), pb.MsgSnap
	m := &pb.Message{From: &sender, To: &self, Type: &typ, Snapshot: &pb.Snapshot{Metadata: meta}}
	closing := readerFunc(func([]byte) (int, error) {
		require.NoError(t, to.Host.Close())
		return 0, io.EOF
	})
	blocks := state.Next(state.Len() - blockHeader)
	err = to.ReceiveSnapshot(ctx, 1, m, io.MultiReader(bytes.NewReader(blocks), closing, &state))
	require.ErrorIs(t, err, ErrClosed)
	left, err := disk.List("data/import")
	require.NoError(t, err)
	require.Empty(t, left)
	require.NoError(t, to.data.Close())
	require.NoError(t, to.log.Close())
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }
