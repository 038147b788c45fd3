package planner

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Sites reduce the rows of these queries before they send them.
func TestSitesReduce(t *testing.T) {
	for sql, step := range map[string]string{
		"SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY usage) FROM cpu GROUP BY host":                 "Partial",
		"SELECT count(DISTINCT n), count(*) FROM cpu":                                                      "Partial",
		"SELECT * FROM (SELECT rank() OVER (PARTITION BY host ORDER BY n) r FROM cpu) x WHERE r < 4":       "Partition Top",
		"SELECT sum(d) FROM (SELECT lag(delay) OVER (PARTITION BY origin ORDER BY date) d FROM flights) x": "Time Pieces",
	} {
		o := Options{Catalog: newCatalog(t), Rows: rowCounts}
		o.ForcesBuckets = step == "Time Pieces" // no statistics show that the series are few
		require.Contains(t, runPlan(t, "plan", sql, o), step)
	}
}
