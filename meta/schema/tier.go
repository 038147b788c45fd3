package schema

import (
	"math"
	"time"
)

// Tier says how many slices a shard covers. New shards have tier 0, which is one slice. Old slices are
// merged into the higher tiers, so that a search visits few shards. The numbers are on disk.
type Tier uint8

// MaxTier is the highest tier.
const MaxTier Tier = 5

// Slices returns how many slices a shard of the tier covers. Each number divides the next one, so two
// aligned ranges are either nested or disjoint.
func (t Tier) Slices() int64 { return [...]int64{1, 8, 96, 768, 6144, 49152}[t] }

// tierShift is the position of the tier in PackedPartition. The partitions of rows need 12 bits.
const tierShift = 12

// PackedPartition returns the partition and the tier as the one number that keys and messages have.
func (s ShardID) PackedPartition() uint16 { return s.Partition | uint16(s.Tier)<<tierShift }

// UnpackPartition is the inverse of ShardID.PackedPartition.
func UnpackPartition(packed uint16) (uint16, Tier) {
	if tier := Tier(packed >> tierShift); tier <= MaxTier {
		return packed % MaxPartitions, tier
	}
	return packed, 0 // an IndexPartition or NullPartition
}

// HasTimedRows reports whether a shard of a time-partitioned table holds the rows of its time range.
// The other shards hold only keys, or the rows whose time is NULL.
func (s ShardID) HasTimedRows() bool { return s.Partition < IndexPartition }

// ShardEnd returns the exclusive end of a shard's time range, like SliceEnd.
func (t *Table) ShardEnd(id ShardID) int64 {
	if id.Tier == 0 {
		return t.SliceEnd(id.Start)
	}
	return id.Start + id.Tier.Slices()*t.Width
}

// TierRange returns the aligned range of a tier that contains an instant. ok is false if no merged
// shard may have that range. That is so near the infinities, where the arithmetic could overflow, and
// around instant 0, whose shard IDs also serve the rows and keys without a time.
func (t *Table) TierRange(us int64, tier Tier) (start, end int64, ok bool) {
	const far = 1 << 59
	if t.Width > far/tier.Slices() || max(us, t.Origin) > far || min(us, t.Origin) < -far {
		return 0, 0, false
	}
	width := t.Width * tier.Slices()
	start = us - ((us-t.Origin)%width+width)%width
	return start, start + width, start > 0 || start+width <= 0
}

// NeverMerge is the value of Table.MergeAfter that turns merging off.
const NeverMerge = math.MaxInt64

// MergeAge returns how many µs after its end a slice may be merged, or NeverMerge. By default a table
// merges unless the user has chosen its slices.
func (t *Table) MergeAge() int64 {
	switch {
	case !t.Sliced() || t.UnitUnknown || t.Temporary != 0 || t.RollupID() != 0:
		return NeverMerge
	case t.MergeAfter != 0:
		return t.MergeAfter
	case !t.FixedOrigin && (t.Width == (15*time.Minute).Microseconds() || t.hasLineProtocolLayout()):
		return (24 * time.Hour).Microseconds()
	}
	return NeverMerge
}

// MayHaveMerged reports whether the table merges its slices, or may have done so before that was turned off.
func (t *Table) MayHaveMerged() bool {
	return t.Sliced() && (t.MergeAfter != 0 || t.MergeAge() != NeverMerge)
}

// hasLineProtocolLayout recognizes the tables that line protocol creates. Their descriptors have no
// mark, and their width is Fasti's choice.
func (t *Table) hasLineProtocolLayout() bool {
	return t.Width == (2*time.Hour).Microseconds() && len(t.Key) == 2 &&
		t.Columns[t.Key[0]].Name == "series_id" && t.Columns[t.Key[1]].Name == "time"
}
