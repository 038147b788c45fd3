package localscan

import (
	"math"

	"github.com/dejaq/fasti/meta/schema"
)

// This file prepares the scans of one series.

const (
	// fewOwnBytes bounds the writes of the scan's transaction, because it lays those of all series over each unit.
	fewOwnBytes = 4 << 10
	// Up to fewSeriesShards may make one unit.
	fewSeriesShards = 128
	// A further shard of such a unit costs one part in joinedShare of ShardRows.
	joinedShare = 8
)

func (s *Scan) readsOneSeries() bool {
	return s.isSeries || len(s.spec.Leads) == 1 && s.spec.Table.Sliced() && s.readsColumns()
}

func (s *Scan) hasFewOwnWrites() bool {
	for _, view := range s.own {
		if runs, unsorted := view.Backlog(); runs > 0 || unsorted > fewOwnBytes {
			return false
		}
	}
	return true
}

// dropKeyRange makes the range of the key's times part of the time bounds.
func (s *Scan) dropKeyRange() {
	spec := &s.spec
	for _, r := range spec.KeyRanges {
		if r.Lo != nil {
			spec.Lo = max(spec.Lo, r.Lo.Value.I)
		}
		if r.Hi != nil && r.Hi.Value.I < math.MaxInt64-1 {
			spec.Hi = min(spec.Hi, r.Hi.Value.I+1)
		}
	}
	spec.KeyRanges = nil
}

// shardsWithSeries leaves out the shards whose summaries lack the series, as most do for a device that seldom reports.
func (s *Scan) shardsWithSeries(shards []schema.Shard) []schema.Shard {
	if len(shards) <= 1 { // it probably has the series
		return shards
	}
	return s.shardsWithKeys(primaryRanges(&s.spec), shards)
}
