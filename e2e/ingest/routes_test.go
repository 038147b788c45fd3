package ingest

import (
	"compress/gzip"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tidwall/gjson"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/prom/sample"
)

// TestToolRoutes asks what probes, editors and explorers of cardinality ask, and asks for a compressed answer.
func TestToolRoutes(t *testing.T) {
	c, now := start(t), time.Now().Unix()-1
	for _, probe := range []string{"ready", "healthy"} {
		status, _, err := c.send(http.MethodGet, "/prometheus/-/"+probe, "")
		require.NoError(t, err)
		require.Equal(t, 200, status)
	}
	c.expectData("format_query?query="+url.QueryEscape("sum(a{b='c'})by(d)/2"), `"sum by (d) (a{b=\"c\"}) / 2"`)
	c.get(400, "format_query?query=sum(")
	deep := strings.Repeat("(", 2000) + "1" + strings.Repeat(")", 2000)
	c.expectData("format_query?query="+deep, `"`+deep+`"`)

	require.Contains(t, c.get(200, "status/tsdb"), `"numSeries":0`)
	c.push(at(now, 1, "m", "k", "a"), at(now, 1, "m", "k", "b"), at(now, 1, "n", "k", "\"<\n\\é"), at(1, 1, "m", "k", "ended"))
	require.JSONEq(t, `[3, [{"name":"m","value":2}], [{"name":"k","value":3}], [{"name":"__name__=m","value":2}]]`, gjson.Get(c.get(200, "status/tsdb?limit=1"),
		"data.[headStats.numSeries,seriesCountByMetricName,labelValueCountByLabelName,seriesCountByLabelValuePair]").Raw)
	c.get(400, "status/tsdb?limit=0")
	c.expectData("series?match[]=n", `[{"__name__":"n","k":"\"<\n\\é"}]`)

	const long = "query_range?query=time()&start=0&end=1000&step=1"
	unzipped, err := gzip.NewReader(strings.NewReader(c.get(200, long, "Accept-Encoding", "br, gzip")))
	require.NoError(t, err)
	text, err := io.ReadAll(unzipped)
	require.NoError(t, err)
	require.Equal(t, c.get(200, long, "Accept-Encoding", "gzip;q=0"), string(text))
}

// TestPanelsWithoutEngine compares the queries whose results bypass the engine with the same through it.
func TestPanelsWithoutEngine(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.push(at(0, 1, "m", "k", "b"), at(30, 2, "m", "k", "b"), at(700, 3, "m", "k", "b"),
		at(10, 4, "m", "k", "a"), at(45, math.Float64frombits(sample.StaleBits), "m", "k", "a"), at(100, 5, "m", "k", "a"))
	for _, query := range []string{"m", "(m offset 20s)", "m offset -1m", "m @ 40", "rate(m[2m])", "sum by (k) (m)", "max(m @ 40)", "none"} {
		for _, steps := range []string{"start=0&end=1100&step=10", "start=40&end=40&step=1", "start=5&end=800&step=7&lookback_delta=30"} {
			route := "query_range?" + steps + "&query="
			require.Equal(t, c.get(200, route+url.QueryEscape(query+" or none")), c.get(200, route+url.QueryEscape(query)), query)
		}
	}
}

// TestOTLPSenders sends one counter from two workers without an instance ID. Workers that differ in an attribute
// have their own series. Others must be told that they collide, unless one takes over from the other.
func TestOTLPSenders(t *testing.T) {
	gotest.Slow(t)
	send := func(c client, host string, start, second, value int64) string {
		return c.post(200, api+"otlp/v1/metrics", fmt.Sprintf(`{"resourceMetrics":[{"resource":{"attributes":[
			{"key":"service.name","value":{"stringValue":"shop"}}, {"key":"worker.name","value":{"stringValue":%q}}, {"key":"zone","value":{"stringValue":"outer"}}]},
			"scopeMetrics":[{"metrics":[{"name":"orders","sum":{"isMonotonic":true,"aggregationTemporality":2,"dataPoints":[
			{"attributes":[{"key":"zone","value":{"stringValue":"own"}}],"startTimeUnixNano":"%d","timeUnixNano":"%d","asInt":"%d"}]}}]}]}]}`,
			host, start*1e9, second*1e9, value), "Content-Type", "application/json")
	}
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s)
	require.JSONEq(t, "{}", send(c, "a", 1, 10, 1000))
	require.JSONEq(t, "{}", send(c, "a", 1, 20, 1001))
	require.JSONEq(t, "{}", send(c, "b", 1, 21, 1))
	require.JSONEq(t, "{}", send(c, "b", 25, 30, 1))
	require.Contains(t, send(c, "b", 26, 31, 1), "collisions=1", "only the start time differs")
	s.AwaitMetrics(t, map[string]float64{"fasti_ingest_collisions_total": 1})
	c.expectScalar("sum(orders_total * on (otel_resource) target_info{worker_name='a'})", 31, "1001")

	for promoted, more := range map[string]string{"zone, worker.name": "", "*": `,"service_name":"shop"`} {
		c = connect(t, fastitest.Start(t, "--in-memory", "--otlp-promote-resource-attributes", promoted))
		for i := range int64(4) {
			require.JSONEq(t, "{}", send(c, "a", 1, 10+2*i, 1000+i))
			require.JSONEq(t, "{}", send(c, "b", 1, 11+2*i, i))
		}
		c.expectScalar("sum(orders_total - orders_total offset 9s)", 20, "6")
		c.expectData("series?match[]="+url.QueryEscape("{worker_name='a'}"), `[{"__name__":"orders_total","worker_name":"a","job":"shop","zone":"own"`+more+`},
			{"__name__":"target_info","worker_name":"a","job":"shop","zone":"outer"}]`)
	}
}

// TestCommonLabels searches a gin index for terms that are each common but rare together, which must not
// read the whole table.
func TestCommonLabels(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	for _, options := range []string{"WITH (partitions = 1)", ""} {
		c.exec(`DROP TABLE IF EXISTS s; CREATE TABLE s (id int PRIMARY KEY, labels jsonb, tags int[]) ` + options + `;
			CREATE INDEX ON s USING gin (labels jsonb_path_ops); CREATE INDEX ON s USING gin (tags);
			INSERT INTO s SELECT n, jsonb_build_object('job', 0, 'host', n / 500, 'name', n % 25), ARRAY[n % 20, 100 + n % 21] FROM generate_series(0, 20999) n`)
		for condition, want := range map[string]string{`labels @> '{"job": 0, "host": 7, "name": 3}'`: "20", "tags @> '{3, 105}'": "50", "tags @> '{3, 4}'": "0"} {
			c.expect("SELECT count(*) FROM s WHERE "+condition, want)
			require.Contains(t, c.rows("EXPLAIN ANALYZE SELECT * FROM s WHERE "+condition), "Rows Examined: "+want)
		}
	}
}
