package ingest

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tidwall/gjson"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var nodeExporter = flag.String("node-exporter", "prometheus-node-exporter", "the node_exporter binary for TestPrometheusDashboard")

const dashboardConfig = `
global: {scrape_interval: 2s}
scrape_configs:
  - {job_name: node, static_configs: [{targets: [%q]}]}
  - {job_name: fasti, static_configs: [{targets: [%q, %q, %q]}]}
remote_write:
  - url: %s/prometheus/api/v1/write
    queue_config: {batch_send_deadline: 500ms, max_backoff: 500ms, max_shards: 1, max_samples_per_send: 2000}
`

// TestPrometheusDashboard lets a real Prometheus write to three nodes at random, of which one is
// killed. Both must then have the same samples, and answer each query of our dashboard alike.
func TestPrometheusDashboard(t *testing.T) {
	gotest.Slow(t)
	if *prometheus == "" {
		t.Skip("needs -prometheus; see make prometheus")
	}
	cluster := fastitest.StartCluster(t)
	nodes := []string{cluster.Nodes[0].HTTP, cluster.Nodes[1].HTTP, cluster.Nodes[2].HTTP}
	balancer := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL.Scheme, r.Out.URL.Host = "http", nodes[rand.N(len(nodes))]
	}})
	t.Cleanup(balancer.Close)
	run := func(program string, args ...string) {
		cmd := exec.CommandContext(t.Context(), program, append(args, "--log.level", "error")...)
		cmd.SysProcAttr = fastitest.EndWithParent(syscall.SIGKILL)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
	}
	dir, web, exporter := t.TempDir(), fastitest.FreeAddress(t), fastitest.FreeAddress(t)
	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, dashboardConfig, exporter, nodes[0], nodes[1], nodes[2], balancer.URL), 0o600))
	run(*nodeExporter, "--web.listen-address", exporter, "--collector.disable-defaults", "--collector.cpu", "--collector.meminfo", "--collector.loadavg")
	run(*prometheus, "--config.file", config, "--web.listen-address", web, "--storage.tsdb.path", filepath.Join(dir, "tsdb"))

	// awaitNow returns a time up to which all samples have been sent.
	awaitNow := func() int64 {
		now := time.Now().Unix()
		fastitest.AwaitValue(t, cluster.DSN(), fmt.Sprintf("SELECT count(DISTINCT instance)::text FROM metrics.up WHERE time > to_timestamp(%d)", now+8), "4")
		return now
	}
	awaitNow()
	victim := cluster.Nodes[cluster.Manager(t)]
	victim.Kill()
	awaitNow()
	victim.Restart(t)
	awaitNow()
	end := awaitNow()

	// ask returns the results by their labels. Sums depend on the order of series, so values are rounded.
	ask := func(base, query string) map[string]string {
		status, body, err := client{t: t, http: base}.send(http.MethodGet, "/api/v1/"+instant(query, end), "")
		require.NoError(t, err)
		require.Equal(t, 200, status, body)
		results := map[string]string{}
		for _, r := range gjson.Get(body, "data.result").Array() {
			text := fmt.Appendf(nil, "%.9g", r.Get("value.1").Float())
			for _, p := range r.Get("values").Array() {
				text = fmt.Append(text, " ", p.Get("0").Float(), p.Get("1").Float())
			}
			results[fmt.Sprint(r.Get("metric").Value())] = string(text)
		}
		return results
	}
	dashboard, err := os.ReadFile("../../cmd/fasti/deploy/monitoring/dashboard.json")
	require.NoError(t, err)
	queries := []string{`{job=~".+"}[1h]`}
	// Prometheus 2 extrapolates differently for a counter that starts within the range, so it is short.
	variables := strings.NewReplacer("$job", "fasti", "$instance", ".*", "$__rate_interval", "5s")
	for _, match := range regexp.MustCompile(`"expr": ("(\\.|[^"\\])*")`).FindAllSubmatch(dashboard, -1) {
		var query string
		require.NoError(t, json.Unmarshal(match[1], &query))
		queries = append(queries, variables.Replace(query))
	}
	answered := 0
	for _, query := range queries {
		want := ask(web, query)
		require.Equal(t, want, ask(nodes[0]+"/prometheus", query), query)
		answered += min(1, len(want))
	}
	require.Greater(t, answered, len(queries)/2)
	client{t, "", cluster.Connect(t)}.expect("SELECT series_id FROM prometheus.samples GROUP BY series_id, time HAVING count(*) > 1")
	t.Logf("%d queries, %d with results", len(queries), answered)
}
