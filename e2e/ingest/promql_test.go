package ingest

import (
	"net/url"
	"testing"
)

// TestPromQLSteps runs range queries whose parameters and labels change from one step to the next.
func TestPromQLSteps(t *testing.T) {
	c := start(t)
	c.push(at(0, 1, "wanted"), at(600, 2, "wanted"),
		at(0, 10, "load", "host", "a"), at(600, 10, "load", "host", "a"), at(0, 30, "load", "host", "b"), at(600, 30, "load", "host", "b"),
		at(0, 4, "threads", "pod", "old"), at(600, 5, "threads", "pod", "new"))
	for query, values := range map[string]string{
		`sum(topk(scalar(wanted), load))`:                      `[0,"30"],[600,"40"]`,
		`quantile(scalar(wanted) / 2, load)`:                   `[0,"20"],[600,"30"]`,
		`abs(label_replace(threads, "pod", "", "pod", ".*"))`:  `[0,"4"],[600,"5"]`,
		`sum(count_over_time(vector(1)[2 * 30s:step() / 60]))`: `[0,"6"],[600,"6"]`,
	} {
		c.expectData("query_range?start=0&end=600&step=600&query="+url.QueryEscape(query),
			`{"resultType":"matrix","result":[{"metric":{},"values":[`+values+`]}]}`)
	}
}
