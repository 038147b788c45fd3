package ingest

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestQueriesHoldOnlyResults gives a query less memory than its samples would take. A function with a
// computed parameter still loads them all, and so shows that the limit applies.
func TestQueriesHoldOnlyResults(t *testing.T) {
	gotest.Slow(t)
	const series, seconds = 30, 100_000
	c := connect(t, fastitest.Start(t, "--data", t.TempDir(), "--max-memory", "256MiB"))
	for i := range series {
		c.push(at(0, 0, "work_total", "i", fmt.Sprint(i)))
	}
	c.exec(fmt.Sprintf(`INSERT INTO prometheus.samples SELECT id, to_timestamp(n), 2 * n FROM prometheus.series, generate_series(1, %d) n`, seconds))
	for query, want := range map[string]string{
		"sum(rate(work_total[5m]))":              "60",
		"sum(count_over_time(work_total[100s]))": "3000",
		"count(work_total)":                      "30",
	} {
		var answer struct {
			Data struct{ Result json.RawMessage }
		}
		text := c.get(200, fmt.Sprintf("query_range?start=1000&end=%d&step=1000&query=%s", seconds, url.QueryEscape("round("+query+")")))
		require.NoError(t, json.Unmarshal([]byte(text), &answer))
		require.Equal(t, seconds/1000, strings.Count(string(answer.Data.Result), `,"`+want+`"]`), text)
	}
	c.expectScalar("sum(count_over_time(work_total[2d]))", seconds, fmt.Sprint(series*(seconds+1)))
	// The first step is a batch whose windows have no length. The others have too many samples for one batch.
	c.expectData("query_range?start=-150000&end=150000&step=150000&timeout=30s&query="+url.QueryEscape("count_over_time(work_total[0.0001])"),
		`{"resultType":"matrix","result":[]}`)
	c.expectScalar("count(count_over_time(work_total[2d:1h]))", seconds, "30")
	require.Contains(t, c.get(422, instant("count(quantile_over_time(time() * 0, work_total[2d]))", seconds)), "memory")
}

// TestQueriesOfSortedRows reads fresh samples from their head, as a role that policies restrict.
// It does so through a gateway, and in a restored backup.
func TestQueriesOfSortedRows(t *testing.T) {
	gotest.Slow(t)
	nodes := fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "gateway"}).Nodes
	// A slice stays fresh until its end, which must not pass while the test runs.
	first, next := time.Now().Unix()+1200, int64(0)
	scrape := func(c client) {
		var series []string
		for i := range 300 {
			series = append(series, at(first+next, float64(next), "m", "i", fmt.Sprint(i)))
		}
		c.push(series...)
		next++
	}
	// The value of a sample is the number of its scrape. The viewer sees two of the three series, from scrape 5 on.
	check := func(c client) {
		route := instant(`sum(sum_over_time(m{i=~"7|8|9"}[1h]))`, first+100)
		all := next * (next - 1) / 2
		require.Contains(t, c.get(200, route, "Authorization", "Token viewer:v"), fmt.Sprintf(`,"%d"]`, 2*(all-10)))
	}
	checkSorted := func(c client, leader *fastitest.Server) {
		for range 16 {
			scrape(c)
		}
		leader.AwaitScrape(t, "a head", func(metrics map[string]float64) bool {
			check(c)
			return metrics[`fasti_cache_held_bytes{user="sorted_rows"}`] > 0
		})
		check(c)
		scrape(c)
		check(c)
	}
	c := connect(t, nodes[1].Server)
	scrape(c)
	c.exec(`CREATE ROLE viewer LOGIN PASSWORD 'v'; GRANT USAGE ON SCHEMA prometheus TO viewer;
		GRANT SELECT ON prometheus.state, prometheus.series, prometheus.samples TO viewer;
		ALTER TABLE prometheus.series ENABLE ROW LEVEL SECURITY; CREATE POLICY two ON prometheus.series USING (labels ->> 'i' <> '8');
		ALTER TABLE prometheus.samples ENABLE ROW LEVEL SECURITY; CREATE POLICY late ON prometheus.samples USING (value >= 5)`)
	checkSorted(c, nodes[0].Server)
	fastitest.AwaitValue(t, nodes[0].DSN(), "SELECT max(value)::text FROM metrics.m", "17") // the backup needs a quiet server
	require.Empty(t, roundtrip.Check(t, nodes[0].DSN(), roundtrip.Options{SkipDump: true, Use: func(copied *fastitest.Server) {
		checkSorted(connect(t, copied), copied)
	}}))
}
