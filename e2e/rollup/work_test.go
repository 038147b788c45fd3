package rollup

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// scanOfReadings matches the line of EXPLAIN ANALYZE for the source, with its rows per run and its runs.
var scanOfReadings = regexp.MustCompile(`Scan on (?:\S+\.)?readings .*actual.* rows=(\d+) loops=(\d+)`)

// sourceWork returns how often a read of a view scans the source, and about how many rows it gets.
func (r *run) sourceWork(c *client, view string) (scans, rows int) {
	lines, err := c.rows(r.t.Context(), "EXPLAIN ANALYZE SELECT * FROM "+view, nil)
	r.check(c, err)
	for _, m := range scanOfReadings.FindAllStringSubmatch(strings.Join(lines, "\n"), -1) {
		perScan, err := strconv.Atoi(m[1])
		require.NoError(r.t, err)
		loops, err := strconv.Atoi(m[2])
		require.NoError(r.t, err)
		scans, rows = scans+loops, rows+perScan*loops
	}
	return scans, rows
}

// A view that always ran its query would pass the comparisons. So this test counts what reads take
// from the source: only the buckets of changed rows, and each of them once however many levels of
// continuous aggregates lie in between.
func TestReadsComputeOnlyChangedBuckets(t *testing.T) {
	fastitest.Parallel(t)
	r := &run{t: t, source: source{width: "7 days"}}
	c := r.create(fastitest.Start(t, "--in-memory").DSN())
	exec := func(sql string) { r.check(c, c.exec(t.Context(), sql)) }
	exec("INSERT INTO readings SELECT t, 1, 1 FROM generate_series(timestamptz '2024-02-01 00:00Z', '2024-03-31 23:50Z', '10 minutes') t")
	for _, v := range []string{"hourly", "daily", "monthly"} {
		exec("CALL refresh_continuous_aggregate('" + v + "', NULL, NULL)")
	}

	// The changes stay uncommitted, so that the background job cannot refresh them.
	exec("BEGIN")
	for _, change := range []string{
		"INSERT INTO readings VALUES ('2024-02-02 10:05Z', 1, 1)",
		"UPDATE readings SET v = 2 WHERE ts = '2024-02-12 10:10Z'",
		"UPDATE readings SET ts = ts + interval '1 hour' WHERE ts = '2024-02-22 10:10Z'",
		"DELETE FROM readings WHERE ts = '2024-03-03 10:10Z'",
		"DELETE FROM readings WHERE ts = '2024-03-13 10:10Z'",
	} {
		exec(change)
	}
	const changedHours, rowsPerHour = 6, 6
	for _, v := range []string{"hourly", "daily", "monthly"} {
		scans, rows := r.sourceWork(c, v)
		require.Positive(t, rows, v)
		require.LessOrEqual(t, rows, 2*changedHours*rowsPerHour, v)
		require.LessOrEqual(t, scans, 2*changedHours, v)
	}
}
