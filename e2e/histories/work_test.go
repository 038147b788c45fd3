package histories

import (
	"flag"
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var showsPlans = flag.Bool("plans", false, "TestNestedWork prints each statement that reads its whole table, with both plans")

const (
	// workRows is the size of the large table, and workStatements the number of statements for each seed.
	workRows, workStatements = 20_000, 150
	// A statement is cheap if PostgreSQL examines at most fewRows rows of that table.
	fewRows = 60
)

// workData has the ways to fill jobs: with values that few rows share, with one that most have, and with none that matches.
var workData = []string{"g % 50, g * 7919 % 20011", "CASE WHEN g % 100 = 0 THEN g % 7 ELSE 1 END, g", "g % 3 + 100, -g", "g % 6 + 1, g % 6 + 1"}

// TestNestedWork runs nested statements on a large table. Their results must be those of PostgreSQL 18. Of those that are cheap
// there, at most one in a hundred may read half of the table.
func TestNestedWork(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	fastitest.Need(t, fastitest.PostgresProgram("postgres"))
	cluster := fastitest.StartNodes(t, make([]fastitest.NodeSpec, *nodeCount)...)
	oracle := fastitest.StartPostgres(t, "-c", "fsync=off", "-c", "jit=off", "-c", "max_parallel_workers_per_gather=0")
	theirs, ours := connect(t, oracle, "postgres"), connect(t, cluster.Nodes[*nodeCount-1].DSN(), "fasti")
	both := func(statements ...string) {
		mustRun(t, oracle, "postgres", statements...)
		mustRun(t, cluster.DSN(), "fasti", statements...)
	}
	both(nestedFunctions...)
	// A statement that PostgreSQL has not finished by then is not cheap, whatever the speed of the machine.
	require.Empty(t, ask(t.Context(), theirs, "SET statement_timeout = '100ms'").message)
	var cheap int
	var whole []string
	for seed := range seeds(uint64(len(workData))) {
		both("DROP TABLE IF EXISTS jobs, marks", "CREATE TABLE jobs (id int PRIMARY KEY, q int, n int); CREATE TABLE marks (LIKE jobs INCLUDING ALL)",
			fmt.Sprintf("INSERT INTO jobs SELECT g, %s FROM generate_series(1, %d) g", workData[seed%uint64(len(workData))], workRows),
			"INSERT INTO marks SELECT g, g % 3, g * 5 % 7 FROM generate_series(1, 8) g",
			"CREATE INDEX ON jobs (q, id); CREATE INDEX ON jobs (n, id)", "VACUUM ANALYZE jobs, marks")
		g := newNestedGenerator(seed)
		g.macros["innerlock"] = stepMacros["innerlock"]
		for range workStatements {
			d := g.draw("<statement>")
			theirPlan, few := planOf(t, theirs, d)
			if theirPlan == nil || few > fewRows || !strings.Contains(d.sql, "jobs") {
				continue
			}
			// No other session holds a lock, so Fasti's result with the inner locks must be PostgreSQL's without them.
			plain := d
			plain.sql = withoutInnerLocks(d.sql)
			want, got := undone(t, theirs, plain, ""), undone(t, ours, d, "")
			if want[len(want)-1] == "57014" {
				continue
			}
			require.Equal(t, want, got, "-seed %d: %s", seed, d)
			cheap++
			if plan, work := planOf(t, ours, d); work >= workRows/2 {
				if whole = append(whole, fmt.Sprintf("-seed %d: %s", seed, d)); *showsPlans {
					t.Logf("%s\n%s\n\n%s\n", whole[len(whole)-1], strings.Join(theirPlan, "\n"), strings.Join(plan, "\n"))
				}
			}
		}
	}
	t.Logf("%d of %d cheap statements read their whole table", len(whole), cheap)
	require.Greater(t, cheap, workStatements/10, "too few statements are cheap")
	// The statements are a sample. So the test fails only if the count is three standard deviations above its bound.
	bound := float64(cheap) / 100
	require.LessOrEqual(t, float64(len(whole)), bound+3*math.Sqrt(bound), strings.Join(whole, "\n"))
}

// undone runs a statement after a prefix, in a transaction that it rolls back.
func undone(t *testing.T, conn *pgconn.PgConn, d drawn, prefix string) []string {
	require.Empty(t, ask(t.Context(), conn, "BEGIN").message)
	defer ask(t.Context(), conn, "ROLLBACK")
	return d.run(t, conn, prefix)
}

var largeTable = regexp.MustCompile(`^jobs$`)

// planOf returns the analyzed plan of a statement and the rows of jobs that it has examined, or nil if it has failed.
func planOf(t *testing.T, conn *pgconn.PgConn, d drawn) (plan []string, work int) {
	const int4 = 23
	types := make([]uint32, len(d.arguments))
	for i := range types {
		types[i] = int4
	}
	require.Empty(t, ask(t.Context(), conn, "BEGIN").message)
	defer ask(t.Context(), conn, "ROLLBACK")
	result := conn.ExecParams(t.Context(), "EXPLAIN (ANALYZE, BUFFERS, COSTS OFF, TIMING OFF) "+d.sql, d.arguments, types, nil, nil).Read()
	if result.Err != nil {
		return nil, 0
	}
	for _, row := range result.Rows {
		plan = append(plan, string(row[0]))
	}
	return plan, fastitest.ExaminedRows(plan, largeTable)
}
