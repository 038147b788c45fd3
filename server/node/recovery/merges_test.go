package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// Exactly one form of a merged range stays, whichever the metadata lists.
func TestMergeVerdicts(t *testing.T) {
	wide, first, second := schema.ShardID{Start: 8, Tier: 1}, schema.ShardID{Start: 8}, schema.ShardID{Start: 9}
	type copies = map[schema.ShardID]replica.ShardStat
	for name, c := range map[string]struct {
		listed    []schema.ShardID
		copies    copies
		keepsWide bool
	}{
		"the metadata missed the switch": {[]schema.ShardID{first, second}, copies{wide: {Rows: 2, LastTS: 5}, first: {Rows: 1, LastTS: 5}}, true},
		"a source missed the end":        {[]schema.ShardID{wide}, copies{wide: {Rows: 0, LastTS: 6}, first: {Rows: 1, LastTS: 5}}, true},
		"the target missed the copy":     {[]schema.ShardID{wide}, copies{first: {Rows: 1, LastTS: 5}, second: {Rows: 1, LastTS: 4}}, false},
		"the target missed the undoing":  {[]schema.ShardID{first, second}, copies{wide: {Rows: 2, LastTS: 5}, first: {Rows: 1, LastTS: 6}}, false},
	} {
		var listed []schema.Shard
		for _, id := range c.listed {
			listed = append(listed, schema.Shard{ID: id, State: schema.ShardOpen})
		}
		v := mergeVerdicts{}
		v.judgeTable(&schema.Table{Width: 1}, listed, c.copies, func(replica.ShardStat) bool { return true })
		require.Equal(t, []bool{!c.keepsWide, c.keepsWide}, []bool{v.drops(wide), v.drops(first)}, name)
	}
}
