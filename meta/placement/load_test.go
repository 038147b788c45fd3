package placement

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
)

// farm is a model of 100 nodes with two groups each. Node 1 is the manager, and group 1 the home group.
type farm struct {
	t      *testing.T
	tables []Bundle
	moves  map[int]int // by table
}

const (
	farmNodes = 100
	// nodeRate is the rate of writes that takes all cores of a node.
	nodeRate = 10_000
)

func nodeOf(g schema.GroupID) schema.NodeID { return schema.NodeID((g-1)%farmNodes + 1) }

func (f *farm) groups() (groups []WeighedGroup) {
	loads := map[schema.NodeID]NodeLoad{}
	for id := range schema.GroupID(2 * farmNodes) {
		groups = append(groups, WeighedGroup{ID: id + 1, Leader: nodeOf(id + 1), TakesShards: true})
	}
	for _, b := range f.tables {
		groups[b.Group-1].Weight = groups[b.Group-1].Weight.Plus(b.Weight)
		loads[nodeOf(b.Group)] = NodeLoad{Used: loads[nodeOf(b.Group)].Used + b.Weight[Writes]/nodeRate}
	}
	for i := range groups {
		groups[i].Load = loads[groups[i].Leader]
	}
	return groups
}

// settle spreads and gathers tables as the manager does, until nothing moves.
func (f *farm) settle() {
	clear(f.moves)
	for round := 0; ; round++ {
		require.Less(f.t, round, 2*farmNodes, "the cluster does not come to rest")
		groups := f.groups()
		var moves []ShardMove
		if i := slices.IndexFunc(f.tables, func(b Bundle) bool { return b.Group != 1 && MayGather(groups[0].Load, groups[b.Group-1].Load, 1) }); i >= 0 {
			for j, b := range f.tables {
				if b.Group == f.tables[i].Group {
					moves = append(moves, ShardMove{Bundle: j, To: 1})
				}
			}
		} else if Uneven(groups) || IsCrowded(groups) {
			moves = NextShardMoves(groups, f.tables)
		}
		if len(moves) == 0 {
			return
		}
		for _, m := range moves {
			f.tables[m.Bundle].Group = m.To
			f.moves[m.Bundle]++
			require.LessOrEqual(f.t, f.moves[m.Bundle], 2, "table %d goes back and forth", m.Bundle)
		}
	}
}

func (f *farm) setLoad(rate float64, client func(table int) int) {
	for i := range f.tables {
		f.tables[i].Weight[Writes], f.tables[i].Client = rate, schema.NodeID(client(i))
	}
	f.settle()
}

func (f *farm) count(holds func(Bundle) bool) int {
	return len(slices.DeleteFunc(slices.Clone(f.tables), func(b Bundle) bool { return !holds(b) }))
}

// Tables follow their load and their clients in a large cluster, and rest while neither changes.
func TestLoadsShift(t *testing.T) {
	f := &farm{t: t, tables: slices.Repeat([]Bundle{{Group: 1}}, 10*farmNodes), moves: map[int]int{}}
	isHome := func(b Bundle) bool { return b.Group == 1 }
	isAtClient := func(b Bundle) bool { return nodeOf(b.Group) == b.Client }

	f.setLoad(1, func(i int) int { return i%farmNodes + 1 })
	require.Empty(t, f.moves, "a lightly loaded cluster keeps its tables together")

	f.setLoad(600, func(i int) int { return i%farmNodes + 1 })
	require.Equal(t, len(f.tables), f.count(isAtClient))
	require.Equal(t, len(f.tables), f.count(func(b Bundle) bool { return b.Group <= farmNodes }), "each node has one busy group")

	// One table takes a whole node, and no move can help it. The others leave that node.
	f.tables[5].Weight[Writes] = 3 * nodeRate
	f.settle()
	require.Zero(t, f.moves[5])
	require.Less(t, f.count(func(b Bundle) bool { return b.Group == f.tables[5].Group }), 10)

	// Half of the nodes lose their clients to the others. Every node still does its share.
	f.setLoad(600, func(i int) int { return i%(farmNodes/2) + 1 })
	require.False(t, Uneven(f.groups()))

	f.setLoad(1, func(int) int { return 0 })
	require.Equal(t, len(f.tables), f.count(isHome))

	// Tables without a main client spread too.
	f.setLoad(600, func(int) int { return 0 })
	require.False(t, Uneven(f.groups()))
}

// Two full nodes do not exchange tables, although one of them manages more writes.
func TestFullNodesKeepTheirTables(t *testing.T) {
	tables := slices.Concat(slices.Repeat([]Bundle{{Group: 1, Weight: Weight{Writes: 300}}}, 10), slices.Repeat([]Bundle{{Group: 2, Weight: Weight{Writes: 100}}}, 10))
	groups := weigh(tables)[:2]
	groups[0].Load, groups[1].Load = NodeLoad{Queued: 5}, NodeLoad{Queued: 4}
	require.Empty(t, NextShardMoves(groups, tables))
	groups[1].Load.Queued = 1
	require.NotEmpty(t, NextShardMoves(groups, tables))
}

// Under a quota, a manager that looks idle does not take back what it could not do before.
func TestGatheringRemembersQuota(t *testing.T) {
	half := NodeLoad{Used: 0.07}
	require.True(t, MayGather(half, half, 1))
	require.False(t, MayGather(half, half, 0.15))
	require.True(t, MayGather(NodeLoad{Used: 0.01}, NodeLoad{Used: 0.01}, 0.15))
}
