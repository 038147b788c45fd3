package bench

import (
	"cmp"
	"flag"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/stretchr/testify/require"
	"github.com/tidwall/gjson"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

var endedFlag = flag.Int("ended-series", 50_000, "the series that have ended days before the queries of the dashboards and panels")

const dashboardSeries, dashboardScrapes = 24_000, 240

// dashboardKind is queries that are timed together. X and Y stand for two neighbouring counters, H for
// the matchers of one host, and R for the same as regular expressions. All change from one pass to the next.
type dashboardKind struct {
	name, route string
	queries     []string
}

var dashboardKinds = []dashboardKind{
	{"Panels of one host", "query_range", []string{
		"X{H,mode='mode0'}", "Y{H}", "rate(X{H}[1m])", "irate(Y{H,mode='mode1'}[1m]) * 8", "X{H} - Y{H}",
		"sum(rate(X{H}[1m])) / scalar(count(count by (mode) (X{H})))",
	}},
	{"Alerts on all hosts", "query", []string{
		"X < 10", "X / Y > 2 and Y > 0", "rate(X[2m]) / rate(Y[2m]) > 1.2", "avg without (mode) (rate(X[5m])) > 10.1",
		"predict_linear(X{mode!~'tmp.*|nfs'}[1h], 86400) <= 0 and X > 0",
	}},
	{"An alert on a metric with ended series", "query", []string{"sum(rate(metric_1[5m]))"}},
	{"Variables", "label/instance/values", []string{"{job='shop'}", "X{job='shop'}", "metric_1"}},
	{"Subqueries", "query_range", []string{"max_over_time(sum(rate(X[5m]))[10m:15s])", "avg_over_time(X{H}[10m:15s])"}},
	{"`@`", "query_range", []string{"sum(rate(X[5m] @ end()))", "X{H} - X{H} @ start()"}},
	{"Quantiles of native histograms", "query_range", []string{"histogram_quantile(0.9, sum(rate(latency[5m])))", "histogram_quantile(0.9, rate(latency{H}[5m]))"}},
}

// panelHosts gives each metric of the panels 150 series.
const panelHosts, panelSeries = 75, 36_000

var panelKinds = []dashboardKind{
	{"One host", "query_range", []string{
		"X{R,mode=~'mode[01]'}", "irate(X{R}[5m])", "irate(Y{R,mode!~'tmp.*|nfs'}[5m]) * 8", "100 - X{R} / Y{R} * 100",
		"sum by (mode) (irate(X{R}[5m])) / scalar(count(count by (mode) (X{R})))", "max_over_time(irate(X{R}[1m])[10m:1m])",
	}},
	{"150 series", "query_range", []string{
		"irate(X{instance=~'host-.*'}[5m])", "sum by (instance) (irate(X{job=~'sh.+'}[5m]))", "quantile(0.9, rate(X{mode=~'mode.'}[5m]))",
		"sum by (namespace) (irate(X{mode=~'mode.'}[5m]) / irate(Y{mode=~'mode.'}[5m]))",
		"max_over_time(sum(irate(X{pod=~'shop-.*'}[5m]))[10m:1m])", "max(max_over_time(irate(X{pod=~'shop-.*'}[1m])[10m:1m]))",
	}},
}

// TestPrometheusPanels is TestPrometheusDashboards for panels with regular expressions, irate and subqueries.
func TestPrometheusPanels(t *testing.T) {
	gotest.Slow(t)
	b := startDashboards(t, panelHosts, panelSeries)
	for _, s := range b.stores {
		timeCall(s.pack)
		s.awaitIdle(t)
	}
	b.reportAll(t, panelKinds)
}

// TestPrometheusDashboards times what dashboards and rulers ask, on an hour of samples and many ended
// series, at rest and between further writes. Fasti's answers must be Prometheus's.
func TestPrometheusDashboards(t *testing.T) {
	gotest.Slow(t)
	b := startDashboards(t, fleetHosts, dashboardSeries)
	time.Sleep(30 * time.Second)
	first := dashboardKind{"Panels of all hosts, each for the first time", "query_range", []string{"sum by (mode) (rate(X[5m]))"}}
	b.measure(t, first, 70, false).report(t, first.name)
	b.reportAll(t, dashboardKinds)
}

// startDashboards loads both servers, and prints the head of the table.
func startDashboards(t *testing.T, hosts, series int) *dashboardBench {
	if *prometheusFlag == "" {
		t.Skip("make bench runs it")
	}
	b := &dashboardBench{
		fleet:  newFleet(hosts, series, time.Now().Add(-dashboardScrapes*scrapeInterval)),
		stores: [2]metricStore{startPrometheus(t), startFastiStore(t)}, newest: dashboardScrapes - 1,
	}
	for _, s := range b.stores {
		loadDashboards(t, s, b.fleet)
	}
	printf(t, "\n| Mean ms | Fasti | Prometheus | Speed ÷ Prometheus's |\n| --- | ---: | ---: | ---: |\n")
	return b
}

// reportAll prints a row for each kind at rest, and then one between writes.
func (b *dashboardBench) reportAll(t *testing.T, kinds []dashboardKind) {
	for _, k := range kinds {
		b.medianRound(t, k, false).report(t, k.name)
	}
	for _, k := range kinds {
		b.medianRound(t, k, true).report(t, k.name+", between writes")
	}
}

// dashboardBench is Prometheus and Fasti with the same scrapes of a fleet, up to newest.
type dashboardBench struct {
	stores [2]metricStore
	fleet  fleet
	newest int
}

// dashboardTimes has the mean time of a query for each store.
type dashboardTimes [2]time.Duration

func (d dashboardTimes) ratio() float64 { return float64(d[0]) / float64(d[1]) }

func (d dashboardTimes) report(t *testing.T, name string) {
	printf(t, "| %s | %.2f | %.2f | %.2f |\n", name, millis(d[1]), millis(d[0]), d.ratio())
}

func (b *dashboardBench) medianRound(t *testing.T, k dashboardKind, writes bool) dashboardTimes {
	pass := b.measure(t, k, 10, false)[0] * time.Duration(len(k.queries))
	var rounds []dashboardTimes
	for range fleetRounds {
		rounds = append(rounds, b.measure(t, k, 1+int(*fleetSpanFlag/pass), writes))
	}
	slices.SortFunc(rounds, func(x, y dashboardTimes) int { return cmp.Compare(x.ratio(), y.ratio()) })
	return rounds[fleetRounds/2]
}

// measure lets the servers take turns with each pass, because the machine's speed changes. With writes, the
// requests of one more scrape are spread over the passes, and are not timed.
func (b *dashboardBench) measure(t *testing.T, k dashboardKind, passes int, writes bool) (took dashboardTimes) {
	var requests [][]byte
	if writes {
		b.newest++
		requests = append(requests, latencyRequest(b.fleet, b.newest))
		for from := 0; from < len(b.fleet.labels); from += fleetBatch {
			requests = append(requests, b.fleet.request(from, b.newest))
		}
	}
	var answers [2][][]byte
	for pass := range passes {
		for i, s := range b.stores {
			for _, request := range requests[pass*len(requests)/passes : (pass+1)*len(requests)/passes] {
				s.write(t, request)
			}
			began := time.Now()
			answers[i] = b.ask(t, s, k, pass)
			took[i] += time.Since(began) / time.Duration(passes*len(k.queries))
		}
	}
	for i, query := range k.queries {
		require.Equal(t, roundedAnswer(answers[0][i]), roundedAnswer(answers[1][i]), query)
	}
	return took
}

func (b *dashboardBench) ask(t *testing.T, s metricStore, k dashboardKind, pass int) (answers [][]byte) {
	f := b.fleet
	names := strings.NewReplacer("X", f.counter(1+pass%70), "Y", f.counter(2+pass%70),
		"H", fmt.Sprintf("job='shop',instance='host-%d:9100'", pass%f.hosts), "R", fmt.Sprintf("job=~'sh.+',instance=~'host-%d:.*'", pass%f.hosts))
	start, end, parameter := f.timeOf(b.newest+1-dashboardScrapes).Unix(), f.timeOf(b.newest).Unix(), "query"
	if strings.HasPrefix(k.route, "label") {
		parameter = "match[]"
	}
	for _, query := range k.queries {
		body, err := fetch(t.Context(), fmt.Sprintf("%s/%s?start=%d&end=%d&time=%d&step=15&%s=%s",
			s.api, k.route, start, end, end, parameter, url.QueryEscape(names.Replace(query))), nil)
		require.NoError(t, err)
		answers = append(answers, body)
	}
	return answers
}

// roundedAnswer returns a line for each series or value of a label. The last digits of a sum depend on its order.
func roundedAnswer(body []byte) (lines []string) {
	data := gjson.GetBytes(body, "data")
	if data.IsArray() {
		return []string{data.Raw}
	}
	for _, series := range data.Get("result").Array() {
		sum := series.Get("value.1").Float()
		for _, value := range series.Get("values.#.1").Array() {
			sum += value.Float()
		}
		lines = append(lines, fmt.Sprintf("%v %s %.8g", series.Get("metric").Value(), series.Get("values.#"), sum))
	}
	slices.Sort(lines)
	return lines
}

// loadDashboards writes the ended series of the first counter, and then the fleet with a histogram for each host.
func loadDashboards(t *testing.T, s metricStore, f fleet) {
	for from := 0; from < *endedFlag; from += fleetBatch {
		var series []string
		for i := from; i < min(from+fleetBatch, *endedFlag); i++ {
			series = append(series, sampletest.Series(f.first.AddDate(0, 0, -3).UnixMilli(), 1, "__name__", f.counter(0), "job", "shop", "pod", fmt.Sprint("ended-", i)))
		}
		s.write(t, snappy.Encode(nil, []byte(strings.Join(series, ""))))
	}
	for scrape := range dashboardScrapes {
		f.write(t, s.api+"/write", scrape)
		s.write(t, latencyRequest(f, scrape))
	}
}

func (s metricStore) write(t *testing.T, request []byte) {
	_, err := fetch(t.Context(), s.api+"/write", request)
	require.NoError(t, err)
}

// latencyRequest returns a request with one scrape of each host's histogram.
func latencyRequest(f fleet, scrape int) []byte {
	var body []byte
	for host := range f.hosts {
		body = append(body, sampletest.HistogramSeries(latencyAt(f, host, scrape), "__name__", "latency", "instance", fmt.Sprintf("host-%d:9100", host), "job", "shop")...)
	}
	return snappy.Encode(nil, body)
}

// latencyAt returns a message Histogram whose buckets grow at different rates.
func latencyAt(f fleet, host, scrape int) string {
	const buckets, countField, zeroCountField, spansField, lengthField, deltasField, timeField = 30, 1, 6, 11, 2, 12, 15
	var deltas []byte
	var total, previous int64
	for bucket := range buckets {
		count := int64((1 + scrape) * (1 + (host+bucket)%7))
		deltas, total, previous = protowire.AppendVarint(deltas, protowire.EncodeZigZag(count-previous)), total+count, count
	}
	return sampletest.Number(countField, total) + sampletest.Number(zeroCountField, 0) + sampletest.Field(spansField, sampletest.Number(lengthField, buckets)) +
		sampletest.Field(deltasField, string(deltas)) + sampletest.Number(timeField, f.timeOf(scrape).UnixMilli())
}
