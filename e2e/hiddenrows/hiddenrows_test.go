package hiddenrows

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	seed       = flag.Uint64("seed", 1, "the seed of the schemas and statements")
	statements = flag.Int("statements", 1100, "how many statements run on a single node; a quarter as many run on three nodes")
)

func TestMain(m *testing.M) { fastitest.Main(m) }

// On a single node, generated statements give a role the same outcome whatever the hidden rows are.
func TestSingleNode(t *testing.T) {
	gotest.Slow(t)
	compare(t, 0, *statements, fastitest.Start(t, "--data", t.TempDir()).DSN())
}

// They do so too where other nodes run parts of their plans.
func TestThreeNodes(t *testing.T) {
	gotest.Slow(t)
	var dsns []string
	for _, n := range fastitest.StartCluster(t).Nodes {
		dsns = append(dsns, n.DSN())
	}
	compare(t, 1, *statements/4, dsns...)
}

// compare runs so many statements in pairs of databases. Each pair is reached through the next node.
func compare(t *testing.T, stream uint64, total int, dsns ...string) {
	const maxPerWorld, maxReported = 200, 5
	admin := connect(t, dsns[0])
	admin.mustRun("CREATE ROLE reader LOGIN")
	perWorld := min(max(total/len(protections), 1), maxPerWorld)
	differences, failed, undecided := map[string]int{}, 0, 0
	for number := 0; number*perWorld < total; number++ {
		r := rand.New(rand.NewPCG(*seed, stream<<32+uint64(number)))
		g := generator{r: r, w: newWorld(r, number)}
		a, b := load(admin, g.w, 0, dsns[number%len(dsns)]), load(admin, g.w, 1, dsns[number%len(dsns)])
		for range min(perWorld, total-number*perWorld) {
			s := g.statement()
			first, second := a.try(s), b.try(s)
			if first.err != "" {
				failed++
			}
			kind := difference(first, second)
			if kind == "" {
				continue
			}
			// The planner knows the statistics of all rows, so the databases may have different plans.
			if plan := (statement{sql: s.plan}); kind != "unexpected error" && s.dependsOnPlan && !reflect.DeepEqual(a.try(plan), b.try(plan)) {
				undecided++
				t.Logf("%s under different plans\n%s\nSET ROLE reader;\n%s;\nfirst:  %s\nsecond: %s", kind, g.w, s.sql, first, second)
				continue
			}
			if differences[kind]++; differences[kind] <= maxReported {
				t.Errorf("%s\n%s\nSET ROLE reader;\n%s;\nfirst:  %s\nsecond: %s", kind, g.w, s.sql, first, second)
			}
		}
		a.close()
		b.close()
		admin.mustRun("DROP DATABASE hidden_0 WITH (FORCE)")
		admin.mustRun("DROP DATABASE hidden_1 WITH (FORCE)")
	}
	t.Logf("seed %d: %d statements, of which %d failed and %d were not compared; differences: %v", *seed, total, failed, undecided, differences)
	require.Empty(t, differences)
	require.Less(t, failed, total/4, "most statements should get past their traps")
	require.LessOrEqual(t, undecided, total/100)
}

// load creates database 0 or 1 of a world, and returns a session of the role in it.
func load(admin *session, w world, database int, dsn string) *session {
	name := fmt.Sprint("hidden_", database)
	admin.mustRun("CREATE DATABASE " + name)
	dsn = strings.Replace(dsn, "/fasti?", "/"+name+"?", 1)
	owner := connect(admin.t, dsn)
	defer owner.close()
	for _, sql := range []string{w.before, w.fill(database), w.upkeep} {
		owner.mustRun(sql)
	}
	reader := connect(admin.t, strings.Replace(dsn, "//postgres@", "//reader@", 1))
	reader.mustRun("SET app.team = 1; SET app.word = 'word';" + readersObjects)
	return reader
}

// outcome is all that a statement tells its client. The rows and notices are sorted.
type outcome struct {
	err, tag      string
	rows, notices []string
}

func (o outcome) String() string {
	return fmt.Sprintf("%s%s, rows %.300s, %d notices %.300s", o.err, o.tag, fmt.Sprint(o.rows), len(o.notices), fmt.Sprint(o.notices))
}

// expectedError matches the SQLSTATEs of the traps. Any other error is a fault of the server or of the generator.
var expectedError = regexp.MustCompile(`^($|22|23514|P0001)`)

// difference names the way in which two outcomes differ, or returns "".
func difference(a, b outcome) string {
	switch {
	case !expectedError.MatchString(a.err) || !expectedError.MatchString(b.err):
		return "unexpected error"
	case a.err != b.err:
		return "errors differ"
	case !slices.Equal(a.notices, b.notices):
		return "notices differ"
	case a.tag == "EXPLAIN" && !slices.Equal(a.rows, b.rows):
		return "counts differ"
	case a.tag != b.tag || !slices.Equal(a.rows, b.rows):
		return "rows differ"
	}
	return ""
}

type session struct {
	t       *testing.T
	conn    *pgconn.PgConn
	notices []string
}

func connect(t *testing.T, dsn string) *session {
	s := &session{t: t}
	config, err := pgconn.ParseConfig(dsn)
	require.NoError(t, err)
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { s.notices = append(s.notices, n.Message) }
	s.conn, err = pgconn.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(s.close)
	return s
}

func (s *session) close() { _ = s.conn.Close(s.t.Context()) }

func (s *session) mustRun(sql string) {
	_, err := s.conn.Exec(s.t.Context(), sql).ReadAll()
	require.NoError(s.t, err, sql)
}

// counted matches what EXPLAIN ANALYZE has counted, as opposed to what the plan says.
var counted = regexp.MustCompile(`actual rows=.*|never executed|(Rows (Removed|Examined|Skipped|of)|Shards|Segments|Index Entries|Branch Taken).*|Node \d+: rows=\d+`)

// try runs a statement in a transaction that is rolled back.
func (s *session) try(st statement) (o outcome) {
	s.notices = nil
	results, err := s.conn.Exec(s.t.Context(), "BEGIN; "+st.sql).ReadAll()
	o.notices = slices.Sorted(slices.Values(s.notices))
	s.mustRun("ROLLBACK; DEALLOCATE ALL")
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		o.err = strings.Join([]string{e.Code, e.Message, e.Detail, e.Hint}, " ")
		return o
	}
	require.NoError(s.t, err, st.sql)
	last := results[len(results)-1]
	for _, row := range last.Rows {
		text := fmt.Sprintf("%q", row)
		if st.isExplained {
			text = counted.FindString(string(row[0]))
		}
		if text != "" {
			o.rows = append(o.rows, text)
		}
	}
	slices.Sort(o.rows)
	o.tag = last.CommandTag.String()
	return o
}
