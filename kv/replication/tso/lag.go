package tso

import (
	"context"
	"slices"
	"sort"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// While a booking has stopped the clock, a timestamp says nothing about the time at which it was handed out. This
// file remembers those times, so that a read of the past still sees no later commit. It keeps them in memory, for
// the present term only. Later terms know only when the clock stood still (timeline.go).

// maxLagMarks bounds the marks of a term, which take 16 bytes each. That suffices for a minute of a stopped clock under
// full load. Older marks then get coarser.
const maxLagMarks = 1 << 16

// lagMark says that first and all greater timestamps were handed out at the time wall or later.
type lagMark struct{ wall, first uint64 }

// noteLag records that first is being handed out, if it lags behind the time wall. The caller holds mu.
func (l *lease) noteLag(first, wall uint64) {
	if first >= wall || len(l.lags) > 0 && l.lags[len(l.lags)-1].wall >= wall {
		return
	}
	if len(l.lags) == maxLagMarks {
		// Each pair of the older half becomes one mark, which errs towards an earlier state.
		const pairs = maxLagMarks / 4
		for i := range pairs {
			l.lags[i] = lagMark{l.lags[2*i+1].wall, l.lags[2*i].first}
		}
		l.lags = slices.Delete(l.lags, pairs, 2*pairs)
	}
	l.lags = append(l.lags, lagMark{wall, first})
}

// LastOfMillisecond returns the greatest timestamp that stands for a time, if the clock has not stopped then.
func LastOfMillisecond(t time.Time) schema.Timestamp {
	return schema.Timestamp(stamp(t) + 1<<schema.LogicalBits - 1)
}

// Before takes the result of LastOfMillisecond, and lowers it below all timestamps that were handed out after that time.
// It allows for steps of the clock, and may return Stopped or Ambiguous.
func (o *Oracle) Before(ctx context.Context, moment schema.Timestamp) (schema.Timestamp, error) {
	l, _, err := o.reserve(ctx, 1)
	if err != nil {
		return 0, err
	}
	// The clock may have been set since the last observation. The old offset would then give a later timestamp.
	elapsed := time.Since(o.line.base).Milliseconds()
	now := millisOf(o.wall())
	o.observe(now, elapsed)
	if moment = o.line.momentOf(moment, now); moment <= Ambiguous {
		return moment, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	later := sort.Search(len(l.lags), func(i int) bool { return l.lags[i].wall > uint64(moment) })
	if later == len(l.lags) {
		return moment, nil
	}
	return min(moment, schema.Timestamp(l.lags[later].first-1)), nil
}
