package query

import (
	"cmp"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"
	"github.com/prometheus/prometheus/util/annotations"
)

// point is a loaded sample. A pointer to it is a chunks.Sample.
type point struct {
	time  int64
	value float64
}

func (p *point) T() int64                      { return p.time }
func (p *point) ST() int64                     { return 0 } // start timestamps are not stored
func (p *point) F() float64                    { return p.value }
func (p *point) H() *histogram.Histogram       { return nil }
func (p *point) FH() *histogram.FloatHistogram { return nil }
func (p *point) Type() chunkenc.ValueType      { return chunkenc.ValFloat }
func (p *point) Copy() chunks.Sample           { return &point{p.time, p.value} }

// series is a storage.Series in memory.
type series struct {
	id     int64 // 0 for the result of an expression
	labels labels.Labels
	points []point
	// histograms has the points that are native histograms, by their times. mostBuckets is the size of the largest.
	histograms  map[int64]*histogramPoint
	mostBuckets int
}

func (s *series) Labels() labels.Labels { return s.labels }
func (s *series) Len() int              { return len(s.points) }

func (s *series) Get(i int) chunks.Sample {
	if s.histograms != nil {
		if h := s.histograms[s.points[i].time]; h != nil {
			return h
		}
	}
	return &s.points[i]
}

func (s *series) Iterator(chunkenc.Iterator) chunkenc.Iterator {
	if s.histograms != nil { // the engine passes histograms that it expects to be filled
		return storage.NewListSeriesIteratorWithCopy(s)
	}
	return storage.NewListSeriesIterator(s)
}

// sort makes the times increase, as the engine requires. Rows that were inserted with SQL can have
// equal times.
func (s *series) sort() {
	// The points arrive in long sorted runs, which the stable sort merges quickly.
	slices.SortStableFunc(s.points, func(a, b point) int { return cmp.Compare(a.time, b.time) })
	s.points = slices.CompactFunc(s.points, func(a, b point) bool { return a.time == b.time })
}

type seriesSet struct {
	current  *series
	rest     []*series
	warnings annotations.Annotations
}

func (s *seriesSet) At() storage.Series                { return s.current }
func (s *seriesSet) Err() error                        { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return s.warnings }

func (s *seriesSet) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.current, s.rest = s.rest[0], s.rest[1:]
	return true
}
