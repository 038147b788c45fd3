package ingest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestTriggerRefusesPoint lets a trigger raise various codes. Only a temporary failure may make the
// sender repeat its request.
func TestTriggerRefusesPoint(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec(`CREATE TABLE m (time timestamptz PRIMARY KEY, code text);
		CREATE FUNCTION judge() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN IF NEW.code <> 'ok' THEN RAISE 'refused' USING ERRCODE = NEW.code; END IF; RETURN NEW; END $$`)
	const lines = "m code=\"ok\" 1000\nm code=%q 2000\nm code=\"ok\" 3000"
	for _, when := range []string{"BEFORE", "AFTER"} {
		c.exec("CREATE TRIGGER judge " + when + " INSERT ON m FOR EACH ROW EXECUTE FUNCTION judge()")
		for _, code := range []string{"P0001", "U1234", "42501", "55000", "23505"} {
			require.Contains(t, c.post(400, "/write", fmt.Sprintf(lines, code)), "stored=2 dropped=1", code)
			c.expect("DELETE FROM m RETURNING code", "ok", "ok")
		}
		for _, code := range []string{"53100", "55P03"} {
			c.post(503, "/write", fmt.Sprintf(lines, code))
		}
		c.exec("DROP TRIGGER judge ON m")
	}
}

// TestPolicyRefusesPoint checks that row-level security costs only the points that it forbids.
func TestPolicyRefusesPoint(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec(`CREATE TABLE m (time timestamptz PRIMARY KEY, v float8); ALTER TABLE m ENABLE ROW LEVEL SECURITY;
		CREATE POLICY positive ON m USING (v > 0); CREATE ROLE agent LOGIN; GRANT ALL ON m TO agent`)
	require.Contains(t, c.post(400, "/write?u=agent", "m v=1 1000\nm v=-1 2000\nm v=2 3000"), "stored=2 dropped=1")
	c.expect("SELECT sum(v) FROM m", "3")
}

// TestFullTableRefusesSamples checks that remote write and OTLP tell senders to try again at a quota, as line protocol does.
func TestFullTableRefusesSamples(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	const otlp = `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"m","gauge":{"dataPoints":[{"timeUnixNano":"2000000000","asInt":"1"}]}}]}]}]}`
	c.post(204, "/api/v1/write", compress(at(1, 1, "m")))
	c.push(at(1, 1, "m"))
	c.exec("ALTER TABLE public.m SET (max_size = '1B'); ALTER TABLE prometheus.samples SET (max_size = '1B')")
	c.exec("ANALYZE") // publishes the sizes
	for _, path := range []string{"/api/v1/write", api + "write"} {
		require.Contains(t, c.post(503, path, compress(at(2, 1, "m"))), "max_size")
	}
	require.Contains(t, c.post(503, api+"otlp/v1/metrics", otlp, "Content-Type", "application/json"), "max_size")
	c.exec("ALTER TABLE prometheus.samples RESET (max_size)")
	c.push(at(2, 1, "m"))
}

// TestTagAndFieldOfOneName writes both in either order, and then each by itself.
func TestTagAndFieldOfOneName(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	const tag, field = "m,code=ok v=1 1\n", "m code=200i 2\n"
	for _, first := range []string{tag + field, field + tag} {
		for _, lines := range []string{first, field, tag} {
			c.post(204, "/write", lines)
		}
		c.expect("SELECT code, code_field FROM m ORDER BY time_ns", "ok|", "|200")
		c.exec("DROP TABLE m")
	}
	for _, lines := range []string{field, tag, tag + field} {
		c.post(204, "/write", lines)
	}
	c.expect("SELECT code_tag, code FROM m ORDER BY time_ns", "ok|", "|200")
}

// TestUnknownDatabase checks that an unknown name is counted, or refused on request.
func TestUnknownDatabase(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	lenient, strict := connect(t, s), connect(t, fastitest.Start(t, "--in-memory", "--ingest-strict"))
	for _, query := range []string{"", "db=fasti", "db=public&rp=autogen"} {
		lenient.post(204, "/write?"+query, "m v=1 1")
		strict.post(204, "/write?"+query, "m v=1 1")
	}
	for _, query := range []string{"db=other", "db=public&rp=week", "bucket=public/week"} {
		lenient.post(204, "/write?"+query, "m v=2 1")
		strict.post(404, "/write?"+query, "m v=2 1")
	}
	strict.expect("SELECT v FROM m", "1")
	require.Equal(t, 3, int(s.Metric(t, "fasti_ingest_fallbacks_total")))
}

// TestHealthChecks asks a healthy node, a drained one, and one without a majority.
func TestHealthChecks(t *testing.T) {
	gotest.Slow(t)
	nodes := fastitest.StartCluster(t).Nodes
	first, second := connect(t, nodes[0].Server), connect(t, nodes[1].Server)
	await := func(c client, path string, want int, text string) {
		require.Eventually(t, func() bool {
			status, body, err := c.send(http.MethodGet, path, "")
			return err == nil && status == want && strings.Contains(body, text)
		}, time.Minute, 20*time.Millisecond, path)
	}
	await(second, "/ping?verbose=true", 200, `"version"`)
	await(second, "/health", 200, `"status":"pass"`)
	first.exec(fmt.Sprintf("SELECT fasti.drain_node(%d)", nodes[1].ID))
	await(second, "/ping", 503, "")
	await(second, "/health", 503, `"status":"fail"`)
	await(first, "/ping", 204, "")
	nodes[1].Kill()
	nodes[2].Kill()
	await(first, "/ping", 503, "")
}
