package query

import (
	"bytes"
	"fmt"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/tsdb/chunks"

	"github.com/dejaq/fasti/server/prom/sample"
)

// histogramBytes estimates the memory of a histogramPoint and its place in a series, without its buckets.
const histogramBytes = 96

// histogramPoint is a loaded native histogram, and a chunks.Sample. It stays in its stored form, which
// takes a fraction of the memory, until the engine asks for it.
type histogramPoint struct {
	time    int64
	encoded []byte
	// continues means that the counters have not been reset since the point before.
	continues bool
}

func (p *histogramPoint) T() int64                 { return p.time }
func (p *histogramPoint) ST() int64                { return 0 }
func (p *histogramPoint) F() float64               { return 0 }
func (p *histogramPoint) H() *histogram.Histogram  { return nil }
func (p *histogramPoint) Type() chunkenc.ValueType { return chunkenc.ValFloatHistogram }
func (p *histogramPoint) Copy() chunks.Sample      { return p }

func (p *histogramPoint) FH() *histogram.FloatHistogram {
	h, _ := sample.DecodeHistogram(p.encoded) // addHistogram has checked it
	converted := &histogram.FloatHistogram{
		Schema: h.Schema, Count: h.Count, Sum: h.Sum, ZeroThreshold: h.ZeroThreshold, ZeroCount: h.ZeroCount, CustomValues: h.CustomBounds,
		NegativeSpans: convertSpans(h.Negative.Spans), NegativeBuckets: h.Negative.Counts,
		PositiveSpans: convertSpans(h.Positive.Spans), PositiveBuckets: h.Positive.Counts,
	}
	if h.IsGauge {
		converted.CounterResetHint = histogram.GaugeType
	} else if p.continues {
		converted.CounterResetHint = histogram.NotCounterReset
	}
	return converted
}

// findResets compares each histogram with the point before it, once, which spares the engine doing so for
// each step. The first point counts as continuing, as nearly all do in Prometheus's own storage: the
// engine has nothing to compare it with, and only a warning about sums over resets depends on it.
func (s *series) findResets() {
	var previous *histogram.FloatHistogram
	for i := range s.points {
		p := s.histograms[s.points[i].time]
		if p == nil {
			previous = nil
			continue
		}
		h := p.FH()
		p.continues = i == 0 || previous != nil && previous.CounterResetHint != histogram.GaugeType && !h.DetectReset(previous)
		previous = h
	}
}

func convertSpans(spans []sample.Span) (converted []histogram.Span) {
	for _, s := range spans {
		converted = append(converted, histogram.Span(s))
	}
	return converted
}

// addHistogram makes the point of a time a histogram. It checks the bytes, because SQL can change them.
func (s *series) addHistogram(time int64, encoded []byte) error {
	h, err := sample.DecodeHistogram(encoded)
	if err != nil {
		return fmt.Errorf("the series %.300s has an invalid histogram at %d: %w", s.labels, time, err)
	}
	if s.histograms == nil {
		s.histograms = map[int64]*histogramPoint{}
	}
	s.histograms[time] = &histogramPoint{time: time, encoded: bytes.Clone(encoded)}
	s.mostBuckets = max(s.mostBuckets, len(h.Negative.Counts)+len(h.Positive.Counts)+1)
	return nil
}
