package bench

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var (
	seriesFlag     = flag.Int("fleet-series", 0, "run TestPrometheusRates with so many series, a multiple of 2,000")
	scrapesFlag    = flag.Int("fleet-scrapes", 240, "how many scrapes TestPrometheusRates sends")
	fleetCacheFlag = flag.String("fleet-cache", "256MiB", "Fasti's --cache in TestPrometheusRates")
	prometheusFlag = flag.String("prometheus", "", "the Prometheus binary that TestPrometheusRates compares with, if any")
	victoriaFlag   = flag.String("victoria-metrics", "", "the VictoriaMetrics binary that TestPrometheusRates compares with, if any")
)

// metricStore is a server with Prometheus's HTTP API.
type metricStore struct {
	name string
	// api is the URL that ends in /api/v1.
	api string
	pid int
	// flush is a URL that makes all written samples visible. It is empty if they are visible at once.
	flush string
}

// TestPrometheusRates sends a fleet's metrics to Fasti and to the peers that the flags name, one after
// the other. It prints the rates of the writes and the times of range queries, whose answers must agree.
func TestPrometheusRates(t *testing.T) {
	if *seriesFlag == 0 {
		t.Skip("make bench NAME=prometheus runs it")
	}
	f := newFleet(*seriesFlag, *scrapesFlag)
	printf(t, "\n%d series, %d scrapes\n\n| | Samples/s | First scrape | Peak memory | One series | Sum of a metric |\n| --- | ---: | ---: | ---: | ---: | ---: |\n",
		*seriesFlag, *scrapesFlag)

	var want model.Matrix
	measure := func(t *testing.T, s metricStore) {
		first, rate := f.send(t, s.api+"/write", *scrapesFlag)
		peak := fastitest.MaxRSS(t, s.pid)
		if s.flush != "" {
			_, err := fetch(t.Context(), s.flush, nil)
			require.NoError(t, err)
		}
		one, sum := timeRangeQueries(t, s, f)
		printf(t, "| %s | %.0f | %.1f s | %.0f MiB | %.1f ms | %.1f ms |\n", s.name, rate, first.Seconds(), mib(peak), millis(one), millis(sum))

		// The metric is a counter of whole numbers, so the order of the additions does not matter.
		got, _ := queryRange(t, s, f, "sum(metric_1)")
		require.Len(t, got, 1)
		require.Len(t, got[0].Values, *scrapesFlag)
		if want == nil {
			want = got
		}
		require.Equal(t, want[0].Values, got[0].Values)
	}

	var bytesPerSample float64
	t.Run("Fasti", func(t *testing.T) {
		server := fastitest.Start(t, "--data", t.TempDir(), "--cache", *fleetCacheFlag)
		measure(t, metricStore{name: "Fasti", api: "http://" + server.HTTP + "/prometheus/api/v1", pid: server.PID()})
		w := workload{t: t, s: newSystem(t, "Fasti", server.DSN())}
		samples := int64(*seriesFlag) * int64(*scrapesFlag)
		require.Equal(t, samples, w.count("SELECT count(*) FROM prometheus.samples"))
		w.s.exec(t, "VACUUM FULL prometheus.samples")
		bytesPerSample = float64(w.count("SELECT bytes FROM fasti.tables WHERE table_name = 'samples'")) / float64(samples)
	})
	if *prometheusFlag != "" {
		t.Run("Prometheus", func(t *testing.T) {
			dir, address := t.TempDir(), fastitest.FreeAddress(t)
			config := filepath.Join(dir, "prometheus.yml")
			require.NoError(t, os.WriteFile(config, nil, 0o600))
			measure(t, startPeer(t, "Prometheus", address, *prometheusFlag, "--web.listen-address", address,
				"--config.file", config, "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.enable-remote-write-receiver"))
		})
	}
	if *victoriaFlag != "" {
		t.Run("VictoriaMetrics", func(t *testing.T) {
			address := fastitest.FreeAddress(t)
			s := startPeer(t, "VictoriaMetrics", address, *victoriaFlag, "-httpListenAddr", address,
				"-storageDataPath", t.TempDir(), "-search.disableCache", "-search.latencyOffset", "1s")
			s.flush = "http://" + address + "/internal/force_flush"
			measure(t, s)
		})
	}
	printf(t, "\nFasti's table of samples takes %.1f bytes for each, after VACUUM FULL.\n\n", bytesPerSample)
}

// startPeer runs a program until the test ends, and waits until it serves on the address.
func startPeer(t *testing.T, name, address, program string, args ...string) metricStore {
	cmd := fastitest.Command(t, program, args...)
	cmd.SysProcAttr = fastitest.EndWithParent(syscall.SIGKILL)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	s := metricStore{name: name, api: "http://" + address + "/api/v1", pid: cmd.Process.Pid}
	require.Eventually(t, func() bool {
		_, err := fetch(t.Context(), s.api+"/labels", nil)
		return err == nil
	}, time.Minute, 100*time.Millisecond, "%s does not answer", name)
	return s
}

// timeRangeQueries returns the median times of queries for one series and for the sum of a metric's
// rates. Each query is for a random metric.
func timeRangeQueries(t *testing.T, s metricStore, f fleet) (one, sum time.Duration) {
	const warmUp, span = 8 * time.Second, 4 * time.Second
	random := rand.New(rand.NewPCG(1, 1))
	var ones, sums []time.Duration
	for began := time.Now(); time.Since(began) < warmUp+span || len(ones) == 0; {
		isWarm := time.Since(began) > warmUp
		oneResult, oneTook := queryRange(t, s, f, fmt.Sprintf(`metric_%d{instance="host-0:9100",mode="mode0"}`, random.IntN(fleetMetrics)))
		sumResult, sumTook := queryRange(t, s, f, fmt.Sprintf("sum by (mode) (rate(metric_%d[5m]))", random.IntN(fleetMetrics)))
		require.Len(t, oneResult, 1)
		require.Len(t, sumResult, 2)
		if isWarm {
			ones, sums = append(ones, oneTook), append(sums, sumTook)
		}
	}
	return median(ones), median(sums)
}

// queryRange evaluates a query at the time of every scrape. The duration leaves out decoding the answer.
func queryRange(t *testing.T, s metricStore, f fleet, query string) (model.Matrix, time.Duration) {
	last := f.first.Add(time.Duration(*scrapesFlag-1) * scrapeInterval)
	parameters := url.Values{
		"query": {query}, "step": {scrapeInterval.String()}, "start": {fmt.Sprint(f.first.Unix())}, "end": {fmt.Sprint(last.Unix())},
	}
	began := time.Now()
	body, err := fetch(t.Context(), s.api+"/query_range?"+parameters.Encode(), nil)
	took := time.Since(began)
	require.NoError(t, err)
	var answer struct{ Data struct{ Result model.Matrix } }
	require.NoError(t, json.Unmarshal(body, &answer))
	return answer.Data.Result, took
}
