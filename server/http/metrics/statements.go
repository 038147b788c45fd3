package metrics

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dejaq/fasti/server/service/stats"
)

// otherClass is the label of the errors whose SQLSTATE class has no series of its own.
const otherClass = "other"

func (c *Collector) addStatements(read func() stats.Totals) {
	duration := c.describe("fasti_statement_duration_seconds", "Duration of statements, including those that failed.", "kind")
	failures := c.counter("fasti_statement_errors_total", "Errors sent to clients, by SQLSTATE class.", "class")
	reused := c.counter("fasti_plans_reused_total", "Queries that got the plan of an earlier one with the same shape.")
	retries := c.counter("fasti_statement_retries_total", "Statements that the server ran again after a conflict.")
	transactions := c.counter("fasti_transactions_total", "Transactions that have ended.", "result")
	deadlocks := c.counter("fasti_deadlocks_total", "Deadlocks that were ended by failing a statement.")
	sessions := c.counter("fasti_pgwire_sessions_opened_total", "Sessions that have been opened.")
	rowsRead := c.counter("fasti_rows_read_total", "Rows that scans have examined.")
	returned := c.counter("fasti_rows_returned_total", "Rows sent to clients.")
	written := c.counter("fasti_rows_written_total", "Rows that successful statements have changed.", "operation")
	// Each class has a series from the start. Otherwise rate() would miss the first errors of a class.
	classes := []string{"08", "0A", "22", "23", "25", "28", "40", "42", "53", "54", "55", "57", "58", "XX", otherClass}
	c.addReader(func(s *samples) {
		totals := read()
		for kind := range totals.Kinds {
			*s = append(*s, latencyHistogram(duration, stats.Kind(kind), &totals.Kinds[kind]))
		}
		byClass := map[string]uint64{}
		for class, count := range totals.Errors {
			if !slices.Contains(classes, class) {
				class = otherClass
			}
			byClass[class] += count
		}
		for _, class := range classes {
			s.add(failures, float64(byClass[class]), class)
		}
		s.add(reused, float64(totals.ReusedPlans))
		s.add(retries, float64(totals.Retries))
		s.add(transactions, float64(totals.Commits), "commit")
		s.add(transactions, float64(totals.Rollbacks), "rollback")
		s.add(deadlocks, float64(totals.Deadlocks))
		s.add(sessions, float64(totals.Sessions))
		s.add(rowsRead, float64(totals.RowsRead))
		s.add(returned, float64(totals.RowsReturned))
		s.add(written, float64(totals.RowsInserted), "insert")
		s.add(written, float64(totals.RowsUpdated), "update")
		s.add(written, float64(totals.RowsDeleted), "delete")
	})
}

func latencyHistogram(desc *prometheus.Desc, kind stats.Kind, totals *stats.KindTotals) prometheus.Metric {
	buckets := make(map[float64]uint64, stats.NumBuckets)
	var cumulative uint64
	for i, count := range totals.Buckets {
		cumulative += count
		buckets[stats.BucketBound(i).Seconds()] = cumulative
	}
	return prometheus.MustNewConstHistogram(desc, totals.Count, totals.Time.Seconds(), buckets, kind.String())
}
