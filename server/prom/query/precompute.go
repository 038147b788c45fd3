package query

import (
	"context"
	"errors"
	"slices"
	"strings"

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
// for another copy of the statement, and then reuses the results.
//
// Subqueries, the @ modifier and native histograms are left to the engine.
func (s *Storage) Precompute(ctx context.Context, statement *parser.EvalStmt) error {
	p := precomputer{Storage: s, statement: statement}
	defer p.samples.release()
	return p.visit(ctx, &statement.Expr)
}

// precomputer is one call of Precompute.
type precomputer struct {
	*Storage
	statement *parser.EvalStmt
	samples   sampleBuffer
}

func (p *precomputer) visit(ctx context.Context, e *parser.Expr) error {
	if w := p.match(*e); w != nil {
		return p.replace(ctx, e, w)
	}
	var children []*parser.Expr
	switch n := (*e).(type) {
	case *parser.AggregateExpr:
		children = append(children, &n.Expr, &n.Param)
	case *parser.BinaryExpr:
		children = append(children, &n.LHS, &n.RHS)
	case *parser.ParenExpr:
		children = append(children, &n.Expr)
	case *parser.UnaryExpr:
		children = append(children, &n.Expr)
	case *parser.Call:
		if n.Func.Name == "info" { // it makes a selection of its own from the syntax of its arguments
			return nil
		}
		for i := range n.Args {
			children = append(children, &n.Args[i])
		}
	}
	for _, child := range children {
		if err := p.visit(ctx, child); err != nil {
			return err
		}
	}
	return nil
}

// match returns the evaluation of an expression, or nil if it has another form.
func (p *precomputer) match(e parser.Expr) *windows {
	switch n := e.(type) {
	case *parser.VectorSelector:
		if n.Timestamp == nil && !n.Anchored && !n.Smoothed {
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

// replace evaluates w, which stands for *e, and makes *e select the result.
func (p *precomputer) replace(ctx context.Context, e *parser.Expr, w *windows) error {
	result, isKnown := p.results[w.selector.PosRange]
	if !isKnown {
		var err error
		if result, err = p.evaluate(ctx, w); err != nil && !errors.Is(err, errNeedsEngine) {
			return err
		}
		p.results[w.selector.PosRange] = result
	}
	if result == nil {
		return nil
	}
	if result.isAggregated {
		*e = p.selectResult(result, *e)
		return nil
	}
	if w.aggregation != nil {
		e = &w.aggregation.Expr
	}
	if w.call != nil {
		*e = p.selectResult(result, *e)
	} else { // the selector stays, and only has fewer samples
		p.selections[w.selector.LabelMatchers[0]] = result.set
	}
	return nil
}

// precomputed is the result of an expression.
type precomputed struct {
	set seriesSet
	// isAggregated is false if the aggregation around the expression, if any, is left to the engine.
	isAggregated bool
}

// selectResult returns an expression that selects a result. The parentheses keep functions such as
// absent from treating it as a selector that the user has written.
func (p *precomputer) selectResult(result *precomputed, replaced parser.Expr) parser.Expr {
	matcher := &labels.Matcher{Type: labels.MatchEqual, Name: model.MetricNameLabel}
	p.selections[matcher] = result.set
	position := replaced.PositionRange()
	return &parser.ParenExpr{PosRange: position, Expr: &parser.VectorSelector{PosRange: position, LabelMatchers: []*labels.Matcher{matcher}}}
}

func (p *precomputer) evaluate(ctx context.Context, w *windows) (*precomputed, error) {
	found, err := p.findSeries(ctx, w.selector.LabelMatchers)
	if err != nil {
		return nil, err
	}
	w.inputs = sortedSeries(found)
	result, err := p.evaluateSeries(ctx, w)
	if errors.Is(err, errNeedsEngine) {
		p.unused[w.selector.LabelMatchers[0]] = found
	}
	return result, err
}

func (p *precomputer) evaluateSeries(ctx context.Context, w *windows) (*precomputed, error) {
	outputs, err := p.outputsOf(w)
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
	if err := w.run(ctx, p.Storage, &p.samples); err != nil {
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
func (p *precomputer) outputsOf(w *windows) ([]*series, error) {
	keepsName := w.call == nil || w.call.Func.Name == "last_over_time" || w.call.Func.Name == "first_over_time"
	outputs, all := make([]*series, len(w.inputs)), make([]series, len(w.inputs))
	hashes := make(map[uint64]struct{}, len(w.inputs))
	for i, input := range w.inputs {
		outputs[i], all[i].labels = &all[i], input.labels
		if !keepsName {
			all[i].labels = input.labels.DropReserved(schema.IsMetadataLabel)
		}
		if hashes[all[i].labels.Hash()] = struct{}{}; len(hashes) <= i {
			return nil, errNeedsEngine
		}
	}
	return outputs, nil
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
