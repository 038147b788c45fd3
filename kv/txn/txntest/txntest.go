// Package txntest starts a node without SQL, for the tests of the packages that work for kv/txn.
package txntest

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// Node has one group for rows, and keeps them in memory. Nothing runs in its background.
type Node struct {
	DB      *txn.DB
	Catalog *catalog.Catalog
	Cluster *cluster.Cluster
	Data    *store.Store
	Group   *replica.Group
	Meta    *etcd.Store

	t *testing.T
}

// Start returns a Node that ends with the test. cache may be nil, and must outlive the node.
func Start(t *testing.T, cache *store.Cache) *Node {
	n, ctx, fs := &Node{t: t}, t.Context(), store.MemFS()
	closeLater := func(c io.Closer, err error) {
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, c.Close()) })
	}
	meta, err := etcd.Open(ctx, etcd.Options{Program: etcdserver.Program{}, Dir: t.TempDir(), NoSync: true})
	closeLater(meta, err)
	n.Meta = meta
	n.Catalog, err = catalog.Open(ctx, meta, catalog.Options{})
	closeLater(n.Catalog, err)
	n.Cluster, err = cluster.Open(ctx, meta, cluster.Options{Groups: 1})
	closeLater(n.Cluster, err)
	node, epoch := n.Cluster.Node(), n.Cluster.Epoch()
	require.NoError(t, n.Cluster.Lead(ctx, epoch))
	log, err := raftlog.OpenStore(raftlog.Options{Dir: "log", FS: fs, FileSize: 1 << 20})
	closeLater(log, err)
	n.Data, err = store.Open(store.Options{Dir: "data", FS: fs, Cache: cache})
	closeLater(n.Data, err)
	host, err := replica.Open(replica.Options{Log: log, Data: n.Data, Node: node, Epoch: epoch, Groups: []schema.GroupID{schema.SystemGroup, 1}})
	closeLater(host, err)
	oracle := tso.New(host.Group(schema.SystemGroup), time.Now)
	t.Cleanup(oracle.Close)
	host.SetOracle(oracle)
	n.Group = host.Group(1)
	n.DB, err = txn.New(txn.Options{
		Host: host, Oracle: oracle, Cluster: n.Cluster, Table: n.Catalog.Stored, Data: n.Data, Node: node, Epoch: epoch,
		TablesFrom: n.Catalog.TablesFrom, SealQuiet: -1, CollectInterval: -1,
	})
	closeLater(n.DB, err)
	return n
}

// Table creates a table (ts, host, n) with slices of one second, after change has edited it.
func (n *Node) Table(change func(*schema.Table)) *schema.Table {
	table := schema.Table{Namespace: "public", Name: "t", Width: 1e6, Origin: 1e6, Partitions: 1, Replicas: 1, Columns: []schema.Column{
		{ID: 1, Name: "ts", Type: types.Of(types.Timestamp), NotNull: true},
		{ID: 2, Name: "host", Type: types.Of(types.Int8), NotNull: true},
		{ID: 3, Name: "n", Type: types.Of(types.Int8)},
	}}
	change(&table)
	created, err := n.Catalog.CreateTable(n.t.Context(), table)
	require.NoError(n.t, err)
	return created
}

// Insert commits one row for each time. The other columns have the time's position.
func (n *Node) Insert(table *schema.Table, times ...int64) {
	b := vector.NewBuilder(vector.Int64, vector.Int64, vector.Int64)
	for i, ts := range times {
		require.NoError(n.t, b.AppendDatums([]vector.Datum{vector.IntDatum(ts), vector.IntDatum(int64(i)), vector.IntDatum(int64(i))}))
	}
	tx := n.DB.Begin(txn.ReadCommitted)
	require.NoError(n.t, errors.Join(tx.Insert(n.t.Context(), table, b.Batch()), tx.Commit(n.t.Context())))
}

// Rows counts the rows of a table at a new snapshot.
func (n *Node) Rows(table *schema.Table) (rows int) {
	tx := n.DB.Begin(txn.ReadCommitted)
	require.NoError(n.t, errors.Join(tx.EachBatch(n.t.Context(), table, func(b *vector.Batch) error {
		rows += b.Len
		return nil
	}), tx.Rollback(n.t.Context())))
	return rows
}

// Keys counts the stored keys of a kind.
func (n *Node) Keys(kind keys.Kind) (count int) {
	require.NoError(n.t, n.Group.Settle(n.t.Context(), 0))
	from, to := keys.KindBounds(n.Group.ID(), kind)
	it, err := n.Data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	require.NoError(n.t, err)
	for ok := it.First(); ok; ok = it.Next() {
		count++
	}
	require.NoError(n.t, it.Close())
	return count
}
