package query

import (
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// iterator is the chunkenc.Iterator of a series.
type iterator struct {
	points     []point
	histograms []histogramPoint
	at         int
	decoder    *histogramDecoder
}

func (s *series) Iterator(reused chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reused.(*iterator)
	if !ok {
		it = new(iterator)
	}
	if it.points, it.histograms, it.at = s.points, s.histograms, -1; s.histograms != nil && it.decoder == nil {
		it.decoder = new(histogramDecoder)
	}
	return it
}

func (it *iterator) Next() chunkenc.ValueType {
	it.at++
	return it.valueType()
}

// Seek walks, because the engine passes through a series only once, and mostly asks for the next point.
func (it *iterator) Seek(t milliseconds) chunkenc.ValueType {
	for it.at = max(it.at, 0); it.at < len(it.points) && it.points[it.at].time < t; {
		it.at++
	}
	return it.valueType()
}

// milliseconds is a Unix time. With a plain int64, go vet would take Seek for that of an io.Seeker.
type milliseconds = int64

func (it *iterator) valueType() chunkenc.ValueType {
	switch {
	case it.at >= len(it.points):
		return chunkenc.ValNone
	case it.histograms != nil && (it.histograms[it.at].encoded != nil || it.histograms[it.at].computed != nil):
		return chunkenc.ValFloatHistogram
	}
	return chunkenc.ValFloat
}

func (it *iterator) At() (int64, float64) { return it.points[it.at].time, it.points[it.at].value }
func (it *iterator) AtT() int64           { return it.points[it.at].time }
func (it *iterator) AtST() int64          { return 0 } // start timestamps are not stored
func (it *iterator) Err() error           { return nil }

// AtHistogram is never called, because all histograms are given as floats.
func (it *iterator) AtHistogram(*histogram.Histogram) (int64, *histogram.Histogram) {
	return it.AtT(), nil
}

func (it *iterator) AtFloatHistogram(dst *histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	if dst == nil {
		dst = new(histogram.FloatHistogram)
	}
	_ = it.decoder.decode(it.histograms[it.at], dst) // a histogramChecker has decoded it before
	return it.AtT(), dst
}
