package query

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/promql"

	"github.com/dejaq/fasti/server/prom/store"
)

// runBytes is the size of a sampleRun.
const runBytes = 12

// sampleBuffer holds the samples of one batch of series. A scan delivers them in runs and in no particular
// order, so they are stored as they come, and each series is put together only when it is evaluated.
// The zero value is empty.
type sampleBuffer struct {
	*sampleMemory
	// reserved is the most memory that a batch has needed.
	reserved int
}

// sampleMemory is passed on from one query to the next.
type sampleMemory struct {
	points, joined []promql.FPoint
	runs, own      []sampleRun
	// last has the number of each series's last run, counted from 1.
	last   []int32
	ids    []int64
	places map[int64]int
}

// sampleRun is the points [from, to), whose times increase. previous is like sampleMemory.last.
type sampleRun struct{ from, to, previous int32 }

var spareSamples = sync.Pool{New: func() any { return &sampleMemory{places: map[int64]int{}} }}

func (b *sampleBuffer) release() {
	if b.sampleMemory != nil && cap(b.points) <= 2*maxBatchSamples && len(b.places) <= 1<<12 {
		spareSamples.Put(b.sampleMemory)
	}
}

// load replaces the samples with those of some series in a time range, and returns their number. If that
// exceeds limit, the buffer has only some of them.
func (b *sampleBuffer) load(ctx context.Context, s *Storage, inputs []*series, from, to int64, limit int) (count int, err error) {
	if b.sampleMemory == nil {
		b.sampleMemory = spareSamples.Get().(*sampleMemory) //nolint:errcheck // the pool holds only this type
	}
	clear(b.places)
	b.points, b.runs, b.ids, b.last = b.points[:0], b.runs[:0], b.ids[:0], b.last[:0]
	for i, input := range inputs {
		b.ids, b.last, b.places[input.id] = append(b.ids, input.id), append(b.last, 0), i
	}
	slices.Sort(b.ids)
	b.ids = slices.Compact(b.ids)
	hasHistograms := false
	err = s.reader.Samples(ctx, b.ids, from, to, func(run *store.Run) error {
		if hasHistograms = run.HasHistograms(); hasHistograms {
			return store.ErrEnough
		}
		if count += len(run.Times); count > limit { // the whole count tells how to split the batch
			return nil
		}
		if count > math.MaxInt32 {
			return limitError("a range has too many samples")
		}
		// The points count twice, for the spare capacity or for the copy of a series.
		if size := 2*count*pointBytes + len(b.runs)*runBytes; size > b.reserved {
			more := size - b.reserved + size/16
			if err := s.reserve(more); err != nil {
				return err
			}
			b.reserved += more
		}
		b.append(run)
		return nil
	})
	if err == nil && hasHistograms {
		err = errNeedsEngine
	}
	return count, err
}

func (b *sampleBuffer) append(run *store.Run) {
	from, last := len(b.points), &b.last[b.places[run.Series]]
	b.points = slices.Grow(b.points, len(run.Times))[:from+len(run.Times)]
	points, values := b.points[from:], run.Values[:len(run.Times)]
	for i, t := range run.Times {
		points[i] = promql.FPoint{T: t, F: values[i]}
	}
	b.runs = append(b.runs, sampleRun{int32(from), int32(len(b.points)), *last})
	*last = int32(len(b.runs))
}

// of returns the samples of an input, with increasing times. They are valid until the next call.
func (b *sampleBuffer) of(id int64) []promql.FPoint {
	b.own = b.own[:0]
	for run := b.last[b.places[id]]; run > 0; run = b.runs[run-1].previous {
		b.own = append(b.own, b.runs[run-1])
	}
	if len(b.own) == 1 {
		return b.points[b.own[0].from:b.own[0].to]
	}
	slices.Reverse(b.own)
	slices.SortFunc(b.own, func(x, y sampleRun) int { return cmp.Compare(b.points[x.from].T, b.points[y.from].T) })
	joined, overlaps := b.joined[:0], false
	for _, run := range b.own {
		overlaps = overlaps || len(joined) > 0 && joined[len(joined)-1].T >= b.points[run.from].T
		joined = append(joined, b.points[run.from:run.to]...)
	}
	if b.joined = joined; !overlaps {
		return joined
	}
	// Late samples lie between others, and rows that were inserted with SQL can have equal times.
	slices.SortStableFunc(joined, func(x, y promql.FPoint) int { return cmp.Compare(x.T, y.T) })
	return slices.CompactFunc(joined, func(x, y promql.FPoint) bool { return x.T == y.T })
}
