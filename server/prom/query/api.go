package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"

	"github.com/dejaq/fasti/server/prom/readapi"
	"github.com/dejaq/fasti/server/prom/sample"
)

const (
	// engineVersion is the release of Prometheus in go.mod. Grafana chooses its requests by it.
	engineVersion = "3.17.0"
	// maxSubquerySteps bounds the steps of one subquery.
	maxSubquerySteps = 5_000_000
	// maxSteps is Prometheus's bound for the steps of a range query.
	maxSteps = 11_000
	// subqueryStep is the step of a subquery that names none.
	subqueryStep   = time.Minute
	maxAnnotations = 10
)

// API is a readapi.API. It is safe for concurrent use.
type API struct {
	// engines has an engine for each Query.MaxMemory, which is the same for all queries of a node.
	engines map[int64]*engine
	mu      sync.Mutex
}

// New returns an API.
func New() *API { return &API{engines: map[int64]*engine{}} }

func (a *API) engineFor(maxMemory int64) *engine {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.engines[maxMemory] == nil {
		a.engines[maxMemory] = newEngine(cmp.Or(maxMemory, defaultMaxMemory))
	}
	return a.engines[maxMemory]
}

// request is one call of the API.
type request struct {
	params
	answer
	*Storage
	engine *engine
	now    time.Time

	reserveResults func(bytes int64) error
}

// Answer implements readapi.API.
func (a *API) Answer(ctx context.Context, q readapi.Query) (readapi.Answer, error) {
	r := &request{params: params{Values: q.Params}, Storage: NewStorage(q), engine: a.engineFor(q.MaxMemory), now: time.Now(), reserveResults: q.ReserveResults}
	timeout := min(r.duration("timeout", readapi.Timeout), readapi.Timeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := r.route(ctx, q.Route)
	if err == nil {
		return r.write, nil
	}
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return nil, fmt.Errorf("the query exceeds its time limit of %v: %w", timeout, context.DeadlineExceeded)
	}
	if _, ok := errors.AsType[badData](err); ok {
		return nil, readapi.Refuse(http.StatusBadRequest, err)
	}
	if _, ok := errors.AsType[limitError](err); ok {
		return nil, readapi.Refuse(http.StatusUnprocessableEntity, err)
	}
	return nil, err
}

func (r *request) route(ctx context.Context, route string) error {
	for _, text := range slices.Concat(r.Values["query"], r.Values["match[]"]) {
		if err := r.reserve(min(len(text), maxQueryBytes) * regexpFactor); err != nil {
			return err
		}
	}
	switch route {
	case "query", "query_range":
		return r.evaluate(ctx, route == "query_range")
	case "series":
		return r.listSeries(ctx)
	case "labels":
		return r.listLabels(ctx, "")
	case "format_query":
		return r.formatQuery()
	case "status/tsdb":
		return r.describeSeries(ctx)
	case "metadata":
		return r.listMetadata(ctx)
	// Fasti has no rules, alerts or exemplars, but Grafana asks for them and would show an error.
	case "rules":
		r.data = map[string][]any{"groups": {}}
		return nil
	case "alerts":
		r.data = map[string][]any{"alerts": {}}
		return nil
	case "query_exemplars":
		r.data = []any{}
		return nil
	case "status/buildinfo":
		r.data = map[string]string{"version": engineVersion, "revision": "fasti", "branch": "", "buildUser": "", "buildDate": "", "goVersion": runtime.Version()}
		return nil
	}
	name, hasPrefix := strings.CutPrefix(route, "label/")
	if name, hasSuffix := strings.CutSuffix(name, "/values"); hasPrefix && hasSuffix && name != "" {
		return r.listLabels(ctx, model.UnescapeName(name, model.ValueEncodingEscaping))
	}
	return readapi.Refuse(http.StatusNotFound, fmt.Errorf("the route %.100q is not supported", route))
}

// prepare returns nil after it has set r.err.
func (r *request) prepare(ctx context.Context, e *promql.Engine, source storage.Queryable, isRange bool) (query promql.Query) {
	text := r.Get("query")
	options := promql.NewPrometheusQueryOpts(false, r.duration("lookback_delta", 0), nil)
	var err error
	if isRange {
		r.require("start", "end", "step")
		start, end := r.timeRange()
		step := r.duration("step", time.Second)
		if (end.UnixMilli()-start.UnixMilli())/step.Milliseconds() > maxSteps {
			r.fail("step", "the query exceeds the limit of %d points for each series; choose a longer step", maxSteps)
		}
		if r.checkLength("query", text) {
			query, err = e.NewRangeQuery(ctx, source, options, text, start, end, step)
		}
	} else if at := r.time("time", r.now); r.checkLength("query", text) {
		query, err = e.NewInstantQuery(ctx, source, options, text, at)
	}
	if err != nil {
		r.fail("query", "%v", err)
		return nil
	}
	return query
}

// evaluate begins with the quick engine. Only the loaded series show whether a query needs the watchful
// one, which then takes them over before anything has been computed.
func (r *request) evaluate(ctx context.Context, isRange bool) error {
	first := &labelMeter{}
	err := r.evaluateWith(ctx, r.engine.quick, first, isRange)
	if errors.Is(err, errLongSeries) {
		return r.evaluateWith(ctx, r.engine.watchful, &labelMeter{isWatchful: true, loaded: first.loaded}, isRange)
	}
	return err
}

func (r *request) evaluateWith(ctx context.Context, e *promql.Engine, meter *labelMeter, isRange bool) error {
	limit := r.limit()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	meter.source, meter.reserve, meter.abort, meter.results.engine = r.Storage, r.reserve, abort, r.engine
	meter.results.reserve = r.reserveResults
	defer meter.results.release()
	// The query is not closed, because that would recycle its result before it is sent.
	query := r.prepare(ctx, e, meter, isRange)
	if query == nil {
		return r.err
	}
	var result *promql.Result
	if s, ok := query.Statement().(*parser.EvalStmt); ok {
		if err := checkSubqueries(s.Expr, s.End.Sub(s.Start).Seconds()); err != nil {
			return err
		}
		if err := r.Precompute(ctx, s); err != nil {
			return readapi.Refuse(http.StatusUnprocessableEntity, cmp.Or(context.Cause(ctx), err))
		}
		if result = r.finishedResult(s); result == nil {
			meter.begin(ctx, s)
		}
	}
	if result == nil {
		result = query.Exec(ctx)
	}
	if errors.Is(context.Cause(ctx), errLongSeries) {
		return errLongSeries
	}
	if _, ok := errors.AsType[promql.ErrTooManySamples](result.Err); ok {
		return limitError(fmt.Sprintf("the query exceeds the limit of %d samples in its results", r.engine.maxSamples))
	}
	if err := cmp.Or(context.Cause(ctx), result.Err); err != nil {
		return readapi.Refuse(http.StatusUnprocessableEntity, err)
	}
	r.warnings, r.infos = result.Warnings.AsStrings(r.Get("query"), maxAnnotations, maxAnnotations)
	switch v := result.Value.(type) {
	case promql.Matrix:
		r.data = truncate(&r.answer, v, limit)
		return r.reserve(v.TotalSamples() * pointBytes)
	case promql.Vector:
		r.data = truncate(&r.answer, v, limit)
	default:
		r.data = map[string]any{"resultType": v.Type(), "result": v}
	}
	return nil
}

// checkSubqueries bounds the steps of the subqueries below a node that is evaluated over so many
// seconds. The engine counts only the steps that have a sample, but allocates memory for all.
func checkSubqueries(node parser.Node, seconds float64) error {
	if s, ok := node.(*parser.SubqueryExpr); ok {
		if seconds += s.Range.Seconds(); seconds/cmp.Or(s.Step, subqueryStep).Seconds() > maxSubquerySteps {
			return limitError(fmt.Sprintf("a subquery exceeds the limit of %d steps", maxSubquerySteps))
		}
	}
	for _, child := range parser.Children(node) {
		if err := checkSubqueries(child, seconds); err != nil {
			return err
		}
	}
	return nil
}

func (r *request) querier() *querier {
	start, end := r.timeRange()
	return &querier{r.Storage, start.UnixMilli(), end.UnixMilli()}
}

func (r *request) listSeries(ctx context.Context) error {
	r.require("match[]")
	q, selectors, limit := r.querier(), r.selectors(), r.limit()
	if r.err != nil {
		return r.err
	}
	var all []labels.Labels
	for _, matchers := range selectors {
		set := q.Select(ctx, true, &storage.SelectHints{Start: q.from, End: q.to, Func: "series"}, matchers...)
		for set.Next() {
			all = append(all, set.At().Labels())
		}
		if err := set.Err(); err != nil {
			return err
		}
	}
	slices.SortFunc(all, labels.Compare)
	r.data = truncate(&r.answer, slices.CompactFunc(all, labels.Equal), limit)
	return nil
}

// listLabels lists the values of a label, or the names of all labels if name is empty.
func (r *request) listLabels(ctx context.Context, name string) (err error) {
	q, selectors, limit := r.querier(), r.selectors(), r.limit()
	if r.err != nil {
		return r.err
	}
	if len(selectors) == 0 {
		selectors = append(selectors, nil)
	}
	var all, texts []string
	for _, matchers := range selectors {
		if name == "" {
			texts, _, err = q.LabelNames(ctx, nil, matchers...)
		} else {
			texts, _, err = q.LabelValues(ctx, name, nil, matchers...)
		}
		if err != nil {
			return err
		}
		all = append(all, texts...)
	}
	slices.Sort(all)
	r.data = truncate(&r.answer, slices.Compact(all), limit)
	return nil
}

func (r *request) listMetadata(ctx context.Context) error {
	wanted, limit := r.Get("metric"), r.limit()
	if r.err != nil {
		return r.err
	}
	families := map[string][]map[string]string{}
	r.data = families
	return r.reader.Metadata(ctx, func(family string, m sample.Metadata) error {
		if len(families) == limit || wanted != "" && wanted != family {
			return nil
		}
		families[family] = []map[string]string{{"type": m.Type, "help": m.Help, "unit": m.Unit}}
		return r.reserve(2 * (seriesBytes + len(family) + len(m.Help) + len(m.Unit)))
	})
}
