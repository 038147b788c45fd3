package liveness

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node has a Judge, and the only replica of the system group.
type node struct {
	*Judge
	t        testing.TB
	meta     *etcd.Store
	registry *laggingRegistry
	// announced is the last revision announced. The errors are what the Judge's hooks return.
	announced              int64
	announceErr, tablesErr error
}

// laggingRegistry shows a newer view only to a caller that waits for it.
type laggingRegistry struct {
	*live.Registry
	view *live.View
}

func (r *laggingRegistry) View() *live.View { return r.view }

func startNode(t testing.TB) *node {
	closeLater := func(c interface{ Close() error }) { t.Cleanup(func() { require.NoError(t, c.Close()) }) }
	meta, err := etcd.Open(t.Context(), etcd.Options{Program: etcdserver.Program{}, Dir: t.TempDir(), NoSync: true})
	require.NoError(t, err)
	closeLater(meta)
	registry, err := live.Open(t.Context(), meta)
	require.NoError(t, err)
	t.Cleanup(registry.Close)
	log, err := raftlog.OpenStore(raftlog.Options{Dir: "log", FS: store.MemFS()})
	require.NoError(t, err)
	closeLater(log)
	data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	closeLater(data)
	host, err := replica.Open(replica.Options{Log: log, Data: data, Node: 1, Epoch: 1, Groups: []schema.GroupID{schema.SystemGroup}})
	require.NoError(t, err)
	closeLater(host)
	router := route.New(route.Options{Host: host, Self: 1})
	t.Cleanup(router.Close)
	n := &node{t: t, meta: meta, registry: &laggingRegistry{registry, registry.View()}}
	n.Judge = New(Options{
		Registry: n.registry, Router: router,
		Announce: func(_ context.Context, rev int64) error {
			n.announced = rev
			return n.announceErr
		},
		CheckTables: func(context.Context, int64, []replica.TableVersion) error { return n.tablesErr },
	})
	return n
}

// register starts a new coordinator on the node, which ends its earlier one.
func (n *node) register() live.Coordinator {
	s, err := n.registry.Register(n.t.Context(), 1, true)
	require.NoError(n.t, err)
	return s.Coordinator
}

func (n *node) catchUp() { n.registry.view = n.registry.Registry.View() }

func idsOf(c live.Coordinator) *replica.TxnIDs { return replica.NewTxnIDs(c.Node, c.Epoch) }

// A node acts on a death only after it has announced that death.
func TestDeathIsAnnouncedFirst(t *testing.T) {
	n := startNode(t)
	old := n.register()
	n.catchUp()
	_, err := n.Update(t.Context())
	require.NoError(t, err)
	next := n.register()
	n.catchUp()

	n.announceErr = errors.New("no oracle")
	_, err = n.Update(t.Context())
	require.ErrorIs(t, err, n.announceErr)
	require.False(t, n.Gone(old))

	n.announceErr = nil
	for _, want := range []bool{true, false} {
		died, err := n.Update(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, died)
	}
	require.GreaterOrEqual(t, n.announced, next.CreateRev())
	require.True(t, n.Gone(old))
	require.False(t, n.Gone(next))
}

func TestCheck(t *testing.T) {
	n, ctx := startNode(t), t.Context()
	c := n.register()
	n.catchUp()
	ids := idsOf(c)
	txn, decided := ids.Next(), ids.Next()
	term := n.opts.Router.Group(schema.SystemGroup).Local().Serving()
	held := func(group schema.GroupID, term uint64) []replica.HeldLocks {
		return []replica.HeldLocks{{Group: group, Term: term}}
	}
	tables := []replica.TableVersion{{Table: 20000, Version: 1}}
	require.NoError(t, n.Check(ctx, c.CreateRev(), txn, tables, held(schema.SystemGroup, term)))
	require.ErrorIs(t, n.Check(ctx, c.CreateRev(), txn, tables, held(schema.SystemGroup, term+1)), replica.ErrLocksLost)

	err := n.Check(ctx, c.CreateRev(), txn, nil, held(9, term))
	require.ErrorIs(t, err, replica.ErrLocksLost, "the group cannot be reached")
	require.NotErrorIs(t, err, replica.ErrNotLeader, "which the anchor would take for its own state")

	n.tablesErr = replica.ErrSchemaChanged
	require.ErrorIs(t, n.Check(ctx, c.CreateRev(), txn, tables, nil), replica.ErrSchemaChanged)

	// The node's view does not show the death yet, but the commit's revision does.
	_, err = n.meta.Txn(ctx, etcd.Txn{Then: []etcd.Op{etcd.Put(live.DecisionKey(decided.String()), []byte(decided.String()+" 1 5"))}})
	require.NoError(t, err)
	death := n.register().CreateRev()
	require.ErrorIs(t, n.Check(ctx, death, txn, nil, nil), replica.ErrAborted)
	require.NoError(t, n.Check(ctx, death, decided, tables, nil), "its commit point has passed")
	n.catchUp()
	for id, want := range map[replica.TxnID]bool{txn: false, decided: true} {
		committed, err := n.Committed(ctx, id)
		require.NoError(t, err)
		require.Equal(t, want, committed)
	}
}

// Only its own coordinator can say that a transaction has ended.
func TestEnded(t *testing.T) {
	n := startNode(t)
	earlier, c := n.register(), n.register()
	ids := idsOf(c)
	open, ended := ids.Next(), ids.Next()
	all := []replica.TxnID{open, ended, idsOf(earlier).Next(), idsOf(live.Coordinator{Node: 2, Epoch: c.Epoch}).Next()}
	remove := ServeEnded(n.opts.Router.Mux(), c, func(txn replica.TxnID) bool { return txn == open }, c.CreateRev)
	require.Equal(t, []replica.TxnID{ended}, n.Ended(t.Context(), all))
	remove()
	require.Empty(t, n.Ended(t.Context(), all))
}

// serveEnded passes a request to a coordinator whose transactions have all ended.
func serveEnded(t *testing.T, c live.Coordinator, request []byte) (ended []replica.TxnID, err error) {
	var mux wire.Mux
	defer ServeEnded(&mux, c, func(replica.TxnID) bool { return false }, func() int64 { return 1 })()
	response, err := mux.Serve(t.Context(), methodEnded, request, nil, func() {})
	if err != nil {
		return nil, err
	}
	r := wire.NewReader(response)
	_, ended = r.Int(), readTxns(r)
	require.NoError(t, r.Done())
	for _, txn := range ended {
		require.Equal(t, c, coordinatorOf(txn))
	}
	return ended, nil
}

func endedRequest() (live.Coordinator, []replica.TxnID, []byte) {
	c := live.Coordinator{Node: 3, Epoch: 9}
	ids := idsOf(c)
	txns := []replica.TxnID{ids.Next(), ids.Next()}
	var w wire.Writer
	writeTxns(&w, txns)
	return c, txns, w.B
}

func TestEndedMessage(t *testing.T) {
	c, txns, valid := endedRequest()
	ended, err := serveEnded(t, c, valid)
	require.NoError(t, err)
	require.Equal(t, txns, ended)
	for size := range valid {
		_, err := serveEnded(t, c, valid[:size])
		require.Error(t, err, "cut to %d bytes", size)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		damaged := slices.Clone(valid)
		damaged[rng.IntN(len(damaged))] = byte(rng.Uint32())
		_, _ = serveEnded(t, c, damaged)
	}
}

func FuzzEnded(f *testing.F) {
	c, _, valid := endedRequest()
	f.Add(valid)
	f.Fuzz(func(t *testing.T, request []byte) { _, _ = serveEnded(t, c, request) })
}
