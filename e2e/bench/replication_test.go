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
)

// TestReplicationCost compares the latency of single-row statements on one node and on three. The
// servers take turns in short rounds, so that a slow phase of the machine affects all of them.
func TestReplicationCost(t *testing.T) {
	if !*scaleFlag {
		t.Skip("run by make scale")
	}
	const rows, rounds, perRound = 10_000, 15, 100
	c := fastitest.StartCluster(t)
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
	report.WriteString("\n| median µs | single node | node 1 | node 2 | node 3 | mean ratio |\n| --- | ---: | ---: | ---: | ---: | ---: |\n")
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
		fmt.Fprintf(&report, "| %s |", statement.name)
		for i := range systems {
			slices.Sort(took[i])
			medians[i] = 1000 * millis(took[i][len(took[i])/2])
			fmt.Fprintf(&report, " %.0f |", medians[i])
		}
		fmt.Fprintf(&report, " %.1f |\n", (medians[1]+medians[2]+medians[3])/3/medians[0])
	}
	t.Log(report.String())
}
