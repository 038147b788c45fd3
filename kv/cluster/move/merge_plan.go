package move

import (
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// maxMergedRows and maxMergedBytes bound a merged shard. Wider shards would save few seeks, and make a
	// late write or a scan of a short time cost more.
	maxMergedRows  = 1 << 18
	maxMergedBytes = 256 << 20
	// minMergedSlices is how many distant slices a table needs before it merges. Fewer cost a search little.
	// They also say little about the table's density, and a merged shard never splits again.
	minMergedSlices = 48
	// maxFutureTier bounds the ranges of the future, to 768 slices. Their few rows may be a forecast, and the
	// real ones may arrive far more densely. Such a range also gets only 1/futureShare of the usual rows.
	maxFutureTier, futureShare = 3, 16
)

// mergePolicy chooses the ranges to merge. It is a pure function of its fields.
type mergePolicy struct {
	table *schema.Table
	sizes map[schema.ShardID]cleanup.ShardSize
	// A range must have ended at the time before, or begin after the time after. The latter is 0 for never.
	before, after int64
	// idleSince is the newest commit that a source may have.
	idleSince schema.Timestamp
	maxRows   int64
	// isBusy reports whether a shard is in an unfinished move or merge.
	isBusy func(schema.ShardID) bool
}

// plannedRange is a range with its present shards, and with one target for each of their partitions.
type plannedRange struct {
	sources, targets []schema.Shard
	rows             int64
}

// plan returns the widest ranges that can be merged now, given all shards of the table in order. waiting
// counts the shards that could merge, or merge further, if they were idle.
func (p *mergePolicy) plan(shards []schema.Shard) (ranges []plannedRange, waiting int) {
	distant := int64(0)
	for i, s := range shards {
		if s.ID.HasTimedRows() && p.isDistant(s.ID.Start, s.End, s.ID.Tier) && (i == 0 || s.ID.Start != shards[i-1].ID.Start) {
			distant += s.ID.Tier.Slices()
		}
	}
	if distant < minMergedSlices {
		return nil, 0
	}
	return p.planTier(shards, schema.MaxTier)
}

func (p *mergePolicy) planTier(shards []schema.Shard, tier schema.Tier) (ranges []plannedRange, waiting int) {
	for len(shards) > 0 && tier > 0 {
		start, end, isAllowed := p.table.TierRange(shards[0].ID.Start, tier)
		n := 1
		for ; n < len(shards); n++ {
			// Both ends count, because the instants that no range covers also have the end 0.
			if otherStart, otherEnd, _ := p.table.TierRange(shards[n].ID.Start, tier); otherStart != start || otherEnd != end {
				break
			}
		}
		inside := shards[:n]
		shards = shards[n:]
		isWanted := isAllowed && p.isDistant(start, end, tier) && p.isWorthMerging(inside, tier)
		if isWanted && !slices.ContainsFunc(inside, p.mustWait) {
			ranges = append(ranges, p.describe(inside, start, end, tier))
			continue
		}
		narrower, left := p.planTier(inside, tier-1)
		if isWanted {
			left = len(inside)
		}
		ranges, waiting = append(ranges, narrower...), waiting+left
	}
	return ranges, waiting
}

// isDistant reports whether a range is so far from the present that it may merge. The timers of the coming
// months are searched like the rows of the past ones, and as many slices would make that slow.
func (p *mergePolicy) isDistant(start, end int64, tier schema.Tier) bool {
	return end <= p.before || p.after != 0 && start >= p.after && tier <= maxFutureTier
}

func (p *mergePolicy) mustWait(s schema.Shard) bool {
	return p.sizes[s.ID].LastCommit > p.idleSince || !s.State.Live() || p.isBusy(s.ID)
}

// isWorthMerging reports whether all shards of a range fit into one for each partition.
func (p *mergePolicy) isWorthMerging(shards []schema.Shard, tier schema.Tier) bool {
	first, last := shards[0], shards[len(shards)-1]
	if _, end, _ := p.table.TierRange(first.ID.Start, tier-1); last.ID.Start < end || sizeInMetadata(shards) > cluster.MaxMergeShards {
		return false // a narrower range takes the same shards, or has to reduce their number first
	}
	// If the slices fill only a part of the range, a backfill may have paused there. So there must be
	// room for the rest at the same density.
	share := float64(last.End-first.ID.Start) / float64(tier.Slices()*p.table.Width)
	if last.End > p.before {
		share /= futureShare
	}
	sums := map[uint16]cleanup.ShardSize{}
	for _, s := range shards {
		// Overflow shards and shards of keys are found by their slice, so that slice must stay.
		if s.ID.Sequence > 0 || !s.ID.HasTimedRows() {
			return false
		}
		sum, size := sums[s.ID.Partition], p.sizes[s.ID]
		sum.Rows, sum.Bytes = sum.Rows+size.Rows, sum.Bytes+size.Bytes
		if float64(sum.Rows) > share*float64(p.maxRows) || sum.Bytes > maxMergedBytes {
			return false
		}
		sums[s.ID.Partition] = sum
	}
	return true
}

// sizeInMetadata counts the sources of a merge. A range that has been merged before counts several times,
// because the switch deletes its record, and a transaction of etcd takes only a few thousand operations.
func sizeInMetadata(sources []schema.Shard) int {
	const rangeWeight = 16
	size := len(sources)
	for i, s := range sources {
		if s.ID.Tier > 0 && (i == 0 || s.ID.Start != sources[i-1].ID.Start) {
			size += rangeWeight
		}
	}
	return size
}

// describe places each target in the group that has the most of its bytes, which keeps the groups' sizes.
func (p *mergePolicy) describe(sources []schema.Shard, start, end int64, tier schema.Tier) plannedRange {
	type partitionIn struct {
		partition uint16
		group     schema.GroupID
	}
	r, bytes, best := plannedRange{sources: sources}, map[partitionIn]int64{}, map[uint16]partitionIn{}
	for _, s := range sources {
		k := partitionIn{s.ID.Partition, s.Group}
		r.rows += p.sizes[s.ID].Rows
		if bytes[k] += p.sizes[s.ID].Bytes; bytes[k] >= bytes[best[k.partition]] {
			best[k.partition] = k
		}
	}
	for _, partition := range slices.Sorted(maps.Keys(best)) {
		id := schema.ShardID{Table: p.table.Storage(), Start: start, Partition: partition, Tier: tier}
		r.targets = append(r.targets, schema.Shard{ID: id, End: end, Group: best[partition].group, State: schema.ShardOpen})
	}
	return r
}

// maxBatchRanges bounds the ranges that share a merge, and so a pause of the table's writers.
const maxBatchRanges = 64

// nextBatch returns a merge of the first ranges, which have at most maxRows unless there is only one,
// and the remaining ranges.
func nextBatch(ranges []plannedRange, maxRows int64) (m cluster.Merge, rest []plannedRange) {
	size := 0
	for i, r := range ranges {
		size += sizeInMetadata(r.sources)
		if maxRows -= r.rows; i > 0 && (maxRows < 0 || i == maxBatchRanges || size > cluster.MaxMergeShards) {
			return m, ranges[i:]
		}
		m.Sources, m.Targets = append(m.Sources, r.sources...), append(m.Targets, r.targets...)
	}
	return m, nil
}
