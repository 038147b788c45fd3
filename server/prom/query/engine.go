package query

import (
	"context"

	"github.com/prometheus/prometheus/promql"
	"golang.org/x/sync/semaphore"

	"github.com/dejaq/fasti/server/prom/readapi"
)

const (
	// defaultMaxMemory applies to a query that names no limit.
	defaultMaxMemory = 384 << 20
	// A query that needs at most 1/smallShare of the samples never waits for larger ones.
	smallShare = 8
	// histogramHeaderBytes is about the size of a decoded histogram without its buckets.
	histogramHeaderBytes = 200
)

// engine is Prometheus's engine with a memory budget for intermediate and final results. The budget is
// counted in samples of pointBytes each, so a histogram counts as many.
type engine struct {
	// quick notices a cancellation between two series. watchful does so at each sample, and is slower.
	quick, watchful *promql.Engine
	// maxSamples bounds one query. Through free, it also bounds all large queries together.
	maxSamples int64
	free       *semaphore.Weighted
}

func newEngine(maxMemory int64) *engine {
	samples := maxMemory / pointBytes
	options := promql.EngineOpts{
		MaxSamples: int(samples), Timeout: readapi.Timeout, EnableAtModifier: true, EnableNegativeOffset: true,
		NoStepSubqueryIntervalFn: func(int64) int64 { return subqueryStep.Milliseconds() },
	}
	e := &engine{quick: promql.NewEngine(options), maxSamples: samples, free: semaphore.NewWeighted(samples)}
	// No cost limit is set, but only this mode makes the engine look at its context within a series.
	options.EnableQueryCost = true
	e.watchful = promql.NewEngine(options)
	return e
}

// resultShare is one query's part of an engine's budget.
type resultShare struct {
	engine *engine
	// reserve, unless nil, charges the node for a large query.
	reserve func(bytes int64) error
	// expected estimates the samples of the query, and held is what it has taken from the budget.
	expected float64
	held     int64
}

// expect adds points with so many buckets each to the estimate. Numbers have no buckets.
func (s *resultShare) expect(points, buckets float64) {
	if buckets > 0 {
		points *= (histogramHeaderBytes + 8*buckets) / pointBytes
	}
	s.expected += points
}

// acquire waits until the expected samples are free. The estimate can be far too high, so it refuses a
// query only if other work holds the node's memory. The engine refuses one that has too many samples.
func (s *resultShare) acquire(ctx context.Context) error {
	samples := int64(min(s.expected, float64(s.engine.maxSamples)))
	if s.held > 0 || samples <= s.engine.maxSamples/smallShare {
		return nil
	}
	if err := s.engine.free.Acquire(ctx, samples); err != nil {
		return err
	}
	s.held = samples
	if s.reserve == nil {
		return nil
	}
	return s.reserve(samples * pointBytes)
}

func (s *resultShare) release() { s.engine.free.Release(s.held) }
