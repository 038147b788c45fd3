package recovery

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// The metadata and the groups may each have stopped before or after a merge. The same times can then
// survive both in merged shards and in their sources, and only one of the two forms may stay.

// mergeVerdicts is true for a shard that must stay although the metadata may lack it, and false for one
// that must go although the metadata may have it. Most shards need no verdict.
type mergeVerdicts map[schema.ShardID]bool

func (v mergeVerdicts) drops(id schema.ShardID) bool {
	stays, isJudged := v[id]
	return isJudged && !stays
}

// judgeMerges chooses a form for each range that has two, given the shards of all groups.
func (p *plan) judgeMerges(surviving []replica.ShardStat) mergeVerdicts {
	verdicts, view := mergeVerdicts{}, p.metadata.cluster
	if p.lacksNothing() {
		return verdicts // the metadata is right
	}
	tables := map[schema.TableID]map[schema.ShardID]replica.ShardStat{}
	for _, s := range surviving {
		if tables[s.ID.Table] == nil {
			tables[s.ID.Table] = map[schema.ShardID]replica.ShardStat{}
		}
		if s.LastTS >= tables[s.ID.Table][s.ID].LastTS {
			tables[s.ID.Table][s.ID] = s
		}
	}
	for storage, copies := range tables {
		if t := p.catalog.Stored(storage); t != nil && t.Sliced() {
			// Any other merged shard is from a replica that has missed its end.
			verdicts.judgeTable(t, view.AllShards(storage), copies, func(s replica.ShardStat) bool {
				return p.isNewerThanMetadata(&s) || view.MergeOf(s.ID) != nil
			})
		}
	}
	return verdicts
}

// judgeTable judges the shards of one table. listed are those of the metadata, and copies those of the
// groups. mayBeNewer reports whether a merged shard that is not listed may have replaced listed ones.
func (v mergeVerdicts) judgeTable(t *schema.Table, listed []schema.Shard, copies map[schema.ShardID]replica.ShardStat, mayBeNewer func(replica.ShardStat) bool) {
	isListed := map[schema.ShardID]bool{}
	for id := range copies {
		isListed[id] = false
	}
	for _, s := range listed {
		isListed[s.ID] = s.State.Live()
	}
	var all []schema.Shard
	for _, id := range slices.SortedFunc(maps.Keys(isListed), schema.ShardID.Compare) {
		if id.HasTimedRows() {
			all = append(all, schema.Shard{ID: id})
		}
	}
	widestFirst := slices.SortedStableFunc(slices.Values(all), func(a, b schema.Shard) int { return cmp.Compare(b.ID.Tier, a.ID.Tier) })
	for _, s := range widestFirst {
		if id := s.ID; id.Tier > 0 && !v.drops(id) && (isListed[id] || v[id] || mayBeNewer(copies[id])) {
			v.judgeRange(cluster.ShardsStartingIn(all, id.Start, t.ShardEnd(id)), id.Tier, copies)
		}
	}
}

// judgeRange chooses between the shards of a tier and the narrower ones within their range.
func (v mergeVerdicts) judgeRange(shards []schema.Shard, tier schema.Tier, copies map[schema.ShardID]replica.ShardStat) {
	shards = slices.DeleteFunc(slices.Clone(shards), func(s schema.Shard) bool { return s.ID.Tier > tier || v.drops(s.ID) })
	var wideRows, narrowRows int64
	merged := map[uint16]schema.Timestamp{} // the newest commit of each partition
	for _, s := range shards {
		if c := copies[s.ID]; s.ID.Tier == tier {
			wideRows, merged[s.ID.Partition] = wideRows+c.Rows, max(merged[s.ID.Partition], c.LastTS)
		}
	}
	// A source is newer than its target only if the merge was undone. If the targets of some partitions are
	// missing instead, the form with more rows loses less.
	wasUndone, isIncomplete := false, false
	for _, s := range shards {
		if c, newest := copies[s.ID], merged[s.ID.Partition]; s.ID.Tier < tier {
			narrowRows += c.Rows
			wasUndone, isIncomplete = wasUndone || newest != 0 && c.LastTS > newest, isIncomplete || newest == 0 && c.Rows > 0
		}
	}
	keepsWide := !wasUndone && (!isIncomplete || wideRows > narrowRows)
	for _, s := range shards {
		v[s.ID] = keepsWide == (s.ID.Tier == tier)
	}
}

// settleMerges judges the merges, and removes the shards that must go from the metadata.
func (r *repair) settleMerges(ctx context.Context) (mergeVerdicts, error) {
	var surviving []replica.ShardStat
	for _, g := range r.node.Host.Groups() {
		surviving = append(surviving, g.Shards(0)...)
	}
	verdicts := r.judgeMerges(surviving)
	_, err := r.node.Cluster.RemoveShards(ctx, slices.DeleteFunc(slices.Collect(maps.Keys(verdicts)), func(id schema.ShardID) bool {
		_, isListed := r.node.Cluster.View().Shard(id)
		return verdicts[id] || !isListed
	}))
	return verdicts, err
}
