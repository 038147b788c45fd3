package rpc

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/big"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/rpc/rpctest"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// member is a node with real sockets; its replicas have its id in all groups.
type member struct {
	*replica.Host
	c      *cluster
	id     schema.NodeID
	log    *raftlog.Store
	data   *store.Store
	server *Server
	peers  *Peers
}

// cluster is three members and the network between them.
type cluster struct {
	t       testing.TB
	tls     *authority // nil: plain connections
	now     atomic.Uint64
	ids     *replica.TxnIDs
	members map[schema.NodeID]*member // those that run
	address map[schema.NodeID]*atomic.Pointer[string]
	links   map[[2]schema.NodeID]*rpctest.Proxy // from, to
	disks   map[schema.NodeID]store.FS
	dir     string // "": in memory
	tick    time.Duration
}

var all = []schema.NodeID{1, 2, 3}

func newCluster(t testing.TB, tls *authority, dir string) *cluster {
	c := &cluster{
		t: t, tls: tls, dir: dir, ids: replica.NewTxnIDs(1, 1), members: map[schema.NodeID]*member{}, address: map[schema.NodeID]*atomic.Pointer[string]{},
		links: map[[2]schema.NodeID]*rpctest.Proxy{}, disks: map[schema.NodeID]store.FS{},
	}
	c.now.Store(1 << 40)
	c.tick = 50 * time.Millisecond
	for _, id := range all {
		c.address[id] = new(atomic.Pointer[string])
		c.disks[id] = store.MemFS()
		if dir != "" {
			c.disks[id] = store.DiskFS()
		}
	}
	for _, from := range all {
		for _, to := range all {
			if from != to {
				c.links[[2]schema.NodeID{from, to}] = rpctest.NewProxy(t, func() string { return *c.address[to].Load() })
			}
		}
	}
	for _, id := range all {
		c.start(id)
	}
	t.Cleanup(func() {
		for id := range c.members {
			c.stop(id)
		}
	})
	return c
}

// Now makes cluster an oracle.
func (c *cluster) Now(_ context.Context, n int) (schema.Timestamp, int64, error) {
	return schema.Timestamp(c.now.Add(uint64(n)) - uint64(n) + 1), 1, nil
}

func (c *cluster) start(id schema.NodeID) {
	t := c.t
	m := &member{c: c, id: id}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	address := l.Addr().String()
	c.address[id].Store(&address)
	var client *tls.Config
	if c.tls != nil {
		l, client = tls.NewListener(l, c.tls.config(t, id)), c.tls.config(t, id)
	}
	m.server = Serve(l, ServerOptions{})
	m.peers = NewPeers(PeersOptions{
		Cluster: "c", Self: id, TLS: client,
		Address: func(to schema.NodeID) string { return c.links[[2]schema.NodeID{id, to}].Addr() },
		NodeOf:  func(_ schema.GroupID, r uint64) (schema.NodeID, bool) { return schema.NodeID(r), true },
	})
	dir := ""
	if c.dir != "" {
		dir = fmt.Sprintf("%s/%d-", c.dir, id)
	}
	m.log, err = raftlog.OpenStore(raftlog.Options{Dir: dir + "raft", FS: c.disks[id]})
	require.NoError(t, err)
	m.data, err = store.Open(store.Options{Dir: dir + "data", FS: c.disks[id]})
	require.NoError(t, err)
	m.Host, err = replica.Open(replica.Options{
		Log: m.log, Data: m.data, Node: id, Epoch: 1, Groups: []schema.GroupID{0, 1}, Transport: m.peers,
		Members: func(schema.GroupID) (uint64, []uint64) { return uint64(id), []uint64{1, 2, 3} },
		Tick:    c.tick, FlushIdle: 50 * time.Millisecond, LogKeep: 5,
	})
	require.NoError(t, err)
	m.SetOracle(c)
	m.server.Attach("c", id, m.Host)
	c.members[id] = m
}

func (c *cluster) stop(id schema.NodeID) {
	m := c.members[id]
	delete(c.members, id)
	require.NoError(c.t, m.peers.Close())
	require.NoError(c.t, m.Host.Close())
	require.NoError(c.t, m.server.Close())
	require.NoError(c.t, m.data.Close())
	require.NoError(c.t, m.log.Close())
}

// leader waits for a member other than one that leads group 1.
func (c *cluster) leader(but schema.NodeID) (l *member) {
	eventually(c.t, "a leader", func() bool {
		for _, m := range c.members {
			if m.id != but && m.Group(1).Serving() != 0 {
				l = m
				return true
			}
		}
		return false
	})
	return l
}

var shard = schema.ShardID{Table: 1}

// commit writes a new row of n bytes at whoever leads, but the given node.
func (c *cluster) commit(n int, but schema.NodeID) {
	txn := c.ids.Next()
	eventually(c.t, "a commit", func() bool {
		err := c.leader(but).commit(txn, n)
		if !errors.Is(err, replica.ErrNotLeader) && !errors.Is(err, replica.ErrUnknown) {
			require.NoError(c.t, err)
		}
		return err == nil
	})
}

func (m *member) commit(txn replica.TxnID, n int) error {
	var w mvcc.WriteSet
	w.Begin(shard, 0)
	w.Add(mvcc.Insert, mvcc.None, append(txn[:], 0), make([]byte, n))
	_, err := m.Group(1).Committer().Commit(context.Background(), replica.CommitRequest{Write: replica.Write{Txn: txn, WriteSet: w.Bytes()}})
	return err
}

// equal waits until all members hold the same.
func (c *cluster) equal() {
	eventually(c.t, "the same everywhere", func() bool {
		sums := map[uint64]bool{}
		for _, m := range c.members {
			sums[m.sum()] = true
		}
		return len(sums) == 1
	})
}

// sum digests the state of group 1.
func (m *member) sum() uint64 {
	from, to := keys.GroupBounds(1)
	it, err := m.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	require.NoError(m.c.t, err)
	h := xxhash.New()
	for ok := it.First(); ok; ok = it.Next() {
		_, _ = h.Write(it.Key())
		_, _ = h.Write(it.Value())
	}
	require.NoError(m.c.t, it.Close())
	return h.Sum64()
}

func eventually(t testing.TB, what string, f func() bool) {
	t.Helper()
	for range 3000 {
		if f() {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
	t.Fatalf("never: %s", what)
}

// authority signs the certificates of a cluster.
type authority struct {
	cert *x509.Certificate
	key  ed25519.PrivateKey
}

func newAuthority(t testing.TB) *authority {
	pub, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, pub, key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return &authority{cert, key}
}

// config is for both sides of a connection.
func (a *authority) config(t testing.TB, id schema.NodeID) *tls.Config {
	pub, key, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		SerialNumber: big.NewInt(2), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{fmt.Sprintf("node-%d", id)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, a.cert, pub, a.key)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.VerifyClientCertIfGiven, NextProtos: []string{"h2"},
	}
}

// Three nodes over sockets with TLS elect, commit, and go on when connections break, when
// the leader is cut off without a word, and when one is away for so long that it needs a
// snapshot. In the end all hold the same.
func TestRaft(t *testing.T) {
	c := newCluster(t, newAuthority(t), "")
	l := c.leader(0)
	require.NoError(t, l.Group(1).OpenShards(t.Context(), []replica.ShardOpen{{ID: shard}}, 1))
	c.commit(10, 0)
	c.equal()
	for _, id := range all {
		if id != l.id {
			require.True(t, l.peers.Alive(id))
		}
	}

	for _, p := range c.links {
		p.Break()
	}
	c.commit(10, 0)
	c.equal()

	old := c.leader(0)
	for k, p := range c.links {
		if slices.Contains(k[:], old.id) {
			p.Cut()
		}
	}
	c.commit(10, old.id)
	eventually(t, "the old leader gives up", func() bool { return old.Group(1).Serving() == 0 })
	for _, p := range c.links {
		p.Heal()
	}
	c.equal()

	for _, entries := range []int{3, 280} {
		gone := c.leader(0)
		lost, last := gone.id, gone.Group(1).Info().Last
		c.stop(lost)
		for range entries {
			c.commit(10, 0)
		}
		l = c.leader(0)
		if entries > 3 {
			eventually(t, "a shorter log", func() bool { return l.Group(1).Info().First > last+1 })
		}
		require.False(t, l.peers.Alive(lost))
		c.start(lost)
		c.equal()
	}
}

// A node tells those that are wrong here why it refuses them.
func TestRefused(t *testing.T) {
	a := newAuthority(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s := Serve(tls.NewListener(l, a.config(t, 2)), ServerOptions{})
	defer func() { require.NoError(t, s.Close()) }()
	ask := func(self, to schema.NodeID, cluster string, c *tls.Config) error {
		p := NewPeers(PeersOptions{
			Cluster: cluster, Self: self, TLS: c,
			Address: func(schema.NodeID) string { return l.Addr().String() },
		})
		defer func() { require.NoError(t, p.Close()) }()
		r, err := p.remote(to)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err = r.open(ctx, methodLog, grpc.WaitForReady(false))
		return err
	}
	mine := a.config(t, 1)
	mine.ServerName = "node-2"
	require.ErrorContains(t, ask(1, 2, "c", mine), "no replicas yet")
	s.Attach("c", 2, nil)
	require.NoError(t, ask(1, 2, "c", mine))
	require.ErrorContains(t, ask(1, 2, "d", mine), `node 2 belongs to cluster c, not to "d"`)
	require.ErrorContains(t, ask(1, 3, "c", mine), `this is node 2, not "3"`)
	anonymous := mine.Clone()
	anonymous.Certificates = nil
	require.ErrorContains(t, ask(1, 2, "c", anonymous), "need a certificate")
	// Its certificate is for node-2.
	require.ErrorContains(t, ask(1, 3, "c", a.config(t, 1)), "node-3")
	require.Error(t, ask(1, 2, "c", newAuthority(t).config(t, 1)))
}
