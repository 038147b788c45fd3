package placement

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/schema"
)

// weigh returns five nodes that each lead the group with their own ID.
func weigh(bundles []Bundle) (groups []WeighedGroup) {
	for id := range schema.GroupID(5) {
		groups = append(groups, WeighedGroup{ID: id + 1, Leader: schema.NodeID(id + 1), TakesShards: true})
	}
	for _, b := range bundles {
		groups[b.Group-1].Weight = groups[b.Group-1].Weight.Plus(b.Weight)
	}
	for i := range groups {
		groups[i].Load.Queued = groups[i].Weight[Writes] // any write leaves its node short of room
	}
	return groups
}

// evenOut carries out plans until there is none, and returns the number of moves.
func evenOut(t require.TestingT, bundles []Bundle) (count int) {
	for round := 0; ; round++ {
		require.Less(t, round, 20, "the plans do not come to rest")
		moves := NextShardMoves(weigh(bundles), bundles)
		if count += len(moves); len(moves) == 0 {
			return count
		}
		for _, m := range moves {
			bundles[m.Bundle].Group = m.To
		}
	}
}

// Each measure alone spreads 20 bundles of one node, and no bundle moves twice.
func TestShardsSpread(t *testing.T) {
	for m, w := range []Weight{{Bytes: 1 << 20}, {Rows: 5000}, {Writes: 50}} {
		bundles := slices.Repeat([]Bundle{{Group: 1, Weight: w}}, 20)
		require.True(t, Uneven(weigh(bundles)))
		require.LessOrEqual(t, evenOut(t, bundles), 16)
		require.False(t, Uneven(weigh(bundles)))
		for _, g := range weigh(bundles) {
			require.LessOrEqual(t, g.Weight[m], 5*w[m])
		}
	}
}

// A single large or busy table is no better off elsewhere, and the crumbs beside it stay too.
func TestShardsStay(t *testing.T) {
	require.Zero(t, evenOut(t, []Bundle{
		{Group: 1, Weight: Weight{Bytes: 1 << 30}}, {Group: 1, Weight: Weight{Bytes: 100}}, {Group: 2, Weight: Weight{Writes: 1e5}},
	}))
}

// Random clusters come to rest, although the measures pull in different directions.
func TestShardsComeToRest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		bundles := make([]Bundle, rapid.IntRange(1, 60).Draw(t, "bundles"))
		for i := range bundles {
			bundles[i].Group = schema.GroupID(rapid.IntRange(1, 5).Draw(t, "group"))
			for m, unit := range negligible() {
				bundles[i].Weight[m] = unit * float64(rapid.IntRange(0, 100).Draw(t, "weight"))
			}
		}
		require.LessOrEqual(t, evenOut(t, bundles), 2*len(bundles))
	})
}

// Thousands of bundles spread, although each is far too small to matter by itself.
func TestCrumbsSpread(t *testing.T) {
	for _, w := range []Weight{{Bytes: 100_000}, {Rows: 100}, {Writes: 1}} {
		bundles := slices.Repeat([]Bundle{{Group: 1, Weight: w}}, 10_000)
		require.LessOrEqual(t, evenOut(t, bundles), 8000)
		require.False(t, Uneven(weigh(bundles)))
	}
}

// Busy bundles move if that saves their leader more writes than the two-phase commits add.
func TestPriceOfTwoPhases(t *testing.T) {
	queues := func(joint float64) []Bundle {
		return slices.Repeat([]Bundle{{Group: 1, Weight: Weight{Writes: 300}, JointWrites: joint}}, 12)
	}
	require.Greater(t, evenOut(t, queues(100)), 5)
	require.Zero(t, evenOut(t, queues(300)))
}

// Busy tables stay together while their node has cores to spare, but large ones still spread.
func TestSpareCoresKeepWrites(t *testing.T) {
	for w, moves := range map[Weight]bool{{Writes: 5000}: false, {Bytes: 1 << 30}: true} {
		bundles := slices.Repeat([]Bundle{{Group: 1, Weight: w}}, 20)
		groups := weigh(bundles)
		groups[0].Load = NodeLoad{}
		require.Equal(t, moves, Uneven(groups))
		require.Equal(t, moves, len(NextShardMoves(groups, bundles)) > 0)
	}
}
