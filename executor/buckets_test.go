package executor_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Estimates is for executor.Env.Tables.
func (d *database) Estimates() estimate.Source { return estimate.Source{} }

// bucketCases are statements that use buckets, and the fragments that they send. The divisions fail
// while the buckets are filled, and while they are read.
func bucketCases() [][2]string {
	return [][2]string{
		{"SELECT sum(d * n) FROM (SELECT n, lag(n) OVER (PARTITION BY host ORDER BY f) d FROM r) x", ""},
		{"SELECT sum(d) FROM (SELECT lag(1 / (n - 300)) OVER (PARTITION BY host ORDER BY f) d FROM r) x", "r/0"},
		{"SELECT sum(1 / (d - 300)) FROM (SELECT lag(n) OVER (PARTITION BY host ORDER BY f) d FROM r) x", ""},
		{"SELECT sum(d * n) FROM (SELECT n, ntile(7) OVER (ORDER BY m, n) d FROM r) x", ""},
		{"SELECT sum(d * n) FROM (SELECT n, lag(n) OVER (PARTITION BY host ORDER BY ts) d FROM r) x", "Pieces Aggregate Window Sort r/0"},
		{"SELECT sum(1 / (d - 300)) FROM (SELECT lag(n) OVER (PARTITION BY host ORDER BY ts) d FROM r) x", "Pieces Aggregate Window Sort r/0"},
		{"SELECT host, n, m - lead(m) OVER (PARTITION BY host ORDER BY ts) FROM r ORDER BY 3, 2 LIMIT 3", "Pieces Sort Window Sort r/0"},
		{"SELECT array_agg(n) FROM (SELECT n FROM r ORDER BY m, n) x", ""},
		{"SELECT sum(n) FROM (SELECT n, rank() OVER (PARTITION BY host ORDER BY f) d FROM r) x WHERE d < 3", "PartitionTop r/0"},
		{"SELECT host, percentile_cont(0.5) WITHIN GROUP (ORDER BY f), count(DISTINCT m), sum(n) FROM r GROUP BY 1 ORDER BY 1", "Aggregate r/0"},
		{"SELECT count(*), sum(a.n * b.n) FROM r a JOIN r b ON a.n = b.n + 1", "Aggregate Join r/0"},
		{"SELECT count(*), sum(a.n * b.n) FROM r a FULL JOIN r b ON a.n = b.n + 9", ""},
		{"SELECT count(*) FROM r a LEFT JOIN r b ON 1000 / (a.n - 300) = b.n", "Aggregate Join r/0"},
	}
}

// Buckets change no result, and the sites reduce the rows of ranks and percentiles.
func TestBucketsOnSites(t *testing.T) {
	d := readings(t)
	for _, c := range bucketCases() {
		d.forcesBuckets = false
		want := d.text(t, c[0])
		d.forcesBuckets = true
		require.Equal(t, want, d.text(t, c[0]), c[0])
		require.Equal(t, c[1], d.pushed(t, c[0]), c[0])
	}
}

// Statements on 16 workers are cancelled later and later, until they finish. None may hang, return another
// result, or leave memory or files behind.
func TestBucketsAreCancelled(t *testing.T) {
	d := readings(t)
	d.cluster, d.options.Workers, d.options.BatchRows, d.options.Spool = nil, 16, 8, optest.Space(t, -1)
	for _, c := range bucketCases() {
		d.forcesBuckets, d.ctx = false, nil
		want := d.text(t, c[0])
		for _, workMem := range []int64{1, 0} {
			d.forcesBuckets, d.options.WorkMem = true, workMem
			got := sqlerr.QueryCanceled
			for delay := 50 * time.Microsecond; strings.Contains(got, sqlerr.QueryCanceled); delay += delay / 3 {
				got = d.textWithin(t, delay, c[0])
			}
			require.Equal(t, want, got, c[0])
		}
	}
}

func (d *database) textWithin(t *testing.T, limit time.Duration, sql string) string {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	d.ctx = ctx
	return d.text(t, sql)
}
