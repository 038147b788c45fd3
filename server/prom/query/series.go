package query

import (
	"cmp"
	"slices"
	"sort"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/dejaq/fasti/server/prom/store"
)

// point is a loaded sample.
type point struct {
	time  int64
	value float64
}

// series is a storage.Series in memory.
type series struct {
	id     int64 // 0 for the result of an expression
	labels labels.Labels
	points []point
	// histograms has an element for each point, or is nil if all are numbers. mostBuckets is the size of the largest.
	histograms  []histogramPoint
	mostBuckets int
}

func (s *series) Labels() labels.Labels { return s.labels }

// append adds the samples of a run, and returns the memory that they have taken.
func (s *series) append(run *store.Run) (size int) {
	before := cap(s.points)
	if s.histograms != nil || run.HasHistograms() {
		for i := range run.Times {
			size += len(run.Histogram(i))
		}
		arena, first := make([]byte, 0, size), len(s.points)
		added := first + len(run.Times) - len(s.histograms)
		s.histograms, size = append(s.histograms, make([]histogramPoint, added)...), size+added*histogramBytes
		for i := range run.Times {
			if encoded := run.Histogram(i); encoded != nil {
				arena = append(arena, encoded...)
				s.histograms[first+i].encoded = arena[len(arena)-len(encoded):]
			}
		}
	}
	s.points = slices.Grow(s.points, len(run.Times))
	for i, t := range run.Times {
		s.points = append(s.points, point{t, run.Values[i]})
	}
	return size + (cap(s.points)-before)*pointBytes
}

// sort makes the times increase, as the engine requires. Rows that were inserted with SQL can have
// equal times.
func (s *series) sort() {
	// The points arrive in long sorted runs, which the stable sort merges quickly.
	if !slices.IsSortedFunc(s.points, func(a, b point) int { return cmp.Compare(a.time, b.time) }) {
		sort.Stable(s)
	}
	kept := min(1, len(s.points))
	for i := 1; i < len(s.points); i++ {
		if s.points[i].time != s.points[kept-1].time {
			s.Swap(kept, i)
			kept++
		}
	}
	if s.points = s.points[:kept]; s.histograms != nil {
		s.histograms = s.histograms[:kept]
	}
}

func (s *series) Len() int           { return len(s.points) }
func (s *series) Less(i, k int) bool { return s.points[i].time < s.points[k].time }

func (s *series) Swap(i, k int) {
	if s.points[i], s.points[k] = s.points[k], s.points[i]; s.histograms != nil {
		s.histograms[i], s.histograms[k] = s.histograms[k], s.histograms[i]
	}
}

type seriesSet struct {
	current  *series
	rest     []*series
	warnings annotations.Annotations
}

func (s *seriesSet) At() storage.Series                { return s.current }
func (s *seriesSet) Err() error                        { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return s.warnings }

func (s *seriesSet) hasHistograms() bool {
	return slices.ContainsFunc(s.rest, func(one *series) bool { return one.histograms != nil })
}

func (s *seriesSet) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.current, s.rest = s.rest[0], s.rest[1:]
	return true
}
