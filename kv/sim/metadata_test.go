package sim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// metadata is the store of the metadata of all worlds. It is the real one and stands outside their time,
// which does not go on while they wait for it.
type metadata struct {
	*cluster.Cluster
	catalog *catalog.Catalog
	table   *schema.Table // of the present world: k int8, v bytea, and at timestamp if it is sliced
	codec   *mvcc.Codec
	tables  int

	// mu makes calls take turns; both channels and who serves them are outside.
	mu    sync.Mutex
	calls chan func()
	done  chan struct{}
	epoch uint64 // of the newest service, which alone may write
}

func newMetadata(t *testing.T) *metadata {
	m := &metadata{calls: make(chan func()), done: make(chan struct{})}
	store, err := etcd.Open(t.Context(), etcd.Options{Dir: t.TempDir(), NoSync: true})
	require.NoError(t, err)
	m.catalog, err = catalog.Open(t.Context(), store, catalog.Options{Now: func() time.Time { return time.Unix(1e9, 0) }})
	require.NoError(t, err)
	m.Cluster, err = cluster.Open(t.Context(), store, cluster.Options{Groups: groups})
	require.NoError(t, err)
	require.NoError(t, m.Lead(t.Context(), 1))
	go func() {
		for f := range m.calls {
			f()
			m.done <- struct{}{}
		}
	}()
	t.Cleanup(func() {
		close(m.calls)
		require.NoError(t, m.Cluster.Close())
		require.NoError(t, m.catalog.Close())
		require.NoError(t, store.Close())
	})
	return m
}

// outside runs f in real time. Nothing of the simulated one may be waited for in it.
func (m *metadata) outside(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls <- f
	<-m.done
}

// createTable makes the table of the next world, in which k is the primary key; where rows are packed
// there is none, or k and the time.
func (m *metadata) createTable(t *testing.T, packs, keyed bool) {
	m.tables++
	tbl := schema.Table{
		Namespace: "public", Name: fmt.Sprint("list", m.tables), Time: -1, Partitions: 8, PartitionBy: []int{0}, Replicas: 1,
		Key: []int{0}, KeyName: fmt.Sprintf("list%d_pkey", m.tables),
		Columns: []schema.Column{{ID: 1, Name: "k", Type: types.Of(types.Int8), NotNull: true}, {ID: 2, Name: "v", Type: types.Of(types.Bytea)}},
	}
	switch {
	case packs && keyed:
		tbl.Columns = append(tbl.Columns, schema.Column{ID: 3, Name: "at", Type: types.Of(types.Timestamp), NotNull: true})
		tbl.Key, tbl.Time, tbl.Origin, tbl.Partitions, tbl.PartitionBy = []int{0, 2}, 2, 1, 1, nil
	case packs:
		tbl.Key, tbl.KeyName, tbl.Partitions, tbl.PartitionBy = nil, "", 1, nil
	}
	var err error
	m.outside(func() {
		if m.table, err = m.catalog.CreateTable(context.Background(), tbl); err == nil {
			// Else the world would see the revision of the shards move whenever the machine comes to it.
			_, err = m.Cluster.WaitRev(context.Background(), m.catalog.View().Rev())
		}
	})
	require.NoError(t, err)
	m.codec, err = mvcc.NewCodec(m.table)
	require.NoError(t, err)
	m.epoch = 0
}

// sealed reports whether a node has rows of the table in a segment alone.
func (w *world) sealed(n *node) (found bool) {
	b := n.enter()
	if b == nil {
		return false
	}
	defer b.users.Done()
	for _, g := range b.host.Groups() {
		for _, s := range g.Shards(w.meta.table.Storage()) {
			has, err := mvcc.HasSealed(b.data.Reader(), g.ID(), s.ID)
			require.NoError(w.t, err)
			found = found || has
		}
	}
	return found
}

// unpacked reports whether a node has rows of the table as versions.
func (w *world) unpacked() (found bool) {
	for _, n := range w.nodes {
		for g := schema.GroupID(1); g <= groups; g++ {
			from, to := keys.TableBounds(g, keys.KindRow, w.meta.table.Storage())
			it, err := n.up().data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
			require.NoError(w.t, err)
			found = it.First() || found
			require.NoError(w.t, it.Close())
		}
	}
	return found
}

// row decodes a version of a row of the table.
func (m *metadata) row(k keys.Key, v []byte) (key, string) {
	d, err := m.codec.Row(k.Row, v)
	if err != nil {
		panic(err)
	}
	return key{row: byte(d[0].I)}, d[1].S
}

// claim is the metadata as the service of an epoch sees it: txn.Cluster.
type claim struct {
	*metadata
	epoch uint64
}

func (c claim) write(f func(ctx context.Context) (int64, error)) (rev int64, err error) {
	c.outside(func() {
		if err = etcd.ErrNotManager; c.epoch == c.metadata.epoch {
			rev, err = f(context.Background())
		}
	})
	return rev, err
}

func (c claim) WaitRev(_ context.Context, rev int64) (v *cluster.View, err error) {
	c.outside(func() { v, err = c.Cluster.WaitRev(context.Background(), rev) })
	return v, err
}

func (c claim) CreateShards(_ context.Context, t *schema.Table, want []schema.ShardID, beside schema.GroupID) (int64, error) {
	return c.write(func(ctx context.Context) (int64, error) { return c.Cluster.CreateShards(ctx, t, want, beside) })
}

func (c claim) SetShardState(_ context.Context, ids []schema.ShardID, state schema.ShardState) (int64, error) {
	return c.write(func(ctx context.Context) (int64, error) { return c.Cluster.SetShardState(ctx, ids, state) })
}

func (c claim) RemoveShards(_ context.Context, ids []schema.ShardID) (int64, error) {
	return c.write(func(ctx context.Context) (int64, error) { return c.Cluster.RemoveShards(ctx, ids) })
}

func (c claim) DropTable(_ context.Context, id schema.TableID) (int64, error) {
	return c.write(func(ctx context.Context) (int64, error) { return c.Cluster.DropTable(ctx, id) })
}
