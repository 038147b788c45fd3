package move

import (
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxSmallBytes is the size up to which a table is small. It then moves to the tables with which it is
	// used, but never for its size. Its copy must be quick, because nobody has asked for it.
	maxSmallBytes = 64 << 20
	// maxTogetherBytes is how much of such a table stays in one group, if there are more nodes than replicas.
	// Spreading makes its batches commit in two phases, so it comes as late as a group's size allows.
	maxTogetherBytes = 32 << 30
)

// maxLooseShare tells a table that many others share, such as one that deduplicates for all queues, from
// tables that belong together. A tie is loose if it has at most this share of either table's joint commits.
const maxLooseShare = 0.4

// tie says that transactions write two tables together.
type tie struct {
	pair    replica.TablePair
	isLoose bool
	// isBusy is set if the pair has reached minStrayRate between the last two surveys.
	isBusy bool
	// rate is in commits per second, and group is where they are counted.
	rate  float64
	group schema.GroupID
}

// isLoose judges a pair by the counts of replica.Group.JointCommits.
func isLoose(pair replica.TablePair, counts map[replica.TablePair]int64) bool {
	busier := max(counts[replica.TablePair{pair[0], pair[0]}], counts[replica.TablePair{pair[1], pair[1]}])
	return float64(counts[pair]) <= maxLooseShare*float64(busier)
}

// bundle is a placement.Bundle with its shards.
type bundle struct {
	placement.Bundle
	units []cluster.Unit
	// isFamily means that the bundle has all units that some tables have in its group.
	isFamily bool
}

// leftInSource returns all units that the bundle's tables have in its group now.
func (b *bundle) leftInSource(view *cluster.View) (units []cluster.Unit) {
	for i, u := range b.units {
		if storage := u.Shards[0].Table; i == 0 || storage != b.units[i-1].Shards[0].Table {
			units = append(units, view.Units(storage)...)
		}
	}
	return slices.DeleteFunc(units, func(u cluster.Unit) bool { return u.Group != b.Group })
}

// weighedTable is a table with a bundle for each of its units.
type weighedTable struct {
	*schema.Table
	// together is cluster.View.KeepsTogether.
	together bool
	units    []bundle
}

// families is a union-find structure of table IDs.
type families map[schema.TableID]schema.TableID

func (f families) root(id schema.TableID) schema.TableID {
	for f[id] != id {
		f[id], id = f[f[id]], f[id]
	}
	return id
}

// join makes one family of two. It does nothing unless both tables are listed.
func (f families) join(a, b schema.TableID) {
	if f[a] != 0 && f[b] != 0 {
		f[f.root(a)] = f.root(b)
	}
}

// halves divides the units of a table into bundles of about half of what a group has, if that is too much.
// Each other group gets one bundle. It returns nil if no group has too much.
func halves(units []bundle) (bundles []bundle) {
	bytes := map[schema.GroupID]float64{}
	for _, u := range units {
		bytes[u.Group] += u.Weight[placement.Bytes]
	}
	if len(bytes) == 0 || slices.Max(slices.Collect(maps.Values(bytes))) <= maxTogetherBytes {
		return nil
	}
	open := map[schema.GroupID]int{}
	for _, u := range units {
		i, ok := open[u.Group]
		if !ok || bytes[u.Group] > maxTogetherBytes && bundles[i].Weight[placement.Bytes]+u.Weight[placement.Bytes]/2 > bytes[u.Group]/2 {
			open[u.Group], bundles = len(bundles), append(bundles, u)
			continue
		}
		bundles[i].Weight, bundles[i].units = bundles[i].Weight.Plus(u.Weight), slices.Concat(bundles[i].units, u.units)
	}
	return bundles
}

// ignoreSizes lets the units whose move would cost their users too much move only for their load.
// isEverywhere says that every node stores the table anyway. now comes from timeOf.
func (t *weighedTable) ignoreSizes(isEverywhere bool, now int64) {
	ignore := func(units []bundle) {
		bytes := 0.0
		for _, u := range units {
			bytes += u.Weight[placement.Bytes]
		}
		for i := 0; i < len(units) && (isEverywhere || bytes <= maxSmallBytes); i++ {
			units[i].Weight[placement.Bytes], units[i].Weight[placement.Rows] = 0, 0
		}
	}
	if t.together {
		ignore(t.units)
		return
	}
	if !t.Sliced() || t.Partitions != 1 && len(t.OrderBy) == 0 {
		return
	}
	// An unfinished slice is written together with other tables, and alerts read it from its leader's head, which
	// a move loses. It can also seem idle between two scrapes, and would then have to move back for its writes.
	for i, u := range t.units {
		if slices.ContainsFunc(u.units[0].Shards, func(id schema.ShardID) bool { return id.HasTimedRows() && t.ShardEnd(id) > now }) {
			ignore(t.units[i : i+1])
		}
	}
}

// bundlesOf says which units must move together, so that transactions of one phase do not need two
// afterwards. Those are the units of a table that is kept together, and of such tables in the same
// group that foreign keys or common transactions tie to it. With cutsLoose, loose ties do not
// count, and the bundles have the price of that in their JointWrites.
func bundlesOf(tables []weighedTable, ties []tie, cutsLoose bool) (bundles []bundle) {
	small, split := families{}, map[schema.TableID][]bundle{}
	for _, t := range tables {
		if split[t.ID] = t.units; t.together {
			if split[t.ID] = halves(t.units); split[t.ID] == nil {
				small[t.ID] = t.ID
			}
		}
	}
	for _, t := range tables {
		for _, key := range t.ForeignKeys {
			small.join(t.ID, key.Table)
		}
	}
	for _, t := range ties {
		if !cutsLoose || !t.isLoose {
			small.join(t.pair[0], t.pair[1])
		}
	}
	type tableIn struct {
		table schema.TableID
		group schema.GroupID
	}
	positions := map[tableIn]int{}
	for _, t := range tables {
		if small[t.ID] == 0 {
			bundles = append(bundles, split[t.ID]...)
			continue
		}
		for _, u := range t.units {
			u.isFamily = true
			family := tableIn{small.root(t.ID), u.Group}
			if i, ok := positions[family]; ok {
				bundles[i].Weight, bundles[i].units = bundles[i].Weight.Plus(u.Weight), append(bundles[i].units, u.units...)
			} else {
				positions[family], bundles = len(bundles), append(bundles, u)
			}
		}
	}
	for _, t := range ties {
		first, hasFirst := positions[tableIn{small.root(t.pair[0]), t.group}]
		second, hasSecond := positions[tableIn{small.root(t.pair[1]), t.group}]
		if hasFirst && hasSecond && first != second {
			bundles[first].JointWrites += t.rate
			bundles[second].JointWrites += t.rate
		}
	}
	return bundles
}
