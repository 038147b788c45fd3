package query

import (
	"time"

	"github.com/prometheus/prometheus/promql"
)

// counterRange computes rate or increase for a window in which the counter was not reset. That needs only
// the window's ends, while Prometheus's function searches every window for resets, which took a third of
// a dashboard's time. The results must equal Prometheus's in every bit, so the order of the operations matters.
type counterRange struct {
	// The range begins and ends so many milliseconds before its step.
	beginsBefore, endsBefore int64
	// divisor is the seconds of the range for rate, and 1 for increase.
	divisor float64
}

// newCounterRange returns nil for any function but rate and increase.
func newCounterRange(function string, width, offset time.Duration) *counterRange {
	r := &counterRange{beginsBefore: (width + offset).Milliseconds(), endsBefore: offset.Milliseconds(), divisor: 1}
	if function == "rate" {
		r.divisor = width.Seconds()
	} else if function != "increase" {
		return nil
	}
	return r
}

// extrapolate returns the result for the step at a time. The window has at least two samples.
func (r *counterRange) extrapolate(window []promql.FPoint, at int64) float64 {
	first, last := window[0], window[len(window)-1]
	return (last.F - first.F) * r.factor(first, last, len(window), at)
}

// factor returns by what the growth between the ends of a window with so many samples is multiplied.
func (r *counterRange) factor(first, last promql.FPoint, samples int, at int64) float64 {
	growth, covered := last.F-first.F, secondsOf(last.T-first.T)
	interval := covered / float64(samples-1)
	before, after := marginOf(first.T-(at-r.beginsBefore), interval), marginOf(at-r.endsBefore-last.T, interval)
	// A counter is never negative, so it cannot have grown for longer than it took to rise from zero.
	if growth > 0 && first.F >= 0 {
		if sinceZero := covered * (first.F / growth); sinceZero < before {
			before = sinceZero
		}
	}
	return (covered + before + after) / covered / r.divisor
}

// marginOf returns for how many seconds a series is assumed to go on between its outermost sample and the
// edge of the range. If a sample is missing there, the series has ended after about half an interval.
func marginOf(millisToEdge int64, interval float64) float64 {
	const tolerance = 1.1
	if toEdge := secondsOf(millisToEdge); toEdge < interval*tolerance {
		return toEdge
	}
	return interval / 2
}

func secondsOf(millis int64) float64 { return float64(millis) / 1000 }
