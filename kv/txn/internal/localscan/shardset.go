package localscan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// listedUnits is for how many units' worth of shards a table is simply listed.
const listedUnits = 2

// ShardSet has the shards that a scan may read. An old table has tens of thousands, of which a scan with
// a LIMIT or a unique key needs a few. So a set of all shards within time bounds is listed only on demand.
type ShardSet struct {
	// Sample has at least one shard of each group of the set. If the set is not listed, only the group and
	// the table of those are valid.
	Sample []schema.Shard
	// Count is the size of the set. If that is not listed, it includes the shares of other nodes.
	Count int

	view     *cluster.View // nil if Sample lists the set
	lo, hi   int64
	nulls    bool
	isScoped bool // the bounds also have shards of other groups
}

func listedSet(shards []schema.Shard) ShardSet { return ShardSet{Sample: shards, Count: len(shards)} }

// unlistedSet returns the set of PrefixShards. ok is false if that is better listed, or if more than the
// time bounds may narrow it.
func (sn *Snapshot) unlistedSet(s *read.Spec) (set ShardSet, ok bool) {
	t := s.Table
	if !t.Sliced() || sn.View.ShardCount(t.Storage()) <= listedUnits*sn.Env.UnitShards || s.Instants != nil ||
		slices.Contains(t.Key[:len(s.Key)], t.Time) || t.Partitions > 1 && len(s.Key)+len(s.Leads) > 0 {
		return set, false
	}
	set.lo, set.hi, set.nulls = s.Times()
	groups, count := sn.View.ShardGroups(t.Storage(), set.lo, set.hi, set.nulls)
	for _, g := range groups {
		set.Sample = append(set.Sample, schema.Shard{ID: schema.ShardID{Table: t.Storage()}, Group: g})
	}
	if set.Sample = sn.only(set.Sample); len(set.Sample) > 0 {
		set.view, set.Count, set.isScoped = sn.View, count, len(set.Sample) < len(groups)
	}
	return set, true
}

// all returns the shards in order.
func (s *ShardSet) all() []schema.Shard {
	if s.view != nil {
		*s = listedSet(s.inScope(s.view.Shards(s.Sample[0].ID.Table, s.lo, s.hi, s.nulls)))
	}
	return s.Sample
}

func (s *ShardSet) inScope(shards []schema.Shard) []schema.Shard {
	if !s.isScoped {
		return shards
	}
	return slices.DeleteFunc(shards, func(sh schema.Shard) bool {
		return !slices.ContainsFunc(s.Sample, func(in schema.Shard) bool { return in.Group == sh.Group })
	})
}

// sliceQueue hands out the shards of a set by their slices, from one end.
type sliceQueue struct {
	set    ShardSet
	desc   bool
	listed []schema.Shard
	pages  cluster.ShardPages // that follow listed
}

// bySlices returns the shards of the rows without a time, and a queue of the others.
func (s *ShardSet) bySlices(desc bool) (null []schema.Shard, q *sliceQueue) {
	q = &sliceQueue{set: *s, desc: desc}
	if s.view != nil {
		table := s.Sample[0].ID.Table
		q.pages = s.view.Pages(table, s.lo, s.hi)
		return s.inScope(s.view.Shards(table, math.MinInt64, math.MinInt64, s.nulls)), q
	}
	q.listed = s.Sample
	isNull := func(sh schema.Shard) bool { return sh.ID.Partition == schema.NullPartition }
	if from := slices.IndexFunc(q.listed, isNull); from >= 0 { // they stand together
		to := from + 1
		for to < len(q.listed) && isNull(q.listed[to]) {
			to++
		}
		null, q.listed = q.listed[from:to], slices.Concat(q.listed[:from], q.listed[to:])
	}
	return null, q
}

// take removes up to so many slices from the queue, and returns their shards in ascending order.
func (q *sliceQueue) take(want int) (taken []schema.Shard) {
	var earlier [][]schema.Shard // of other pages
	for want > 0 {
		if len(q.listed) == 0 {
			page := q.pages.Next(q.desc)
			if len(page) == 0 {
				break
			}
			q.listed = q.set.inScope(page)
			continue
		}
		if taken != nil {
			earlier = append(earlier, taken)
		}
		page := q.listed
		for ; want > 0 && len(q.listed) > 0; want-- {
			if q.desc {
				q.listed = q.listed[:sliceFrom(q.listed)]
				taken = page[len(q.listed):]
			} else {
				q.listed = q.listed[sliceTo(q.listed):]
				taken = page[:len(page)-len(q.listed)]
			}
		}
	}
	if earlier == nil {
		return taken
	}
	if earlier = append(earlier, taken); q.desc {
		slices.Reverse(earlier)
	}
	return slices.Concat(earlier...)
}
