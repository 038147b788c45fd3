package manager

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is node 1 with a manager. Node 2 has a coordinator too, but refuses connections.
type node struct {
	*Server
	client      *Client
	meta        *etcd.Store
	registry    *live.Registry
	shards      *recordedShards
	self, other live.Coordinator
}

// recordedShards keeps the last change instead of making it.
type recordedShards struct {
	Shards
	last string
	err  error
}

func (*recordedShards) View() *cluster.View { return new(cluster.View) }

func (s *recordedShards) WaitRev(context.Context, int64) (*cluster.View, error) { return s.View(), nil }

func (s *recordedShards) record(args ...any) (int64, error) {
	s.last = fmt.Sprintln(args...)
	return 42, s.err
}

func (s *recordedShards) CreateShards(_ context.Context, t *schema.Table, want []schema.ShardID, beside schema.GroupID) (int64, error) {
	return s.record("create", t.Name, want, beside)
}

func (s *recordedShards) CreateShardsAhead(_ context.Context, tables []*schema.Table, want []schema.ShardID, catalogRev int64) (int64, error) {
	var names []string
	for _, t := range tables {
		names = append(names, t.Name)
	}
	return s.record("create ahead", names, want, catalogRev)
}

func (s *recordedShards) SetShardState(_ context.Context, ids []schema.ShardID, state schema.ShardState) (int64, error) {
	return s.record("state", ids, state)
}

func (s *recordedShards) RemoveShards(_ context.Context, ids []schema.ShardID) (int64, error) {
	return s.record("remove", ids)
}

func (s *recordedShards) DropTable(_ context.Context, id schema.TableID) (int64, error) {
	return s.record("drop", id)
}

// startNode starts a node whose replica of the system group is the first of voters. It leads only
// if it is the only one, because it reaches no other.
func startNode(t testing.TB, voters ...uint64) *node {
	ctx := t.Context()
	closeLater := func(c interface{ Close() error }) { t.Cleanup(func() { require.NoError(t, c.Close()) }) }
	meta, err := etcd.Open(ctx, etcd.Options{Program: etcdserver.Program{}, Dir: t.TempDir(), NoSync: true})
	require.NoError(t, err)
	closeLater(meta)
	n := &node{meta: meta, shards: &recordedShards{}}
	n.registry, err = live.Open(ctx, meta)
	require.NoError(t, err)
	t.Cleanup(n.registry.Close)
	for i, c := range []*live.Coordinator{&n.self, &n.other} {
		session, err := n.registry.Register(ctx, schema.NodeID(i+1), true) // without a lease that could expire
		require.NoError(t, err)
		*c = session.Coordinator
	}
	log, err := raftlog.OpenStore(raftlog.Options{Dir: "log", FS: store.MemFS()})
	require.NoError(t, err)
	closeLater(log)
	data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	closeLater(data)
	host, err := replica.Open(replica.Options{
		Log: log, Data: data, Node: 1, Epoch: 1, Groups: []schema.GroupID{schema.SystemGroup},
		Members: func(schema.GroupID) (uint64, []uint64) { return voters[0], voters },
	})
	require.NoError(t, err)
	closeLater(host)
	router := route.New(route.Options{Host: host, Self: 1})
	t.Cleanup(router.Close)
	oracle := router.NewOracle(route.OracleOptions{Clock: time.Now, Revision: meta.Revision, Seen: func() int64 { return 0 }})
	t.Cleanup(oracle.Close)
	if len(voters) == 1 {
		_, _, err = oracle.Now(ctx, 1)
		require.NoError(t, err)
	}
	n.Server = Serve(Options{Router: router, Oracle: oracle, Registry: n.registry, Shards: n.shards, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(n.Close)
	n.client = NewClient(router, n.registry)
	return n
}

// The safepoint is the lowest horizon of the living coordinators, and is unknown until all have reported.
func TestSafepoint(t *testing.T) {
	n := startNode(t, 1)
	beat := func(from live.Coordinator, horizon schema.Timestamp) schema.Timestamp {
		b, err := n.client.Heartbeat(from).Send(t.Context(), Horizon{All: horizon})
		require.NoError(t, err)
		require.LessOrEqual(t, b.Safepoint.All, b.Highest)
		return b.Safepoint.All
	}
	require.Zero(t, beat(n.self, 30))
	require.EqualValues(t, 20, beat(n.other, 20))
	require.EqualValues(t, 20, beat(n.other, 10), "a delayed report does not move it back")
	rev, err := n.registry.Expire(t.Context(), n.other)
	require.NoError(t, err)
	_, err = n.registry.WaitRev(t.Context(), rev)
	require.NoError(t, err)
	require.EqualValues(t, 30, beat(n.self, 30))
	require.Greater(t, beat(n.self, 1<<63), schema.Timestamp(30))
	_, announced, err := n.opts.Oracle.Now(t.Context(), 1)
	require.NoError(t, err)
	require.GreaterOrEqual(t, announced, rev, "the death is announced before the safepoint passes the dead coordinator")
}

// survivors returns the nodes whose coordinators live after the manager has found all of them silent.
func (n *node) survivors(t *testing.T, silence time.Duration) (nodes []schema.NodeID) {
	for _, c := range []live.Coordinator{n.self, n.other} {
		n.reports[c] = report{at: time.Now().Add(-silence)}
	}
	n.ExpireSilent(t.Context())
	session, err := n.registry.Register(t.Context(), 3, true) // which waits until the view is up to date
	require.NoError(t, err)
	for _, c := range n.registry.View().Coordinators() {
		if c != session.Coordinator {
			nodes = append(nodes, c.Node)
		}
	}
	return nodes
}

func TestExpireSilent(t *testing.T) {
	n := startNode(t, 1)
	require.Equal(t, []schema.NodeID{1, 2}, n.survivors(t, -time.Hour))
	require.Equal(t, []schema.NodeID{1}, n.survivors(t, live.LeaseTTL))
}

// A coordinator that beats but has lost its lease is declared dead only after time to replace it.
func TestExpireLapsed(t *testing.T) {
	n := startNode(t, 1)
	session, err := n.registry.Register(t.Context(), 2, false)
	require.NoError(t, err)
	n.other = session.Coordinator
	res, err := n.meta.Txn(t.Context(), etcd.Txn{Then: []etcd.Op{etcd.Delete("/lease/2")}}) // as a revocation does
	require.NoError(t, err)
	_, err = n.registry.WaitRev(t.Context(), res.Rev)
	require.NoError(t, err)
	require.Equal(t, []schema.NodeID{1, 2}, n.survivors(t, -time.Hour))
	require.Contains(t, n.lapsedAt, n.other)
	n.lapsedAt[n.other] = n.lapsedAt[n.other].Add(-2 * lapseGrace)
	require.Equal(t, []schema.NodeID{1}, n.survivors(t, -time.Hour))
}

// A manager that wakes from a pause finds everybody silent. It has been deposed, and must not act on that.
func TestDeposedManagerExpiresNobody(t *testing.T) {
	require.Equal(t, []schema.NodeID{1, 2}, startNode(t, 1, 2, 3).survivors(t, live.LeaseTTL))
}

func shardChanges() []func(context.Context, Shards) (int64, error) {
	ids := []schema.ShardID{{Table: 20000, Start: -5, Partition: 2, Sequence: 1}, {Table: 20000, Start: 7}}
	return []func(context.Context, Shards) (int64, error){
		func(ctx context.Context, s Shards) (int64, error) { return s.CreateShards(ctx, sampleTable(), ids, 3) },
		func(ctx context.Context, s Shards) (int64, error) {
			return s.CreateShardsAhead(ctx, []*schema.Table{sampleTable(), sampleTable()}, ids, 9)
		},
		func(ctx context.Context, s Shards) (int64, error) {
			return s.SetShardState(ctx, ids, schema.ShardExpired)
		},
		func(ctx context.Context, s Shards) (int64, error) { return s.RemoveShards(ctx, ids) },
		func(ctx context.Context, s Shards) (int64, error) { return s.DropTable(ctx, 20000) },
	}
}

func sampleTable() *schema.Table {
	return &schema.Table{
		ID: 20000, Version: 1, Namespace: "public", Name: "t", Time: -1, Partitions: 1, Replicas: 1,
		Columns: []schema.Column{{ID: 1, Name: "n", Type: types.Of(types.Int4)}},
	}
}

// A change of shards arrives at the manager with its arguments, and its error keeps its identity.
func TestShardChanges(t *testing.T) {
	n := startNode(t, 1)
	routed := n.client.Shards(&recordedShards{}, n.other)
	for _, change := range shardChanges() {
		var direct recordedShards
		want, err := change(t.Context(), &direct)
		require.NoError(t, err)
		n.shards.err = nil
		got, err := change(t.Context(), routed)
		require.NoError(t, err)
		require.Equal(t, want, got)
		require.Equal(t, direct.last, n.shards.last)

		n.shards.err = cluster.ErrCallerDead
		_, err = change(t.Context(), routed)
		require.ErrorIs(t, err, cluster.ErrCallerDead)
		n.shards.err = etcd.ErrNotManager
		_, err = change(t.Context(), routed)
		require.ErrorIs(t, err, replica.ErrNotLeader)
	}
}

type request struct {
	method  string
	message []byte
}

// requests returns a valid request of each method, as the client writes it.
func (n *node) requests(t testing.TB) (list []request) {
	mux := n.opts.Router.Mux()
	for _, method := range []string{methodBeat, methodDeadlock, methodCreateShards, methodCreateAhead, methodSetShardState, methodRemoveShards, methodDropTable} {
		mux.Handle(method, func(_ context.Context, message []byte) ([]byte, error) {
			list = append(list, request{method, message})
			return make([]byte, 3), nil
		})
	}
	_, err := n.client.Heartbeat(n.other).Send(t.Context(), Horizon{All: 1000})
	require.NoError(t, err)
	// Only a session that may be on a cycle asks the manager.
	n.client.suspects.gather = func(context.Context) []Edge {
		return []Edge{{WaitEdge: replica.WaitEdge{Waiter: 1000, Blocker: 1001}}, {WaitEdge: replica.WaitEdge{Waiter: 1001, Blocker: 1000}}}
	}
	_, err = n.client.Deadlock(t.Context(), 1000)
	require.NoError(t, err)
	for _, change := range shardChanges() {
		_, err := change(t.Context(), n.client.Shards(&recordedShards{}, n.other))
		require.NoError(t, err)
	}
	require.Len(t, list, 7)
	t.Cleanup(Serve(n.opts).Close) // which replaces the handlers above
	return list
}

func (n *node) serve(ctx context.Context, method string, message []byte) error {
	_, err := n.opts.Router.Network().Call(ctx, 1, method, message)
	return MetadataErrors().Decode(err)
}

// A request that is too short or too long is refused before it has any effect, and one with a
// changed byte causes no panic.
func TestDamagedRequests(t *testing.T) {
	n, rng := startNode(t, 1), rand.New(rand.NewPCG(1, 2))
	for _, r := range n.requests(t) {
		require.NoError(t, n.serve(t.Context(), r.method, r.message), r.method)
		n.shards.last = ""
		for size := range r.message {
			require.Error(t, n.serve(t.Context(), r.method, r.message[:size]), "%s, cut to %d bytes", r.method, size)
		}
		require.Error(t, n.serve(t.Context(), r.method, append(slices.Clone(r.message), 0)), r.method)
		require.Empty(t, n.shards.last)
		for range 500 {
			damaged := slices.Clone(r.message)
			damaged[rng.IntN(len(damaged))] = byte(rng.Uint32())
			require.NotPanics(t, func() { _ = n.serve(t.Context(), r.method, damaged) }, "%s: %x", r.method, damaged)
		}
	}
}

// The waits of a node arrive whole or not at all.
func TestWaitsMessage(t *testing.T) {
	n := startNode(t, 1)
	mux, edges := n.opts.Router.Mux(), []Edge{queued(1, 1<<63), {waits(2, 3).WaitEdge, 4, 5}}
	ServeWaits(mux, func() []Edge { return edges }, func(context.Context) {})
	require.Equal(t, edges, n.client.Waits(t.Context()))
	valid, err := n.opts.Router.Network().Call(t.Context(), 1, methodWaits, nil)
	require.NoError(t, err)
	for size := range valid {
		require.Empty(t, n.readWaits(t.Context(), mux, valid[:size]))
	}
}

// A cycle through the locks of an ended transaction is gone in the reading that would confirm it.
func TestCycleThroughEndedTransaction(t *testing.T) {
	n := startNode(t, 1)
	edges := []Edge{waits(1, 2), waits(2, 1)}
	ServeWaits(n.opts.Router.Mux(), func() []Edge { return edges }, func(context.Context) { edges = edges[:1] })
	_, err := n.client.Deadlock(t.Context(), 1)
	require.NoError(t, err)
	require.Len(t, edges, 1)
}

func (n *node) readWaits(ctx context.Context, mux *wire.Mux, answer []byte) []Edge {
	defer mux.Handle(methodWaits, func(context.Context, []byte) ([]byte, error) { return answer, nil })()
	return n.client.Waits(ctx)
}

func FuzzMessages(f *testing.F) {
	n := startNode(f, 1)
	requests := n.requests(f)
	for i, r := range requests {
		f.Add(uint8(i), r.message)
	}
	f.Fuzz(func(t *testing.T, kind uint8, message []byte) {
		_ = n.serve(t.Context(), requests[int(kind)%len(requests)].method, message)
		n.readWaits(t.Context(), n.opts.Router.Mux(), message)
	})
}

// A table that one coordinator holds lowers only its own safepoint, until a report leaves it out.
func TestSafepointOfTables(t *testing.T) {
	n := startNode(t, 1)
	type tables = map[schema.TableID]schema.Timestamp
	beat := func(from live.Coordinator, all schema.Timestamp, held tables) []schema.Timestamp {
		b, err := n.client.Heartbeat(from).Send(t.Context(), Horizon{All: all, Tables: held})
		require.NoError(t, err)
		return []schema.Timestamp{b.Safepoint.Of(0), b.Safepoint.Of(1), b.Safepoint.Of(2), b.Safepoint.Of(3)}
	}
	require.Equal(t, []schema.Timestamp{0, 0, 0, 0}, beat(n.self, 30, tables{1: 10, 2: 25}))
	require.Equal(t, []schema.Timestamp{10, 10, 20, 20}, beat(n.other, 20, tables{1: 15}))
	require.Equal(t, []schema.Timestamp{15, 15, 20, 20}, beat(n.self, 30, nil))
}
