package cluster

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// Unit is the smallest set of shards that is worth moving: what one group has of one partition, in a
// slice group or in a regular table. Sparse slice groups that share a key count as one.
type Unit struct {
	Group schema.GroupID
	// Shards are sorted.
	Shards []schema.ShardID
}

// Units returns the units of a table's live shards.
func (v *View) Units(storage schema.TableID) (units []Unit) {
	t := v.tables.get(storage)
	if t == nil {
		return nil
	}
	type key struct {
		group     schema.GroupID
		partition uint16
	}
	positions := map[key]int{}
	for r := range t.runs {
		clear(positions)
		for s := range r.shards.all {
			if !s.State.Live() {
				continue
			}
			k := key{s.Group, s.ID.Partition}
			i, ok := positions[k]
			if !ok || len(units[i].Shards) == MaxMoveShards {
				i, positions[k] = len(units), len(units)
				units = append(units, Unit{Group: s.Group})
			}
			units[i].Shards = append(units[i].Shards, s.ID)
		}
	}
	return units
}

// KeepsTogether reports whether all shards of a table are placed in one group, so that its
// transactions commit in one phase.
func (v *View) KeepsTogether(t *schema.Table) bool { return unpartitioned(t) || followsKeys(v, t) }

// MergeUnits joins units of the same table and group, as far as one move can take them.
func (v *View) MergeUnits(units []Unit) (merged []Unit) {
	// A switch is one transaction, which rewrites the keys of all its runs.
	const maxKeys, maxShardsOfRuns = batchOps / 2, 4 * MaxMoveShards
	type key struct {
		group   schema.GroupID
		storage schema.TableID
	}
	type growing struct{ position, keys, shardsOfRuns int }
	open := map[key]*growing{}
	for _, u := range units {
		_, r, ok := v.locate(u.Shards[0])
		if !ok {
			continue
		}
		k := key{u.Group, u.Shards[0].Table}
		g := open[k]
		if g == nil || g.keys+len(r.chunks()) > maxKeys || g.shardsOfRuns+r.shards.len() > maxShardsOfRuns ||
			len(merged[g.position].Shards)+len(u.Shards) > MaxMoveShards {
			g = &growing{position: len(merged)}
			open[k], merged = g, append(merged, Unit{Group: u.Group})
		}
		g.keys, g.shardsOfRuns = g.keys+len(r.chunks()), g.shardsOfRuns+r.shards.len()
		merged[g.position].Shards = append(merged[g.position].Shards, u.Shards...)
	}
	for _, u := range merged {
		slices.SortFunc(u.Shards, schema.ShardID.Compare)
	}
	return merged
}
