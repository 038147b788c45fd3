package query

import (
	"context"
	"errors"
	"math"

	"github.com/prometheus/prometheus/promql"

	"github.com/dejaq/fasti/server/prom/seriesindex"
	"github.com/dejaq/fasti/server/prom/store"
)

// The selectors of one query mostly name related metrics of the same targets, whose samples lie side by side.
// Finding that place takes longer than reading it, so selectors with similar ranges share one scan.

// spareMillis is by how much a shared scan may exceed twice the range of one of its selectors.
const spareMillis = 5 * 60_000

// shareScan loads the samples of the first evaluation together with those of later ones, if that is worthwhile.
// It returns the evaluations that can take their samples from p.samples.
func (p *precomputer) shareScan(ctx context.Context, pending []*windows) (sharing []*windows, err error) {
	var inputs []*series
	from, to, shortest := int64(math.MaxInt64), int64(math.MinInt64), int64(math.MaxInt64)
	for i, w := range pending {
		first, last := w.timesOf(batch{endStep: w.steps})
		length, least := max(to, last)-min(from, first), min(shortest, last-first)
		expected := float64(len(inputs)+len(w.inputs)) * (1 + float64(length)*w.density)
		if len(w.inputs) > 0 && w.lastSamples == nil && !w.hasShared && length <= 2*least+spareMillis && expected <= float64(p.batchSamples) {
			sharing, inputs = append(sharing, w), append(inputs, w.inputs...)
			from, to, shortest, w.hasShared = min(from, first), max(to, last), least, true
		} else if i == 0 {
			break
		}
	}
	if len(sharing) < 2 {
		return nil, nil
	}
	limit := overshoot * p.batchSamples
	count, err := p.samples.load(ctx, p.Storage, inputs, from, to, limit)
	if errors.Is(err, errNeedsEngine) || err == nil && count > limit {
		return nil, nil
	}
	return sharing, err
}

// findLastSamples spares a plain selector its scan, if its only step is not before the newest sample of any of
// its series. That is the usual case for a rule.
func (w *windows) findLastSamples(view *seriesindex.View) {
	if w.call != nil || w.steps != 1 || view == nil {
		return
	}
	last := make([]promql.FPoint, len(w.inputs))
	for i, input := range w.inputs {
		var isKnown bool
		if last[i].T, last[i].F, isKnown = store.LastSample(view, input.id); !isKnown {
			return
		}
	}
	w.lastSamples = last
}
