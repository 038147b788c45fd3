package rollup

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// timeline is a type of time column with awkward values, and with ways to divide it into buckets.
type timeline struct {
	typ, width string
	// around are values near which the rows lie, within 12 steps. extremes are further values.
	around, extremes []string
	step             string
	buckets          []string
}

var timelines = []timeline{
	{
		typ: "timestamptz", width: "interval '1 day'", step: "interval '17 minutes'",
		// Berlin's clocks change at the first two, and Havana's at midnight at the next two. Lord Howe
		// moves by half an hour, and Apia has skipped a whole day.
		around:   []string{"2024-03-31 01:00Z", "2024-10-27 01:00Z", "2024-03-10 05:00Z", "2024-11-03 05:00Z", "2024-04-06 15:00Z", "2011-12-30 10:00Z"},
		extremes: []string{"'infinity'", "'-infinity'", "NULL", "'0001-01-01 00:00Z'", "'200000-01-01 00:00Z'"},
		buckets: []string{
			"'20 minutes', ts, 'Europe/Berlin'", "'1 hour', ts, 'Europe/Berlin'", "'50 minutes', ts, 'Europe/Berlin'",
			`'1 day', ts, 'Europe/Berlin', "offset" => '150 minutes'`, "'1 day', ts, 'Europe/Berlin', origin => '2024-01-01 02:30+01'",
			"'1 day', ts, 'America/Havana'", "'1 hour', ts, 'Australia/Lord_Howe'", "'1 day', ts, 'Pacific/Apia'",
			"'3 months', ts, timestamptz '2000-02-27 01:00Z'", `'1 month', ts, 'America/Havana', "offset" => '2 days'`,
		},
	},
	{
		typ: "timestamp", width: "interval '1 month'", step: "interval '11 hours'",
		around:   []string{"2000-01-01", "2024-02-29", "1970-01-01"},
		extremes: []string{"'infinity'", "'-infinity'", "NULL"},
		buckets:  []string{"'1 year', ts", "'1 month', ts, interval '-1 day'", "'7 hours', ts, timestamp '2030-01-01 00:05'"},
	},
	{
		typ: "date", width: "interval '7 days'", step: "1",
		around:   []string{"2000-01-01", "2024-02-29"},
		extremes: []string{"'infinity'", "'-infinity'", "NULL"},
		buckets:  []string{"'1 day', ts", "'3 days', ts, interval '1 day'", "'1 month', ts"},
	},
	{
		typ: "int", width: "10", step: "1",
		around:   []string{"0", "2147483635", "-2147483600"},
		extremes: []string{"2147483647", "NULL"},
		buckets:  []string{"1, ts", "7, ts, 3"},
	},
}

// Bucket boundaries are hard to find where clocks change and at the ends of a type's range. For
// many kinds of bucket, single rows are written and deleted there, between refreshes.
func TestAwkwardBuckets(t *testing.T) {
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	eachSeed(t, 1, func(r *run) {
		c := r.newClient()
		require.NoError(r.t, r.connect(c, server.DSN()))
		for _, line := range timelines {
			r.t.Run(line.typ, func(t *testing.T) { line.check(&run{t: t, seed: r.seed}, c) })
		}
	})
}

func (line *timeline) check(r *run, c *client) {
	ctx := r.t.Context()
	exec := func(format string, args ...any) { r.check(c, c.exec(ctx, fmt.Sprintf(format, args...))) }
	exec("DROP SCHEMA IF EXISTS %s CASCADE; CREATE SCHEMA %[1]s", r.schema())
	exec("CREATE TABLE points (ts %s, v int)", line.typ)
	exec("SELECT create_hypertable('points', 'ts', chunk_time_interval => %s)", line.width)
	exec("ALTER TABLE points ALTER ts DROP NOT NULL")
	for _, at := range line.around {
		exec("INSERT INTO points SELECT %s '%s' + i * %s, 1 FROM generate_series(-12, 12) i", line.typ, at, line.step)
	}
	var all []view
	for i, bucket := range line.buckets {
		v := view{name: fmt.Sprint("view", i), query: "SELECT time_bucket(" + bucket + ") AS bucket, count(*) AS n, sum(v) AS total FROM points GROUP BY 1"}
		exec("%s", v.create(true))
		all = append(all, v)
	}
	for i := range 4 * len(line.around) {
		at := fmt.Sprintf("%s '%s' + %d * %s", line.typ, line.around[i%len(line.around)], c.rng.IntN(9)-4, line.step)
		if c.rng.IntN(5) == 0 {
			at = pick(c.rng, line.extremes...)
		}
		if c.rng.IntN(4) == 0 {
			exec("DELETE FROM points WHERE ts IS NOT DISTINCT FROM %s", at)
		} else {
			exec("INSERT INTO points VALUES (%s, %d)", at, c.rng.IntN(1000))
		}
		for _, v := range all {
			r.check(c, c.compareReads(ctx, v, everyRow, nil, true))
			if c.rng.IntN(2) == 0 {
				exec("CALL refresh_continuous_aggregate('%s', NULL, NULL)", v.name)
			}
		}
	}
}
