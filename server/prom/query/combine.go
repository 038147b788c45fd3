package query

import (
	"context"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
)

// A panel mostly does a little more with its rates: it scales them, divides them by others, or takes their maximum
// over a subquery. The engine does that step by step, and hashes the labels of every series at each step. This
// file does it series by series, as long as the results are small. Whatever could fail is left to the engine.

// combinedBatches bounds the values of all tables of a statement, in units of Storage.batchSamples.
const combinedBatches = 4

// combiner evaluates the expressions above the precomputed ones.
type combiner struct {
	*Storage
	// room is how many more values it may compute.
	room int
	// err is the first error, after which it computes nothing.
	err error
}

// combineAll replaces the largest expressions that it can evaluate by their results.
func (p *precomputer) combineAll(ctx context.Context) error {
	c := combiner{Storage: p.Storage, room: combinedBatches * p.batchSamples}
	c.settle(&p.statement.Expr, p.statement, c.visit(ctx, p.statement.Expr, p.statement, false))
	return c.err
}

// take reports whether there is room for a table of so many series, and charges it.
func (c *combiner) take(series int, at *parser.EvalStmt) bool {
	values := max(series, 1) * stepsOf(at)
	if c.err != nil || values > min(c.room, c.batchSamples) {
		return false
	}
	c.room -= values
	c.err = c.reserve(values*valueBytes + series*seriesBytes)
	return c.err == nil
}

// visit returns the result of e at the steps of a statement. If it returns nil, it has replaced what it could
// below e. isUsed says that the parent can use the result; else a selector or a scalar is not worth a table.
func (c *combiner) visit(ctx context.Context, e parser.Expr, at *parser.EvalStmt, isUsed bool) *table {
	switch n := e.(type) {
	case *parser.ParenExpr:
		return c.visit(ctx, n.Expr, at, isUsed)
	case *parser.VectorSelector:
		if isUsed {
			return c.selected(n, at)
		}
	case *parser.NumberLiteral, *parser.StepInvariantExpr:
		if value, ok := constantOf(e); ok && isUsed && c.take(1, at) {
			return scalarTable(slices.Repeat([]float64{value}, stepsOf(at)))
		}
	case *parser.SubqueryExpr:
		if inner := unpinnedSteps(at, n); inner != nil {
			c.settle(&n.Expr, inner, c.visit(ctx, n.Expr, inner, false))
		}
	case *parser.BinaryExpr:
		if isArithmetic(n) && (isUsed || n.Type() == parser.ValueTypeVector) {
			return c.apply(ctx, at, []*parser.Expr{&n.LHS, &n.RHS}, func(in []*table) *table { return c.arithmetic(n, in[0], in[1], at) })
		}
	case *parser.AggregateExpr:
		if slices.Contains(simpleAggregations, n.Op) {
			return c.apply(ctx, at, []*parser.Expr{&n.Expr}, func(in []*table) *table { return c.aggregate(n, in[0], at) })
		}
	case *parser.Call:
		if n.Func.Name == "scalar" && isUsed {
			return c.apply(ctx, at, operandsOf(n), func(in []*table) *table { return c.scalar(in[0], at) })
		}
		if w, s, inner := matchSubquery(n, at); w != nil {
			return c.apply(ctx, inner, []*parser.Expr{&s.Expr}, func(in []*table) *table { return c.overTime(ctx, w, in[0], at, inner) })
		}
	}
	for _, operand := range operandsOf(e) {
		c.settle(operand, at, c.visit(ctx, *operand, at, false))
	}
	return nil
}

// apply calls compute with the results of some operands. compute must not change them if it returns nil.
func (c *combiner) apply(ctx context.Context, at *parser.EvalStmt, operands []*parser.Expr, compute func([]*table) *table) *table {
	in := make([]*table, len(operands))
	for i, operand := range operands {
		in[i] = c.visit(ctx, *operand, at, true)
	}
	if !slices.Contains(in, nil) {
		if out := compute(in); out != nil {
			for _, t := range in {
				if len(t.warnings) > 0 {
					out.warnings.Merge(t.warnings)
				}
			}
			return out
		}
	}
	for i, operand := range operands {
		c.settle(operand, at, in[i])
	}
	return nil
}

// settle makes an expression select its result, unless that is nil or would gain nothing.
func (c *combiner) settle(e *parser.Expr, at *parser.EvalStmt, t *table) {
	if t == nil || t.isScalar || t.isSelected || c.err != nil {
		return
	}
	w, result := newWindows(at, new(parser.VectorSelector)), &precomputed{set: seriesSet{warnings: t.warnings}}
	for i, labeled := range t.series {
		if w.points = t.appendPoints(w.points[:0], i); len(w.points) == 0 {
			continue
		}
		s := &series{labels: labeled.labels}
		if c.err = w.appendResult(s, w.points, c.reserve); c.err != nil {
			return
		}
		result.set.rest = append(result.set.rest, s)
	}
	*e = c.selectResult(result, *e)
}

// selected returns the values of a selector that Precompute has served with numbers, or else nil.
func (c *combiner) selected(selector *parser.VectorSelector, at *parser.EvalStmt) *table {
	set, isComputed := c.selections[selector.LabelMatchers[0]]
	if !isComputed || set.hasHistograms() || !c.take(len(set.rest), at) {
		return nil
	}
	w, t := newWindows(at, selector), newTable(set.rest, at)
	t.isSelected, t.warnings = true, set.warnings
	for i, input := range set.rest {
		values := t.values[i]
		w.selectSamples(input, func(step int, value float64) { values[step] = value })
	}
	return t
}

// aggregate computes one of the simpleAggregations.
func (c *combiner) aggregate(e *parser.AggregateExpr, in *table, at *parser.EvalStmt) *table {
	if !c.take(len(in.series), at) {
		return nil
	}
	var a *aggregator
	if a, c.err = newAggregator(e, in.series, stepsOf(at), c.reserve); a == nil {
		return nil
	}
	hasResult := make([]bool, len(in.series))
	var points []point
	for i := range in.series {
		points = in.appendPoints(points[:0], i)
		hasResult[i] = len(points) > 0
		a.add(i, points)
	}
	order := a.order(hasResult)
	groups := make([]*series, len(order))
	for i, group := range order {
		groups[i] = a.groups[group]
	}
	out := newTable(groups, at)
	for i, group := range order {
		points = a.appendPoints(points[:0], group)
		out.setPoints(i, points)
	}
	return out
}

// matchSubquery returns the evaluation of a call such as max_over_time(x[5m:]), with the subquery and its steps.
// It returns nil for any other call.
func matchSubquery(call *parser.Call, at *parser.EvalStmt) (w *windows, s *parser.SubqueryExpr, inner *parser.EvalStmt) {
	// The other functions of a range look into the syntax of their argument.
	if name := call.Func.Name; !strings.HasSuffix(name, "_over_time") || !slices.Contains(windowFunctions, name) {
		return nil, nil, nil
	}
	var constants []float64
	for _, arg := range call.Args {
		switch arg := arg.(type) {
		case *parser.SubqueryExpr:
			s, inner = arg, unpinnedSteps(at, arg)
		case *parser.NumberLiteral:
			constants = append(constants, arg.Val)
		default:
			return nil, nil, nil
		}
	}
	if inner == nil {
		return nil, nil, nil
	}
	w = newWindows(at, &parser.VectorSelector{OriginalOffset: s.OriginalOffset})
	w.setFunction(call, s.Range, constants)
	return w, s, inner
}

// unpinnedSteps is subquerySteps for a subquery without an @ modifier. It returns nil for the others.
func unpinnedSteps(outer *parser.EvalStmt, s *parser.SubqueryExpr) *parser.EvalStmt {
	if s.Timestamp != nil {
		return nil
	}
	return subquerySteps(outer, s)
}

// overTime evaluates the function of w over the result of a subquery, which has the inner steps.
func (c *combiner) overTime(ctx context.Context, w *windows, in *table, at, inner *parser.EvalStmt) *table {
	w.inputs = in.series
	outputs, err := outputsOf(w)
	if err != nil || !c.take(len(outputs), at) {
		return nil
	}
	out := newTable(outputs, at)
	w.emit = func(input int, points []point) error {
		out.setPoints(input, points)
		return nil
	}
	first, interval := inner.Start.UnixMilli(), inner.Interval.Milliseconds()
	samples := make([]promql.FPoint, 0, stepsOf(inner))
	for i, values := range in.values {
		samples = samples[:0]
		for step, value := range values {
			if !isStale(value) {
				samples = append(samples, promql.FPoint{T: first + int64(step)*interval, F: value})
			}
		}
		if c.err = w.evaluate(ctx, i, samples, batch{endStep: w.steps}); c.err != nil {
			return nil
		}
	}
	out.warnings = w.warnings
	return out
}
