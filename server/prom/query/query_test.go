package query

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/value/json"
)

// TestLookups checks which matchers use the index. One that accepts a missing label must not.
func TestLookups(t *testing.T) {
	for selector, want := range map[string]string{
		`m{a="1",b="",c!="2",d=~"3"}`: "[map[__name__:m a:1 d:3]]",
		`{a=~"x|y",b="1"}`:            "[map[a:x b:1] map[a:y b:1]]",
		`{a=~"x|",b=~"(?i)y",c!~"z"}`: "[map[]]",
	} {
		matchers, err := parser.NewParser(parser.Options{}).ParseMetricSelector(selector)
		require.NoError(t, err)
		require.Equal(t, want, fmt.Sprint(lookups(matchers)), selector)
	}
}

// TestCounterRange compares the shortcut for rate and increase with Prometheus's functions, in every bit.
func TestCounterRange(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, text := range []string{"rate(m[5m])", "increase(m[70s] offset 1m)", "rate(m[100.0005] offset -0.0007)"} {
		expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
		require.NoError(t, err)
		statement := &parser.EvalStmt{Start: time.Unix(0, 0), End: time.Unix(3000, 0), Interval: 7 * time.Second}
		for range 50 {
			var samples []promql.FPoint
			for at, value := r.Int64N(1e6), r.NormFloat64()*100; at < 2e6; at += 15_000 + r.Int64N(3000) {
				if value += r.Float64() * 100; r.IntN(30) == 0 {
					value, at = [...]float64{0, 0, 5, -5, math.NaN(), math.Inf(1)}[r.IntN(6)], at+r.Int64N(100_000)
				}
				samples = append(samples, promql.FPoint{T: at, F: value})
			}
			var results [2]string
			for i := range results {
				w := (&precomputer{statement: statement}).match(expr)
				if require.NotNil(t, w.counter); i == 0 {
					w.counter = nil
				}
				w.inputs, w.emit = []*series{{}}, func(_ int, points []point) error { results[i] = fmt.Sprint(points); return nil }
				require.NoError(t, w.evaluate(t.Context(), 0, samples, batch{endStep: w.steps}))
			}
			require.NotEmpty(t, results[0])
			require.Equal(t, results[0], results[1], text)
		}
	}
}

// TestLabelDecoder decodes series whose names differ from those of the previous series in each way.
func TestLabelDecoder(t *testing.T) {
	var d labelDecoder
	for _, pairs := range [][]string{{"b", "1", "aa", "2"}, {"b", "1", "aa", "3"}, {"b", "1", "cc", "3"}, {"b", "1"}, {"b", "2", "aa", "2", "aaa", "4"}, {}} {
		var b json.Builder
		b.BeginObject()
		for pair := range slices.Chunk(pairs, 2) {
			b.Key([]byte(pair[0]))
			b.String([]byte(pair[1]))
		}
		b.End()
		stored, err := b.Append(nil)
		require.NoError(t, err)
		require.Equal(t, labels.FromStrings(pairs...).String(), d.decode(stored).String())
	}
}

// FuzzParams checks that no parameter gives a step of zero or a time that overflows nanoseconds.
func FuzzParams(f *testing.F) {
	for _, seed := range []string{"1.5", "0", "0s", "5m", "NaN", "-Inf", "1e300", "9999-01-01T00:00:00Z"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p := params{Values: url.Values{"x": {text}}}
		require.Positive(t, p.duration("x", time.Second).Milliseconds())
		at := p.time("x", time.Unix(0, 0))
		require.Equal(t, at.UnixMilli(), at.UnixNano()/1e6)
	})
}

// TestLargeQueriesTakeTurns fills the budget with one query. A small one still runs, and a large one waits.
func TestLargeQueriesTakeTurns(t *testing.T) {
	e := newEngine(8000 * pointBytes)
	huge, large, small := resultShare{engine: e}, resultShare{engine: e}, resultShare{engine: e}
	huge.expect(1e12, 0)
	large.expect(100, 100)
	small.expect(100, 0)
	require.NoError(t, huge.acquire(t.Context()))
	require.NoError(t, small.acquire(t.Context()))
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, large.acquire(ctx), context.DeadlineExceeded)
	huge.release()
	require.NoError(t, large.acquire(t.Context()))
}

func TestTimesAreSeconds(t *testing.T) {
	var o output
	for _, millis := range []int64{0, -5000, 999_000, 1_000_000, 1_700_000_999_000, 1_700_001_007_000, 1_700_001_007_250, 1_700_000_040_000} {
		require.Equal(t, string(appendNumber(nil, float64(millis)/1000)), string(o.appendTime(nil, millis)))
	}
}

// Prometheus publishes its release 3.Y.Z as the module version v0.3YY.Z.
func TestEngineVersion(t *testing.T) {
	modules, err := os.ReadFile("../../../go.mod")
	require.NoError(t, err)
	require.Contains(t, string(modules), "github.com/prometheus/prometheus v0."+strings.Replace(engineVersion, ".", "", 1)+"\n")
}
