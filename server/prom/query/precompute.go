package query

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/schema"
	"github.com/prometheus/prometheus/util/annotations"
)

// This file takes the expressions that read samples away from Prometheus's engine, which needs all
// samples in memory and copies each window through several iterators. Such an expression is evaluated
// beforehand, and is replaced by a selector whose series have the result.

// windowFunctions are the functions of a range whose result for a series depends only on that series's
// window, and that cannot fail.
var windowFunctions = []string{
	"rate", "increase", "delta", "irate", "idelta", "deriv", "predict_linear", "changes", "resets",
	"avg_over_time", "count_over_time", "first_over_time", "last_over_time", "max_over_time", "min_over_time",
	"present_over_time", "quantile_over_time", "stddev_over_time", "stdvar_over_time", "sum_over_time",
}

// errNeedsEngine means that the series of an expression have turned out to need Prometheus's engine.
var errNeedsEngine = errors.New("the expression cannot be precomputed")

// Precompute evaluates the selectors of a statement, together with the functions of their ranges and the
// simple aggregations of those, and changes the statement to select the results from s. It holds only a
// batch of samples at a time. The engine must then run the statement on s. Precompute may be called again
// for another copy of the statement, and then reuses the results. Where those are small, it also
// evaluates the arithmetic and the subqueries above them (combine.go).
//
// The @ modifier inside a subquery is left to the engine, and so are native histograms outside a sum of rates.
func (s *Storage) Precompute(ctx context.Context, statement *parser.EvalStmt) error {
	p := precomputer{Storage: s, statement: statement}
	defer p.samples.release()
	p.visit(&statement.Expr)
	if err := p.evaluateAll(ctx); err != nil {
		return err
	}
	for _, w := range p.matched {
		if len(w.inputs) > 0 && p.results[w.selector.PosRange] == nil {
			result, err := p.sumHistograms(ctx, w)
			if p.results[w.selector.PosRange] = result; err != nil && !errors.Is(err, errNeedsEngine) {
				return err
			}
		}
		p.replace(w)
	}
	return p.combineAll(ctx)
}

// precomputer is one call of Precompute.
type precomputer struct {
	*Storage
	// statement has the steps at which the engine evaluates the expression that is being visited.
	statement    *parser.EvalStmt
	isInSubquery bool
	// matched has the expressions that visit has found.
	matched []*windows
	samples sampleBuffer
}

func (p *precomputer) visit(e *parser.Expr) {
	if s, ok := (*e).(*parser.VectorSelector); ok && s.Timestamp != nil {
		return // there is nothing to gain, and the function timestamp has its own rule for such a selector
	}
	if w := p.match(*e); w != nil {
		w.place, p.matched = e, append(p.matched, w)
		return
	}
	switch n := (*e).(type) {
	case *parser.SubqueryExpr:
		p.visitSubquery(n)
	case *parser.StepInvariantExpr:
		once := *p.statement
		once.End = once.Start
		p.visitAt(&n.Expr, &once)
	}
	for _, operand := range operandsOf(*e) {
		p.visit(operand)
	}
}

// operandsOf returns the children of an expression that have its steps, and that may be replaced by their results.
func operandsOf(e parser.Expr) (operands []*parser.Expr) {
	switch n := e.(type) {
	case *parser.AggregateExpr:
		return []*parser.Expr{&n.Expr, &n.Param}
	case *parser.BinaryExpr:
		return []*parser.Expr{&n.LHS, &n.RHS}
	case *parser.ParenExpr:
		return []*parser.Expr{&n.Expr}
	case *parser.UnaryExpr:
		return []*parser.Expr{&n.Expr}
	case *parser.Call:
		if n.Func.Name == "info" { // it makes a selection of its own from the syntax of its arguments
			return nil
		}
		for i := range n.Args {
			operands = append(operands, &n.Args[i])
		}
	}
	return operands
}

// visitAt visits an expression that has other steps than its parent.
func (p *precomputer) visitAt(e *parser.Expr, steps *parser.EvalStmt) {
	defer func(outer *parser.EvalStmt) { p.statement = outer }(p.statement)
	p.statement = steps
	p.visit(e)
}

// visitSubquery visits the inside of a subquery.
func (p *precomputer) visitSubquery(s *parser.SubqueryExpr) {
	inner := subquerySteps(p.statement, s)
	if inner == nil || s.Timestamp != nil && !p.canPin(*s.Timestamp, s.OriginalOffset) {
		return
	}
	defer func(was bool) { p.isInSubquery = was }(p.isInSubquery)
	p.isInSubquery = true
	p.visitAt(&s.Expr, inner)
}

// subquerySteps returns the steps of a subquery, or nil if it has none. They are the multiples of its interval
// that lie between the start of the first outer step's range and the end of the last one's.
func subquerySteps(outer *parser.EvalStmt, s *parser.SubqueryExpr) *parser.EvalStmt {
	inner := *outer
	first, last := inner.Start.UnixMilli(), inner.End.UnixMilli()
	last -= (last - first) % max(1, inner.Interval.Milliseconds())
	if s.Timestamp != nil {
		first, last = *s.Timestamp, *s.Timestamp
	}
	inner.Interval = cmp.Or(s.Step, subqueryStep)
	interval, offset := inner.Interval.Milliseconds(), s.OriginalOffset.Milliseconds()
	if interval <= 0 {
		return nil
	}
	before := first - offset - s.Range.Milliseconds()
	inner.Start, inner.End = time.UnixMilli(before-(before%interval+interval)%interval+interval), time.UnixMilli(last-offset)
	if inner.Start.After(inner.End) {
		return nil
	}
	return &inner
}

// canPin reports whether an @ modifier is simply another offset. The engine computes that offset in
// nanoseconds, where it can overflow or be rounded, and adjusts it again for each subquery around it.
func (p *precomputer) canPin(at int64, offset time.Duration) bool {
	const century = 100 * 365 * 24 * time.Hour
	return !p.isInSubquery && offset%time.Millisecond == 0 && offset.Abs() < century && p.statement.Start.Sub(time.UnixMilli(at)).Abs() < century
}

// match returns the evaluation of an expression, or nil if it has another form.
func (p *precomputer) match(e parser.Expr) *windows {
	switch n := e.(type) {
	case *parser.VectorSelector:
		hasOneOffset := n.Timestamp == nil || p.statement.Start.Equal(p.statement.End) && p.canPin(*n.Timestamp, n.OriginalOffset)
		if hasOneOffset && !n.Anchored && !n.Smoothed {
			return newWindows(p.statement, n)
		}
	case *parser.Call:
		if slices.Contains(windowFunctions, n.Func.Name) {
			return p.matchCall(n)
		}
	case *parser.AggregateExpr:
		if !slices.Contains(simpleAggregations, n.Op) {
			return nil
		}
		if w := p.match(n.Expr); w != nil && w.aggregation == nil {
			w.aggregation = n
			return w
		}
	}
	return nil
}

func (p *precomputer) matchCall(call *parser.Call) (w *windows) {
	var matrix *parser.MatrixSelector
	var constants []float64
	for _, arg := range call.Args {
		switch arg := arg.(type) {
		case *parser.MatrixSelector:
			matrix, w = arg, p.match(arg.VectorSelector)
		case *parser.NumberLiteral:
			constants = append(constants, arg.Val)
		default:
			return nil
		}
	}
	if w != nil {
		w.setFunction(call, matrix.Range, constants)
	}
	return w
}

// replace makes the expression for which w stands select its result.
func (p *precomputer) replace(w *windows) {
	e, result := w.place, p.results[w.selector.PosRange]
	if result == nil {
		return
	}
	if result.isAggregated {
		*e = p.selectResult(result, *e)
		return
	}
	if w.aggregation != nil {
		e = &w.aggregation.Expr
	}
	if w.call != nil {
		*e = p.selectResult(result, *e)
	} else { // the selector stays, and only has fewer samples
		p.selections[w.selector.LabelMatchers[0]] = result.set
	}
}

// precomputed is the result of an expression.
type precomputed struct {
	set seriesSet
	// isAggregated is false if the aggregation around the expression, if any, is left to the engine.
	isAggregated bool
}

// selectResult returns an expression that selects a result. The parentheses keep functions such as
// absent from treating it as a selector that the user has written.
func (s *Storage) selectResult(result *precomputed, replaced parser.Expr) parser.Expr {
	matcher := &labels.Matcher{Type: labels.MatchEqual, Name: model.MetricNameLabel}
	s.selections[matcher] = result.set
	position := replaced.PositionRange()
	return &parser.ParenExpr{PosRange: position, Expr: &parser.VectorSelector{PosRange: position, LabelMatchers: []*labels.Matcher{matcher}}}
}

// evaluateAll adds the results that p.results lacks. It finds all series first, so that selectors can share scans.
func (p *precomputer) evaluateAll(ctx context.Context) error {
	var pending []*windows
	for _, w := range p.matched {
		if _, isKnown := p.results[w.selector.PosRange]; isKnown {
			continue
		}
		from, to := w.timesOf(batch{endStep: w.steps})
		found, err := p.findSeries(ctx, w.selector.LabelMatchers, from, to)
		if err != nil {
			return err
		}
		p.unused[w.selector.LabelMatchers[0]], w.inputs = found, sortedSeries(found)
		view := p.reader.KnownSeries(from, to)
		if view != nil && len(w.inputs) > 0 && view.HasHistogram(w.inputs[0].id) {
			p.results[w.selector.PosRange] = nil // a scan would only find out that it has histograms
			continue
		}
		w.findLastSamples(view)
		pending = append(pending, w)
	}
	for len(pending) > 0 {
		next, err := p.shareScan(ctx, pending)
		if err != nil {
			return err
		}
		isLoaded := len(next) > 0
		if !isLoaded {
			next = []*windows{pending[0]}
		}
		for _, w := range next {
			if p.results[w.selector.PosRange], err = p.evaluate(ctx, w, isLoaded); err != nil && !errors.Is(err, errNeedsEngine) {
				return err
			}
		}
		pending = slices.DeleteFunc(pending, func(w *windows) bool { return slices.Contains(next, w) })
	}
	return nil
}

// evaluate computes one result. isLoaded says that p.samples has all its samples.
func (p *precomputer) evaluate(ctx context.Context, w *windows, isLoaded bool) (*precomputed, error) {
	outputs, err := outputsOf(w)
	if err != nil {
		return nil, err
	}
	var groups *aggregator
	if w.aggregation != nil {
		if groups, err = newAggregator(w.aggregation, outputs, w.steps, p.reserve); err != nil {
			return nil, err
		}
	}
	hasResult := make([]bool, len(outputs))
	w.emit = func(input int, points []point) error {
		hasResult[input] = true
		if groups != nil {
			groups.add(input, points)
			return nil
		}
		return w.appendResult(outputs[input], points, p.reserve)
	}
	w.keepsSamples = w.call == nil && groups == nil
	if isLoaded || w.lastSamples != nil {
		err = w.evaluateBatch(ctx, &p.samples, batch{end: len(w.inputs), endStep: w.steps})
	} else {
		err = w.run(ctx, p.Storage, &p.samples)
	}
	if err != nil {
		return nil, err
	}
	result := &precomputed{isAggregated: groups != nil}
	if groups != nil {
		if outputs, err = groups.results(w, hasResult, p.reserve); err != nil {
			return nil, err
		}
	}
	result.set.rest = slices.DeleteFunc(outputs, func(s *series) bool { return len(s.points) == 0 })
	result.set.warnings = w.warnings
	noteNonCounters(w, hasResult, &result.set.warnings)
	return result, nil
}

// outputsOf returns an empty series for each input, with the labels of its result. Inputs whose results
// have equal labels are left to the engine, which merges them or reports the conflict.
func outputsOf(w *windows) ([]*series, error) {
	keepsName := w.call == nil || w.call.Func.Name == "last_over_time" || w.call.Func.Name == "first_over_time"
	outputs, all := make([]*series, len(w.inputs)), make([]series, len(w.inputs))
	for i, input := range w.inputs {
		outputs[i], all[i].labels = &all[i], input.labels
		if !keepsName {
			all[i].labels = input.labels.DropReserved(schema.IsMetadataLabel)
		}
	}
	if mayCollide(outputs) {
		return nil, errNeedsEngine
	}
	return outputs, nil
}

// mayCollide reports whether two series may have equal labels.
func mayCollide(all []*series) bool {
	hashes := make(map[uint64]struct{}, len(all))
	for _, s := range all {
		hashes[s.labels.Hash()] = struct{}{}
	}
	return len(hashes) < len(all)
}

// noteNonCounters adds the engine's hint about rates of metrics that are not named like counters.
func noteNonCounters(w *windows, hasResult []bool, warnings *annotations.Annotations) {
	if w.call == nil || w.call.Func.Name != "rate" && w.call.Func.Name != "increase" {
		return
	}
	previous := ""
	for i, input := range w.inputs {
		name := input.labels.Get(model.MetricNameLabel)
		if !hasResult[i] || name == "" || name == previous {
			continue
		}
		previous = name
		if !slices.ContainsFunc([]string{"_total", "_sum", "_count", "_bucket"}, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
			warnings.Add(annotations.NewPossibleNonCounterInfo(name, w.call.Args[0].PositionRange()))
		}
	}
}
