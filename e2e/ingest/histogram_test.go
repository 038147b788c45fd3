package ingest

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

// nativeAt returns a message Histogram with some observations between 1 and 2.
func nativeAt(second, count int64) string {
	field, number := sampletest.Field, sampletest.Number
	return number(1, count) + field(11, number(1, 2), number(2, 1)) + number(12, 2*count) + number(15, second*1000)
}

// TestCurrentPrometheus writes native histograms in all three protocols into tables that had only numbers.
// It also asks for labels by time range, and with the longest parameters that dashboards send.
func TestCurrentPrometheus(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s)
	c.push(at(10, 1, "up", "pod", "pod-of-a-deployment-7d9f8c6b5d-04999"), at(5000, 1, "up", "pod", "late", "zone", "a"))

	field := sampletest.Field
	first := sampletest.HistogramSeries(nativeAt(10, 2), sample.NameLabel, "wait")
	c.push(first, first, at(11, 7, "other"))
	c.push(first)
	require.Contains(t, c.post(400, api+"write", compress(at(10, 2, "wait"))), "duplicate sample")
	c.post(204, api+"write", compress(field(4), field(4, "__name__"), field(4, "wait"), field(5, field(1, "\x01\x02"), field(3, nativeAt(20, 4)))),
		"Content-Type", "application/x-protobuf;proto=io.prometheus.write.v2.Request")
	c.post(200, api+"otlp/v1/metrics", `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"wait","exponentialHistogram":{"aggregationTemporality":2,
		"dataPoints":[{"timeUnixNano":"30000000000","count":6,"positive":{"bucketCounts":[6]}},{"timeUnixNano":"40000000000","flags":1}]}}]}]}]}`,
		"Content-Type", "application/json")

	c.expectData("query_range?query=wait&start=10&end=40&step=20", `{"resultType":"matrix","result":[{"metric":{"__name__":"wait"},"histograms":[
		[10,{"count":"2","sum":"0","buckets":[[0,"1","2","2"]]}],[30,{"count":"6","sum":"0","buckets":[[0,"1","2","6"]]}]]}]}`)
	c.expectScalar("histogram_quantile(1, rate(wait[1m]))", 30, "2")
	c.expectScalar("histogram_count(wait)", 20, "4")
	c.expectScalar("count(wait)", 40, "NaN")
	c.expectScalar("other", 11, "7")
	fastitest.AwaitValue(t, s.DSN(), "SELECT string_agg(value::text, ' ' ORDER BY time) FROM metrics.wait", "2 4 6")

	c.expectData("labels?start=0&end=100", `["__name__","pod"]`)
	c.expectData("label/__name__/values?start=15", `["up","wait"]`)
	c.expectData("label/pod/values?start=100&end=292277025-08-18T07:12:54.999999999Z", `["late"]`)
	c.expectData("series?match[]=other&start=-292273086-05-16T16:47:06Z", `[{"__name__":"other"}]`)
	pods := make([]string, 5000)
	for i := range pods {
		pods[i] = fmt.Sprintf("pod-of-a-deployment-7d9f8c6b5d-%05d", i)
	}
	selector := `up{pod=~"(` + strings.Join(pods, "|") + `)"}`
	c.expectData("label/__name__/values?match[]="+url.QueryEscape(selector), `["up"]`)
	form := "time=10&query=" + url.QueryEscape("sum("+selector+") + sum("+selector+")")
	require.Contains(t, c.post(200, api+"query", form, "Content-Type", "application/x-www-form-urlencoded"), `[10,"2"]`)

	c.exec(`UPDATE prometheus.samples SET histogram = '\x2077' WHERE histogram IS NOT NULL`)
	require.Contains(t, c.get(422, instant("wait", 10)), "invalid histogram")
}

// TestLongRanges joins a batch of OTLP points with target_info, asks for a percentile of 60 histograms over
// six hours, and ends a histogram's series.
func TestLongRanges(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s)
	send := func(instance int, metric string, points []string) {
		c.post(200, api+"otlp/v1/metrics", fmt.Sprintf(`{"resourceMetrics":[{"resource":{"attributes":[{"key":"site","value":{"stringValue":"north"}},
			{"key":"service.instance.id","value":{"intValue":%d}}]},"scopeMetrics":[{"metrics":[{%s"dataPoints":[%s]}}]}]}]}`,
			instance, metric, strings.Join(points, ",")), "Content-Type", "application/json")
	}
	var points []string
	for _, second := range []int{2000, 610, 740, 670, 1000, 1300, 1_700_000_000} {
		points = append(points, fmt.Sprintf(`{"timeUnixNano":"%d000000000","asInt":1}`, second))
	}
	send(100, `"name":"flow","gauge":{`, points)
	c.expectScalar("count_over_time(flow[1h:10s])", 3600, "129")
	c.expectScalar("count_over_time((flow * on (instance) group_left (site) target_info)[1h:10s])", 3600, "129")
	c.expectScalar("count_over_time(target_info[100y])", 1_700_000_000, "6")

	points = nil
	for hour := 1; hour <= 9; hour++ {
		points = append(points, fmt.Sprintf(`{"timeUnixNano":"%d000000000","count":%d,"scale":3,"positive":{"bucketCounts":[%s%d]}}`,
			3600*hour, 104*hour, strings.Repeat(fmt.Sprint(hour, ","), 103), hour))
	}
	for instance := range 60 {
		send(instance, `"name":"latency","exponentialHistogram":{"aggregationTemporality":2,`, points)
	}
	panel := "query_range?start=10800&end=32400&step=15&query=" + url.QueryEscape("round(histogram_quantile(0.5, sum(rate(latency[2h]))))")
	require.Equal(t, 1441, strings.Count(c.get(200, panel), `,"91"]`))

	field := sampletest.Field
	const staleSum = "\x19\x02\x00\x00\x00\x00\x00\xf0\x7f"
	body := compress(field(4), field(4, "__name__"), field(4, "wait"), field(5, field(1, "\x01\x02"), field(3, staleSum+sampletest.Number(15, 1000))))
	response, err := http.Post("http://"+s.HTTP+api+"write", "application/x-protobuf;proto=io.prometheus.write.v2.Request", strings.NewReader(body))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	require.Equal(t, "1", response.Header.Get("X-Prometheus-Remote-Write-Histograms-Written"))
	require.Equal(t, "0", response.Header.Get("X-Prometheus-Remote-Write-Samples-Written"))
}
