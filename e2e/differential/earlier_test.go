package differential

import (
	"flag"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/previous"
	"github.com/dejaq/fasti/internal/gotest"
)

var earlierStatements = flag.Int("earlier-statements", 400, "how many statements of each generator TestEarlierBinary runs")

// TestEarlierBinary runs generated statements on an earlier release and on this one. What succeeded must
// give the same rows, and must not examine ten times as many.
func TestEarlierBinary(t *testing.T) {
	gotest.Slow(t)
	program := previous.Binary(t)
	for name, file := range map[string]string{"expressions": "tables", "queries": "tables", "programs": "programs"} {
		t.Run(name, func(t *testing.T) {
			both := startReleases(t, program)
			tables, err := grammars.ReadFile("testdata/" + file + ".sql")
			require.NoError(t, err)
			mustRun(t, "SET statement_timeout = 0", both.earlier, both.today)
			mustRun(t, string(tables), both.earlier, both.today)
			g, err := readGrammar(name)
			require.NoError(t, err)
			r := rand.New(rand.NewPCG(*seed, 1<<37))
			for range *earlierStatements {
				both.compare(workStatement{sql: g.say(r, "start", 2+r.IntN(4))})
			}
		})
	}
	t.Run("work", func(t *testing.T) {
		both := startReleases(t, program)
		mustRun(t, "CREATE ROLE work_reader; SET fasti.count_hidden_rows = on", both.earlier, both.today)
		for n := 0; n < *earlierStatements; n += *workPerTable {
			g := newWorkGenerator(rand.New(rand.NewPCG(*seed, 2<<32+uint64(n))), int(*seed) + n / *workPerTable, *workRows)
			g.load(t, both.today, nil)
			for _, sql := range slices.Concat([]string{"SET statement_timeout = 0"}, g.setup) {
				mustRun(t, sql, both.earlier)
			}
			for range *workPerTable {
				both.compare(g.statement())
			}
			mustRun(t, "DROP SCHEMA work CASCADE", both.earlier, both.today)
		}
	})
}

// releases has a session on a new node of each release.
type releases struct {
	t              *testing.T
	earlier, today *pgconn.PgConn
	// patience is how much longer the test waits, in all, for statements to become cheap. It spends that time only on
	// a statement that is not, while the server builds an index or takes statistics.
	patience time.Duration
	// measured counts the statements that have reported their work.
	measured int
}

func startReleases(t *testing.T, earlier string) *releases {
	start := func(program string) *pgconn.PgConn {
		return connect(t, (&fastitest.Cluster{Program: program}).Add(t, fastitest.NodeSpec{}).DSN())
	}
	r := &releases{t: t, earlier: start(earlier), today: start(""), patience: time.Minute}
	t.Cleanup(func() { require.Greater(t, r.measured, *earlierStatements/5, "too few statements have been compared") })
	return r
}

func (r *releases) compare(s workStatement) {
	const factor, fewest = 10, 30 // a ratio of smaller counts means little
	was, _ := s.run(r.t, r.earlier, false)
	if was.code != "" || previous.IsCorrected(s.sql) {
		return
	}
	now, _ := s.run(r.t, r.today, false)
	if now.code != "" || s.isOrdered && !slices.EqualFunc(was.rows, now.rows, slices.Equal) || compareSentence(s.sql, &was, &now) == different {
		r.t.Errorf("%s\nwas %s\nnow %s", s, was, now)
		return
	}
	if strings.HasPrefix(s.sql, "TRUNCATE") { // it has no plan
		return
	}
	r.measured++
	before, _ := r.examined(s, r.earlier)
	for {
		began := time.Now()
		rows, plan := r.examined(s, r.today)
		if rows < factor*max(before, fewest) {
			return
		}
		if r.patience <= 0 {
			r.t.Errorf("%s\nexamines %d rows instead of %d:\n%s", s, rows, before, plan)
			return
		}
		time.Sleep(100 * time.Millisecond)
		r.patience -= time.Since(began)
	}
}

var examinedTotal = regexp.MustCompile(`Rows Examined: (\d+)`)

func (r *releases) examined(s workStatement, c *pgconn.PgConn) (rows int, plan string) {
	explained, _ := s.run(r.t, c, true)
	plan = strings.Join(slices.Concat(explained.rows...), "\n")
	total := examinedTotal.FindStringSubmatch(plan)
	require.NotNil(r.t, total, "%s\n%s", s, explained)
	return mustAtoi(r.t, total[1]), plan
}
