package cluster

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/schema"
)

// fleet boots the nodes of a test on one metadata store. Its first node is the manager.
type fleet struct {
	t     *testing.T
	store *etcd.Store
	first *Cluster
}

var thisRelease = Levels{MinLevel, MaxLevel}

func newFleet(t *testing.T) *fleet {
	store, err := etcd.Open(t.Context(), etcd.Options{Program: etcdserver.Program{}, Dir: filepath.Join(t.TempDir(), "etcd"), NoSync: true, RequestTimeout: patience})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, store.Close()) })
	f := &fleet{t: t, store: store}
	f.first, err = f.boot(1, thisRelease, Node{RPC: "host:1", Data: true, Meta: true})
	require.NoError(t, err)
	require.NoError(t, f.first.Lead(t.Context(), 1))
	return f
}

func (f *fleet) boot(id schema.NodeID, levels Levels, info Node) (*Cluster, error) {
	c, err := Open(f.t.Context(), f.store, Options{Node: id, Levels: levels, Info: info})
	if err == nil {
		f.t.Cleanup(func() { require.NoError(f.t, c.Close()) })
	}
	return c, err
}

// join admits and boots a node with the roles of info.
func (f *fleet) join(info Node) *Cluster {
	info.RPC = fmt.Sprint("host:", len(f.view().Nodes())+1)
	id, err := f.first.AddNode(f.t.Context(), Applicant{RPC: info.RPC, Levels: thisRelease}, 100)
	require.NoError(f.t, err)
	c, err := f.boot(id, thisRelease, info)
	require.NoError(f.t, err)
	return c
}

func (f *fleet) view() *View {
	v, err := f.first.Newest(f.t.Context())
	require.NoError(f.t, err)
	return v
}

func requireRefusal(t *testing.T, err error, reason string) {
	t.Helper()
	require.ErrorAs(t, err, new(*RefusedError))
	require.ErrorContains(t, err, reason)
}

func TestAddNode(t *testing.T) {
	f := newFleet(t)
	second := f.join(Node{Data: true})
	add := func(c *Cluster, a Applicant) (schema.NodeID, error) {
		a.Levels = thisRelease
		return c.AddNode(t.Context(), a, 8)
	}
	// Two nodes admit at the same time, more applicants than there is room for.
	ids, errs := make([]schema.NodeID, 8), make([]error, 8)
	var admissions sync.WaitGroup
	for i := range ids {
		admissions.Go(func() { ids[i], errs[i] = add([]*Cluster{f.first, second}[i%2], Applicant{RPC: fmt.Sprint("new:", i)}) })
	}
	admissions.Wait()
	var admitted []schema.NodeID
	for i, id := range ids {
		if errs[i] != nil {
			requireRefusal(t, errs[i], "it has 8 nodes already")
			continue
		}
		admitted = append(admitted, id)
		again, err := add(second, Applicant{RPC: fmt.Sprint("new:", i)})
		require.NoError(t, err)
		require.Equal(t, id, again)
	}
	require.ElementsMatch(t, []schema.NodeID{3, 4, 5, 6, 7, 8}, admitted)

	_, err := add(f.first, Applicant{RPC: "host:2"})
	requireRefusal(t, err, "add --replace 2")
	_, err = add(f.first, Applicant{RPC: "host:2", Replace: 77})
	requireRefusal(t, err, "there is no node 77")
	_, err = add(f.first, Applicant{RPC: "host:2", Replace: 2})
	requireRefusal(t, err, "needs the role data")
	_, err = add(second, Applicant{RPC: "host:1", Replace: 1, Data: true})
	requireRefusal(t, err, "needs the role meta")
	require.Equal(t, NodeActive, f.view().Node(2).State)
	for range 2 {
		id, err := add(f.first, Applicant{RPC: "host:2", Replace: 2, Data: true})
		require.NoError(t, err)
		require.EqualValues(t, 9, id)
	}
	_, err = f.boot(2, thisRelease, Node{})
	require.ErrorIs(t, err, ErrNodeDead)
}

func TestRequestNodeState(t *testing.T) {
	f := newFleet(t)
	request := func(id schema.NodeID, state NodeState) error { return f.first.RequestNodeState(t.Context(), id, state) }
	require.ErrorIs(t, request(2, NodeDraining), ErrNoNode)
	requireRefusal(t, request(1, NodeDraining), "the last node that takes clients")
	f.join(Node{})
	require.NoError(t, request(2, NodeDecommissioning), "a gateway may always go")
	requireRefusal(t, request(2, NodeDraining), "is being decommissioned")
	require.NoError(t, request(2, NodeActive))

	nodes := []*Cluster{f.join(Node{Data: true}), f.join(Node{Data: true})}
	requireRefusal(t, request(3, NodeDecommissioning), "would leave 2 data nodes")
	nodes = append(nodes, f.join(Node{Data: true}))
	requireRefusal(t, request(1, NodeDecommissioning), "would leave 0 nodes with the role meta")

	// One of four data nodes may go. Each asks for itself, at the same time.
	var requests sync.WaitGroup
	errs := make([]error, len(nodes))
	for i, c := range nodes {
		requests.Go(func() { errs[i] = c.RequestNodeState(context.Background(), c.Node(), NodeDecommissioning) })
	}
	requests.Wait()
	require.Equal(t, Copies, countStaying(f.view().Nodes(), nil, hasDataRole), "%v", errs)

	require.NoError(t, request(1, NodeDraining))
	_, err := f.boot(1, thisRelease, Node{Data: true, Meta: true})
	require.NoError(t, err)
	require.Equal(t, NodeDraining, f.view().Node(1).State, "a restart does not end a drain")
	require.NoError(t, f.first.UpdateNode(t.Context(), 2, func(n *Node) { n.State = NodeDead }))
	requireRefusal(t, request(2, NodeActive), "has left the cluster for good")
}

// The level rises when the last node has been upgraded. From then on older releases are refused.
func TestRollingUpgrade(t *testing.T) {
	f := newFleet(t)
	f.join(Node{})
	next, afterNext := Levels{MaxLevel, MaxLevel + 1}, Levels{MaxLevel + 1, MaxLevel + 2}
	_, err := f.first.AddNode(t.Context(), Applicant{RPC: "host:3", Levels: afterNext}, 100)
	requireRefusal(t, err, "upgrade its nodes first")
	for id, want := range []uint32{MaxLevel, MaxLevel + 1} {
		_, err := f.boot(schema.NodeID(id+1), next, Node{})
		require.NoError(t, err)
		f.view()
		require.NoError(t, f.first.RaiseLevel(t.Context()))
		require.Equal(t, want, f.view().Level())
	}
	_, err = f.boot(2, thisRelease, Node{})
	requireRefusal(t, err, "upgrade the node")
	_, err = f.first.AddNode(t.Context(), Applicant{RPC: "host:3", Levels: thisRelease}, 100)
	requireRefusal(t, err, "upgrade the node")
}

// One node holds the level for all, from its admission until it boots without the hold or is dead.
func TestHoldLevel(t *testing.T) {
	f := newFleet(t)
	boot := func(id schema.NodeID, highest uint32, holds bool) {
		_, err := f.boot(id, Levels{MinLevel, highest}, Node{Version: "0.1", HoldsLevel: holds})
		require.NoError(t, err)
	}
	requireLevel := func(want uint32, until string) {
		t.Helper()
		f.view()
		require.NoError(t, f.first.RaiseLevel(t.Context()))
		require.Equal(t, want, f.view().Level())
		require.Contains(t, f.view().UntilLevelRises(), until)
	}
	id, err := f.first.AddNode(t.Context(), Applicant{RPC: "host:2", Levels: Levels{MinLevel, MaxLevel + 2}, HoldsLevel: true}, 100)
	require.NoError(t, err)
	boot(1, MaxLevel+1, false)
	requireLevel(MaxLevel, "--hold-level")
	boot(id, MaxLevel+2, true)
	requireLevel(MaxLevel, "--hold-level")
	require.Equal(t, "0.1", f.view().Node(id).Version)
	boot(id, MaxLevel+2, false)
	requireLevel(MaxLevel+1, "upgraded")

	boot(id, MaxLevel+2, true)
	boot(1, MaxLevel+2, false)
	requireLevel(MaxLevel+1, "--hold-level")
	_, err = f.first.AddNode(t.Context(), Applicant{RPC: "host:3", Levels: Levels{MinLevel, MaxLevel + 2}, Replace: id}, 100)
	require.NoError(t, err)
	requireLevel(MaxLevel+2, "upgraded")
}

// The lift rewrites a cluster record of version 1, which makes older releases refuse it.
func TestUpgradeClusterRecord(t *testing.T) {
	f := newFleet(t)
	old := schema.AppendRecord(nil, 1, func(b []byte) []byte { return append(b, "old-id"...) })
	_, err := f.store.Txn(t.Context(), etcd.Txn{Then: []etcd.Op{etcd.Put(clusterKey, old)}})
	require.NoError(t, err)
	c, err := f.boot(1, thisRelease, Node{})
	require.NoError(t, err)
	require.Equal(t, "old-id", c.ID())
	_, err = c.Lift(t.Context(), func(schema.NodeID) bool { return true })
	require.NoError(t, err)
	require.EqualValues(t, MinLevel, c.View().Level())
	kv, _, _, err := f.store.Get(t.Context(), clusterKey)
	require.NoError(t, err)
	_, _, err = schema.OpenRecord(kv.Value, 1)
	require.ErrorIs(t, err, schema.ErrNewer)
}

// A level below the floor stays while a node of the old release runs. Afterwards that release cannot boot.
func TestLift(t *testing.T) {
	f, oldRelease := newFleet(t), Levels{5, MinLevel - 1}
	f.join(Node{})
	f.join(Node{})
	_, err := f.store.Txn(t.Context(), etcd.Txn{Then: []etcd.Op{etcd.Put(clusterKey, encodeCluster(f.first.ID(), oldRelease.Max))}})
	require.NoError(t, err)
	for id := range schema.NodeID(3) {
		_, err := f.boot(id+1, oldRelease, Node{})
		require.NoError(t, err)
	}
	_, err = f.boot(1, thisRelease, Node{HoldsLevel: true})
	requireRefusal(t, err, "start them without --hold-level")
	require.True(t, f.view().IsOutdated(1), "a refused boot is not recorded")

	c, err := f.boot(1, thisRelease, Node{})
	require.NoError(t, err)
	others, err := c.Lift(t.Context(), func(id schema.NodeID) bool { return id != 3 })
	require.NoError(t, err)
	require.Equal(t, []schema.NodeID{2}, others)
	require.Equal(t, oldRelease.Max, f.view().Level())

	// Node 3 boots the old release between the look at it and the write.
	hasBooted := false
	others, err = c.Lift(t.Context(), func(id schema.NodeID) bool {
		if id != 3 || hasBooted {
			return id == 3
		}
		_, err := f.boot(3, oldRelease, Node{})
		hasBooted = err == nil
		return false
	})
	require.NoError(t, err)
	require.Equal(t, []schema.NodeID{3}, others)

	others, err = c.Lift(t.Context(), func(id schema.NodeID) bool { return id == 1 })
	require.NoError(t, err)
	require.Empty(t, others)
	require.EqualValues(t, MinLevel, c.View().Level())
	require.Equal(t, []bool{false, true}, []bool{c.View().IsOutdated(1), c.View().IsOutdated(2)})
	_, err = f.boot(2, oldRelease, Node{})
	requireRefusal(t, err, "upgrade the node")
}

func FuzzDecodeCluster(f *testing.F) {
	f.Add([]byte("\x02id"))
	f.Fuzz(func(t *testing.T, body []byte) {
		id, level, err := decodeCluster(schema.AppendRecord(nil, clusterVersion, func(b []byte) []byte { return append(b, body...) }))
		if err != nil {
			require.ErrorIs(t, err, schema.ErrCorrupt)
			return
		}
		gotID, gotLevel, err := decodeCluster(encodeCluster(id, level))
		require.NoError(t, err)
		require.Equal(t, []any{id, level}, []any{gotID, gotLevel})
	})
}

// A gateway without a directory takes the ID of the one that had its address, or of one that has left.
// It never takes that of a node with a directory, of a running gateway elsewhere, or a banned one.
func TestEphemeralIDs(t *testing.T) {
	f := newFleet(t)
	var banned schema.NodeID
	start := func(address string) *Node {
		a := Applicant{RPC: address, Levels: thisRelease, Ephemeral: true, IsBanned: func(id schema.NodeID) bool { return id == banned }}
		id, err := f.first.AddNode(t.Context(), a, 100)
		require.NoError(t, err)
		_, err = f.boot(id, thisRelease, Node{RPC: address, Ephemeral: true})
		require.NoError(t, err)
		return f.view().Node(id)
	}
	crashed, other := start("a:1"), start("b:1")
	require.NotEqual(t, crashed.ID, other.ID)
	restarted := start("a:1")
	require.Equal(t, crashed.ID, restarted.ID)
	require.Greater(t, restarted.Epoch, crashed.Epoch)

	require.NoError(t, f.first.Retire(t.Context(), crashed))
	require.NoError(t, f.first.Retire(t.Context(), f.view().Node(1)))
	require.True(t, f.view().Up(restarted.ID) && f.view().Up(1))
	require.NoError(t, f.first.Retire(t.Context(), restarted))
	require.NoError(t, f.first.Retire(t.Context(), other))
	banned = restarted.ID
	require.Equal(t, other.ID, start("c:1").ID)
	require.Greater(t, start("d:1").ID, other.ID)

	_, err := f.first.AddNode(t.Context(), Applicant{RPC: "host:1", Levels: thisRelease, Ephemeral: true}, 100)
	requireRefusal(t, err, "has the address")
}
