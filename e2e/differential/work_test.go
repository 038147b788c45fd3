package differential

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/sql/sqlerr"
)

var (
	workStatements = flag.Int("work-statements", 600, "how many statements TestWork runs")
	workPerTable   = flag.Int("work-per-table", 100, "how many of them use one table")
	workRestarts   = flag.Bool("work-restarts", fastitest.SuiteNodes() == 0, "whether it restarts the servers halfway through each table")
	workRows       = flag.Int("work-rows", 30_000, "the size of its tables")
)

// The bound on work. It applies if PostgreSQL examines at most fewRows. It does not depend on the size of
// the table, so a run with larger tables shows that the work does not grow with them.
const (
	fewRows    = 60
	workFactor = 20
	// batchSlack is a little more than one batch. On each node, a scan decodes so many packed rows at once.
	// workSlack is for rows that are not packed.
	batchSlack, workSlack = 4500, 300
)

// TestWork generates short statements over large tables. Their rows must be PostgreSQL's, and where
// PostgreSQL examines few rows, so must Fasti.
func TestWork(t *testing.T) {
	gotest.Slow(t)
	servers := fastitest.StartSuite(t, "--data", t.TempDir())
	theirs, nodes := connect(t, fastitest.StartPostgres(t)), make([]*pgconn.PgConn, servers.Nodes())
	connectAll := func() {
		for i := range nodes {
			nodes[i] = connect(t, servers.DSN())
		}
	}
	connectAll()
	mustRun(t, "CREATE ROLE work_reader", nodes[0], theirs)
	failures, bounded, skipped := map[string]int{}, 0, 0
	for n := 0; n < *workStatements; n += *workPerTable {
		g := newWorkGenerator(rand.New(rand.NewPCG(*seed, 2<<32+uint64(n))), int(*seed) + n / *workPerTable, *workRows)
		g.load(t, nodes[0], theirs)
		for _, c := range []*pgconn.PgConn{nodes[0], theirs} {
			_, work := workStatement{sql: "SELECT FROM work.work_t WHERE v + due < 0"}.run(t, c, true)
			require.Greater(t, work, *workRows/3, "the count of examined rows misses a full scan")
		}
		for i := range min(*workPerTable, *workStatements-n) {
			if *workRestarts && i == *workPerTable/2 {
				servers.Crash(t)
				connectAll()
			}
			s, ours := g.statement(), nodes[i%len(nodes)]
			want, _ := s.run(t, theirs, false)
			if want.code == sqlerr.QueryCanceled { // PostgreSQL has slow plans of its own
				skipped++
				continue
			}
			require.Empty(t, want.code, "%s: %s", s, want.message)
			problem := ""
			if got, _ := s.run(t, ours, false); got.code != "" || !slices.EqualFunc(want.rows, got.rows, slices.Equal) {
				s.kind += ", other rows" // so that an excess of work does not hide it
				problem = fmt.Sprintf("PostgreSQL: %s\nFasti: %s", want, got)
			} else if _, few := s.run(t, theirs, true); few <= fewRows {
				bounded++
				plan, work := s.run(t, ours, true)
				lines := slices.Concat(plan.rows...)
				if work > workFactor*few+g.slack(lines)*len(nodes) {
					problem = fmt.Sprintf("%d rows examined, against %d:\n%s", work, few, strings.Join(lines, "\n"))
				} else if !mayJoin.MatchString(s.sql) && slices.ContainsFunc(lines, joinStep.MatchString) {
					problem = "the plan has a join that the statement lacks:\n" + strings.Join(lines, "\n")
				}
			}
			if problem == "" {
				continue
			}
			if failures[s.kind]++; failures[s.kind] <= 3 {
				t.Errorf("%s\n%s\n%s", g, s, problem)
			}
		}
		mustRun(t, "DROP SCHEMA work CASCADE", nodes[0], theirs)
	}
	t.Logf("%d statements, of which %d had a bound on their work", *workStatements, bounded)
	require.Empty(t, failures)
	require.LessOrEqual(t, skipped, *workStatements/200, "PostgreSQL has timed out too often")
	require.Greater(t, bounded, *workStatements/5, "too few statements test the bound on work")
}

// slack returns how many rows beyond PostgreSQL's a statement may examine on each node.
func (g *workGenerator) slack(plan []string) int {
	// Without a primary key, an index on the time stores nothing, and new rows are in the order of their arrival.
	// So only reading a whole slice can find a time in it, or its first time.
	lacksTimeKey := g.layout.key == ""
	// A key that begins with the time does not serve the slices that the server has meanwhile packed by itself.
	hasBeenPacked := strings.HasPrefix(g.layout.key, "at") && slices.ContainsFunc(plan, segmentRead.MatchString)
	if strings.HasPrefix(g.state, "packed") || (lacksTimeKey || hasBeenPacked) && slices.ContainsFunc(plan, timeSearch.MatchString) {
		return batchSlack
	}
	return workSlack
}

func mustRun(t *testing.T, sql string, servers ...*pgconn.PgConn) {
	t.Helper()
	for _, c := range servers {
		if c == nil { // the test does without PostgreSQL
			continue
		}
		_, err := c.Exec(t.Context(), sql).ReadAll()
		require.NoError(t, err, sql)
	}
}

// workStatement is a statement with parameters, which runs in a transaction that is rolled back.
type workStatement struct {
	// kind names the forms that the statement consists of.
	kind, sql        string
	types, arguments []string
	isOrdered        bool
	// before runs in the same transaction.
	before string
}

func (s workStatement) String() string {
	return fmt.Sprintf("-- %s\n%s; %s; -- %s = %s", s.kind, s.before, s.sql, s.types, s.arguments)
}

// run returns the statement's rows, or with explain its plan and the number of rows that it has examined.
func (s workStatement) run(t *testing.T, c *pgconn.PgConn, explain bool) (_ result, work int) {
	mustRun(t, "BEGIN; "+s.before, c)
	defer mustRun(t, "ROLLBACK; DEALLOCATE ALL", c)
	sql := s.sql
	if s.types != nil {
		if r := run(t, c, fmt.Sprintf("PREPARE s(%s) AS %s", strings.Join(s.types, ", "), sql)); r.code != "" {
			return r, 0
		}
		sql = fmt.Sprintf("EXECUTE s(%s)", strings.Join(s.arguments, ", "))
	}
	if explain {
		plan := run(t, c, "EXPLAIN (ANALYZE, BUFFERS, COSTS OFF, TIMING OFF) "+sql)
		if plan.code == sqlerr.QueryCanceled {
			return plan, math.MaxInt32
		}
		require.Empty(t, plan.code, "%s: %s", s, plan.message)
		return plan, fastitest.ExaminedRows(slices.Concat(plan.rows...), workTables)
	}
	r := run(t, c, sql)
	if !s.isOrdered {
		slices.SortFunc(r.rows, slices.Compare)
	}
	return r, 0
}

var (
	workTables  = regexp.MustCompile(`^work_`)
	joinStep    = regexp.MustCompile(`Join|Nested Loop`)
	mayJoin     = regexp.MustCompile(`JOIN|USING|\(SELECT`)
	timeSearch  = regexp.MustCompile(`Time (Bounds|Cond):|Presorted Key: slices`)
	segmentRead = regexp.MustCompile(`Segments Read: [1-9]`)
)
