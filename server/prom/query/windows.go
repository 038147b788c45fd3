package query

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/dejaq/fasti/server/prom/sample"
)

const (
	// usualInterval is the time between two samples that is assumed until some have been loaded.
	usualInterval = 15 * time.Second
	// overshoot is by what factor a batch may exceed its planned size before it is split and read again.
	overshoot = 4
	// minWindowsPerBatch keeps the overlap small, because two batches both read the window between them.
	minWindowsPerBatch = 8
	// checkedSamples is after how many samples in windows the context is checked.
	checkedSamples = 1 << 16
)

// windows evaluates a selector, or a function of its range, at each step of a statement.
type windows struct {
	selector *parser.VectorSelector
	// call and aggregation surround the selector. Either may be nil.
	call        *parser.Call
	aggregation *parser.AggregateExpr
	// place points to the outermost of these in the statement.
	place *parser.Expr

	// Step k is at start + k*interval. Its window has the length width, ends offset before the step, and
	// includes only its end. All are in milliseconds.
	start, interval, offset, width int64
	steps                          int

	inputs []*series
	// lastSamples, unless nil, has the only sample that is needed of each input.
	lastSamples []promql.FPoint
	// hasShared says that a shared scan has been tried.
	hasShared bool
	// emit takes the next results of an input, whose times are the numbers of their steps. For each step,
	// the inputs come in their order, because the last digits of a sum depend on it.
	emit func(input int, points []point) error
	// keepsSamples makes a plain selector emit the samples that its steps select, with their own times.
	keepsSamples bool
	warnings     annotations.Annotations

	function  promql.FunctionCall
	constants []promql.Vector
	// counter is nil unless the function is rate or increase.
	counter *counterRange
	// shortcut, unless nil, replaces function.
	shortcut shortcut
	// density estimates the samples of one series in a millisecond.
	density float64
	// points, matrix and helper are reused for each series.
	points []point
	matrix promql.Matrix
	helper promql.EvalNodeHelper
}

func newWindows(s *parser.EvalStmt, selector *parser.VectorSelector) *windows {
	selector.Offset = selector.OriginalOffset // the functions read it, and the engine has not set it yet
	if selector.Timestamp != nil {            // the statement has one step
		selector.Offset += time.Duration(s.Start.UnixMilli()-*selector.Timestamp) * time.Millisecond
	}
	w := &windows{
		selector: selector, start: s.Start.UnixMilli(), interval: max(1, s.Interval.Milliseconds()),
		offset: selector.Offset.Milliseconds(), width: s.LookbackDelta.Milliseconds(), density: 1 / float64(usualInterval.Milliseconds()),
	}
	w.steps = stepsOf(s)
	return w
}

func stepsOf(s *parser.EvalStmt) int {
	return int((s.End.UnixMilli()-s.Start.UnixMilli())/max(1, s.Interval.Milliseconds())) + 1
}

func (w *windows) setFunction(call *parser.Call, width time.Duration, constants []float64) {
	w.call, w.function, w.width, w.matrix = call, promql.FunctionCalls[call.Func.Name], width.Milliseconds(), make(promql.Matrix, 1)
	w.counter, w.shortcut = newCounterRange(call.Func.Name, width, w.selector.Offset), shortcutFor(call.Func.Name)
	for _, c := range constants {
		w.constants = append(w.constants, promql.Vector{{F: c}})
	}
}

func (w *windows) timeOf(step int) int64 { return w.start + int64(step)*w.interval }

// batch is the steps [firstStep, endStep) of the inputs [first, end).
type batch struct{ first, end, firstStep, endStep int }

// timesOf returns the first and the last time in the windows of a batch.
func (w *windows) timesOf(b batch) (from, to int64) {
	return w.timeOf(b.firstStep) - w.offset - w.width + 1, w.timeOf(b.endStep-1) - w.offset
}

// run evaluates all inputs at all steps, in batches whose samples fit into memory.
func (w *windows) run(ctx context.Context, s *Storage, samples *sampleBuffer) error {
	if len(w.inputs) == 0 || w.steps <= 0 {
		return nil
	}
	for pending := []batch{{0, len(w.inputs), 0, w.steps}}; len(pending) > 0; {
		b := pending[len(pending)-1]
		from, to := w.timesOf(b)
		seriesTime := float64(b.end-b.first) * float64(max(to-from+1, 1))
		left, right, canSplit := w.split(b)
		limit := math.MaxInt
		if canSplit {
			if limit = overshoot * s.batchSamples; seriesTime*w.density > float64(s.batchSamples) {
				pending = append(pending[:len(pending)-1], right, left)
				continue
			}
		}
		count, err := samples.load(ctx, s, w.inputs[b.first:b.end], from, to, limit)
		if err != nil {
			return err
		}
		// The estimate falls slowly, because a gap says little about the time after it.
		if w.density = max(float64(count)/seriesTime, w.density/2); count > limit {
			continue // the new estimate splits the batch
		}
		pending = pending[:len(pending)-1]
		if err := w.evaluateBatch(ctx, samples, b); err != nil {
			return err
		}
	}
	return nil
}

func (w *windows) evaluateBatch(ctx context.Context, samples *sampleBuffer, b batch) (err error) {
	for i := b.first; i < b.end && err == nil; i++ {
		if w.lastSamples != nil {
			err = w.evaluate(ctx, i, w.lastSamples[i:i+1], b)
		} else {
			err = w.evaluate(ctx, i, samples.of(w.inputs[i].id), b)
		}
	}
	return err
}

// split halves a batch. It prefers halving the time, because neighbouring series share stored chunks.
func (w *windows) split(b batch) (left, right batch, ok bool) {
	left, right = b, b
	span, isSingle := w.timeOf(b.endStep-1)-w.timeOf(b.firstStep), b.end-b.first == 1
	switch {
	case span > minWindowsPerBatch*w.width, isSingle && span > w.width:
		left.endStep = (b.firstStep + b.endStep) / 2
		right.firstStep = left.endStep
	case !isSingle:
		left.end = (b.first + b.end) / 2
		right.first = left.end
	default:
		return b, b, false
	}
	return left, right, true
}

// evaluate emits the results of one input for the steps of a batch.
func (w *windows) evaluate(ctx context.Context, input int, samples []promql.FPoint, b batch) error {
	if len(samples) == 0 {
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if w.call != nil { // a range has no staleness markers
		samples = withoutStale(samples)
		w.matrix[0].Metric = w.inputs[input].labels
	}
	w.points = slices.Grow(w.points[:0], min(len(samples), b.endStep-b.firstStep))
	// The window is samples[lo:hi]. lastReset is the last sample so far that is below its predecessor.
	lo, hi, lastReset, work := 0, 0, 0, 0
	for step := b.firstStep; step < b.endStep && lo < len(samples); step++ {
		end := w.timeOf(step) - w.offset
		for ; hi < len(samples) && samples[hi].T <= end; hi++ {
			if hi > 0 && samples[hi].F < samples[hi-1].F {
				lastReset = hi
			}
		}
		for lo < hi && samples[lo].T <= end-w.width {
			lo++
		}
		switch {
		case lo == hi:
		case w.counter != nil && lastReset <= lo && hi-lo > 1:
			w.points = append(w.points, point{int64(step), w.counter.extrapolate(samples[lo:hi], w.timeOf(step))})
		case w.call != nil:
			w.apply(step, samples[lo:hi])
			if work += hi - lo; work >= checkedSamples {
				if work = 0; ctx.Err() != nil {
					return context.Cause(ctx)
				}
			}
		case w.keepsSamples:
			if last := samples[hi-1]; len(w.points) == 0 || w.points[len(w.points)-1].time != last.T {
				w.points = append(w.points, point{last.T, last.F})
			}
		case !isStale(samples[hi-1].F):
			w.points = append(w.points, point{int64(step), samples[hi-1].F})
		}
	}
	if len(w.points) == 0 {
		return nil
	}
	return w.emit(input, w.points)
}

// apply evaluates one window. But for the shortcuts it calls Prometheus's own function, so the arithmetic is exactly the engine's.
func (w *windows) apply(step int, window []promql.FPoint) {
	if w.shortcut != nil {
		if result, ok := w.shortcut(window); ok {
			w.points = append(w.points, point{int64(step), result})
		}
		return
	}
	w.matrix[0].Floats, w.helper.Ts = window, w.timeOf(step)
	result, warnings := w.function(w.constants, w.matrix, w.call.Args, &w.helper)
	if len(warnings) > 0 {
		w.warnings.Merge(warnings)
	}
	if len(result) > 0 {
		w.points = append(w.points, point{int64(step), result[0].F})
	}
	w.helper.Out = result[:0]
}

// appendResult adds emitted points to the series that the engine will select. A staleness marker follows
// each point that the next step lacks, because the engine would otherwise look back to that point.
func (w *windows) appendResult(s *series, points []point, reserve func(bytes int) error) error {
	before := cap(s.points)
	s.points = slices.Grow(s.points, len(points)+1)
	for _, p := range points {
		if !w.keepsSamples {
			p.time = w.timeOf(int(p.time))
		}
		// This drops the marker that the previous point has left, or a sample that two batches have selected.
		if n := len(s.points); n > 0 && s.points[n-1].time == p.time {
			s.points = s.points[:n-1]
		}
		if s.points = append(s.points, p); !w.keepsSamples {
			s.points = append(s.points, point{p.time + w.interval, math.Float64frombits(sample.StaleBits)})
		}
	}
	return reserve((cap(s.points) - before) * pointBytes)
}

func isStale(value float64) bool { return math.Float64bits(value) == sample.StaleBits }

// withoutStale returns a copy if there are staleness markers, because other selectors may need those.
func withoutStale(samples []promql.FPoint) []promql.FPoint {
	for _, p := range samples {
		if isStale(p.F) {
			return slices.DeleteFunc(slices.Clone(samples), func(p promql.FPoint) bool { return isStale(p.F) })
		}
	}
	return samples
}
