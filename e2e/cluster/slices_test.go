package cluster

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	sliceTables = flag.Int("slice-tables", 0, "how many tables TestManySlicesCost creates")
	sliceDays   = flag.Int("slice-days", 30, "for how many days they have rows")
	sliceCache  = flag.String("slice-cache", "128MiB", "the --cache of its data node")
)

// TestManySlicesCost prints the peak memory of a data node whose tables have one row in each default
// slice and are then scanned and written again, and that of a gateway which joins afterwards.
func TestManySlicesCost(t *testing.T) {
	gotest.Slow(t)
	if *sliceTables == 0 {
		t.Skip("a measurement; make bench NAME=many-slices runs it")
	}
	c := &fastitest.Cluster{}
	data := c.Add(t, fastitest.NodeSpec{Args: []string{"--cache", *sliceCache}})
	admin := client{t, data.Connect(t)}
	for i := range *sliceTables {
		admin.run("CREATE TABLE t%d (ts timestamp NOT NULL, v float8) WITH (merge_after = 'off')", i)
		admin.run("INSERT INTO t%d SELECT '2025-01-01'::timestamp + i * interval '15 minutes', 1 FROM generate_series(1, 96 * %d) i", i, *sliceDays)
	}
	admin.run("SELECT fasti.run_work('packing'), fasti.await_idle('1 hour')")
	for i := range *sliceTables {
		require.Equal(t, "t", admin.run("SELECT sum(v) = 96 * %d FROM t%d", *sliceDays, i))
		admin.run("INSERT INTO t%d VALUES ('2025-01-02', 0)", i)
	}
	t.Logf("the data node has needed %d MiB", data.MaxRSS(t)>>20)
	gateway := c.Add(t, fastitest.NodeSpec{Roles: "gateway"})
	require.Equal(t, "t", client{t, gateway.Connect(t)}.run("SELECT sum(v) = 96 * %d FROM t0", *sliceDays))
	t.Logf("the gateway has needed %d MiB", gateway.MaxRSS(t)>>20)
}
