package cluster

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var topicsFlag = flag.Int("topics", 0, "how many tables TestIdleTopicsCost creates")

// TestIdleTopicsCost prints the CPU time of three idle nodes, first without tables and then with many
// that have a due_column, a ttl_column and a listener. Every fifth has a row for tomorrow.
func TestIdleTopicsCost(t *testing.T) {
	gotest.Slow(t)
	if *topicsFlag == 0 {
		t.Skip("a measurement; make bench NAME=idle-topics runs it")
	}
	c := fastitest.StartCluster(t)
	t.Logf("profiles of node 1: http://%s/debug/pprof/", c.Nodes[0].HTTP)
	measure := func(what string, during func()) {
		began, before := time.Now(), map[int]time.Duration{}
		for _, n := range c.Nodes {
			before[n.ID] = n.CPU(t)
		}
		during()
		for _, n := range c.Nodes {
			used := (n.CPU(t) - before[n.ID]).Seconds()
			t.Logf("%s: node %d used %.1f s, %.1f %% of a core; peak memory %d MiB", what, n.ID, used, 100*used/time.Since(began).Seconds(), n.MaxRSS(t)>>20)
		}
	}
	rest := func() { time.Sleep(30 * time.Second) }
	measure("no tables", rest)
	conn := c.Nodes[0].Connect(t)
	runFor := func(every int, statement string) {
		measure(strings.Fields(statement)[0], func() {
			var all []string
			for i := 0; i < *topicsFlag; i += every {
				all = append(all, fmt.Sprintf(statement, i))
			}
			for batch := range slices.Chunk(all, 50) {
				_, err := conn.Exec(t.Context(), strings.Join(batch, ";"))
				require.NoError(t, err)
			}
		})
	}
	runFor(1, "CREATE TABLE t%d (id int PRIMARY KEY, at timestamptz, until timestamptz) WITH (due_column = 'at', ttl_column = 'until')")
	runFor(5, "INSERT INTO t%d VALUES (1, now() + interval '1 day', now() + interval '2 days')")
	runFor(1, "LISTEN t%d_due")
	measure("settling", rest)
	measure("idle", rest)
}
