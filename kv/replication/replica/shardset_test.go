package replica

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// Under random additions, writes, removals and foldings, a set answers as a map does. Spans cover the
// shards that they are asked for and no others.
func TestShardSetMatchesMap(t *testing.T) {
	someIDs := rapid.Custom(func(t *rapid.T) (ids []schema.ShardID) {
		table, first, step := rapid.IntRange(1, 2).Draw(t, "table"), rapid.IntRange(-9, 200).Draw(t, "first"), rapid.IntRange(1, 3).Draw(t, "step")
		suffix := rapid.SampledFrom([]uint16{0, 0, 1<<16 - 1}).Draw(t, "suffix")
		for i := range rapid.IntRange(1, 2*pageShards).Draw(t, "count") {
			ids = append(ids, schema.ShardID{Table: schema.TableID(table), Start: int64(first + i*step), Partition: suffix, Sequence: suffix})
		}
		return ids
	})
	rapid.Check(t, func(t *rapid.T) {
		m, model := &machine{replicated: replicated{shards: newShardSet()}}, map[schema.ShardID]shardState{}
		for range 6 {
			n := rapid.Int64().Draw(t, "value")
			for i, id := range someIDs.Draw(t, "written") {
				v := n * int64(i/2)
				state := shardState{id, v%2 == 0, v, v + 1, v + 2, schema.Timestamp(v + 3), schema.Timestamp(v + 4), v + 5, 0}
				if s := m.shardToWrite(id); s != nil {
					m.shards.update(s, &state)
				} else {
					m.shards.add(state)
				}
				model[id] = state
			}
			if rapid.Bool().Draw(t, "fold") {
				m.shards.foldUnused(0)
			}
			removed := someIDs.Draw(t, "removed")
			m.shards.remove(removed)
			for _, id := range removed {
				delete(model, id)
			}
		}
		ids, since := slices.SortedFunc(maps.Keys(model), schema.ShardID.Compare), schema.Timestamp(rapid.Uint64().Draw(t, "since"))
		var want, got []shardState
		var rows int64
		for _, id := range ids {
			if rows += model[id].rows; model[id].lastTS > since {
				want = append(want, model[id])
			}
		}
		m.shards.eachAfter(0, since, func(s *shardState, _ *shard) { got = append(got, *s) })
		require.Equal(t, want, got)
		require.Len(t, ids, m.shards.count)
		for _, table := range m.shards.tables {
			rows -= table.rows
		}
		require.Zero(t, rows)

		asked := someIDs.Draw(t, "asked")
		ids = append(ids, asked...)
		spans, last := m.spans(asked, keys.KindRow), make([]schema.Timestamp, len(ids))
		areEmpty := make([]bool, len(ids))
		m.shards.lastCommits(ids, last, areEmpty)
		for i, id := range ids {
			state, exists := m.shardState(id)
			require.Equal(t, model[id], state)
			require.Equal(t, state.lastTS, last[i])
			require.Equal(t, exists && state.rows == 0, areEmpty[i])
			key, _ := keys.ShardBounds(m.gid, id)
			covered := slices.ContainsFunc(spans, func(s rowstore.Range) bool { return bytes.Compare(s.From, key) <= 0 && bytes.Compare(key, s.To) < 0 })
			require.Equal(t, slices.Contains(asked, id), covered, "%v", id)
		}
	})
}

// A year of slices that were written one after another folds to under 15 bytes each. A page with
// reserved rows stays in use.
func TestFoldedSize(t *testing.T) {
	const year = 35040
	set := newShardSet()
	for i := range int64(year) {
		rows := 90_000 + i*i%1000
		set.load(shardState{
			id: schema.ShardID{Table: 1, Start: i * 900e6}, maxRows: 1e7, rows: rows, bytes: 80 * rows,
			lastTS: schema.Timestamp(i*900e3+i*i%1000) << schema.LogicalBits, openRev: 2000 * i,
		})
	}
	set.endPage()
	require.Equal(t, year, set.count)
	require.LessOrEqual(t, len(set.inUse), loadedInUse+pageShards)
	set.use(schema.ShardID{Table: 1, Start: 900e6}).reserved = 1
	set.foldUnused(0)
	require.Len(t, set.inUse, pageShards)
	require.Less(t, set.foldedBytes, int64(15*year))
}
