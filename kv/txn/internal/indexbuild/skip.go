package indexbuild

import (
	"math"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// Skip makes the passes leave out the shards that have got position lists. shards are all shards of the
// table that have a time, in order.
func (b *Build) Skip(shards []schema.Shard, isPacked map[schema.ShardID]bool) {
	b.isPacked, b.skipped = isPacked, nil
	for len(shards) > 0 {
		// The partitions and overflow shards of a slice are read together.
		times, isAllPacked := read.TimeRange{Lo: shards[0].ID.Start, Hi: shards[0].End}, true
		for ; len(shards) > 0 && shards[0].ID.Start == times.Lo; shards = shards[1:] {
			isAllPacked = isAllPacked && isPacked[shards[0].ID] && shards[0].End == times.Hi
		}
		// A scan cannot leave out the ends of time, which stand for the infinities.
		if !isAllPacked || times.Lo == math.MinInt64 || times.Hi == math.MaxInt64 {
			continue
		}
		if n := len(b.skipped); n > 0 && b.skipped[n-1].Hi == times.Lo {
			b.skipped[n-1].Hi = times.Hi
		} else {
			b.skipped = append(b.skipped, times)
		}
	}
}

// specs returns the scans of a pass: one for each gap between the skipped times.
func (b *Build) specs() (all []read.Spec) {
	spec := read.Whole(b.Table, read.Locator)
	for _, times := range b.skipped {
		before := spec
		before.Hi, before.Nulls = times.Lo, false
		all, spec.Lo = append(all, before), times.Hi
	}
	return append(all, spec)
}
