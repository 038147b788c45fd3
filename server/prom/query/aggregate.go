package query

import (
	"math"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/kahansum"
)

// simpleAggregations are those that an aggregator computes.
var simpleAggregations = []parser.ItemType{parser.SUM, parser.AVG, parser.COUNT, parser.MIN, parser.MAX}

const (
	// maxCells bounds the groups of an aggregator times its steps. Many groups usually come from series that
	// live briefly, and the engine counts only the steps at which those exist.
	maxCells  = 1 << 20
	cellBytes = 24
)

// aggregator combines the results of series as they are computed, so that those need no memory.
type aggregator struct {
	op    parser.ItemType
	steps int
	// groupOf has the index into groups for each input. cells has the steps of one group after another.
	groupOf []int
	groups  []*series
	cells   []cell
}

// cell is the state of one group at one step.
type cell struct {
	// value plus lost is the sum, as in Kahan's method.
	value, lost float64
	count       int32
	// isMean says that the sum of an average has overflowed, and that value has the mean instead.
	isMean bool
}

// newAggregator groups series by their labels. It returns nil if there are too many groups.
func newAggregator(e *parser.AggregateExpr, inputs []*series, steps int, reserve func(bytes int) error) (*aggregator, error) {
	a := &aggregator{op: e.Op, steps: max(steps, 0), groupOf: make([]int, len(inputs))}
	builder, known := labels.NewBuilder(labels.EmptyLabels()), map[string]int{}
	names, keyOf := clauseNames(e.Grouping, e.Without), keyFunction(e.Grouping, e.Without)
	for i, input := range inputs {
		key := keyOf(input.labels)
		group, ok := known[string(key)]
		if !ok {
			if builder.Reset(input.labels); e.Without {
				builder.Del(names...)
			} else {
				builder.Keep(names...)
			}
			group, known[string(key)] = len(a.groups), len(a.groups)
			if a.groups = append(a.groups, &series{labels: builder.Labels()}); len(a.groups)*a.steps > maxCells {
				return nil, nil
			}
		}
		a.groupOf[i] = group
	}
	if err := reserve(len(a.groups) * a.steps * cellBytes); err != nil {
		return nil, err
	}
	a.cells = make([]cell, len(a.groups)*a.steps)
	return a, nil
}

// add takes results of an input, whose times are the numbers of their steps.
func (a *aggregator) add(input int, points []point) {
	cells := a.cells[a.groupOf[input]*a.steps:][:a.steps]
	for _, p := range points {
		c := &cells[p.time]
		switch c.count++; {
		case c.count == 1:
			c.value = p.value
		case a.op == parser.SUM:
			c.value, c.lost = kahansum.Inc(p.value, c.value, c.lost)
		case a.op == parser.AVG:
			c.addToAverage(p.value)
		case a.op == parser.MIN && p.value < c.value, a.op == parser.MAX && p.value > c.value, math.IsNaN(c.value):
			c.value = p.value
		}
	}
}

// addToAverage sums while it can, and goes on with a running mean after an overflow, as the engine does.
func (c *cell) addToAverage(x float64) {
	n := float64(c.count)
	if !c.isMean {
		if sum, lost := kahansum.Inc(x, c.value, c.lost); !math.IsInf(sum, 0) {
			c.value, c.lost = sum, lost
			return
		}
		c.value, c.lost, c.isMean = c.value/(n-1), c.lost/(n-1), true
	}
	weight := (n - 1) / n
	c.value, c.lost = kahansum.Inc(x/n, float64(weight*c.value), float64(weight*c.lost))
}

func (a *aggregator) valueOf(c cell) float64 {
	switch n := float64(c.count); {
	case a.op == parser.COUNT:
		return n
	case a.op == parser.AVG && !c.isMean:
		return c.value/n + c.lost/n
	case a.op == parser.SUM || a.op == parser.AVG:
		return c.value + c.lost
	}
	return c.value
}

// order returns the groups that have results, in the engine's order. That is the order of their first inputs with a result.
func (a *aggregator) order(hasResult []bool) (groups []int) {
	isListed := make([]bool, len(a.groups))
	for input, group := range a.groupOf {
		if hasResult[input] && !isListed[group] {
			groups, isListed[group] = append(groups, group), true
		}
	}
	return groups
}

// appendPoints appends the results of a group, whose times are the numbers of their steps.
func (a *aggregator) appendPoints(dst []point, group int) []point {
	for step, c := range a.cells[group*a.steps:][:a.steps] {
		if c.count > 0 {
			dst = append(dst, point{int64(step), a.valueOf(c)})
		}
	}
	return dst
}

// results returns the groups as series that the engine can select.
func (a *aggregator) results(w *windows, hasResult []bool, reserve func(bytes int) error) (groups []*series, err error) {
	points := make([]point, 0, a.steps)
	for _, group := range a.order(hasResult) {
		if err := w.appendResult(a.groups[group], a.appendPoints(points, group), reserve); err != nil {
			return nil, err
		}
		groups = append(groups, a.groups[group])
	}
	return groups, nil
}
