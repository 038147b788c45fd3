package ingest

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// TestQueriesHoldOnlyResults gives a query less memory than its samples would take. A subquery still
// loads them all, and so shows that the limit applies.
func TestQueriesHoldOnlyResults(t *testing.T) {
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
	require.Contains(t, c.get(422, instant("count(count_over_time(work_total[2d:1h]))", seconds)), "memory")
}
