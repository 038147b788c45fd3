package read

import (
	"math"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// TimeRange is the times in [Lo, Hi), counted like Spec.Lo and Spec.Hi. math.MaxInt64 as Hi includes
// +infinity.
type TimeRange struct{ Lo, Hi int64 }

// TimeRangeOf returns the range that a caller asks about. A range of +infinity alone begins one
// microsecond earlier, because it would look empty otherwise.
func TimeRangeOf(tbl *schema.Table, lo, hi int64) TimeRange {
	if !tbl.Sliced() {
		return TimeRange{math.MinInt64, math.MaxInt64}
	}
	return TimeRange{min(lo, math.MaxInt64-1), hi}
}

// Clip returns the part of r that is in s. The result is empty if Lo >= Hi.
func (r TimeRange) Clip(s mvcc.TimeSpan) TimeRange {
	return TimeRange{max(r.Lo, min(s.First, math.MaxInt64-1)), min(r.Hi, min(s.Last, math.MaxInt64-1)+1)}
}

// SliceTimes returns the times of a shard's slice, or all times for a shard of a regular table.
func SliceTimes(s *schema.Shard) mvcc.TimeSpan {
	if s.ID.Start == 0 && s.End == 0 {
		return mvcc.TimeSpan{First: math.MinInt64, Last: math.MaxInt64}
	}
	return mvcc.TimeSpan{First: s.ID.Start, Last: s.End - 1}
}

// ShardTimes implements Morsel.Times for rows of the shards from first to last.
func ShardTimes(t *schema.Table, first, last schema.ShardID) (lo, hi int64, ok bool) {
	if !t.Sliced() {
		return 0, 0, false
	}
	// The shards of rows without a time sort among the others, so they may lie in the range.
	firstNull := schema.ShardID{Table: t.Storage(), Partition: schema.NullPartition}
	lastNull := firstNull
	lastNull.Sequence = math.MaxUint16
	lo, hi = first.Start, t.ShardEnd(last)
	return lo, hi, lo != math.MinInt64 && hi != math.MaxInt64 && (lastNull.Compare(first) < 0 || last.Compare(firstNull) < 0)
}
