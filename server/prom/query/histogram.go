package query

import (
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/dejaq/fasti/server/prom/sample"
)

// histogramBytes estimates the memory of a histogramPoint and its place in a series, without its buckets.
const histogramBytes = 64

// histogramPoint is a loaded native histogram. It stays in its stored form, which takes a fraction of the
// memory, until the engine asks for it.
type histogramPoint struct {
	// The result of an expression has computed instead of encoded. Both are nil if the point is a number.
	encoded  []byte
	computed *histogram.FloatHistogram
	// continues means that the counters have not been reset since the point before.
	continues bool
}

// histogramDecoder reuses its memory from one histogram to the next. The zero value is ready.
type histogramDecoder struct {
	stored sample.Histogram
	// bounds is shared by the results, because the engine treats custom bounds as immutable.
	bounds []float64
}

// decode overwrites dst. It checks the bytes, because SQL can change them.
func (d *histogramDecoder) decode(p histogramPoint, dst *histogram.FloatHistogram) error {
	if p.computed != nil {
		p.computed.CopyTo(dst)
		return nil
	}
	h := &d.stored
	if err := h.Decode(p.encoded); err != nil {
		return err
	}
	if !slices.Equal(d.bounds, h.CustomBounds) {
		d.bounds = append([]float64(nil), h.CustomBounds...)
	}
	*dst = histogram.FloatHistogram{
		Schema: h.Schema, Count: h.Count, Sum: h.Sum, ZeroThreshold: h.ZeroThreshold, ZeroCount: h.ZeroCount, CustomValues: d.bounds,
		NegativeSpans: appendSpans(dst.NegativeSpans[:0], h.Negative.Spans), NegativeBuckets: append(dst.NegativeBuckets[:0], h.Negative.Counts...),
		PositiveSpans: appendSpans(dst.PositiveSpans[:0], h.Positive.Spans), PositiveBuckets: append(dst.PositiveBuckets[:0], h.Positive.Counts...),
	}
	if h.IsGauge {
		dst.CounterResetHint = histogram.GaugeType
	} else if p.continues {
		dst.CounterResetHint = histogram.NotCounterReset
	}
	return nil
}

func appendSpans(dst []histogram.Span, spans []sample.Span) []histogram.Span {
	for _, s := range spans {
		dst = append(dst, histogram.Span(s))
	}
	return dst
}

// histogramChecker prepares loaded series for the engine. The zero value is ready.
type histogramChecker struct {
	decoder histogramDecoder
	pair    [2]histogram.FloatHistogram
}

func checkHistograms(loaded []*series) error {
	var checker histogramChecker
	for _, s := range loaded {
		if err := checker.check(s); err != nil {
			return err
		}
	}
	return nil
}

// check validates the histograms of a sorted series. It also compares each with the point before it, once,
// which spares the engine doing so for each step. The first point counts as continuing, as nearly all do in
// Prometheus's own storage: the engine has nothing to compare it with, and only a warning about sums over
// resets depends on it.
func (c *histogramChecker) check(s *series) error {
	var previous *histogram.FloatHistogram
	for i := range s.histograms {
		p, h := &s.histograms[i], &c.pair[i%2]
		if p.encoded == nil {
			previous = nil
			continue
		}
		if err := c.decoder.decode(*p, h); err != nil {
			return fmt.Errorf("the series %.300s has an invalid histogram at %d: %w", s.labels, s.points[i].time, err)
		}
		p.continues = i == 0 || previous != nil && previous.CounterResetHint != histogram.GaugeType && (hasOnlyGrown(previous, h) || !h.DetectReset(previous))
		previous, s.mostBuckets = h, max(s.mostBuckets, len(h.NegativeBuckets)+len(h.PositiveBuckets)+1)
	}
	return nil
}

// hasOnlyGrown reports whether two histograms have the same buckets, none of which has shrunk. That is the
// usual case, and is much faster to test than the general rule.
func hasOnlyGrown(a, b *histogram.FloatHistogram) bool {
	grows := func(before, after float64) bool { return before <= after }
	return a.Schema == b.Schema && a.ZeroThreshold == b.ZeroThreshold && a.Count <= b.Count && a.ZeroCount <= b.ZeroCount &&
		slices.Equal(a.CustomValues, b.CustomValues) && slices.Equal(a.PositiveSpans, b.PositiveSpans) && slices.Equal(a.NegativeSpans, b.NegativeSpans) &&
		slices.EqualFunc(a.PositiveBuckets, b.PositiveBuckets, grows) && slices.EqualFunc(a.NegativeBuckets, b.NegativeBuckets, grows)
}
