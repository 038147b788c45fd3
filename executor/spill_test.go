package executor_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op/optest"
	"github.com/dejaq/fasti/internal/gotest"
)

func TestOneGroupMayExceedMemory(t *testing.T) {
	gotest.Slow(t)
	d := readings(t)
	d.options.Spool, d.options.MemoryLimit, d.options.WorkMem = optest.Space(t, -1), 12<<20, 512<<10
	// The values 0 to 49,999 come twice, and those up to 99,999 once.
	const from = " FROM (SELECT i % 100000 n, lpad((i % 100000)::text, 100, '0') s FROM generate_series(0, 149999) i) t "
	for sql, want := range map[string]string{
		"SELECT count(DISTINCT s), sum(DISTINCT n * 100), count(DISTINCT n % 3), count(*)" + from:                            "100000 499995000000 3 150000\n",
		"SELECT n % 2, count(DISTINCT s) FILTER (WHERE n > 0)" + from + "GROUP BY 1":                                         "0 49999\n1 50000\n",
		"SELECT sum(c), max(c) FROM (SELECT count(DISTINCT s) c" + from + "GROUP BY n / 4) g":                                "100000 4\n",
		"SELECT (percentile_disc(ARRAY[1, 0.5, NULL, 0]) WITHIN GROUP (ORDER BY s))::int[]" + from:                           "{99999,37499,NULL,0}\n",
		"SELECT n % 2, percentile_cont(0.5) WITHIN GROUP (ORDER BY n)" + from + "GROUP BY 1":                                 "0 37499\n1 37500\n",
		"SELECT (mode() WITHIN GROUP (ORDER BY left(s, 96) DESC))::int" + from:                                               "4\n",
		"SELECT dense_rank(lpad('70000', 100, '0')) WITHIN GROUP (ORDER BY s), rank(70000) WITHIN GROUP (ORDER BY n)" + from: "70001 120001\n",
	} {
		if got := d.text(t, sql); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
	d.options.Spool = nil
	require.Contains(t, d.text(t, "SELECT count(DISTINCT s)"+from), "53200", "the values fit in memory")
}
