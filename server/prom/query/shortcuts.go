package query

import (
	"math"

	"github.com/prometheus/prometheus/promql"
)

// shortcut computes a function for a window that is not empty. ok is false if the window has no result.
type shortcut func(window []promql.FPoint) (result float64, ok bool)

// shortcutFor returns nil for most functions. These few are so simple that calling Prometheus's own takes
// many times as long as they do. Their results must equal its results in every bit.
func shortcutFor(function string) shortcut {
	switch function {
	case "irate":
		return instantRate
	case "max_over_time":
		return greatestOf
	case "min_over_time":
		return leastOf
	}
	return nil
}

func instantRate(window []promql.FPoint) (float64, bool) {
	if len(window) < 2 {
		return 0, false
	}
	previous, last := window[len(window)-2], window[len(window)-1]
	growth := last.F - previous.F
	if last.F < previous.F { // the counter was reset
		growth = last.F
	}
	return growth / secondsOf(last.T-previous.T), true
}

// greatestOf returns NaN only if all values are, unlike the built-in max.
func greatestOf(window []promql.FPoint) (float64, bool) {
	result := window[0].F
	for _, p := range window[1:] {
		if p.F > result || math.IsNaN(result) {
			result = p.F
		}
	}
	return result, true
}

func leastOf(window []promql.FPoint) (float64, bool) {
	result := window[0].F
	for _, p := range window[1:] {
		if p.F < result || math.IsNaN(result) {
			result = p.F
		}
	}
	return result, true
}
