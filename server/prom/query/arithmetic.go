package query

import (
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/schema"
)

// isArithmetic reports whether e is one of the four basic operations, and pairs each series with at most one other.
func isArithmetic(e *parser.BinaryExpr) bool {
	if m := e.VectorMatching; m != nil && (m.Card != parser.CardOneToOne || m.FillValues.LHS != nil || m.FillValues.RHS != nil) {
		return false
	}
	return e.Op == parser.ADD || e.Op == parser.SUB || e.Op == parser.MUL || e.Op == parser.DIV
}

func calculate(op parser.ItemType, x, y float64) float64 {
	switch op {
	case parser.ADD:
		return x + y
	case parser.SUB:
		return x - y
	case parser.MUL:
		return x * y
	}
	return x / y
}

// constantOf returns the value of arithmetic on literals.
func constantOf(e parser.Expr) (value float64, ok bool) {
	switch n := unwrap(e).(type) {
	case *parser.NumberLiteral:
		return n.Val, true
	case *parser.BinaryExpr:
		if x, ok := constantOf(n.LHS); ok && isArithmetic(n) {
			y, ok := constantOf(n.RHS)
			return calculate(n.Op, x, y), ok
		}
	}
	return 0, false
}

// pair is the numbers of two series that an operation combines.
type pair struct{ left, right int }

// arithmetic computes an expression for which isArithmetic holds. It returns nil if series could collide.
func (c *combiner) arithmetic(e *parser.BinaryExpr, left, right *table, at *parser.EvalStmt) *table {
	pairs, ok := pairsOf(e.VectorMatching, left, right)
	if !ok || !c.take(len(pairs), at) {
		return nil
	}
	named, builder := make([]*series, len(pairs)), labels.NewBuilder(labels.EmptyLabels())
	for i, p := range pairs {
		source := left.series[p.left]
		if left.isScalar {
			source = right.series[p.right]
		}
		named[i] = &series{labels: source.labels.DropReserved(schema.IsMetadataLabel)}
		if m := e.VectorMatching; m != nil && (m.On || len(m.MatchingLabels) > 0) {
			if builder.Reset(named[i].labels); m.On {
				builder.Keep(m.MatchingLabels...)
			} else {
				builder.Del(m.MatchingLabels...)
			}
			named[i].labels = builder.Labels()
		}
	}
	if mayCollide(named) {
		return nil
	}
	out := newTable(named, at)
	out.isScalar = left.isScalar && right.isScalar
	for i, p := range pairs {
		results, xs, ys := out.values[i], left.values[p.left], right.values[p.right]
		for step, x := range xs {
			if y := ys[step]; !isStale(x) && !isStale(y) {
				results[step] = calculate(e.Op, x, y)
			}
		}
	}
	return out
}

// pairsOf matches the series of two operands. ok is false if one of them has two series that match alike, which
// is an error at the steps at which both have values.
func pairsOf(m *parser.VectorMatching, left, right *table) (pairs []pair, ok bool) {
	if left.isScalar || right.isScalar {
		for i := range left.series {
			for k := range right.series {
				pairs = append(pairs, pair{i, k})
			}
		}
		return pairs, true
	}
	keyOf := keyFunction(m.MatchingLabels, !m.On)
	var numbers [2]map[string]int
	for side, t := range []*table{right, left} {
		numbers[side] = make(map[string]int, len(t.series))
		for i, s := range t.series {
			key := string(keyOf(s.labels))
			if numbers[side][key] = i; len(numbers[side]) <= i {
				return nil, false
			}
			if partner, isMatched := numbers[0][key]; isMatched && side == 1 {
				pairs = append(pairs, pair{i, partner})
			}
		}
	}
	return pairs, true
}

// clauseNames returns the sorted names of a clause such as by or ignoring. A list of labels to leave out
// implies the name of the metric and its metadata.
func clauseNames(names []string, areLeftOut bool) []string {
	if names = slices.Clone(names); areLeftOut {
		names = append(names, model.MetricNameLabel, model.MetricTypeLabel, model.MetricUnitLabel)
	}
	slices.Sort(names)
	return names
}

// keyFunction returns a function whose results are equal for series that agree in some labels, or in all others.
// A result is valid until the next call.
func keyFunction(names []string, areLeftOut bool) func(labels.Labels) []byte {
	names, encode := clauseNames(names, areLeftOut), labels.Labels.BytesWithLabels
	if areLeftOut {
		encode = labels.Labels.BytesWithoutLabels
	}
	var key []byte
	return func(all labels.Labels) []byte {
		key = encode(all, key, names...)
		return key
	}
}

// scalar is the function of that name: the only value at each step, or else NaN.
func (c *combiner) scalar(in *table, at *parser.EvalStmt) *table {
	if !c.take(len(in.series), at) {
		return nil
	}
	results := make([]float64, stepsOf(at))
	for step := range results {
		only, count := 0.0, 0
		for _, values := range in.values {
			if !isStale(values[step]) {
				only, count = values[step], count+1
			}
		}
		if results[step] = only; count != 1 {
			results[step] = math.NaN()
		}
	}
	return scalarTable(results)
}
