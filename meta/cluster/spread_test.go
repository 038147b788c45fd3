package cluster

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// grow makes a cluster of five nodes. Node 1 leads groups 1 to 4, and each other node one group.
func (w *world) grow(t *testing.T) {
	t.Helper()
	for id := schema.NodeID(2); id <= 5; id++ {
		_, err := w.store.Txn(t.Context(), etcd.Txn{Then: []etcd.Op{etcd.Put(nodeKey(id), appendNode(nil, &Node{Epoch: 1, Data: true}))}})
		require.NoError(t, err)
	}
	for id := schema.GroupID(1); id <= 8; id++ {
		leader := schema.NodeID(max(int(id)-3, 1))
		g := &Group{ID: id, Generation: 2}
		for i := range schema.NodeID(3) {
			node := (leader+i-1)%5 + 1
			g.Replicas = append(g.Replicas, Replica{ID: schema.ReplicaID(2, node), Node: node})
		}
		require.NoError(t, w.SetGroups(t.Context(), []*Group{g}))
		require.NoError(t, w.ReportGroup(t.Context(), &GroupStatus{Group: id, Leader: leader, Term: 2}))
	}
}

// create creates shards of a table, and returns the group of the last one.
func (w *world) create(t *testing.T, table *schema.Table, ids ...schema.ShardID) schema.GroupID {
	t.Helper()
	for i := range ids {
		ids[i].Table = table.Storage()
	}
	_, err := w.CreateShards(t.Context(), table, ids, 0)
	require.NoError(t, err)
	s, _ := w.View().Shard(ids[len(ids)-1])
	return s.Group
}

// shardsByLeader returns how many of a table's shards each leader has, in ascending order.
func (w *world) shardsByLeader(table *schema.Table) []int {
	counts := map[schema.NodeID]int{}
	for _, s := range w.View().AllShards(table.Storage()) {
		counts[w.View().Leader(s.Group)]++
	}
	return slices.Sorted(maps.Values(counts))
}

func TestSpreadRuns(t *testing.T) {
	w := newWorld(t)
	w.grow(t)
	day := func(n int) (ids []schema.ShardID) {
		for slice := range runSlices {
			ids = append(ids, schema.ShardID{Start: int64(n*runSlices+slice) * 10})
		}
		return ids
	}
	atOnce, daily := w.sliced(t, "at_once", 1), w.sliced(t, "daily", 1)
	var all []schema.ShardID
	for n := range 180 {
		all = append(all, day(n)...)
	}
	w.create(t, atOnce, all...)
	require.Equal(t, slices.Repeat([]int{36 * runSlices}, 5), w.shardsByLeader(atOnce))
	for n := range 10 {
		w.create(t, daily, day(-n)...)
	}
	require.Equal(t, slices.Repeat([]int{2 * runSlices}, 5), w.shardsByLeader(daily))

	parted := w.sliced(t, "parted", 10)
	for partition := range uint16(10) {
		w.create(t, parted, schema.ShardID{Partition: partition})
	}
	require.Equal(t, []int{2, 2, 2, 2, 2}, w.shardsByLeader(parted))

	// Node 3 has a replica of all groups but those that nodes 4 and 5 lead, and node 4 is down.
	require.NoError(t, w.UpdateNode(t.Context(), 3, func(n *Node) { n.Full = true }))
	require.NoError(t, w.UpdateNode(t.Context(), 4, func(n *Node) { n.Down = true }))
	for n := range 3 {
		require.EqualValues(t, 5, w.View().Leader(w.create(t, daily, day(n+1)...)))
	}
}

// Groups 1 to 5 have their followers on the next two nodes, and the others on nodes 1 and 2.
func TestSpreadFollowersOfPartitions(t *testing.T) {
	w := newWorld(t)
	w.grow(t)
	for id := schema.GroupID(1); id <= 8; id++ {
		leader := schema.NodeID(id)
		nodes := []schema.NodeID{leader, leader%5 + 1, (leader+1)%5 + 1}
		if id > 5 {
			leader -= 3
			nodes = []schema.NodeID{leader, 1, 2}
		}
		g := &Group{ID: id, Generation: 3}
		for _, node := range nodes {
			g.Replicas = append(g.Replicas, Replica{ID: schema.ReplicaID(3, node), Node: node})
		}
		require.NoError(t, w.SetGroups(t.Context(), []*Group{g}))
		require.NoError(t, w.ReportGroup(t.Context(), &GroupStatus{Group: id, Leader: leader, Term: 3}))
	}
	for i := range 20 {
		table, replicas := w.sliced(t, fmt.Sprint("t", i), 5), map[schema.NodeID]int{}
		for partition := range uint16(5) {
			for _, r := range w.View().Group(w.create(t, table, schema.ShardID{Partition: partition})).Replicas {
				replicas[r.Node]++
			}
		}
		require.Equal(t, []int{1, 1, 1, 1, 1}, w.shardsByLeader(table))
		require.Less(t, slices.Max(slices.Collect(maps.Values(replicas))), 5, "%v", replicas)
	}
}

func TestSpreadOverflow(t *testing.T) {
	w := newWorld(t)
	w.grow(t)
	table, previous := w.sliced(t, "t", 1), schema.NodeID(0)
	for sequence := range uint16(20) {
		group := w.create(t, table, schema.ShardID{Sequence: sequence})
		require.Equal(t, group, w.create(t, table, schema.ShardID{Start: 10, Sequence: sequence}))
		require.NotEqual(t, previous, w.View().Leader(group))
		previous = w.View().Leader(group)
	}
	require.Equal(t, []int{8, 8, 8, 8, 8}, w.shardsByLeader(table))
}

// Regular tables start in one group, also in a cluster, unless a foreign key ties them to a table elsewhere.
func TestRegularTablesStartTogether(t *testing.T) {
	w := newWorld(t)
	regular := func(parents ...*schema.Table) *schema.Table {
		table := schema.Table{
			Name: fmt.Sprint("t", len(w.catalog.View().Tables())), Time: -1, Partitions: 8, Key: []int{0},
			Columns: []schema.Column{{Name: "id", Type: types.Of(types.Int8), NotNull: true}},
		}
		got, err := w.catalog.CreateTable(t.Context(), table)
		require.NoError(t, err)
		tied := *got
		for _, p := range parents {
			tied.ForeignKeys = append(tied.ForeignKeys, schema.ForeignKey{Table: p.ID})
		}
		return &tied
	}
	old := regular()
	home := w.create(t, old, schema.ShardID{Partition: 3})
	require.Equal(t, home, w.create(t, regular(), schema.ShardID{}), "a single node keeps them together")
	w.grow(t)
	require.Equal(t, home, w.create(t, old, schema.ShardID{Partition: 5}))

	require.Equal(t, home, HomeGroup(w.View().Groups()))
	require.Equal(t, home, w.create(t, regular(), schema.ShardID{}))

	// A table that is first written while the home group has a full disk starts elsewhere.
	setFull := func(isFull bool) {
		require.NoError(t, w.UpdateNode(t.Context(), w.View().Group(home).Replicas[0].Node, func(n *Node) { n.Full = isFull }))
	}
	setFull(true)
	topic := regular()
	group := w.create(t, topic, schema.ShardID{Partition: 1})
	require.NotEqual(t, home, group)
	setFull(false)
	require.Equal(t, group, w.create(t, topic, schema.ShardID{Partition: 0}, schema.ShardID{Partition: 7}))
	require.Equal(t, group, w.create(t, regular(regular(), topic), schema.ShardID{}), "a foreign key")
	parent := regular()
	parent.Referrers = []schema.TableID{topic.ID}
	require.Equal(t, group, w.create(t, parent, schema.ShardID{}), "a foreign key the other way")
}

// The home group stays the same while a cluster grows, and passes on when it is sealed.
func TestHomeGroup(t *testing.T) {
	groups := []*Group{{State: GroupSystem}}
	for id := schema.GroupID(1); id <= 400; id++ {
		groups = append(groups, &Group{ID: id})
	}
	home := HomeGroup(groups[:1+firstGroups])
	require.NotZero(t, home)
	require.Equal(t, home, HomeGroup(groups))
	for range firstGroups {
		groups[HomeGroup(groups)].State = GroupSealed
	}
	require.EqualValues(t, firstGroups+1, HomeGroup(groups))
	require.Zero(t, HomeGroup(groups[:1+firstGroups]))
}

// The followers of a group are down. Neither the next slice of a day in that group nor a new day goes there.
func TestNoShardWithoutMajority(t *testing.T) {
	w := newWorld(t)
	w.grow(t)
	table := w.sliced(t, "readings", 1)
	for _, r := range w.View().Group(w.create(t, table, schema.ShardID{})).Replicas[1:] {
		require.NoError(t, w.UpdateNode(t.Context(), r.Node, func(n *Node) { n.Down = true }))
	}
	for day := range int64(10) {
		id := w.create(t, table, schema.ShardID{Start: (day*runSlices + 1) * 10})
		require.True(t, w.View().Group(id).HasMajority(w.View().Up), "day %d", day)
	}
}

// The slices and the uniqueness shards of a table share a group on one node, and in a cluster if it is a queue.
func TestSlicesFollowKeys(t *testing.T) {
	w := newWorld(t)
	countGroups := func(name string, indexes ...schema.Index) int {
		table, err := w.catalog.CreateTable(t.Context(), schema.Table{
			Name: name, Time: 0, Origin: -960, Width: 10, Partitions: 1, Key: []int{1},
			Columns: []schema.Column{{Name: "due", Type: types.Of(types.Timestamp)}, {Name: "id", Type: types.Of(types.Int8), NotNull: true}},
		})
		require.NoError(t, err)
		table = table.Clone()
		table.Indexes = indexes
		w.create(t, table, schema.ShardID{Start: 10_000}, schema.ShardID{Start: 20_000}, schema.ShardID{Start: 30_000})
		for n := range uint16(8) {
			w.create(t, table, schema.ShardID{Partition: schema.IndexPartition + n}, schema.ShardID{Start: -1000 * int64(n)})
		}
		groups := map[schema.GroupID]bool{}
		for _, s := range w.View().AllShards(table.Storage()) {
			groups[s.Group] = true
		}
		return len(groups)
	}
	require.Equal(t, 1, countGroups("alone"))
	w.grow(t)
	require.Greater(t, countGroups("events"), 4)
	require.Equal(t, 1, countGroups("queue", schema.Index{Purpose: schema.DueIndex, Keys: []schema.IndexKey{{Column: 0}}}))
}
