package bench

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var scaleFlag = flag.Bool("scale", false, "run TestScale and TestReplicationCost; the environment variable FLIGHTS names the csv.gz to load")

const (
	scaleNodes = 5
	// fullRows is from how many rows on the shares are checked. A smaller table lies in so few groups
	// that it cannot be spread evenly, and the fixed costs of a statement dominate.
	fullRows = 3_000_000
	// scaleWindow is how long CPU time is measured, with queries and without.
	scaleWindow = 5 * time.Second
)

// TestScale loads the flights into five data nodes through a gateway. Every node must answer like a
// single node. Six processes on one machine cannot be faster than one, so the test shows how the
// work is shared and how many bytes travel, and not how long it takes.
func TestScale(t *testing.T) {
	gotest.Slow(t)
	if !*scaleFlag {
		t.Skip("run by make bench NAME=scale")
	}
	file := unpack(t, cmp.Or(os.Getenv("FLIGHTS"), "../testdata/flights-100k.csv.gz"))
	alone := fastitest.Start(t, "--data", t.TempDir())
	c := fastitest.StartNodes(t, append(make([]fastitest.NodeSpec, scaleNodes), fastitest.NodeSpec{Roles: "gateway"})...)
	gatewayNode := c.Nodes[scaleNodes]
	fastitest.AwaitLeaders(t, gatewayNode.DSN(), scaleNodes)
	single, gateway := newSystem(t, "single node", alone.DSN()), newSystem(t, "gateway", gatewayNode.DSN())
	var report strings.Builder
	defer func() { t.Log("\n" + report.String()) }()
	for _, s := range []*system{single, gateway} {
		fmt.Fprintf(&report, "COPY through the %s: %.1f s\n", s.name, s.load(t, "flights", flights, file).Seconds())
		s.load(t, "airports", airports, airportsFile)
		s.exec(t, "VACUUM (ANALYZE)")
	}
	var rows, tableBytes float64
	require.NoError(t, single.conn.QueryRow(t.Context(),
		"SELECT (SELECT count(*) FROM flights), bytes FROM fasti.tables WHERE table_name = 'flights'").Scan(&rows, &tableBytes))

	answers := map[string][]string{}
	for _, q := range queries {
		answers[q.name] = single.rows(t, q.sql)
	}
	for i, n := range c.Nodes {
		s := newSystem(t, fmt.Sprint("node ", i+1), n.DSN())
		for _, q := range queries {
			require.Equal(t, answers[q.name], s.rows(t, q.sql), "%s through %s", q.name, s.name)
		}
	}

	fmt.Fprintf(&report, "%.0f rows, %.0f bytes. All %d queries give a single node's answer through all %d nodes.\n\n", rows, tableBytes, len(queries), len(c.Nodes))
	fmt.Fprintf(&report, "| query | streams | bytes | bytes without pushdown |\n| --- | ---: | ---: | ---: |\n")
	streams, bytes := map[string]float64{}, map[string]float64{}
	for _, q := range queries {
		// traffic counts what the gateway exchanges with all other nodes, timestamps included.
		traffic := func(pushdown string) (streams, bytes float64) {
			gateway.exec(t, "SET fasti.pushdown = "+pushdown)
			total := func() float64 {
				return gatewayNode.Metric(t, fastitest.StreamBytes) + gatewayNode.Metric(t, fastitest.CallBytes)
			}
			streams, bytes = gatewayNode.Metric(t, fastitest.Streams), total()
			require.Equal(t, answers[q.name], gateway.rows(t, q.sql), "%s with pushdown %s", q.name, pushdown)
			return gatewayNode.Metric(t, fastitest.Streams) - streams, total() - bytes
		}
		_, raw := traffic("off")
		streams[q.name], bytes[q.name] = traffic("on")
		fmt.Fprintf(&report, "| %s | %.0f | %.0f | %.0f |\n", q.name, streams[q.name], bytes[q.name], raw)
	}

	aggregate := queries[1]
	fmt.Fprintf(&report, "\n%s\n", strings.Join(gateway.rows(t, "EXPLAIN ANALYZE "+aggregate.sql)[1:], "\n"))
	var servers []*fastitest.Server
	for _, n := range c.Nodes {
		servers = append(servers, n.Server)
	}
	used := cpuPerQuery(t, servers, func() { gateway.rows(t, aggregate.sql) })
	one := cpuPerQuery(t, []*fastitest.Server{alone}, func() { single.rows(t, aggregate.sql) })[0]
	var total time.Duration
	for _, d := range used {
		total += d
	}
	fmt.Fprintf(&report, "\nCPU time for the %s, less the idle rate:\n\n| node | ms | share |\n| --- | ---: | ---: |\n", aggregate.name)
	for i, d := range used {
		name := fmt.Sprint("data node ", i+1)
		if i == scaleNodes {
			name = "gateway"
		}
		fmt.Fprintf(&report, "| %s | %.2f | %.0f %% |\n", name, millis(d), 100*float64(d)/float64(total))
	}
	fmt.Fprintf(&report, "| all | %.2f | |\n| a single node | %.2f | |\n", millis(total), millis(one))

	require.LessOrEqual(t, streams["one hour"], 2.0, "nodes asked for one hour")
	require.Less(t, bytes[aggregate.name], float64(64<<10), "bytes of the %s", aggregate.name)
	if rows >= fullRows {
		require.Less(t, bytes[aggregate.name], tableBytes/100, "bytes of the %s", aggregate.name)
		require.LessOrEqual(t, float64(slices.Max(used))/float64(total), 0.3, "the busiest node's share of CPU time")
	}
}

// cpuPerQuery returns the CPU time that each server uses for one call of query, without what it
// uses when it is idle.
func cpuPerQuery(t *testing.T, servers []*fastitest.Server, query func()) []time.Duration {
	measure := func(step func()) (used []time.Duration, steps int, took time.Duration) {
		for _, s := range servers {
			used = append(used, -s.CPU(t))
		}
		start := time.Now()
		for ; time.Since(start) < scaleWindow; steps++ {
			step()
		}
		for i, s := range servers {
			used[i] += s.CPU(t)
		}
		return used, steps, time.Since(start)
	}
	busy, count, took := measure(query)
	idle, _, rested := measure(func() { time.Sleep(scaleWindow) })
	for i := range busy {
		busy[i] = (busy[i] - time.Duration(float64(idle[i])*float64(took)/float64(rested))) / time.Duration(count)
	}
	return busy
}
