package ingest

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var prometheus = flag.String("prometheus", "", "the Prometheus binary for TestPrometheus")

const prometheusConfig = `
global: {scrape_interval: 250ms}
scrape_configs:
  - {job_name: prometheus, static_configs: [{targets: [%[1]q]}]}
  - {job_name: fasti, static_configs: [{targets: [%[2]q]}]}
remote_write:
  - url: http://%[2]s/api/v1/write
    basic_auth: {username: prometheus, password: secret}
    queue_config: {batch_send_deadline: 500ms, max_backoff: 500ms}
`

// TestPrometheus kills Fasti and then stops it in order while a real Prometheus writes to it. Fasti
// must end up with exactly the samples that Prometheus has.
func TestPrometheus(t *testing.T) {
	gotest.Slow(t)
	if *prometheus == "" {
		t.Skip("needs -prometheus; see make prometheus")
	}
	dir, web, target := t.TempDir(), fastitest.FreeAddress(t), fastitest.FreeAddress(t)
	args := []string{"--data", filepath.Join(dir, "fasti"), "--http", target}
	s := fastitest.Start(t, args...)
	c := connect(t, s)
	c.exec("CREATE ROLE prometheus LOGIN PASSWORD 'secret'; GRANT CREATE ON SCHEMA public TO prometheus")

	config := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, prometheusConfig, web, target), 0o600))
	sender := exec.CommandContext(t.Context(), *prometheus, "--config.file", config, "--web.listen-address", web,
		"--storage.tsdb.path", filepath.Join(dir, "tsdb"), "--log.level", "error")
	sender.Stderr, sender.SysProcAttr = t.Output(), fastitest.EndWithParent(syscall.SIGKILL)
	require.NoError(t, sender.Start())
	t.Cleanup(func() { _ = sender.Wait() })

	// awaitNow returns a time up to which all samples have been sent.
	awaitNow := func() time.Time {
		now := time.Now()
		fastitest.AwaitValue(t, s.DSN(), fmt.Sprintf("SELECT count(DISTINCT job)::text FROM up WHERE time > to_timestamp(%d)", now.Unix()+2), "2")
		return now
	}
	awaitNow()
	for _, stop := range []func(){func() { s.Kill() }, func() { s.Stop(t) }} {
		stop()
		time.Sleep(2 * time.Second) // the outage
		s = fastitest.Start(t, args...)
		awaitNow()
	}
	end := awaitNow().Unix()

	// Prometheus's own storage has every sample, as series of [time, value] pairs.
	query := url.Values{"query": {`{job=~".+"}[1h]`}, "time": {strconv.FormatInt(end, 10)}}
	status, body, err := client{t: t, http: web}.send(http.MethodGet, "/api/v1/query?"+query.Encode(), "")
	require.NoError(t, err)
	require.Equal(t, 200, status, body)
	var answer struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Values []json.RawMessage
			}
		}
	}
	require.NoError(t, json.Unmarshal([]byte(body), &answer))
	want, total := map[string]int{}, 0
	for _, series := range answer.Data.Result {
		want[series.Metric["__name__"]] += len(series.Values)
		total += len(series.Values)
	}
	require.Greater(t, len(want), 100)
	c = connect(t, s)
	for metric, samples := range want {
		if len(metric) > 63 {
			metric = c.rows(fmt.Sprintf("SELECT left('%[1]s', 50) || '_' || left(encode(sha256('%[1]s'), 'hex'), 12)", metric))[0]
		}
		fastitest.AwaitValue(t, s.DSN(), fmt.Sprintf("SELECT count(*)::text FROM %q WHERE time <= to_timestamp(%d)", metric, end), strconv.Itoa(samples))
	}
	// Prometheus has scraped during the outages, and those samples have arrived too.
	c.expect("SELECT count(*) > 4 FROM up WHERE job = 'fasti' AND value = 0", "t")
	t.Logf("%d samples of %d metrics", total, len(want))
}
