package query

import (
	"sort"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
)

// finishedResult returns the result of a range query of which Precompute has left only a selector, or else nil.
// Most panels are of that kind, and the engine would take as long to copy their points as it took to compute them.
// Large results are left to the engine, which enforces their limits.
func (s *Storage) finishedResult(statement *parser.EvalStmt) *promql.Result {
	e := statement.Expr
	if inner, ok := e.(*parser.ParenExpr); ok {
		e = inner.Expr
	}
	selector, ok := e.(*parser.VectorSelector)
	if !ok || statement.Interval == 0 {
		return nil
	}
	set, isComputed := s.selections[selector.LabelMatchers[0]]
	w := newWindows(statement, selector)
	if !isComputed || set.hasHistograms() || len(set.rest)*w.steps > s.batchSamples {
		return nil
	}
	matrix := make(promql.Matrix, 0, len(set.rest))
	for _, input := range set.rest {
		floats := make([]promql.FPoint, 0, min(w.steps, len(input.points)))
		w.selectSamples(input, func(step int, value float64) {
			floats = append(floats, promql.FPoint{T: w.timeOf(step), F: value})
		})
		if len(floats) > 0 {
			matrix = append(matrix, promql.Series{Metric: input.labels, Floats: floats})
		}
	}
	sort.Sort(matrix)
	return &promql.Result{Value: matrix, Warnings: set.warnings}
}

// selectSamples visits the steps at which the selector of w finds a value in a series of numbers.
func (w *windows) selectSamples(input *series, visit func(step int, value float64)) {
	points, next := input.points, 0
	for step := range w.steps {
		end := w.timeOf(step) - w.offset
		for next < len(points) && points[next].time <= end {
			next++
		}
		if next > 0 && points[next-1].time > end-w.width && !isStale(points[next-1].value) {
			visit(step, points[next-1].value)
		}
	}
}
