package ingest

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestPromQLSteps runs range queries whose parameters and labels change from one step to the next.
func TestPromQLSteps(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.push(at(0, 1, "wanted"), at(600, 2, "wanted"),
		at(0, 10, "load", "host", "a"), at(600, 10, "load", "host", "a"), at(0, 30, "load", "host", "b"), at(600, 30, "load", "host", "b"),
		at(0, 4, "threads", "pod", "old"), at(600, 5, "threads", "pod", "new"))
	for query, values := range map[string]string{
		`sum(topk(scalar(wanted), load))`:                      `[0,"30"],[600,"40"]`,
		`quantile(scalar(wanted) / 2, load)`:                   `[0,"20"],[600,"30"]`,
		`abs(label_replace(threads, "pod", "", "pod", ".*"))`:  `[0,"4"],[600,"5"]`,
		`sum(count_over_time(vector(1)[2 * 30s:step() / 60]))`: `[0,"6"],[600,"6"]`,
	} {
		c.expectData("query_range?start=0&end=600&step=600&query="+url.QueryEscape(query),
			`{"resultType":"matrix","result":[{"metric":{},"values":[`+values+`]}]}`)
	}
}

// TestPromQLStops starts a query that would take hours within one series. Its timeout, its client's
// leaving and the node's shutdown must each end it. What cannot be ended must be refused.
func TestPromQLStops(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s)
	endless := instant("quantile_over_time(0.5, stddev_over_time(vector(time())[10d:1s])[10d:1s])", 0)
	require.Contains(t, c.get(503, endless+"&timeout=500ms"), "time limit")

	series := []string{at(1, 1, "long", "text", strings.Repeat("a", 10_000))}
	for i := range 1000 {
		series = append(series, at(int64(i), 1, "dense"), at(1, 1, "long", "i", fmt.Sprint(i)))
	}
	c.push(series...)
	for _, query := range []string{
		"max_over_time(predict_linear(vector(time())[3d:1s] @ 0, 1)[3d:1s])",
		"max_over_time(quantile_over_time(time(), dense[1h] @ 1000)[3d:1s])",
		`label_replace(long, "a", "", "text", "(.*a){900}")`,
	} {
		require.Regexp(t, "range with @|too much work", c.get(422, instant(query, 1)), query)
	}
	c.expectScalar("max_over_time(count_over_time(dense[1h] @ 1000)[3d:1s])", 1, "1000")
	// These ranges overlap so much that the query changes to the watchful engine, with the series of both selectors.
	overlapping := url.QueryEscape("sum(count_over_time(dense[1h])) - 2 * count(quantile_over_time(time() * 0, long{i='7'}[1h]))")
	require.Equal(t, 2001, strings.Count(c.get(200, "query_range?start=1000&end=3000&step=1&query="+overlapping), `,"998"]`))

	const running = "SELECT count(*)::text FROM pg_stat_activity WHERE application_name = 'fasti prometheus' AND state = 'idle in transaction'"
	begin := func() (leave func()) {
		ctx, cancel := context.WithCancel(t.Context())
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.http+api+endless, nil)
		require.NoError(t, err)
		go func() {
			if response, err := http.DefaultClient.Do(request); err == nil {
				_ = response.Body.Close()
			}
		}()
		fastitest.AwaitValue(t, s.DSN(), running, "1")
		return cancel
	}
	begin()()
	fastitest.AwaitValue(t, s.DSN(), running, "0")
	defer begin()()
	s.Stop(t)
}
