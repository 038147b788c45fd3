package cluster

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var topicsFlag = flag.Int("topics", 0, "how many tables TestIdleTopicsCost creates")

// TestIdleTopicsCost prints the CPU time of three idle nodes, first without tables and then with many
// that have a due_column, a ttl_column, a listener and a row for tomorrow.
func TestIdleTopicsCost(t *testing.T) {
	if *topicsFlag == 0 {
		t.Skip("a measurement; make idle-topics runs it")
	}
	c := fastitest.StartCluster(t)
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
	rest := func() { time.Sleep(time.Minute) }
	measure("no tables", rest)
	conn := c.Nodes[0].Connect(t)
	for _, statement := range []string{
		"CREATE TABLE t%d (id int PRIMARY KEY, at timestamptz, until timestamptz) WITH (due_column = 'at', ttl_column = 'until')",
		"INSERT INTO t%d VALUES (1, now() + interval '1 day', now() + interval '2 days')",
		"LISTEN t%d_due",
	} {
		measure(strings.Fields(statement)[0], func() {
			for i := range *topicsFlag {
				_, err := conn.Exec(t.Context(), fmt.Sprintf(statement, i))
				require.NoError(t, err)
			}
		})
	}
	measure("settling", rest)
	measure("idle", rest)
}
