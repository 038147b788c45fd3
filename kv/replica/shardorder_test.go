package replica

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/meta/schema"
)

// After random additions and removals, the ordered list has the shards of the map, and spans cover
// the shards that they are asked for and no others.
func TestShardOrder(t *testing.T) {
	someIDs := rapid.SliceOfDistinct(rapid.Custom(func(t *rapid.T) schema.ShardID {
		return sh(rapid.IntRange(1, 3).Draw(t, "table"), rapid.IntRange(0, 12).Draw(t, "slice"))
	}), rapid.ID)
	rapid.Check(t, func(t *rapid.T) {
		m := new(machine)
		m.shards = map[schema.ShardID]*shard{}
		for range 4 {
			var fresh []*shard
			for _, id := range someIDs.Draw(t, "added") {
				if m.shards[id] == nil {
					fresh = append(fresh, &shard{id: id})
				}
			}
			m.addShards(fresh...)
			m.removeShards(someIDs.Draw(t, "removed"))
		}
		var listed []schema.ShardID
		for table := range schema.TableID(5) {
			for _, s := range m.order.ofTable(table) {
				require.Same(t, m.shards[s.id], s.shard)
				listed = append(listed, s.id)
			}
		}
		require.Equal(t, slices.SortedFunc(maps.Keys(m.shards), schema.ShardID.Compare), listed)

		asked := someIDs.Draw(t, "asked")
		spans := m.spans(asked)
		for _, id := range append(listed, asked...) {
			covered := slices.ContainsFunc(spans, func(s span) bool { return s.first.Compare(id) <= 0 && id.Compare(s.last) <= 0 })
			require.Equal(t, slices.Contains(asked, id), covered, "%v", id)
		}
	})
}
