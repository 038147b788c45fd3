package query

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/dejaq/fasti/server/prom/sample"
)

// This file precomputes the sum of the rates or increases of native histograms, which nearly every quantile
// contains. The engine would allocate a histogram for each series at each step. Whatever deserves a warning,
// such as numbers among the histograms, is left to the engine.

// histogramSum is the state of one such sum.
type histogramSum struct {
	*windows
	// cells is like aggregator.cells.
	cells []histogramCell
	// room is how many more bytes the sum may take. A larger one is left to the engine, which has a budget for it.
	room int

	// decoded has the samples of the current input, and keeps their memory for the next. plainFrom has the first
	// sample from which each can be subtracted bucket by bucket.
	decoded   []promql.HPoint
	plainFrom []int
	decoder   histogramDecoder
	rate      histogram.FloatHistogram
}

// histogramCell is a cell with histograms. Both are nil at first.
type histogramCell struct{ value, lost *histogram.FloatHistogram }

// sumHistograms is evaluate for an expression whose series have histograms.
func (p *precomputer) sumHistograms(ctx context.Context, w *windows) (*precomputed, error) {
	if w.counter == nil || w.aggregation == nil || w.aggregation.Op != parser.SUM {
		return nil, errNeedsEngine
	}
	outputs, err := outputsOf(w)
	if err != nil {
		return nil, err
	}
	groups, err := newAggregator(w.aggregation, outputs, w.steps, p.reserve)
	if groups == nil {
		return nil, cmp.Or(err, errNeedsEngine)
	}
	matcher := w.selector.LabelMatchers[0]
	from, to := w.timesOf(batch{endStep: w.steps})
	if err := p.loadSamples(ctx, p.unused[matcher], from, to); err != nil {
		return nil, err
	}
	room := p.batchSamples * pointBytes
	sum := histogramSum{windows: w, cells: make([]histogramCell, len(groups.cells)), room: room}
	results, err := sum.addAll(ctx, groups)
	if errors.Is(err, errNeedsEngine) { // the engine takes over the loaded samples
		loaded := sortedSeries(p.unused[matcher])
		p.selections[matcher] = seriesSet{rest: loaded}
		err = cmp.Or(checkHistograms(loaded), err)
	}
	if err != nil {
		return nil, err
	}
	return &precomputed{set: seriesSet{rest: results}, isAggregated: true}, p.reserve(room - sum.room)
}

// addAll returns the groups in the order of their first inputs with a result.
func (s *histogramSum) addAll(ctx context.Context, a *aggregator) (results []*series, err error) {
	var order []int
	isListed := make([]bool, len(a.groups))
	for i, input := range s.inputs {
		if err := s.decode(input); err != nil {
			return nil, err
		}
		group := a.groupOf[i]
		if hasResult, err := s.addRates(ctx, s.cells[group*a.steps:][:a.steps]); err != nil {
			return nil, err
		} else if hasResult && !isListed[group] {
			order, isListed[group] = append(order, group), true
		}
	}
	for _, group := range order {
		s.appendSums(a.groups[group], s.cells[group*a.steps:][:a.steps])
		results = append(results, a.groups[group])
	}
	return results, nil
}

func (s *histogramSum) decode(input *series) error {
	s.decoded, s.plainFrom = s.decoded[:0], s.plainFrom[:0]
	isClear := false
	for i, p := range input.points {
		if input.histograms == nil || input.histograms[i].encoded == nil {
			if isStale(p.value) {
				continue
			}
			return errNeedsEngine
		}
		n := len(s.decoded)
		s.decoded = slices.Grow(s.decoded, 1)[:n+1]
		h := s.decoded[n].H
		if s.room += sizeOf(h); h == nil {
			h = new(histogram.FloatHistogram)
		}
		err := s.decoder.decode(input.histograms[i], h)
		if s.room -= sizeOf(h); err != nil || s.room < 0 || h.CounterResetHint == histogram.GaugeType {
			return errNeedsEngine
		}
		from := n
		if n > 0 && isClear && hasOnlyGrown(s.decoded[n-1].H, h) {
			from = s.plainFrom[n-1]
		} else {
			isClear = isClearOfZero(h)
		}
		if from < n || n > 0 && !h.DetectReset(s.decoded[n-1].H) {
			h.CounterResetHint = histogram.NotCounterReset
		}
		s.decoded[n], s.plainFrom = promql.HPoint{T: p.time, H: h}, append(s.plainFrom, from)
	}
	return nil
}

// sizeOf estimates the memory of a histogram, which may be nil.
func sizeOf(h *histogram.FloatHistogram) int {
	if h == nil {
		return 0
	}
	return histogramHeaderBytes + 8*(cap(h.PositiveBuckets)+cap(h.NegativeBuckets)+cap(h.PositiveSpans)+cap(h.NegativeSpans)+len(h.CustomValues))
}

// isClearOfZero reports whether no bucket lies within the zero bucket. Prometheus does not subtract such buckets.
func isClearOfZero(h *histogram.FloatHistogram) bool {
	above, below := h.PositiveBucketIterator(), h.NegativeBucketIterator()
	return (!above.Next() || above.At().Upper > h.ZeroThreshold) && (!below.Next() || below.At().Lower < -h.ZeroThreshold)
}

// addRates adds the results of the decoded input to the cells of its group.
func (s *histogramSum) addRates(ctx context.Context, cells []histogramCell) (hasResult bool, err error) {
	lo, hi := 0, 0
	for step := 0; step < len(cells) && lo < len(s.decoded); step++ {
		end, c := s.timeOf(step)-s.offset, &cells[step]
		for hi < len(s.decoded) && s.decoded[hi].T <= end {
			hi++
		}
		for lo < hi && s.decoded[lo].T <= end-s.width {
			lo++
		}
		if hi-lo < 2 {
			continue
		}
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		rate, before, hasOtherBounds := s.rateOf(lo, hi, s.timeOf(step)), sizeOf(c.value), false
		switch hasResult = true; {
		case rate == nil:
			return false, errNeedsEngine
		case c.value == nil:
			c.value = rate.Copy()
		default:
			c.lost, _, hasOtherBounds, err = c.value.KahanAdd(rate, c.lost)
		}
		if s.room -= 2 * (sizeOf(c.value) - before); s.room < 0 || hasOtherBounds || err != nil {
			return false, errNeedsEngine
		}
	}
	return hasResult, nil
}

// rateOf returns the result for the samples [lo, hi), which is valid until the next call, or nil if it has a warning.
func (s *histogramSum) rateOf(lo, hi int, at int64) *histogram.FloatHistogram {
	if s.plainFrom[hi-1] > lo {
		s.matrix[0], s.helper.Ts = promql.Series{Histograms: s.decoded[lo:hi]}, at
		result, warnings := s.function(nil, s.matrix, s.call.Args, &s.helper)
		if len(result) == 0 || len(warnings) > 0 {
			return nil
		}
		return result[0].H
	}
	first, last, h := s.decoded[lo], s.decoded[hi-1], &s.rate
	last.H.CopyTo(h)
	h.Count, h.Sum, h.ZeroCount = h.Count-first.H.Count, h.Sum-first.H.Sum, h.ZeroCount-first.H.ZeroCount
	for i, count := range first.H.PositiveBuckets {
		h.PositiveBuckets[i] -= count
	}
	for i, count := range first.H.NegativeBuckets {
		h.NegativeBuckets[i] -= count
	}
	h.CounterResetHint = histogram.GaugeType
	return h.Compact(0).Mul(s.counter.factor(promql.FPoint{T: first.T, F: first.H.Count}, promql.FPoint{T: last.T, F: last.H.Count}, hi-lo, at))
}

// appendSums is windows.appendResult for the cells of a group.
func (s *histogramSum) appendSums(result *series, cells []histogramCell) {
	for step, c := range cells {
		p := point{time: s.timeOf(step)}
		switch {
		case c.value != nil:
			if c.lost != nil {
				c.value, _, _, _ = c.value.Add(c.lost) // both have the same buckets
			}
			c.value.Compact(0)
			result.mostBuckets = max(result.mostBuckets, len(c.value.NegativeBuckets)+len(c.value.PositiveBuckets)+1)
		case step > 0 && cells[step-1].value != nil:
			p.value = math.Float64frombits(sample.StaleBits)
		default:
			continue
		}
		result.points, result.histograms = append(result.points, p), append(result.histograms, histogramPoint{computed: c.value})
	}
}
