package query

import (
	"cmp"
	"context"
	"math"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
)

// The engine counts samples but not labels, and nested calls of label_join can double a label at
// each level. The engine runs all selectors before it evaluates anything. At that moment, this file
// computes an upper bound for the labels that the query will build, and reserves it. The same pass
// estimates the samples of the results.

const (
	// numberBytes is the usual length of a number that count_values turns into a label. It
	// writes no exponent, so -5e-324 takes maxNumberBytes.
	numberBytes, maxNumberBytes = 24, 327
	// bucketBytes is the length of one bucket in the label that count_values makes of a histogram.
	bucketBytes = 3 * numberBytes
	// hugeBytes exceeds every budget. Sizes are capped at it, so that they cannot overflow.
	hugeBytes = 1 << 40
)

// labelMeter is the storage.Queryable of one query.
type labelMeter struct {
	source  storage.Queryable
	reserve func(bytes int) error
	// abort stops the engine. It would notice a selector's error only when it evaluates that selector.
	abort     context.CancelCauseFunc
	statement *parser.EvalStmt
	// selected has the series of each selector that has run, by its first matcher.
	selected map[*labels.Matcher][]*series
	// loaded has the same in the order in which the selectors run. It may come from an earlier attempt.
	loaded []seriesSet
	// runs counts the selectors that have run.
	selectors, runs int
	// isWatchful means that the engine can be canceled within a series.
	isWatchful bool
	bytes      float64
	results    resultShare
}

// begin must be called before the engine runs a statement.
func (m *labelMeter) begin(ctx context.Context, s *parser.EvalStmt) {
	m.statement, m.selected = s, map[*labels.Matcher][]*series{}
	m.selectors = len(parser.ExtractSelectors(s.Expr))
	m.reserveIfComplete(ctx)
}

// Querier implements storage.Queryable.
func (m *labelMeter) Querier(from, to int64) (storage.Querier, error) {
	q, err := m.source.Querier(from, to)
	return meteredQuerier{q, m}, err
}

type meteredQuerier struct {
	storage.Querier
	meter *labelMeter
}

func (q meteredQuerier) Select(ctx context.Context, sorted bool, hints *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	m := q.meter
	if m.runs == len(m.loaded) {
		set := q.Querier.Select(ctx, sorted, hints, matchers...)
		found, ok := set.(*seriesSet)
		if !ok {
			m.abort(set.Err())
			return set
		}
		m.loaded = append(m.loaded, *found)
	}
	found := m.loaded[m.runs]
	m.selected[matchers[0]] = found.rest // the parser refuses a selector without matchers
	m.runs++
	m.reserveIfComplete(ctx)
	return &found
}

func (m *labelMeter) reserveIfComplete(ctx context.Context) {
	if m.runs < m.selectors {
		return
	}
	s := m.statement
	seconds, step := s.End.Sub(s.Start).Seconds(), cmp.Or(s.Interval, subqueryStep).Seconds()
	if !m.isWatchful && m.hasLongSeries(s.Expr, seconds, step) {
		m.abort(errLongSeries)
		return
	}
	m.measure(s.Expr, seconds, step)
	if err := m.reserve(int(min(m.bytes, hugeBytes, math.MaxInt/2))); err != nil {
		m.abort(err)
	} else if err := m.results.acquire(ctx); err != nil {
		m.abort(err)
	}
}

// resultBound has upper bounds for the result of an expression.
type resultBound struct {
	series float64
	// labels is the number of labels of a series, and lengths has the length of each label's value.
	labels  float64
	lengths map[string]float64
	// buckets is the size of a native histogram, or 0 if there are only numbers.
	buckets float64
}

// measure returns the bounds for a node that is evaluated over so many seconds with a step, and adds
// the labels that it builds to m.bytes.
func (m *labelMeter) measure(node parser.Node, seconds, step float64) resultBound {
	if s, ok := node.(*parser.SubqueryExpr); ok {
		seconds, step = seconds+s.Range.Seconds(), cmp.Or(s.Step, subqueryStep).Seconds()
	} else if _, ok := node.(*parser.StepInvariantExpr); ok {
		seconds = 0 // the engine evaluates it once
	}
	var b resultBound
	for _, child := range parser.Children(node) {
		b.add(m.measure(child, seconds, step))
	}
	if b.lengths == nil {
		b.lengths = map[string]float64{}
	}
	switch n := node.(type) {
	case *parser.ParenExpr, *parser.MatrixSelector:
		return b // they have no result of their own
	case *parser.VectorSelector:
		for _, s := range m.selected[n.LabelMatchers[0]] {
			b.series, b.labels = b.series+1, max(b.labels, float64(s.labels.Len()))
			b.buckets = max(b.buckets, float64(s.mostBuckets))
			m.results.expect(float64(len(s.points)), float64(s.mostBuckets))
			s.labels.Range(func(l labels.Label) { b.allow(l.Name, float64(len(l.Value))) })
		}
		for _, matcher := range n.LabelMatchers { // absent turns these into labels
			b.allow(matcher.Name, float64(len(matcher.Value)))
		}
	case *parser.Call:
		b.series = max(b.series, 1) // vector and absent need no input
		if err := m.checkWork(n, math.Floor(1+seconds/step), &b); err != nil {
			m.abort(err)
		}
		m.measureCall(n, &b)
	case *parser.BinaryExpr:
		if n.VectorMatching != nil && len(n.VectorMatching.Include) > 0 { // group_left or group_right
			length := 0.0
			for _, name := range n.VectorMatching.Include {
				b.labels, length = b.labels+1, length+b.lengths[name]
			}
			m.charge(&b, length)
		}
	case *parser.AggregateExpr:
		if n.Op == parser.COUNT_VALUES {
			b.series = min(b.series*math.Floor(1+seconds/step), m.countValues(n.Expr))
			if !n.Without {
				b.labels = float64(len(n.Grouping))
			}
			m.setLabel(&b, literal(n.Param), numberBytes+b.buckets*bucketBytes)
			b.allow(literal(n.Param), maxNumberBytes) // copies would multiply an underestimate
		}
	}
	m.results.expect(b.series*math.Floor(1+seconds/step), b.buckets)
	return b
}

func (m *labelMeter) measureCall(call *parser.Call, b *resultBound) {
	switch args := call.Args; call.Func.Name {
	case "label_join":
		length := 0.0
		for _, source := range args[3:] {
			length += b.lengths[literal(source)] + float64(len(literal(args[2])))
		}
		m.setLabel(b, literal(args[1]), length)
	case "label_replace":
		template := literal(args[2])
		m.setLabel(b, literal(args[1]), float64(len(template))+float64(strings.Count(template, "$"))*b.lengths[literal(args[3])])
	}
}

// countValues bounds the distinct pairs of a series and a value in the result of an expression.
func (m *labelMeter) countValues(e parser.Expr) float64 {
	selector, ok := unwrap(e).(*parser.VectorSelector)
	if !ok {
		return float64(m.results.engine.maxSamples)
	}
	changes := 0.0
	for _, s := range m.selected[selector.LabelMatchers[0]] {
		for i, p := range s.points {
			if i == 0 || s.histograms != nil || p.value != s.points[i-1].value {
				changes++
			}
		}
	}
	return changes
}

func (m *labelMeter) setLabel(b *resultBound, name string, length float64) {
	b.labels++
	b.allow(name, min(length, hugeBytes))
	m.charge(b, float64(len(name))+length)
}

// charge counts a new list of labels for each series, with so many bytes of new text. The engine
// copies the text once more, to match or to group series.
func (m *labelMeter) charge(b *resultBound, text float64) {
	m.bytes += b.series * (b.labels*labelBytes + 2*text)
}

func (b *resultBound) allow(name string, length float64) {
	if length > b.lengths[name] {
		b.lengths[name] = length
	}
}

// add widens b to include the series of other, which must not be used afterwards.
func (b *resultBound) add(other resultBound) {
	if len(other.lengths) > len(b.lengths) {
		*b, other = other, *b
	}
	b.series, b.labels, b.buckets = b.series+other.series, max(b.labels, other.labels), max(b.buckets, other.buckets)
	for name, length := range other.lengths {
		b.allow(name, length)
	}
}

// unwrap removes the nodes around an expression that do not change its value.
func unwrap(e parser.Expr) parser.Expr {
	switch n := e.(type) {
	case *parser.ParenExpr:
		return unwrap(n.Expr)
	case *parser.StepInvariantExpr:
		return unwrap(n.Expr)
	}
	return e
}

// literal returns the value of a string argument, which is always a constant in PromQL.
func literal(e parser.Expr) string {
	if s, ok := unwrap(e).(*parser.StringLiteral); ok {
		return s.Val
	}
	return ""
}
