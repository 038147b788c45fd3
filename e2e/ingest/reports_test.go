package ingest

import (
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

// otlp sends metrics in JSON, and returns the reply.
func (c client) otlp(resource, metrics string) string {
	c.t.Helper()
	return c.post(200, api+"otlp/v1/metrics", `{"resourceMetrics":[{"resource":{`+resource+`},"scopeMetrics":[{"metrics":[`+metrics+`]}]}]}`,
		"Content-Type", "application/json")
}

// TestConflictingSamples sends repeats and other values for one series and time, within a request
// and across requests. Only the other values may be rejected.
func TestConflictingSamples(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c, stale := connect(t, s), math.Float64frombits(sample.StaleBits)
	first := at(1, 1, "m") + at(2, math.NaN(), "m") + at(3, stale, "m")
	c.push(first, first)
	c.push(first)
	for _, conflict := range []string{at(1, 2, "m"), at(1, stale, "m"), at(2, stale, "m"), at(3, 0, "m")} {
		require.Regexp(t, `duplicate sample.*__name__.* stored=3 dropped=2`, c.post(400, api+"write", compress(conflict, first, conflict)))
	}
	require.Contains(t, c.post(400, api+"write", compress(at(4, 4, "m"), at(4, 5, "m"), at(4, 4, "m"))), "stored=2 dropped=1")
	require.Contains(t, c.otlp("", `{"name":"m","gauge":{"dataPoints":[{"timeUnixNano":"4000000000","asInt":"6"}]}}`), `"rejectedDataPoints":"1"`)
	c.expect("SELECT value FROM prometheus.samples ORDER BY time", "1", "NaN", "", "4")
	s.AwaitMetrics(t, map[string]float64{`fasti_ingest_points_total{result="rejected"}`: 10})
}

// TestDiscardedParts checks that a successful request names what it has not stored, and that the node counts it.
func TestDiscardedParts(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c, field := connect(t, s), sampletest.Field
	discarded := func(path, body string) string {
		response, err := http.Post("http://"+c.http+path, "", strings.NewReader(body))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, 204, response.StatusCode)
		return response.Header.Get("X-Fasti-Discarded")
	}
	body := compress(field(1, field(1, field(1, "__name__"), field(2, "m")), sampletest.Sample(1000, 1), field(3), field(3)),
		field(3, field(2, "m"), field(4, strings.Repeat("help", 5000))))
	require.Equal(t, "exemplars=2, metadata=1", discarded(api+"write", body))
	require.Equal(t, "exemplars=2, metadata=1", discarded("/api/v1/write", body))
	require.Empty(t, discarded(api+"write", compress(at(2, 1, "m"))))

	require.JSONEq(t, `{"partialSuccess":{"rejectedDataPoints":"0","errorMessage":"discarded: exemplars=1"}}`,
		c.otlp(`"attributes":[{"key":"host","value":{"stringValue":"a"}}]`, `{"name":"g","gauge":{"dataPoints":[{"asInt":"1","exemplars":[{}]}]}}`))
	require.Regexp(t, `has no value.*3 counts for 1 bounds.*"rejectedDataPoints":"2"`, c.otlp("", `{"name":"g","gauge":{"dataPoints":[{}]}},
		{"name":"h","histogram":{"dataPoints":[{"explicitBounds":[1],"bucketCounts":[1,2,3]}]}}`))
	s.AwaitMetrics(t, map[string]float64{`fasti_ingest_discarded_total{part="exemplars"}`: 5})
	require.Contains(t, s.Log(), "discarded parts of a write request")
}

// TestPermanentFailures checks that a sender is not asked to repeat a request that cannot succeed.
func TestPermanentFailures(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec("CREATE DATABASE second")
	c.exec("CREATE ROLE agent LOGIN; GRANT CREATE ON DATABASE fasti TO agent; GRANT CREATE ON SCHEMA public TO agent")
	write := func(status int, database string) {
		t.Helper()
		c.post(status, "/write?u=agent&db="+database, "cpu v=1")
		c.post(status, api+"write?u=agent&db="+database, compress(at(1, 1, "m")))
	}
	c.exec("ALTER ROLE agent SET default_transaction_read_only = on")
	write(403, "fasti") // before the tables exist
	c.exec("ALTER ROLE agent RESET ALL")
	write(204, "fasti")
	c.exec("ALTER DATABASE fasti SET default_transaction_read_only = on")
	write(403, "fasti")
	c.exec("ALTER DATABASE fasti RESET ALL; ALTER ROLE agent CONNECTION LIMIT 0")
	write(403, "fasti")
	c.exec("ALTER ROLE agent CONNECTION LIMIT -1; ALTER DATABASE second CONNECTION LIMIT 0")
	write(403, "second")
	// The node may be creating the view meanwhile, and concurrent DDL makes the next errors count as temporary.
	fastitest.AwaitValue(t, c.sql.Config().ConnString(), "SELECT count(*)::text FROM metrics.m", "1")
	c.exec("ALTER DATABASE second ALLOW_CONNECTIONS false")
	write(409, "second")
	c.exec("ALTER TABLE prometheus.metadata DROP unit")
	require.Contains(t, c.post(409, api+"write", compress(at(2, 1, "m"))), "prometheus.metadata")
	c.get(409, "labels")
}
