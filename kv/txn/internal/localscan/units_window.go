package localscan

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// A window is sorted as a whole, so it is kept to windowSlices slices. Where slices have so few
// rows that the cost of a window itself would dominate, it takes about windowRows rows instead.
const (
	windowSlices = 16
	windowRows   = 1024
	// The next window of one series has room for demandMargin times the missing rows, at the rate of the earlier
	// slices. Those may have had a gap, so it is at most maxGrowth times as long as they are.
	demandMargin, maxGrowth = 1.25, 16
)

// maxWindow returns how many slices a window of the scan may have, by the reported row count.
func (s *Scan) maxWindow() int {
	if s.singleSlices {
		return 1
	}
	rows, _, _ := s.env.View().TableRows(s.spec.Table.Storage())
	if rows == 0 {
		return windowSlices
	}
	if s.readsOneSeries() {
		rows = max(1, rows/int64(max(s.spec.Series, 1)))
	}
	count := int64(s.known / s.spec.Table.Partitions)
	return int(min(max(windowRows*count/rows, windowSlices), windowRows))
}

// cutSlices has a set of shards cut into windows by their slices, as far as
// readers come: the first is one slice, since a reader may want no more than a few rows, and each is
// twice as long as the one before, or longer for a series with few rows. cut makes the units of one.
func (s *Scan) cutSlices(set ShardSet, desc, nullsFirst bool, cut func([]schema.Shard)) {
	null, queue := set.bySlices(desc)
	want, taken, most := 1, 0, s.maxWindow()
	s.cutNext = func(demand float64) bool {
		var shards []schema.Shard
		if !nullsFirst || len(null) == 0 {
			if s.readsOneSeries() { // a slice too many costs it only a search
				want = min(max(want, int(float64(taken)*min(demandMargin*demand, maxGrowth))), most)
			}
			shards, taken = queue.take(want), taken+want
		}
		if len(shards) == 0 {
			if len(null) == 0 {
				return false
			}
			s.addWindow(func() { cut(null) })
			null = nil
			return true
		}
		before := len(s.units)
		s.addWindow(func() { cut(shards) })
		if desc {
			// A full shard usually has earlier times than the one that follows it. A reader that sees the
			// latest rows first can skip more of the others.
			slices.Reverse(s.units[before:])
		}
		want = min(2*want, most)
		return true
	}
}

// cutInSliceOrder makes the windows of a scan in SliceOrder without an index, or in the order of a primary
// key that begins with the time.
func (s *Scan) cutInSliceOrder(set ShardSet) {
	var ranges []keyRange
	hasKeys, o, most := s.spec.HasKeys() && !s.isSeries || s.spec.Order.Merges(), s.spec.Order, s.env.UnitShards
	if hasKeys {
		ranges = primaryRanges(&s.spec)
		s.spec.KeyRanges = nil
	}
	s.kept, s.windows = set.Count, []int{}
	s.cutSlices(set, o.Desc, o.NullsFirst, func(shards []schema.Shard) {
		if set.view != nil { // a list has been pruned already
			shards = s.pruneOverflow(shards)
		}
		if o.Merges() {
			found := s.findSeeks(ranges, shards, false)
			s.units = found.appendUnits(s.units)
			return
		}
		if hasKeys { // the ranges only choose the shards here, because a window has to keep its rows together
			shards = s.shardsWithKeys(ranges, shards)
		} else if s.isSeries {
			shards = s.shardsWithSeries(shards)
		}
		s.addUnits(shards, most)
	})
}

// addWindow makes a window of the units that cut makes, if there are any.
func (s *Scan) addWindow(cut func()) {
	from := len(s.units)
	if cut(); len(s.units) > from {
		s.windows = append(s.windows, from)
	}
}

// sliceTo returns how many of the shards, which are in order, are of the first's slice.
func sliceTo(shards []schema.Shard) (n int) {
	for n < len(shards) && shards[n].ID.Start == shards[0].ID.Start {
		n++
	}
	return n
}

// sliceFrom returns where the shards of the last one's slice begin.
func sliceFrom(shards []schema.Shard) (at int) {
	for at = len(shards); at > 0 && shards[at-1].ID.Start == shards[len(shards)-1].ID.Start; {
		at--
	}
	return at
}
