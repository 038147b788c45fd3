package sim

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// metadata is the simulated etcd of a world, and what the world itself knows and decides about the
// cluster.
type metadata struct {
	etcd *etcd.Memory
	// store and registry are the world's own connection, which has no faults.
	store    *etcd.Store
	registry *live.Registry

	table *schema.Table // k int8, v bytea, and at timestamp if it is time-partitioned
	codec *mvcc.Codec

	// full is the node that reports a full disk, or 0. The balancer moves its replicas away.
	full atomic.Uint32
	// slow is the node whose measurements of its disk take syncTime, or 0. Its stores are not slowed,
	// because simulated time stands still while a goroutine waits for one of their mutexes.
	slow     atomic.Uint32
	syncTime atomic.Int64
	// outsider is the node that is no member of the metadata store, and so must have no replica of
	// the system group.
	outsider atomic.Uint32
}

func newMetadata(t *testing.T) *metadata {
	m := &metadata{etcd: etcd.NewMemory()}
	m.outsider.Store(4)
	var err error
	m.store, err = m.etcd.Connect(perfectLink{}, etcd.Options{})
	require.NoError(t, err)
	m.registry, err = live.Open(t.Context(), m.store)
	require.NoError(t, err)
	return m
}

func (m *metadata) close(t *testing.T) {
	m.registry.Close()
	require.NoError(t, m.store.Close())
}

func (m *metadata) isMember(id schema.NodeID) bool {
	return uint32(id) != m.outsider.Load() && id <= cluster.MaxCopies
}

// room implements balancer.AgentOptions.Room.
func (m *metadata) room(id schema.NodeID) int64 {
	if m.full.Load() == uint32(id) {
		return -1
	}
	return 1 << 40
}

// syncDisk implements heal.Options.SyncDisk.
func (m *metadata) syncDisk(id schema.NodeID) error {
	for began := time.Now(); m.slow.Load() == uint32(id) && time.Since(began) < time.Duration(m.syncTime.Load()); {
		time.Sleep(pollEvery)
	}
	return nil
}

// isDead reports whether a coordinator has been declared dead by now.
func (m *metadata) isDead(t *testing.T, c live.Coordinator) bool {
	kv, _, _, err := m.store.Get(context.Background(), c.Alive().Key)
	require.NoError(t, err)
	return kv.CreateRev != c.CreateRev()
}

// declareDead ends the registration of a node's coordinator although the node may be running, as
// the expiry of its lease would.
func (w *world) declareDead(n *node) {
	if c, ok := w.meta.registry.View().Coordinator(n.id); ok {
		_, err := w.meta.registry.Expire(context.Background(), c)
		require.NoError(w.t, err)
		w.count(&w.Deaths)
	}
}

// createTable creates the table, in which k is the primary key. Where rows are packed there is no
// key, or the key is k and the time.
func (m *metadata) createTable(t *testing.T, packs, keyed, inOneGroup bool) {
	tbl := schema.Table{
		Namespace: "public", Name: "list", Time: -1, Partitions: 8, PartitionBy: []int{0}, Replicas: 1,
		Key: []int{0}, KeyName: "list_pkey",
		Columns: []schema.Column{{ID: 1, Name: "k", Type: types.Of(types.Int8), NotNull: true}, {ID: 2, Name: "v", Type: types.Of(types.Bytea)}},
	}
	switch {
	case packs && keyed:
		tbl.Columns = append(tbl.Columns, schema.Column{ID: 3, Name: "at", Type: types.Of(types.Timestamp), NotNull: true})
		tbl.Key, tbl.Time, tbl.Origin, tbl.Partitions, tbl.PartitionBy = []int{0, 2}, 2, 1, 1, nil
	case packs:
		tbl.Key, tbl.KeyName, tbl.Partitions, tbl.PartitionBy = nil, "", 1, nil
	case inOneGroup:
		tbl.Partitions, tbl.PartitionBy = 1, nil
	}
	_, err := m.store.Claim(t.Context(), etcd.Manager{Node: 1, Epoch: 1}) // below the epoch of every manager
	require.NoError(t, err)
	tables, err := catalog.Open(t.Context(), m.store, catalog.Options{})
	require.NoError(t, err)
	m.table, err = tables.CreateTable(t.Context(), tbl)
	require.NoError(t, err)
	require.NoError(t, tables.Close())
	m.codec, err = mvcc.NewCodec(m.table)
	require.NoError(t, err)
}

// misplaced returns how a group differs from its descriptor or from its number of voters, or "".
func (w *world) misplaced(id schema.GroupID, leader led, info replica.GroupInfo) string {
	view := leader.roles.cluster.View()
	desc, voters := view.Group(id), min(view.Replicas(), len(w.remaining()))
	if id == schema.SystemGroup {
		voters = len(slices.DeleteFunc(w.remaining(), func(n *node) bool { return !w.meta.isMember(n.id) }))
	}
	if len(desc.Replicas) != voters || len(info.Replicas) != voters {
		return fmt.Sprintf("replicas %+v, in Raft %+v", desc.Replicas, info.Replicas)
	}
	for _, n := range w.remaining() {
		r, listed := desc.ReplicaOn(n.id)
		votes := slices.ContainsFunc(info.Replicas, func(x replica.ReplicaInfo) bool { return x.ID == r.ID && !x.Learner })
		if g := n.up().host.Group(id); listed != (g != nil) || listed && (!r.Voter() || !votes || g.Replica() != r.ID) {
			return fmt.Sprintf("node %d does not follow %+v, in Raft %+v", n.id, desc.Replicas, info.Replicas)
		}
	}
	return ""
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
		for g := schema.GroupID(1); g <= w.groups; g++ {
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
