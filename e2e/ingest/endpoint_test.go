package ingest

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/golang/snappy"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/prom/sample"
	"github.com/dejaq/fasti/server/prom/sample/sampletest"
)

const api = "/prometheus/api/v1/"

// at returns a series with one sample. labels alternates names and values.
func at(second int64, value float64, metric string, labels ...string) string {
	return sampletest.Series(second*1000, value, append([]string{sample.NameLabel, metric}, labels...)...)
}

func compress(parts ...string) string {
	return string(snappy.Encode(nil, []byte(strings.Join(parts, ""))))
}

func (c client) push(series ...string) {
	c.t.Helper()
	c.post(204, api+"write", compress(series...))
}

// get returns the body of a read request.
func (c client) get(want int, route string, headers ...string) string {
	c.t.Helper()
	status, text, err := c.send(http.MethodGet, api+route, "", headers...)
	require.NoError(c.t, err)
	require.Equal(c.t, want, status, text)
	return text
}

func (c client) expectData(route, want string) {
	c.t.Helper()
	var answer struct{ Data json.RawMessage }
	require.NoError(c.t, json.Unmarshal([]byte(c.get(200, route)), &answer))
	require.JSONEq(c.t, want, string(answer.Data))
}

func instant(query string, second int64) string {
	return fmt.Sprintf("query?time=%d&query=%s", second, url.QueryEscape(query))
}

func (c client) expectScalar(query string, second int64, want string) {
	c.t.Helper()
	c.expectData(instant("scalar("+query+")", second), fmt.Sprintf(`{"resultType":"scalar","result":[%d,%q]}`, second, want))
}

// TestEndpointReads writes in all three protocols, and reads through each route and with SQL.
func TestEndpointReads(t *testing.T) {
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s)
	c.expectData("labels", "[]")
	c.expectData(instant("up", 0), `{"resultType":"vector","result":[]}`)

	field, number := sampletest.Field, sampletest.Number
	c.push(at(10, 1, "up", "job", "a"), at(30, 3, "up", "job", "a"), at(10, 5, "up", "job", "b", "value", "v"),
		at(20, math.Float64frombits(sample.StaleBits), "up", "job", "b", "value", "v"),
		field(3, number(1, 2), field(2, "up"), field(4, "Is it up?")))
	c.post(204, api+"write", compress(field(4), field(4, "__name__"), field(4, "up"), field(4, "job"), field(4, "a"),
		field(5, field(1, "\x01\x02\x03\x04"), sampletest.Sample(20_000, 2))),
		"Content-Type", "application/x-protobuf;proto=io.prometheus.write.v2.Request")
	require.Contains(t, c.post(200, api+"otlp/v1/metrics", `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[
		{"name":"io.read","unit":"By","sum":{"isMonotonic":true,"aggregationTemporality":2,"dataPoints":[{"timeUnixNano":"10000000000","asInt":"7"}]}},
		{"name":"d","sum":{"aggregationTemporality":1,"dataPoints":[{}]}}]}]}]}`, "Content-Type", "application/json"), "delta temporality")

	c.expectData("query_range?query=up&start=10&end=30&step=10s", `{"resultType":"matrix","result":[
		{"metric":{"__name__":"up","job":"a"},"values":[[10,"1"],[20,"2"],[30,"3"]]},
		{"metric":{"__name__":"up","job":"b","value":"v"},"values":[[10,"5"]]}]}`)
	c.expectData(instant("sum(up)", 15), `{"resultType":"vector","result":[{"metric":{},"value":[15,"6"]}]}`)
	for selector, want := range map[string]string{
		`up{job!="a"}`: "5", `up{value=""}`: "1", `{job=~"a|b"}`: "6", `{__name__=~"io.*|up",job=~"a|"}`: "8", `up{job="a",job="b"}`: "NaN",
	} {
		c.expectScalar("sum("+selector+")", 10, want)
	}
	c.expectData("series?match[]=up&match[]=up&start=25", `[{"__name__":"up","job":"a"}]`)
	c.expectData("labels", `["__name__","job","value"]`)
	c.expectData("label/__name__/values", `["io_read_bytes_total","up"]`)
	c.expectData("label/job/values?match[]=up&limit=1", `["a"]`)
	c.expectData("metadata?metric=up", `{"up":[{"type":"gauge","help":"Is it up?","unit":""}]}`)
	require.Contains(t, c.get(200, "status/buildinfo"), `"version"`)
	c.post(200, api+"query", "query=1", "Content-Type", "application/x-www-form-urlencoded")

	require.Contains(t, c.get(400, instant("up{", 0)), "parse error")
	require.Contains(t, c.get(400, "query_range?query=up&start=0&end=20000&step=1"), "limit of 11000")
	require.Contains(t, c.get(400, instant(strings.Repeat("-", 20000)+"1", 0)), "limit of 16384")
	require.Contains(t, c.get(422, instant("up[10y:1ms]", 0)), "limit of 5000000")
	c.get(422, instant("up + on() up", 10))
	c.get(404, "targets")
	c.expectData("rules?type=alert", `{"groups":[]}`)
	c.expectData("alerts", `{"alerts":[]}`)
	c.expectData("query_exemplars?query=up", `[]`)
	c.post(415, api+"write", "", "Content-Type", "application/x-protobuf;proto=other")

	// A view gains columns and keeps its options. Names stay text, and a user's view is not replaced.
	fastitest.AwaitValue(t, s.DSN(), "SELECT sum(value) || max(value_) FROM metrics.up", "11v")
	c.exec("ALTER VIEW metrics.up SET (security_invoker = true); CREATE VIEW metrics.mine AS SELECT 1; CREATE TYPE metrics.kind AS ENUM ('a')")
	c.push(at(10, 9, "up", "a", "new"), at(10, 1, "mine"), at(10, 1, "kind"), at(10, 4, `o'd"d\`, `l'"\`, "x"))
	fastitest.AwaitValue(t, s.DSN(), "SELECT value::text FROM metrics.up WHERE a = 'new'", "9")
	fastitest.AwaitValue(t, s.DSN(), `SELECT "l'""\" FROM metrics."o'd""d\"`, "x")
	c.expect("SELECT reloptions, (TABLE metrics.mine) FROM pg_class WHERE relname = 'up'", "{security_barrier=true,security_invoker=true}|1")
	require.Contains(t, strings.Join(c.rows("EXPLAIN SELECT * FROM metrics.up WHERE job = 'a'"), "\n"), "Seek Cond")

	// An edited view stays as it is.
	c.exec("ALTER VIEW metrics.up RENAME COLUMN a TO b")
	c.push(at(10, 1, "up", "z", "1"), at(10, 1, `o'd"d\`, "z", "1"))
	fastitest.AwaitValue(t, s.DSN(), `SELECT max(z) FROM metrics."o'd""d\"`, "1")
	c.expect("SELECT max(b) FROM metrics.up", "new")
}

// TestEndpointBesideOtherRoutes checks that its schemas and views do not disturb the other senders.
func TestEndpointBesideOtherRoutes(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec("CREATE ROLE prometheus LOGIN SUPERUSER; CREATE SCHEMA metrics")
	c.post(204, "/write?db=metrics", "cpu x=1 1")
	c.push(at(1, 1, "m"))
	c.post(204, "/write?db=metrics", "m x=1 1")
	c.post(204, "/write?db=prometheus", "cpu x=1 1")
	c.post(204, "/write?u=prometheus", "cpu x=2 2")
	c.expect("SELECT sum(x) FROM public.cpu", "3")
}

// TestEndpointSeries checks the identity of series: equal hashes, the limit, deletion and retention.
func TestEndpointSeries(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c, now := connect(t, s), time.Now().Unix()
	const contents = "SELECT labels ->> 'k', count(time) FROM prometheus.series LEFT JOIN prometheus.samples ON series_id = id GROUP BY 1, id ORDER BY 1"
	c.push(at(now, 1, "m", "k", "a"), at(now, 1, "m", "k", "a", "empty", ""))
	c.expect("SELECT value FROM prometheus.samples", "1")

	// The changed series keeps the hash of the one that is sent again.
	c.exec(`UPDATE prometheus.series SET labels = labels || '{"k": "b"}'; UPDATE prometheus.totals SET max_series = 3`)
	c.push(at(now, 1, "m", "k", "a"), at(1000, 1, "m", "k", "old"), at(1000, 1, "m", "k", "a"))
	require.Contains(t, c.post(400, api+"write", compress(at(now, 1, "m", "k", "c"), at(now+1, 1, "m", "k", "a"))), "limit of 3 series")
	c.expect(contents, "a|3", "b|1", "old|1")

	c.exec("ALTER TABLE prometheus.samples SET (retention = '1 day')")
	c.exec("VACUUM prometheus.samples")
	fastitest.AwaitValue(t, s.DSN(), "SELECT series::text FROM prometheus.totals", "2")
	c.push(at(now, 1, "m", "k", "old"))
	c.expect(contents, "a|2", "b|1", "old|1")

	// A write takes its series out of a sweep that is under way.
	c.exec("UPDATE prometheus.series SET sweep = 1; UPDATE prometheus.state SET generation = generation + 1")
	c.push(at(now, 1, "m", "k", "old"))
	c.expect("SELECT labels ->> 'k' FROM prometheus.series WHERE sweep IS NULL", "old")

	for _, reset := range []string{"TRUNCATE prometheus.series, prometheus.samples", "DROP SCHEMA prometheus CASCADE"} {
		c.exec(reset)
		c.push(at(now, 1, "m", "k", "a"))
		c.expect(contents, "a|1")
	}
	c.exec("ALTER TABLE prometheus.series ADD CHECK ((labels ->> 'port')::int > 0)")
	c.post(400, api+"write", compress(at(now, 1, "m", "port", "none")))
	c.get(200, "labels")
	c.exec("UPDATE prometheus.state SET version = 2")
	require.Contains(t, c.post(503, api+"write", compress(at(now, 1, "m"))), "version 2")
	require.Contains(t, c.get(503, "labels"), "version 2")
}

// TestEndpointPrivileges writes and reads as ordinary roles in a second database.
func TestEndpointPrivileges(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s)
	c.exec("CREATE DATABASE second")
	c.exec("CREATE ROLE agent LOGIN PASSWORD 'a'; CREATE ROLE viewer LOGIN PASSWORD 'v'")
	agent, viewer := []string{"Authorization", "Token agent:a"}, []string{"Authorization", "Token viewer:v"}
	write, body := api+"write?db=second", compress(at(1, 1, "m", "team", "x"), at(1, 2, "m", "team", "y"))
	c.post(401, write, body, "Authorization", "Token agent:wrong")
	c.post(403, write, body, agent...)
	c.post(404, api+"write?db=agent", body, agent...)
	c.exec("GRANT CREATE ON DATABASE second TO agent")
	c.post(204, write, body, agent...)
	c.post(403, write, body, viewer...)
	c.post(403, write, body, "Origin", "http://localhost")
	c.expectData("labels", "[]")

	const teams = "label/team/values?db=second"
	c.get(401, teams, "Authorization", "Token viewer:wrong")
	c.get(403, teams, viewer...)
	config := c.sql.Config()
	config.Database = "second"
	second, err := pgx.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	defer func() { _ = second.Close(t.Context()) }()
	c.sql = second
	c.exec(`GRANT USAGE ON SCHEMA prometheus TO viewer; GRANT SELECT ON prometheus.state, prometheus.series TO viewer;
		ALTER TABLE prometheus.series ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON prometheus.series USING (labels ->> 'team' = 'x')`)
	require.Contains(t, c.get(200, teams, viewer...), `["x"]`)
	c.get(403, "query?query=m&db=second", viewer...)
	c.exec("REVOKE SELECT ON prometheus.state FROM viewer")
	c.get(403, teams, viewer...)
	c.get(200, teams, agent...)
	c.get(403, teams, viewer...)

	// The owner of the tables gets the views, even if another role writes and the owner cannot log in.
	c.exec("ALTER ROLE agent NOLOGIN")
	c.post(204, write, compress(at(1, 1, "later")))
	require.Eventually(t, func() bool {
		return len(c.rows("SELECT FROM pg_views WHERE viewname = 'later' AND viewowner = 'agent'")) == 1
	}, time.Minute, 20*time.Millisecond)
}

// TestEndpointRepeats sends each request through three nodes at once, while one is killed and
// restarted. Every sample must be stored exactly once.
func TestEndpointRepeats(t *testing.T) {
	gotest.Slow(t)
	cluster := fastitest.StartCluster(t)
	const series, scrapes = 20, 12
	now := time.Now().Unix()
	send := func(group *errgroup.Group, node int, mustSucceed bool, from, to int64) {
		c := client{t: t, http: cluster.Nodes[node].HTTP}
		group.Go(func() error {
			for scrape, deadline := from, time.Now().Add(2*time.Minute); scrape < to; {
				var parts []string
				for i := range series {
					// Every second scrape is late.
					parts = append(parts, at(now-100+(scrape^1), 1, "m", "i", fmt.Sprint(i)))
				}
				switch status, text, err := c.send(http.MethodPost, api+"write", compress(parts...)); {
				case status == 204 || !mustSucceed:
					scrape++
				case err != nil:
					return err
				case status != 503 || time.Now().After(deadline):
					return fmt.Errorf("status %d: %s", status, text)
				}
			}
			return nil
		})
	}
	var group errgroup.Group
	for i := range 6 {
		send(&group, i%3, i%3 != 0, 0, scrapes-2)
	}
	fastitest.AwaitValue(t, cluster.DSN(), "SELECT (count(*) > 40)::text FROM prometheus.samples", "true")
	cluster.Nodes[0].Kill()
	cluster.Nodes[0].Restart(t)
	require.NoError(t, group.Wait())
	for node := range 3 {
		send(&group, node, true, 0, scrapes)
		require.NoError(t, group.Wait())
	}
	c := client{t, cluster.Nodes[0].HTTP, cluster.Connect(t)}
	c.expect("SELECT count(*), count(DISTINCT series_id), count(DISTINCT time) FROM prometheus.samples", "240|20|12")
	c.expectScalar("sum(count_over_time(m[5m]))", now, "240")
}

// TestEndpointCopies compares a backup and a pg_dump with the original, and goes on writing to both.
func TestEndpointCopies(t *testing.T) {
	gotest.Slow(t)
	fastitest.Need(t, fastitest.PostgresProgram("pg_dump"))
	s := fastitest.Start(t, "--in-memory")
	first := at(10, 1, "m", "k", "a") + at(20, math.Float64frombits(sample.StaleBits), "m", "k", "a")
	connect(t, s).push(first)
	fastitest.AwaitValue(t, s.DSN(), "SELECT k FROM metrics.m", "a")
	require.Empty(t, roundtrip.Check(t, s.DSN(), roundtrip.Options{Use: func(copied *fastitest.Server) {
		c := connect(t, copied)
		c.push(first, at(10, 2, "m", "other", "b"))
		c.expect("SELECT count(*), count(DISTINCT series_id) FROM prometheus.samples", "3|2")
		c.expectScalar("sum(m)", 30, "2")
		fastitest.AwaitValue(t, copied.DSN(), "SELECT max(k) || max(other) FROM metrics.m", "ab")
	}}))
}

// A new series gets an unused ID even if the series and the totals are older than the samples, as
// after a restore of only those tables.
func TestEndpointWithOlderSeries(t *testing.T) {
	gotest.Slow(t)
	dir := t.TempDir()
	s := fastitest.Start(t, "--data", dir)
	c := connect(t, s)
	c.push(at(10, 1, "earlier"))
	c.exec("DELETE FROM prometheus.series; UPDATE prometheus.totals SET last_series_id = 0")
	s.Kill()
	c = connect(t, fastitest.Start(t, "--data", dir))
	c.push(at(20, 2, "later"))
	c.expectScalar("sum(sum_over_time(later[1m]))", 30, "2")
}

// TestEndpointLabelMemory checks that the labels which a query builds count towards its memory.
func TestEndpointLabelMemory(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	series := []string{at(10, 1, "info", "long", strings.Repeat("x", 10_000))}
	for i := range 1000 {
		series = append(series, at(10, 1, "m", "i", fmt.Sprint(i)))
	}
	c.push(series...)
	double := func(e string, times int) string {
		return strings.Repeat("label_join(", times) + e + strings.Repeat(`, "long", "-", ("long"), "long")`, times)
	}
	for _, query := range []string{
		double("m * on() group_left(long) info", 5),
		double("info", 15) + " or m",
		double("vector(1)", 28),
		double(`count_values("long", vector(1e308))`, 19),
		`label_replace(m * on() group_left(long) info, "a", "` + strings.Repeat("$1", 30) + `", "long", "(.*)")`,
		`last_over_time(count_values without() ("v", m + time())[3s:1ms])`,
	} {
		require.Contains(t, c.get(422, instant("count("+query+")", 20)), "MiB of memory", query)
	}
	c.expectScalar("count("+double("m", 9)+")", 20, "1000")
	c.expectScalar(`count_values("v", m)`, 20, "1000")
}

// TestEndpointViewLimit checks that the log names a metric that gets no view, and that the view
// follows when the limit is raised.
func TestEndpointViewLimit(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	c := connect(t, s)
	c.exec("ALTER DATABASE fasti SET prometheus.max_views = 1")
	c.push(at(1, 1, "first"), at(1, 2, "second"))
	require.Eventually(t, func() bool { return strings.Contains(s.Log(), "metric=second") }, time.Minute, 20*time.Millisecond)
	c.expect("SELECT viewname FROM pg_views WHERE schemaname = 'metrics'", "first")
	c.exec("ALTER DATABASE fasti RESET prometheus.max_views")
	fastitest.AwaitValue(t, s.DSN(), "SELECT value::text FROM metrics.second", "2")
}

// TestEndpointManyNewSeries creates enough series for the node to skip lookups by its filter of
// hashes. It must still find the series that it has not cached, also those of another node.
func TestEndpointManyNewSeries(t *testing.T) {
	gotest.Slow(t)
	cluster := fastitest.StartCluster(t)
	push := func(node, from, to int) {
		var series []string
		for i := from; i < to; i++ {
			series = append(series, at(10, 1, "m", "i", fmt.Sprint(i)))
		}
		client{t: t, http: cluster.Nodes[node].HTTP}.push(series...)
	}
	push(1, 0, 10)
	push(0, 10, 2100)
	push(0, 2100, 2110) // builds the filter
	push(0, 0, 10)
	push(1, 2110, 2120)
	push(0, 2110, 2130)
	client{t: t, sql: cluster.Connect(t)}.expect("SELECT count(*), count(DISTINCT labels) FROM prometheus.series", "2130|2130")
}

// TestEndpointSharedPlans repeats one request, whose plans the node keeps, as two roles and after
// each kind of change that has to alter its answer.
func TestEndpointSharedPlans(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.push(at(1, 1, "m", "team", "x"), at(1, 2, "m", "team", "y"))
	c.exec(`CREATE ROLE viewers; CREATE ROLE x LOGIN IN ROLE viewers; CREATE ROLE y LOGIN IN ROLE viewers;
		GRANT USAGE ON SCHEMA prometheus TO viewers; GRANT SELECT ON ALL TABLES IN SCHEMA prometheus TO viewers;
		CREATE POLICY x ON prometheus.series TO x USING (labels ->> 'team' = 'x');
		CREATE POLICY y ON prometheus.series TO y USING (labels ->> 'team' = current_setting('app.team'));
		ALTER ROLE y SET app.team = 'y'`)
	route := instant("sum(m)", 1) + "&u="
	expect := func(x, y string) {
		t.Helper()
		for range 3 {
			require.Contains(t, c.get(200, route+"fasti"), `[1,"3"]`)
			require.Contains(t, c.get(200, route+"x"), `[1,"`+x+`"]`)
			require.Contains(t, c.get(200, route+"y"), `[1,"`+y+`"]`)
		}
	}
	expect("3", "3")
	c.exec("ALTER TABLE prometheus.series ENABLE ROW LEVEL SECURITY")
	expect("1", "2")
	c.exec("ALTER ROLE x BYPASSRLS; ALTER ROLE y SET app.team = 'x'")
	expect("3", "1")
	c.exec("REVOKE viewers FROM x; ALTER ROLE y NOLOGIN")
	c.get(403, route+"x")
	c.get(401, route+"y")
}
