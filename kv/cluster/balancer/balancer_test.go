package balancer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/storage/txnid"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var quiet = slog.New(slog.DiscardHandler)

// world is a cluster in one process, with real replicas and one metadata store.
type world struct {
	t       *testing.T
	meta    *etcd.Store
	manager *cluster.Cluster

	mu    sync.Mutex
	nodes map[schema.NodeID]*node // those that are up
	disks map[schema.NodeID]store.FS
}

type node struct {
	mux  wire.Mux
	host *replica.Host
	stop func()
}

func newWorld(t *testing.T) *world {
	meta, err := etcd.Open(t.Context(), etcd.Options{Program: etcdserver.Program{}, Dir: t.TempDir(), NoSync: true})
	require.NoError(t, err)
	w := &world{t: t, meta: meta, nodes: map[schema.NodeID]*node{}, disks: map[schema.NodeID]store.FS{}}
	w.manager = w.open(1)
	require.NoError(t, w.manager.Lead(t.Context(), 1))
	w.start(1)
	var wg sync.WaitGroup
	wg.Go(func() {
		Manage(t.Context(), ManagerOptions{
			Cluster: w.manager, Logger: quiet, Policy: placement.Policy{RepairAfter: time.Second, GroupsPerNode: 1},
			Network: wire.Loopback(func(id schema.NodeID) *wire.Mux {
				if n := w.node(id); n != nil {
					return &n.mux
				}
				return nil
			}),
		})
	})
	t.Cleanup(func() {
		wg.Wait()
		for id := range w.disks {
			w.stop(id)
		}
		require.NoError(t, errors.Join(w.manager.Close(), meta.Close()))
	})
	return w
}

func (w *world) open(id schema.NodeID) *cluster.Cluster {
	c, err := cluster.Open(w.t.Context(), w.meta, cluster.Options{Node: id, Groups: 2, Info: cluster.Node{Data: id != 1, Meta: id == 1}})
	require.NoError(w.t, err)
	return c
}

func (w *world) node(id schema.NodeID) *node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[id]
}

// Send implements replica.Transport.
func (w *world) Send(g schema.GroupID, m *replica.Message) bool {
	to := w.node(schema.ReplicaNode(m.GetTo()))
	if to != nil {
		to.host.Receive(g, m)
	}
	return to != nil
}

// SendSnapshot implements replica.Transport.
func (w *world) SendSnapshot(ctx context.Context, g schema.GroupID, m *replica.Message, write func(io.Writer) error) error {
	to := w.node(schema.ReplicaNode(m.GetTo()))
	if to == nil {
		return wire.ErrUnreachable
	}
	r, pipe := io.Pipe()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { _ = pipe.CloseWithError(write(pipe)) })
	return errors.Join(to.host.ReceiveSnapshot(ctx, g, m, r), r.Close())
}

func (w *world) start(id schema.NodeID) {
	t, c := w.t, w.open(id)
	if w.disks[id] == nil {
		w.disks[id] = store.MemFS()
		require.NoError(t, w.manager.UpdateNode(t.Context(), id, func(n *cluster.Node) { n.MetaMember = id == 1 }))
	}
	log, err := raftlog.OpenStore(raftlog.Options{Dir: "raft", FS: w.disks[id]})
	require.NoError(t, err)
	data, err := store.Open(store.Options{Dir: "data", FS: w.disks[id]})
	require.NoError(t, err)
	o := replica.Options{Log: log, Data: data, Node: id, Epoch: c.Epoch(), Transport: w, Tick: 30 * time.Millisecond}
	Configure(&o, c.View())
	n := &node{}
	n.host, err = replica.Open(o)
	require.NoError(t, err)
	agent := StartAgent(AgentOptions{
		Cluster: c, Host: n.host, Mux: &n.mux, Room: func() int64 { return 1 << 40 }, Logger: quiet,
		Health: func() placement.Health { return placement.Health{} },
	})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { NewReporter(c, n.host, quiet).Run(ctx) })
	n.stop = func() {
		cancel()
		wg.Wait()
		agent.Close()
		require.NoError(t, errors.Join(n.host.Close(), c.Close(), data.Close(), log.Close()))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.nodes[id] = n
}

func (w *world) stop(id schema.NodeID) {
	w.mu.Lock()
	n := w.nodes[id]
	delete(w.nodes, id)
	w.mu.Unlock()
	if n != nil {
		n.stop()
	}
}

// settled waits until the data groups have three voters each on the given nodes, the leaders are
// even and published, and no node has a replica that its group does not list.
func (w *world) settled(nodes ...schema.NodeID) {
	w.t.Helper()
	retry(w.t, func(c require.TestingT) {
		view := w.manager.View()
		require.GreaterOrEqual(c, len(view.Groups())-1, len(nodes))
		leads := map[schema.NodeID]int{}
		for _, id := range nodes {
			leads[id] = 0
		}
		for _, g := range view.Groups()[1:] {
			require.Len(c, g.Replicas, placement.Replicas)
			for _, r := range g.Replicas {
				require.True(c, r.Voter() && slices.Contains(nodes, r.Node), "%+v", g)
				local := w.node(r.Node).host.Group(g.ID)
				require.NotNil(c, local)
				require.Equal(c, view.Leader(g.ID), schema.ReplicaNode(local.Leader()))
				require.Equal(c, g.ID <= 2, len(local.Shards(0)) == 1, "the data of the first groups has moved along")
			}
			require.NotZero(c, view.Leader(g.ID))
			info := w.node(view.Leader(g.ID)).host.Group(g.ID).Info()
			require.ElementsMatch(c, members(g).Voters, raftMembers(&info).Voters)
			leads[view.Leader(g.ID)]++
		}
		counts := slices.Collect(maps.Values(leads))
		require.LessOrEqual(c, slices.Max(counts)-slices.Min(counts), 1, "%v", leads)
		for _, n := range view.Nodes() {
			if up := w.node(n.ID); up != nil {
				for _, g := range up.host.Groups() {
					require.False(c, view.Struck(g.ID(), g.Replica()))
				}
			}
		}
	})
}

// The groups leave a first node without the data role, spread, survive the loss of a node, and
// leave a node that is decommissioned.
func TestLifeOfACluster(t *testing.T) {
	w := newWorld(t)
	for _, g := range w.node(1).host.Groups()[1:] {
		require.NoError(t, g.OpenShards(t.Context(), []replica.ShardOpen{{ID: schema.ShardID{Table: 1}}}, 1))
	}
	for id := schema.NodeID(2); id <= 5; id++ {
		w.start(id)
	}
	w.settled(2, 3, 4, 5)

	w.stop(3)
	w.settled(2, 4, 5)
	require.True(t, w.manager.View().Node(3).Down)

	w.start(3)
	require.NoError(t, w.manager.UpdateNode(t.Context(), 4, func(n *cluster.Node) { n.State = cluster.NodeDecommissioning }))
	w.settled(2, 3, 5)
	require.False(t, w.manager.View().Node(3).Down)
	require.Eventually(t, func() bool { return w.manager.View().Node(4).State == cluster.NodeDead }, time.Minute, 20*time.Millisecond)
}

// A transaction that keeps its locks puts off a handover for balance, but not one that is needed.
func TestHandOverWithLocks(t *testing.T) {
	w := newWorld(t)
	const id, table = 1, 1
	shard := schema.ShardID{Table: table}
	require.NoError(t, w.node(1).host.Group(id).OpenShards(t.Context(), []replica.ShardOpen{{ID: shard}}, 1))
	require.NoError(t, w.node(1).host.Group(id+1).OpenShards(t.Context(), []replica.ShardOpen{{ID: shard}}, 1))
	for id := schema.NodeID(2); id <= 4; id++ {
		w.start(id)
	}
	w.settled(2, 3, 4)
	var keys mvcc.WriteSet
	keys.Begin(shard, 1)
	keys.Add(mvcc.Lock, 0, []byte("key\x00"), nil)
	holder := txnid.New(2, 1, 1)
	retry(t, func(c require.TestingT) { // a busy machine can cause an election
		g := w.node(w.manager.View().Leader(id)).host.Group(id)
		_, term, err := g.Locks().Lock(t.Context(), &replica.LockRequest{Txn: holder, Strength: replica.Update, Keys: keys.Bytes()}, nil)
		require.NoError(c, err)
		l, heir := &leadership{group: g, term: term}, g.Successor(func(uint64) bool { return true })
		require.NoError(c, handOver(t.Context(), l, heir, false))
		require.True(c, g.Holds(term), "the lock is lost")
		require.NoError(c, handOver(t.Context(), l, heir, true))
		require.False(c, g.Holds(term), "the leader has stayed")
	})
}

// attempt is a require.TestingT that only remembers its failure.
type attempt struct{ failure string }

func (a *attempt) Errorf(format string, args ...any) { a.failure = fmt.Sprintf(format, args...) }
func (a *attempt) FailNow()                          { runtime.Goexit() }

// retry calls check until its requirements hold, and fails the test if they never do.
func retry(t *testing.T, check func(c require.TestingT)) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		var a attempt
		var wg sync.WaitGroup
		wg.Go(func() { check(&a) })
		if wg.Wait(); a.failure == "" {
			return
		}
		require.True(t, time.Now().Before(end), a.failure)
	}
}
