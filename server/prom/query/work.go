package query

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp/syntax"
	"slices"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
)

// The watchful engine looks at its context for each step and each sample, except in the two loops that
// checkWork knows. A query is refused if it could spend more than some seconds in one of them.

const (
	// maxPinnedWork bounds the steps of a function times the samples of one series in its pinned range.
	maxPinnedWork = 100_000_000
	// maxRegexpWork bounds the bytes that label_replace matches times the size of its compiled expression.
	maxRegexpWork = 2_000_000_000
	// maxQuickWork bounds the samples that a function of the quick engine reads for one series.
	maxQuickWork = 1_000_000
)

var errLongSeries = errors.New("the query needs the watchful engine")

// hasLongSeries reports whether one series below a node may take too long for the quick engine. The node is
// evaluated over so many seconds with a step.
func (m *labelMeter) hasLongSeries(node parser.Node, seconds, step float64) bool {
	// A sample is read once for each step whose range includes it.
	reads := func(width time.Duration, pinnedAt *int64) float64 {
		if pinnedAt != nil {
			return 1 + seconds/step
		}
		return 1 + math.Floor(min(width.Seconds(), seconds)/step)
	}
	switch n := node.(type) {
	case *parser.StepInvariantExpr:
		return m.hasLongSeries(n.Expr, 0, step)
	case *parser.SubqueryExpr:
		innerSeconds, innerStep := seconds+n.Range.Seconds(), cmp.Or(n.Step, subqueryStep).Seconds()
		return reads(n.Range, n.Timestamp)*innerSeconds/innerStep*m.mostBuckets() > maxQuickWork || m.hasLongSeries(n.Expr, innerSeconds, innerStep)
	case *parser.MatrixSelector:
		selector, ok := n.VectorSelector.(*parser.VectorSelector)
		return !ok || reads(n.Range, selector.Timestamp)*m.mostSamples(selector) > maxQuickWork
	}
	return slices.ContainsFunc(parser.Children(node), func(child parser.Node) bool { return m.hasLongSeries(child, seconds, step) })
}

// mostBuckets returns the size of the query's largest sample, which is 1 for a number.
func (m *labelMeter) mostBuckets() float64 {
	most := 1
	for _, selected := range m.selected {
		for _, s := range selected {
			most = max(most, s.mostBuckets)
		}
	}
	return float64(most)
}

// mostSamples returns the size of a selector's largest series, in which each bucket counts as a sample.
func (m *labelMeter) mostSamples(selector *parser.VectorSelector) (most float64) {
	for _, s := range m.selected[selector.LabelMatchers[0]] {
		most = max(most, float64(len(s.points))*float64(max(1, s.mostBuckets)))
	}
	return most
}

// checkWork refuses a call that is evaluated for so many steps, if it could not be canceled in time.
// input has the bounds for its arguments.
func (m *labelMeter) checkWork(call *parser.Call, steps float64, input *resultBound) error {
	if call.Func.Name == "label_replace" {
		if input.series*input.lengths[literal(call.Args[3])]*programSize(literal(call.Args[4])) > maxRegexpWork {
			return limitError("label_replace has too much work; use a simpler regular expression, shorter labels or fewer series")
		}
		return nil
	}
	for _, arg := range call.Args {
		if steps*m.pinnedSamples(arg) > maxPinnedWork {
			return limitError(fmt.Sprintf("%s exceeds the limit of %d samples that it reads again from a range with @; choose a longer step",
				call.Func.Name, maxPinnedWork))
		}
	}
	return nil
}

// pinnedSamples returns the most samples of one series in a range with an @ modifier. It returns 0
// for any other expression.
func (m *labelMeter) pinnedSamples(e parser.Expr) float64 {
	switch e := unwrap(e).(type) {
	case *parser.SubqueryExpr:
		if e.Timestamp != nil {
			return e.Range.Seconds() / cmp.Or(e.Step, subqueryStep).Seconds()
		}
	case *parser.MatrixSelector:
		if selector, ok := e.VectorSelector.(*parser.VectorSelector); ok && selector.Timestamp != nil {
			return m.mostSamples(selector)
		}
	}
	return 0
}

// programSize returns the number of instructions of a regular expression. It returns 0 for an
// invalid one, which the engine reports.
func programSize(pattern string) float64 {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return 0
	}
	return float64(len(program.Inst))
}
