package statistics

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
)

const (
	// maxVisitedRows bounds the rows that one sample visits. A row of a segment counts less, because
	// it is cheaper to read.
	maxVisitedRows  = 1 << 20
	segmentDiscount = 8
	// A table is large beyond maxVisitedRows or maxReadBytes. It cannot be read whole, so more visits would
	// gain little, while the sample's snapshot holds garbage collection back. Its rows outside segments
	// therefore count largeTableWeight times, which allows 65,536.
	maxReadBytes, largeTableWeight = 1 << 30, 16
	// Rows wider than 1 KiB count once for each bytesPerWeight, so that a visit reads about 64 MiB, but
	// at least 4,096 rows.
	bytesPerWeight, maxWeight = 64, 256
	// maxWindows is the number of time or key ranges over which the visits to a large table are spread.
	maxWindows = 16
)

// window is the time range [lo, hi) of a scan.
type window struct{ lo, hi int64 }

var allTimes = window{math.MinInt64, math.MaxInt64}

// collect samples t in the current statement of x. reported and bytes are its approximate size.
func collect(ctx context.Context, db *txn.DB, x *txn.Txn, t *schema.Table, reported, bytes int64) (*estimate.Statistics, error) {
	windows, weight := []window{allTimes}, 1
	var starts []int64
	if reported > maxVisitedRows || bytes > maxReadBytes {
		weight = int(min(max(largeTableWeight, bytes/max(reported, 1)/bytesPerWeight), maxWeight))
	}
	if t.Sliced() && weight > 1 {
		for _, shard := range db.Retention.List(t, math.MinInt64, math.MaxInt64) {
			if shard.Start != math.MinInt64 && shard.Start != math.MaxInt64 { // the slices of ±infinity
				starts = append(starts, shard.Start)
			}
		}
		slices.Sort(starts)
		starts = slices.Compact(starts)
		windows = spreadWindows(starts)
	}
	s, budget, complete := newSample(t), maxVisitedRows, true
	for i, w := range windows {
		used, ended, err := visit(ctx, x, s, read.Spec{Lo: w.lo, Hi: w.hi, Nulls: w.lo == allTimes.lo}, budget/(len(windows)-i), weight)
		if err != nil {
			return nil, err
		}
		budget, complete = budget-used, complete && ended
	}
	if complete {
		return s.summarize(float64(s.offered)), nil
	}
	rows := float64(max(s.offered, reported))
	if !t.Sliced() && len(t.Key) > 0 {
		if stats, err := collectByKey(ctx, x, t, rows); stats != nil || err != nil {
			return stats, err
		}
	}
	stats := s.summarize(rows)
	for i, c := range t.Columns {
		v := stats.Columns[c.ID]
		switch {
		case len(starts) == 0:
			// Only the first rows were visited, which says little about columns that grow with the key.
			v.Min, v.Max, v.Histogram = 0, 0, nil
		case i == t.Time && (c.Type.ID == types.Timestamp || c.Type.ID == types.Timestamptz):
			// The visited rows lie at the starts of the windows, and the newest may not be among them.
			v.Max, v.Common, v.Histogram = float64(t.SliceEnd(starts[len(starts)-1])), nil, nil
		}
		stats.Columns[c.ID] = v
	}
	return stats, nil
}

// spreadWindows divides all time into ranges with equally many of the slices that begin at starts.
// The last slice has a range of its own, so that recent values are always seen.
func spreadWindows(starts []int64) []window {
	windows := []window{allTimes}
	n := min(len(starts), maxWindows)
	for i := 1; i < n; i++ {
		start := starts[i*(len(starts)-1)/(n-1)]
		windows[i-1].hi = start
		windows = append(windows, window{start, math.MaxInt64})
	}
	return windows
}

// visit offers s the rows that spec selects until it has used the budget. A row outside a segment
// uses weight. ended reports that it saw all.
func visit(ctx context.Context, x *txn.Txn, s *sample, spec read.Spec, budget, weight int) (used int, ended bool, err error) {
	spec.Table, spec.Columns = s.table, s.ordinals
	scan, err := x.Scan(ctx, spec)
	if err != nil {
		return 0, false, err
	}
	defer func() { err = errors.Join(err, scan.Close()) }()
	reader, err := scan.Open()
	if err != nil {
		return 0, false, err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	for used < budget {
		if err := admission.Pace(ctx); err != nil {
			return used, false, err
		}
		m, err := reader.Next()
		if m == nil || err != nil {
			return used, true, err
		}
		if err := s.offer(m); err != nil {
			return used, false, err
		}
		if _, sealed := m.Segment(); sealed {
			used += 1 + m.Rows()/segmentDiscount
		} else {
			used += weight * m.Rows()
		}
	}
	return used, false, nil
}
