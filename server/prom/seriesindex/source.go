package seriesindex

import (
	"context"
	"math"

	"github.com/dejaq/fasti/meta/schema"
)

// Range is a range of values of timestamptz, in microseconds. It includes both ends.
type Range struct{ First, Last int64 }

// noTimes is the empty range that leaves any other unchanged in a union.
var noTimes = Range{math.MaxInt64, math.MinInt64}

func (r Range) isEmpty() bool         { return r.First > r.Last }
func (r Range) length() int64         { return r.Last - r.First }
func (r Range) has(t int64) bool      { return r.First <= t && t <= r.Last }
func (r Range) covers(o Range) bool   { return r.First <= o.First && o.Last <= r.Last }
func (r Range) overlaps(o Range) bool { return r.First <= o.Last && o.First <= r.Last }
func (r Range) union(o Range) Range   { return Range{min(r.First, o.First), max(r.Last, o.Last)} }

// Tables identifies the rows and the definitions of one database's tables.
type Tables struct {
	Series, Samples               schema.TableID // storage IDs
	SeriesVersion, SamplesVersion uint32
	// SeriesShards is like Source.Shards.
	SeriesShards int64
}

// Samples is a batch of rows.
type Samples struct {
	IDs, Times []int64
	Values     []float64
	// Numbers has a bit for each row, which is clear for a native histogram. It may be nil if there is none.
	Numbers []uint64
}

func (s *Samples) isNumber(row int) bool {
	return s.Numbers == nil || s.Numbers[row>>6]>>(row&63)&1 != 0
}

// Source is a snapshot of the tables with all their rows, whichever role asks.
type Source interface {
	Tables() Tables
	Timestamp() schema.Timestamp
	// Shards changes when the samples gain or lose a shard. ChangedTimes does not report the rows of a lost one.
	Shards() int64
	// StoredTimes returns the parts of a range in which samples may exist.
	StoredTimes(ctx context.Context, r Range) ([]Range, error)
	// ChangedTimes returns the parts of a range whose samples may differ from an earlier snapshot's.
	ChangedTimes(ctx context.Context, r Range, since schema.Timestamp) ([]Range, error)
	// ChangedSeries returns the series that have been inserted, deleted or given other labels since then.
	ChangedSeries(ctx context.Context, since schema.Timestamp) (ids []int64, areKnown bool, err error)
	// ScanSamples passes all samples in a range, until visit returns false.
	ScanSamples(ctx context.Context, r Range, visit func(Samples) bool) error
	// ScanLabels passes those of some series that exist, until visit returns false. The IDs ascend.
	ScanLabels(ctx context.Context, ids []int64, visit func(id int64, labels Labels) bool) error
}
