package salvage

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// A hole from the middle of one shard to the middle of a later one gives each shard its own range of row
// keys. TestRandomDamage in e2e/recovery tests the package on whole nodes.
func TestHolesOfShards(t *testing.T) {
	id := func(n int64) schema.ShardID { return schema.ShardID{Table: 7, Start: n} }
	version := func(n int64, key string) []byte {
		return keys.AppendVersion(append(keys.AppendRowPrefix(nil, 1, id(n)), key...), 5)
	}
	holes := Holes{{First: version(2, "m"), Last: version(4, "c")}}
	for n, want := range map[int64][]Gap{1: nil, 2: {{id(2), []byte("m"), nil}}, 3: {{id(3), nil, nil}}, 4: {{id(4), nil, []byte("c")}}, 5: nil} {
		s := shard{Place: Place{Group: 1, Shard: id(n)}, holes: holes}
		require.Equal(t, want, s.holesIn(keys.KindRow))
		require.Empty(t, s.holesIn(keys.KindPart))
	}
	require.True(t, holes.TouchStorage(1, 7))
	require.False(t, holes.TouchStorage(1, 8) || holes.TouchStorage(2, 7))
}
