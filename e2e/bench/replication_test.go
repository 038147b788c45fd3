package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestReplicationCost compares the latency of single-row statements on one node and with three and five
// replicas. The servers take turns in short rounds, so that a slow phase of the machine affects all of them.
func TestReplicationCost(t *testing.T) {
	gotest.Slow(t)
	if !*scaleFlag {
		t.Skip("run by make bench NAME=scale")
	}
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes, " replicas"), func(t *testing.T) { compareLatency(t, nodes) })
	}
}

// compareLatency measures a cluster in which every node has a replica of every group.
func compareLatency(t *testing.T, nodes int) {
	const rows, rounds, perRound = 10_000, 15, 100
	c := fastitest.StartNodes(t, make([]fastitest.NodeSpec, nodes)...)
	fastitest.AwaitValue(t, c.DSN(), fmt.Sprintf("SELECT fasti.group_replicas(%d)::text", nodes), fmt.Sprint(nodes))
	fastitest.AwaitValue(t, c.DSN(),
		fmt.Sprintf("SELECT bool_and(live_replicas = %d AND replicas NOT LIKE '%%learner%%')::text FROM fasti.groups", nodes), "true")
	fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes))
	systems := []*system{newSystem(t, "single node", fastitest.Start(t, "--data", t.TempDir()).DSN())}
	for i, n := range c.Nodes {
		systems = append(systems, newSystem(t, fmt.Sprint("node ", i+1), n.DSN()))
	}
	for _, s := range systems[:2] {
		s.exec(t, "CREATE TABLE kv (k bigint PRIMARY KEY, v text)")
		s.exec(t, fmt.Sprintf("INSERT INTO kv SELECT i, 'value' FROM generate_series(0, %d) i", rows-1))
	}
	const prepared = pgx.QueryExecModeCacheStatement
	next := rows
	statements := []struct {
		name string
		run  func(s *system) error
	}{
		{"read by key", func(s *system) error {
			var v string
			next++
			return s.conn.QueryRow(t.Context(), "SELECT v FROM kv WHERE k = $1", prepared, next%rows).Scan(&v)
		}},
		{"INSERT of one row", func(s *system) error {
			next++
			_, err := s.conn.Exec(t.Context(), "INSERT INTO kv VALUES ($1, 'value')", prepared, next)
			return err
		}},
	}

	var report strings.Builder
	report.WriteString("\n| median µs | single node | mean over the nodes | ratio |\n| --- | ---: | ---: | ---: |\n")
	for _, statement := range statements {
		took := make([][]time.Duration, len(systems))
		for range rounds {
			for i, s := range systems {
				for range perRound {
					start := time.Now()
					require.NoError(t, statement.run(s))
					took[i] = append(took[i], time.Since(start))
				}
			}
		}
		medians := make([]float64, len(systems))
		for i := range systems {
			slices.Sort(took[i])
			medians[i] = 1000 * millis(took[i][len(took[i])/2])
		}
		mean := 0.0
		for _, median := range medians[1:] {
			mean += median / float64(nodes)
		}
		fmt.Fprintf(&report, "| %s | %.0f | %.0f | %.1f |\n", statement.name, medians[0], mean, mean/medians[0])
	}
	t.Log(report.String())
}
