package localscan

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Group 1 still has a copy of the partition that has moved to group 2. None of its units may span it.
func TestUnitsAvoidMovingShards(t *testing.T) {
	shards := make([]schema.Shard, 4)
	for i := range shards {
		shards[i] = schema.Shard{ID: schema.ShardID{Partition: uint16(i)}, Group: 1}
	}
	shards[1].Group = 2
	spec := read.Spec{Table: &schema.Table{Time: -1, Partitions: 4}, Nulls: true}
	codec, err := mvcc.NewCodec(spec.Table)
	require.NoError(t, err)
	unitSizes := func(moves replica.Moves) (sizes []int) {
		s := &Scan{spec: spec, codec: codec, moves: moves}
		s.addUnits(shards, len(shards))
		for _, u := range s.units {
			sizes = append(sizes, u.Count)
		}
		return sizes
	}
	require.Equal(t, []int{3, 1}, unitSizes(nil))
	require.Equal(t, []int{1, 1, 2}, unitSizes(replica.Moves{{Shards: []schema.ShardID{shards[1].ID}}}))
}
