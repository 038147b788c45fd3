package promql

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/http/ingest"
	"github.com/dejaq/fasti/server/prom/query"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

const generatedSeconds = 3 * 3600

// subqueryOfArithmetic matches the queries whose series the engine may return in the order of a map.
var subqueryOfArithmetic = regexp.MustCompile(`(\) ?[-+*/]|[-+*/]\().*\)\[\w+:`)

// TestGenerated runs random queries with and without Precompute, on series that have resets, gaps,
// staleness markers, late samples and extreme values. The answers must agree in every bit, in their
// order and in their annotations. The smaller batches make Precompute split its work in every way.
func TestGenerated(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	changed, answered := compareGenerated(t, r, randomSamples(r), 1500, func() string { return randomExpr(r, 3) })
	require.Greater(t, changed, 800)
	require.Greater(t, answered, 800)
}

// TestGeneratedArithmetic is TestGenerated for what Precompute does above the selectors: arithmetic, further
// aggregations and subqueries.
func TestGeneratedArithmetic(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	changed, answered := compareGenerated(t, r, randomSamples(r), 1500, func() string { return randomPanel(r, 1+r.IntN(3)) })
	require.Greater(t, changed, 1000)
	require.Greater(t, answered, 700)
}

// randomPanel only counts the results of arithmetic, because the engine would add or compare them in the order of a map.
func randomPanel(r *rand.Rand, depth int) string {
	inner := func() string { return "(" + randomPanel(r, r.IntN(depth)) + ")" }
	scalar := func() string {
		return pick(r, "8", "0", "-1.5", "NaN", "(1024 * 3 - 1)", "(2 ^ 3)", "time()", "scalar"+inner(), "(scalar"+inner()+" / 2)")
	}
	op := pick(r, "+", "-", "*", "/")
	switch kind := r.IntN(6); {
	case depth == 0:
		return randomExpr(r, 0)
	case kind == 0:
		return inner() + op + scalar()
	case kind == 1:
		return scalar() + op + inner()
	case kind == 2:
		return inner() + op + pick(r, "", "", " on (host) ", " ignoring (zone) ", " on (__name__, host) ", " on () ", " on (host) group_left () ") + inner()
	case kind == 3:
		by := pick(r, "", " by (zone) ", " by (host) ", " without (zone) ")
		return pick(r, "count"+by+inner(), pick(r, "sum", "avg", "min", "max")+by+"(last_over_time(("+randomExpr(r, 0)+")[1m:10s]))")
	}
	return pick(r, "max_over_time(", "min_over_time(", "avg_over_time(", "sum_over_time(", "last_over_time(", "first_over_time(", "count_over_time(",
		"present_over_time(", "stddev_over_time(", "quantile_over_time(0.3, ", "quantile_over_time(-1, ", "rate(") +
		inner() + pick(r, "[5m:]", "[100s:7s] offset 1m", "[10s:1m] offset -3s", "[3m:20s] @ 5000", "[2m:15s]") + ")"
}

// compareGenerated returns how many of the queries Precompute has changed, and how many have had series.
func compareGenerated(t *testing.T, r *rand.Rand, bodies [2][]byte, queries int, nextQuery func() string) (changed, answered int) {
	n := startNode(t)
	for _, body := range bodies {
		require.NoError(t, post(n.url+"write", snappy.Encode(nil, body)))
	}
	engine := promql.NewEngine(promql.EngineOpts{
		MaxSamples: 1e8, Timeout: time.Minute, EnableAtModifier: true, EnableNegativeOffset: true,
		NoStepSubqueryIntervalFn: func(int64) int64 { return 60_000 },
	})
	for range queries {
		text, start := nextQuery(), time.UnixMilli(r.Int64N(generatedSeconds)*1000+pick(r, int64(0), 0, 1, 999))
		step := pick(r, 0, time.Second, 15*time.Second, 100*time.Second, 17*time.Minute)
		end, lookback := start.Add(step*time.Duration(r.IntN(60))), pick(r, 0, 20*time.Second)
		maxMemory := pick(r, int64(0), 1<<20, 1<<17, 1<<15)
		answer := func(precomputes bool) (lines []string) {
			require.NoError(t, n.borrow(func(q ingest.Query) {
				q.MaxMemory = maxMemory
				source, options := query.NewStorage(q), promql.NewPrometheusQueryOpts(false, lookback, nil)
				prepared, err := engine.NewInstantQuery(t.Context(), source, options, text, start)
				if step > 0 {
					prepared, err = engine.NewRangeQuery(t.Context(), source, options, text, start, end, step)
				}
				require.NoError(t, err, text)
				if statement := prepared.Statement().(*parser.EvalStmt); precomputes {
					before := statement.String()
					require.NoError(t, source.Precompute(t.Context(), statement), text)
					if statement.String() != before {
						changed++
					}
				}
				result := prepared.Exec(t.Context())
				if v, ok := result.Value.(promql.Vector); ok && subqueryOfArithmetic.MatchString(text) {
					slices.SortFunc(v, func(a, b promql.Sample) int { return labels.Compare(a.Metric, b.Metric) })
				}
				lines = describe(result, text)
			}))
			return lines
		}
		want := answer(false)
		require.Equal(t, want, answer(true), "%s from %d to %d by %v, lookback %v, memory %d", text, start.UnixMilli(), end.UnixMilli(), step, lookback, maxMemory)
		if len(want) > 0 && strings.Contains(want[0], "=>") {
			answered++
		}
	}
	return changed, answered
}

// describe returns the series of a result with all their digits, and then its annotations.
func describe(result *promql.Result, text string) []string {
	if result.Err != nil {
		return []string{"error"} // the message names one of several series, by the order of a map
	}
	warnings, infos := result.Warnings.AsStrings(text, 0, 0)
	lines := slices.Sorted(slices.Values(append(warnings, infos...)))
	if series := result.Value.String(); series != "" {
		lines = append([]string{series}, lines...)
	}
	return lines
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// randomSamples returns two requests. The second has samples that lie between those of the first.
func randomSamples(r *rand.Rand) (bodies [2][]byte) {
	for _, metric := range []string{"work_total", "load", "odd"} {
		for i := range 6 {
			names := []string{"__name__", metric, "host", fmt.Sprint("h", i), "zone", fmt.Sprint("z", r.IntN(3))}
			interval, total := pick(r, int64(5000), 15_000, 15_000, 70_000), 0.0
			for at := r.Int64N(600) * 1000; at < generatedSeconds*1000; at += interval + pick(r, int64(0), 0, 0, 0, 1, -1) {
				if total += r.Float64() * 100; metric != "work_total" || r.IntN(50) == 0 {
					total = r.NormFloat64()
				}
				v := total
				if metric == "odd" {
					v = pick(r, v, v, v, v*1e17, 0, 1.5e308, 1.5e308, -1.5e308, math.Inf(1), math.NaN())
				}
				if r.IntN(40) == 0 {
					v = math.Float64frombits(value.StaleNaN)
				}
				body := &bodies[pick(r, 0, 0, 0, 0, 0, 0, 0, 1)]
				if *body = append(*body, sampletest.Series(at, v, names...)...); r.IntN(60) == 0 {
					at += r.Int64N(1200) * 1000
				}
			}
		}
	}
	return bodies
}

func randomSelector(r *rand.Rand, width string) string {
	return pick(r, "work_total", "work_total", "load", "odd", "odd", `load{zone="z1"}`, `work_total{host="h2"}`, `{__name__=~"load|odd"}`, `none{a="b"}`) +
		width + pick(r, "", "", "", "", "", "", "", " offset 7m", " offset -45s", " offset 1ms", " @ 4000", " @ end() offset 1m")
}

func randomExpr(r *rand.Rand, depth int) string {
	inner := func() string { return randomExpr(r, depth-1) }
	switch kind := r.IntN(4 + 3*depth); {
	case kind == 0:
		return randomSelector(r, "")
	case kind < 4:
		return fmt.Sprintf(pick(r, "rate(%s)", "rate(%s)", "increase(%s)", "delta(%s)", "irate(%s)", "idelta(%s)", "deriv(%s)", "changes(%s)",
			"resets(%s)", "predict_linear(%s, 60)", "predict_linear(%s, time())", "avg_over_time(%s)", "count_over_time(%s)", "last_over_time(%s)",
			"max_over_time(%s)", "min_over_time(%s)", "present_over_time(%s)", "quantile_over_time(0.9, %s)", "quantile_over_time(2, %s)",
			"stddev_over_time(%s)", "stdvar_over_time(%s)", "sum_over_time(%s)", "absent_over_time(%s)"),
			randomSelector(r, pick(r, "[15s]", "[1m]", "[5m]", "[5m]", "[2h]")))
	case kind%3 != 0:
		return fmt.Sprintf("%s %s (%s)", pick(r, "sum", "sum", "avg", "avg", "min", "max", "count", "group", "stddev"),
			pick(r, "", "by (zone)", "by (host, __name__)", "without (host)", "without ()"), randomExpr(r, r.IntN(depth)))
	case r.IntN(2) == 0:
		return fmt.Sprintf("(%s) %s (%s)", inner(), pick(r, "/", "-", "> bool", "and", "or", "unless"), inner())
	}
	return fmt.Sprintf(pick(r, "absent(%s)", "timestamp(%s)", "-(%s)", "abs(%s)", "(%s) > 0", "max_over_time((%s)[5m:])",
		"sum_over_time((%s)[100s:7s] offset 1m)", "rate((%s)[3m:20s] @ 5000)", "count_over_time((%s)[10s:1m] offset -3s)",
		`label_replace(%s, "name", "$1", "__name__", "(.*)")`), inner())
}
