package bench

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	seriesFlag        = flag.Int("fleet-series", 0, "run TestPrometheusRates with so many series, a multiple of 2,000")
	scrapesFlag       = flag.Int("fleet-scrapes", 240, "how many scrapes TestPrometheusRates sends")
	historySeriesFlag = flag.Int("history-series", 2000, "the series of the long ranges, at least 200, or 0 to leave those out")
	historyDaysFlag   = flag.Int("history-days", 30, "the days of the longest range")
	historyEveryFlag  = flag.Duration("history-interval", 2*time.Minute, "the time between scrapes before the last day, from 15s to 2m")
	fleetSpanFlag     = flag.Duration("fleet-span", time.Second/2, "for how long each query is timed in a round")
	fleetCacheFlag    = flag.String("fleet-cache", "1GiB", "Fasti's --cache in TestPrometheusRates")
	fleetClusterFlag  = flag.Bool("fleet-cluster", false, "run Fasti on three nodes in TestPrometheusRates, and send all requests to the first")
	prometheusFlag    = flag.String("prometheus", "", "the Prometheus binary that TestPrometheusRates compares with, if any")
	victoriaFlag      = flag.String("victoria-metrics", "", "the VictoriaMetrics binary that TestPrometheusRates compares with, if any")
)

// fleetQueries are the timed queries. X and Y stand for random counters.
var fleetQueries = []struct{ name, text string }{
	{"rate", "sum by (mode) (rate(X[5m]))"},
	{"increase", "sum by (mode) (increase(X[5m]))"},
	{"max_over_time", "sum by (mode) (max_over_time(X[5m]))"},
	{"Quantile", "histogram_quantile(0.3, sum by (le) (rate(X[5m])))"},
	{"Ratio", "sum by (mode) (rate(X[5m])) / sum by (mode) (rate(Y[5m]))"},
	{"One series", `X{instance="host-0:9100",mode="mode0"}`},
}

// metricStore is a server with Prometheus's HTTP API.
type metricStore struct {
	name string
	// api is the URL that ends in /api/v1.
	api string
	// pids has the server's processes. The first serves the API.
	pids []int
	// flush makes all written samples visible, and pack brings them into the form in which they stay.
	// Either may be nil.
	flush, pack func()
}

// fleetRange is the steps of a query, in scrapes.
type fleetRange struct {
	first, last, step int
	// newest, unless nil, has the scrape at which an instant query runs instead.
	newest *atomic.Int64
}

// fleetRounds is how often the servers take turns with each range. The machine's speed changes within
// minutes, so only times that were taken close together can be compared.
const fleetRounds = 3

// fleetBench collects the results of TestPrometheusRates.
type fleetBench struct {
	writes, reads strings.Builder
	// answers has the first server's answer for each range and query.
	answers map[string]model.Matrix
}

// loadedStore is a server that has received the scrapes of a fleet before next.
type loadedStore struct {
	metricStore
	fleet fleet
	next  int
}

// TestPrometheusRates sends a fleet's metrics to the peers that the flags name and to Fasti, one after
// the other. It prints the rates of the writes and the times of queries. Fasti's answers must be Prometheus's.
func TestPrometheusRates(t *testing.T) {
	gotest.Slow(t)
	if *seriesFlag == 0 {
		t.Skip("make bench NAME=prometheus runs it")
	}
	var starters []func(*testing.T) metricStore
	if *victoriaFlag != "" {
		starters = append(starters, startVictoria)
	}
	if *prometheusFlag != "" {
		starters = append(starters, startPrometheus)
	}
	// Fasti comes last, because it would pack its fresh rows while the others are loaded.
	starters = append(starters, startFastiStore)
	b := &fleetBench{answers: map[string]model.Matrix{}}
	t.Run("fleet", func(t *testing.T) { b.measureFleet(t, starters) })
	if *historySeriesFlag > 0 {
		t.Run("history", func(t *testing.T) { b.measureHistory(t, starters) })
	}
	printf(t, "\n%d series, %d scrapes\n\n| | Samples/s | With packing | First scrape | Peak memory |\n| --- | ---: | ---: | ---: | ---: |\n%s\n| Median ms |",
		*seriesFlag, *scrapesFlag, &b.writes)
	for _, q := range fleetQueries {
		printf(t, " %s |", q.name)
	}
	printf(t, "\n| --- |%s\n%s\n", strings.Repeat(" ---: |", len(fleetQueries)), &b.reads)
}

// measureFleet times the writes, alerts beside further writes, and the range of all scrapes.
func (b *fleetBench) measureFleet(t *testing.T, starters []func(*testing.T) metricStore) {
	scrapes := *scrapesFlag
	var stores []*loadedStore
	var packers []func()
	for _, start := range starters {
		s := start(t)
		f := newFleet(fleetHosts, *seriesFlag, time.Now().Add(-time.Duration(scrapes+40)*scrapeInterval))
		if s.name == "Fasti" {
			// The scrapes are sent faster than they were taken. They must lie in the current slice, which begins
			// with the table, because older slices are packed within seconds.
			f.first = time.Now().Add(time.Minute).Truncate(time.Second)
		}
		first, others := f.send(t, s.api+"/write", scrapes)
		peak, flushing := fastitest.MaxRSS(t, s.pids[0]), timeCall(s.flush)
		// A real alert would have run all the time, and Fasti would have sorted the samples as they came.
		for began := time.Now(); time.Since(began) < 2*time.Second; {
			fleetQuery(t, s, f, "sum("+f.counter(0)+")", fleetRange{first: scrapes - 1, last: scrapes - 1, step: 1})
		}
		s.awaitIdle(t)
		stores, packers = append(stores, &loadedStore{s, f, scrapes}), append(packers, func() {
			samples, packing := int64((scrapes-1)*len(f.labels)), timeCall(s.pack)
			fmt.Fprintf(&b.writes, "| %s | %.0f | %.0f | %.1f s | %.0f MiB |\n",
				s.name, perSecond(samples, others), perSecond(samples, others+flushing+packing), first.Seconds(), mib(peak))
		})
	}
	b.takeTurns(t, stores, "alert", func(s *loadedStore) []time.Duration { return b.timeAlerts(t, s) })
	all := fleetRange{last: scrapes - 1, step: 1}
	b.measureRange(t, stores, "hour", all)
	for _, pack := range packers {
		pack()
	}
	b.measureRange(t, stores, "hour, packed", all)
}

func (b *fleetBench) measureRange(t *testing.T, stores []*loadedStore, name string, r fleetRange) {
	b.takeTurns(t, stores, name, func(s *loadedStore) []time.Duration { return b.timeQueries(t, s.metricStore, s.fleet, r) })
}

// takeTurns adds a row for each server, with the median over the rounds of each query's time.
func (b *fleetBench) takeTurns(t *testing.T, stores []*loadedStore, name string, timeAll func(*loadedStore) []time.Duration) {
	rounds := map[*loadedStore][][]time.Duration{}
	for range fleetRounds {
		for _, s := range stores {
			rounds[s] = append(rounds[s], timeAll(s))
		}
	}
	for _, s := range stores {
		cells := []string{s.name + ", " + name}
		for query := range fleetQueries {
			var times []time.Duration
			for _, round := range rounds[s] {
				times = append(times, round[query])
			}
			cells = append(cells, fmt.Sprintf("%.2f", millis(median(times))))
		}
		t.Log(cells) // a run that is stopped early never prints the table
		fmt.Fprintf(&b.reads, "| %s |\n", strings.Join(cells, " | "))
	}
}

// timeCall returns how long a function takes, which may be nil.
func timeCall(f func()) time.Duration {
	began := time.Now()
	if f != nil {
		f()
	}
	return time.Since(began)
}

// timeAlerts times instant queries at the newest complete scrape, while further scrapes
// arrive at five times their real rate.
func (b *fleetBench) timeAlerts(t *testing.T, s *loadedStore) []time.Duration {
	f := s.fleet
	var newest atomic.Int64
	newest.Store(int64(s.next - 1))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var sender errgroup.Group
	sender.Go(func() error {
		ticker := time.NewTicker(scrapeInterval / 5 * fleetBatch / time.Duration(len(f.labels)))
		defer ticker.Stop()
		for ; ctx.Err() == nil; s.next++ {
			for from := 0; from < len(f.labels); from += fleetBatch {
				if _, err := fetch(t.Context(), s.api+"/write", f.request(from, s.next)); err != nil {
					return err
				}
				if ctx.Err() == nil { // otherwise the scrape is only completed for the next round
					<-ticker.C
				}
			}
			newest.Store(int64(s.next))
		}
		return nil
	})
	times := b.timeQueries(t, s.metricStore, f, fleetRange{newest: &newest})
	stop()
	require.NoError(t, sender.Wait())
	return times
}

// measureHistory times the last day and all days of a smaller fleet, each in 1,440 steps.
func (b *fleetBench) measureHistory(t *testing.T, starters []func(*testing.T) metricStore) {
	const day, steps = int(24 * time.Hour / scrapeInterval), 1440
	end := *historyDaysFlag * day
	f := newFleet(fleetHosts, *historySeriesFlag, time.Now().Add(-time.Duration(end)*scrapeInterval))
	var stores []*loadedStore
	for _, start := range starters {
		s := start(t)
		f.sendHistory(t, s.api+"/write", 0, end-day, int(*historyEveryFlag/scrapeInterval))
		f.sendHistory(t, s.api+"/write", end-day, end, 1)
		timeCall(s.flush)
		timeCall(s.pack)
		s.awaitIdle(t)
		stores = append(stores, &loadedStore{s, f, end})
	}
	b.measureRange(t, stores, "day", fleetRange{first: end - day, last: end - 1, step: day / steps})
	b.measureRange(t, stores, fmt.Sprint(*historyDaysFlag, " days"), fleetRange{last: end - 1, step: end / steps})
}

// awaitIdle waits until the server has finished its background work. It needs Linux's /proc.
func (s metricStore) awaitIdle(t *testing.T) {
	for _, pid := range s.pids {
		awaitIdleProcess(t, pid)
	}
}

func awaitIdleProcess(t *testing.T, pid int) {
	const userTicks, systemTicks, idleTicks = 13, 14, 10
	for before := -idleTicks; ; time.Sleep(time.Second) {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return
		}
		var user, system int
		fields := strings.Fields(string(stat))
		_, err = fmt.Sscan(fields[userTicks]+" "+fields[systemTicks], &user, &system)
		require.NoError(t, err)
		if user+system-before < idleTicks {
			return
		}
		before = user + system
	}
}

// timeQueries returns the median time of each query, after three spans of warming up.
func (b *fleetBench) timeQueries(t *testing.T, s metricStore, f fleet, r fleetRange) (times []time.Duration) {
	random := rand.New(rand.NewPCG(1, 1))
	repeat := func(text string, span time.Duration) (took []time.Duration) {
		for began := time.Now(); time.Since(began) < span || len(took) < 3; {
			_, d := fleetQuery(t, s, f, strings.NewReplacer("X", f.counter(random.Int()), "Y", f.counter(random.Int())).Replace(text), r)
			took = append(took, d)
		}
		return took
	}
	repeat(fleetQueries[0].text, 3**fleetSpanFlag)
	for _, q := range fleetQueries {
		times = append(times, median(repeat(q.text, *fleetSpanFlag)))
		if s.name != "VictoriaMetrics" { // its rate does not extrapolate
			b.checkAnswer(t, s, f, q.text, r)
		}
	}
	return times
}

// checkAnswer compares the values of an answer with those of the first server.
func (b *fleetBench) checkAnswer(t *testing.T, s metricStore, f fleet, text string, r fleetRange) {
	if r.newest != nil {
		r = fleetRange{first: *scrapesFlag - 1, last: *scrapesFlag - 1, step: 1}
	}
	body, _ := fleetQuery(t, s, f, strings.NewReplacer("X", f.counter(0), "Y", f.counter(1)).Replace(text), r)
	var answer struct{ Data struct{ Result model.Matrix } }
	require.NoError(t, json.Unmarshal(body, &answer))
	got, key := answer.Data.Result, fmt.Sprint(text, r)
	require.NotEmpty(t, got, key)
	if b.answers[key] == nil {
		b.answers[key] = got
	}
	require.Len(t, got, len(b.answers[key]), key)
	for i, want := range b.answers[key] {
		require.Len(t, got[i].Values, len(want.Values), key)
		for k, p := range want.Values {
			require.InDelta(t, float64(p.Value), float64(got[i].Values[k].Value), 1e-9*float64(p.Value), key)
		}
	}
}

// fleetQuery returns the body of an answer that has series, and how long it took.
func fleetQuery(t *testing.T, s metricStore, f fleet, query string, r fleetRange) ([]byte, time.Duration) {
	at := func(scrape int) []string { return []string{fmt.Sprint(f.timeOf(scrape).Unix())} }
	route := "/query_range?" + url.Values{
		"query": {query}, "start": at(r.first), "end": at(r.last), "step": {fmt.Sprint(float64(r.step) * scrapeInterval.Seconds())},
	}.Encode()
	if r.newest != nil {
		route = "/query?" + url.Values{"query": {query}, "time": at(int(r.newest.Load()))}.Encode()
	}
	began := time.Now()
	body, err := fetch(t.Context(), s.api+route, nil)
	took := time.Since(began)
	require.NoError(t, err)
	require.Contains(t, string(body), `"metric"`, query)
	return body, took
}

func startFastiStore(t *testing.T) metricStore {
	var servers []*fastitest.Server
	if *fleetClusterFlag {
		spec := fastitest.NodeSpec{Args: []string{"--cache", *fleetCacheFlag}}
		cluster := fastitest.StartNodes(t, spec, spec, spec)
		fastitest.AwaitLeaders(t, cluster.DSN(), len(cluster.Nodes))
		for _, node := range cluster.Nodes {
			servers = append(servers, node.Server)
		}
	} else {
		servers = append(servers, fastitest.Start(t, "--data", t.TempDir(), "--cache", *fleetCacheFlag))
	}
	sql := newSystem(t, "Fasti", servers[0].DSN())
	s := metricStore{name: "Fasti", api: "http://" + servers[0].HTTP + "/prometheus/api/v1", pack: func() { sql.exec(t, "VACUUM prometheus.samples") }}
	for _, server := range servers {
		s.pids = append(s.pids, server.PID())
	}
	return s
}

func startPrometheus(t *testing.T) metricStore {
	dir, address := t.TempDir(), fastitest.FreeAddress(t)
	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(config, nil, 0o600))
	return startPeer(t, "Prometheus", address, *prometheusFlag, "--web.listen-address", address, "--config.file", config,
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--storage.tsdb.retention.time", "1y", "--web.enable-remote-write-receiver",
		"--enable-feature", "native-histograms")
}

func startVictoria(t *testing.T) metricStore {
	address := fastitest.FreeAddress(t)
	s := startPeer(t, "VictoriaMetrics", address, *victoriaFlag, "-httpListenAddr", address,
		"-storageDataPath", t.TempDir(), "-retentionPeriod", "1y", "-search.disableCache", "-search.latencyOffset", "1s")
	s.flush = func() {
		_, err := fetch(t.Context(), "http://"+address+"/internal/force_flush", nil)
		require.NoError(t, err)
	}
	return s
}

// startPeer runs a program until the test ends, and waits until it serves on the address.
func startPeer(t *testing.T, name, address, program string, args ...string) metricStore {
	cmd := fastitest.Command(t, program, args...)
	cmd.SysProcAttr = fastitest.EndWithParent(syscall.SIGKILL)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	s := metricStore{name: name, api: "http://" + address + "/api/v1", pids: []int{cmd.Process.Pid}}
	require.Eventually(t, func() bool {
		_, err := fetch(t.Context(), s.api+"/labels", nil)
		return err == nil
	}, time.Minute, 100*time.Millisecond, "%s does not answer", name)
	return s
}
