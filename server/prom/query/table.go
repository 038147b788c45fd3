package query

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/dejaq/fasti/server/prom/sample"
)

// valueBytes is the size of one value in a table.
const valueBytes = 8

// table is the result of an expression at all steps of a statement.
type table struct {
	// values has the steps of each of the series, of which only the labels count. A staleness marker stands
	// for a missing value. No arithmetic yields one, because it is a signaling NaN.
	series []*series
	values [][]float64
	// isScalar says that it is one series without labels, which misses no value.
	isScalar bool
	// isSelected says that it has just the values of a selector.
	isSelected bool
	warnings   annotations.Annotations
}

// newTable returns a table in which all values are missing.
func newTable(all []*series, at *parser.EvalStmt) *table {
	steps := stepsOf(at)
	values := slices.Repeat([]float64{math.Float64frombits(sample.StaleBits)}, len(all)*steps)
	return &table{series: all, values: slices.Collect(slices.Chunk(values, steps))}
}

func scalarTable(values []float64) *table {
	return &table{series: []*series{{}}, values: [][]float64{values}, isScalar: true}
}

// appendPoints appends the values that series i has. Their times are the numbers of their steps.
func (t *table) appendPoints(dst []point, i int) []point {
	dst = slices.Grow(dst, len(t.values[i]))
	for step, value := range t.values[i] {
		if !isStale(value) {
			dst = append(dst, point{int64(step), value})
		}
	}
	return dst
}

// setPoints is the reverse of appendPoints.
func (t *table) setPoints(i int, points []point) {
	for _, p := range points {
		t.values[i][p.time] = p.value
	}
}
