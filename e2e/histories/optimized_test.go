package histories

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/internal/optimization"
)

var measuresGains = flag.Bool("gains", false, "run TestGainsOfOptimizations")

// An optimized plan may examine workFactor times as many rows as the plain one, and workSlack more. A plan that
// gives way has read some rows in vain, and a count of index entries is cheaper than a row.
const workFactor, workSlack = 4, 1000

// TestOptimizations runs generated statements on two servers, of which one has all optimizations and caches
// turned off. Their rows and their locks must agree. A difference names the optimization that causes it.
func TestOptimizations(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	cluster := fastitest.StartNodes(t, make([]fastitest.NodeSpec, *nodeCount)...)
	if *nodeCount > 1 {
		fastitest.AwaitLeaders(t, cluster.DSN(), *nodeCount)
	}
	reference := fastitest.Start(t, "--in-memory", "--caches-off", "all")
	for seed := range seeds(1) {
		g, database := newOptimizedGenerator(seed), fmt.Sprint("seed", seed)
		setup := optimizedSetup(g, 1)
		plain := newSubject(t, reference.DSN(), database, setup)
		usual := newSubject(t, cluster.Nodes[int(seed)%*nodeCount].DSN(), database, setup)
		compare := func(templates []string) {
			for _, template := range templates {
				if problem := compareWithPlain(g.draw(template), usual, plain); problem != "" {
					t.Errorf("%s\nRepeat it with: go test ./e2e/histories -run TestOptimizations -seed %d -nodes %d", problem, seed, *nodeCount)
				}
			}
		}
		compare(optimizedTemplates())
		// A user turns off one optimization, and the others must not rely on it.
		for _, name := range sessionSwitches() {
			for _, template := range workloads[name] {
				d := g.draw(template)
				require.Equal(t, plain.observe(d, "all"), usual.observe(d, name), "%s\nwith %s off, seed %d", d, name, seed)
			}
		}
		// The few draws of a workload may all have missed its optimization by chance.
		const moreDraws = 40
		for _, name := range missedBy(t, cluster) {
			compare(slices.Repeat(workloads[name], moreDraws))
		}
		plain.drop()
		if usual.drop(); t.Failed() {
			break
		}
	}
	require.Empty(t, missedBy(t, cluster), "the generator has not reached these optimizations")
}

// sessionSwitches returns the names of the workloads, except those of caches, which a session cannot turn off.
func sessionSwitches() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(workloads)), func(name string) bool {
		_, err := optimization.Parse(name, false)
		return err != nil
	})
}

// optimizedTemplates returns the templates of one round: each workload a few times, and nested statements.
func optimizedTemplates() (templates []string) {
	const repeats, nested = 4, 150
	for _, name := range slices.Sorted(maps.Keys(workloads)) {
		templates = append(templates, slices.Repeat(workloads[name], repeats)...)
	}
	return append(templates, slices.Repeat([]string{"<statement>"}, nested)...)
}

// missedBy returns the optimizations that no node has used.
func missedBy(t *testing.T, cluster *fastitest.Cluster) (missed []string) {
	var used []string
	for _, node := range cluster.Nodes {
		conn := connect(t, node.DSN(), "fasti")
		answer := ask(t.Context(), conn, "SELECT name FROM fasti.optimizations WHERE uses > 0 OR uses IS NULL")
		require.NoError(t, conn.Close(t.Context()))
		require.Empty(t, answer.message)
		used = append(used, answer.lines...) // only the server of make test counts
	}
	for _, e := range optimization.All() {
		require.True(t, workloads[e.Name] != nil || unreached[e.Name] != "", "%s has no workload", e.Name)
		if !slices.Contains(used, e.Name) && unreached[e.Name] == "" && (*nodeCount > 1 || !slices.Contains(onlyInClusters, e.Name)) {
			missed = append(missed, e.Name)
		}
	}
	return missed
}

// drawn is a generated statement.
type drawn struct {
	sql string
	// arguments are those of its parameters. It is prepared if it has any.
	arguments [][]byte
	// commits says that it runs outside a transaction block.
	commits bool
}

func (d drawn) String() string { return fmt.Sprintf("%s; -- %q", d.sql, d.arguments) }

// draw expands a template into a statement with literals or with parameters.
func (g *generator) draw(template string) (d drawn) {
	template, d.commits = strings.CutPrefix(template, "!")
	d.sql = g.statement(template)
	d.commits = d.commits || !writesOrLocks.MatchString(d.sql)
	values := g.arguments(d.sql)
	if !strings.Contains(template, parameter) && g.random.IntN(2) == 0 {
		d.sql = withLiterals(d.sql, values)
		return d
	}
	d.sql = withParameters(d.sql)
	for _, v := range values {
		d.arguments = append(d.arguments, []byte(v))
	}
	return d
}

var (
	writesOrLocks = regexp.MustCompile(`INSERT|UPDATE|DELETE|SHARE`)
	// What a continuous aggregate examines depends on how far its background job has come.
	readsRollup = regexp.MustCompile(`FROM (hourly|named)`)
	// The plan decides how many rows a subquery in a condition locks, in PostgreSQL too.
	innerLock = regexp.MustCompile(`FOR [A-Z ]+\)`)
)

// run sends a statement after a prefix, and returns its sorted rows and its tag, or its SQLSTATE.
func (d drawn) run(t *testing.T, conn *pgconn.PgConn, prefix string) []string {
	if d.arguments == nil {
		o := ask(t.Context(), conn, prefix+d.sql)
		require.NotEqual(t, "XX000", o.code, "%s: %s", d, o.message)
		return append(o.lines, o.code)
	}
	const int4 = 23
	types := slices.Repeat([]uint32{int4}, len(d.arguments))
	var result *pgconn.Result
	if d.commits { // some shortcuts need the whole statement in one message
		result = conn.ExecParams(t.Context(), prefix+d.sql, d.arguments, types, nil, nil).Read()
	} else {
		_, err := conn.Prepare(t.Context(), "", prefix+d.sql, types)
		require.NoError(t, err, "%s", d)
		result = conn.ExecPrepared(t.Context(), "", d.arguments, nil, nil).Read()
	}
	if refusal, ok := errors.AsType[*pgconn.PgError](result.Err); ok && refusal.Code != "XX000" {
		return []string{refusal.Code}
	}
	require.NoError(t, result.Err, "%s", d)
	lines := []string{result.CommandTag.String()}
	for _, row := range result.Rows {
		lines = append(lines, fmt.Sprintf("%q", row))
	}
	slices.Sort(lines)
	return lines
}

// subject is a database of one server, with a session that runs statements and one that watches its locks.
type subject struct {
	t              *testing.T
	dsn, database  string
	conn, observer *pgconn.PgConn
	// off is the session's fasti.optimizations_off.
	off string
}

func newSubject(t *testing.T, dsn, database string, setup []string) *subject {
	mustRun(t, dsn, "fasti", "CREATE DATABASE "+database)
	mustRun(t, dsn, database, setup...)
	return &subject{t: t, dsn: dsn, database: database, conn: connect(t, dsn, database), observer: connect(t, dsn, database)}
}

func (s *subject) drop() { mustRun(s.t, s.dsn, "fasti", "DROP DATABASE "+s.database+" (FORCE)") }

func (s *subject) must(conn *pgconn.PgConn, sql string) []string {
	o := ask(s.t.Context(), conn, sql)
	require.Empty(s.t, o.message, sql)
	return o.lines
}

// turnOff changes the setting only if it has to, because that discards the session's plans.
func (s *subject) turnOff(names string) {
	if s.off != names {
		s.must(s.conn, "SET fasti.optimizations_off = '"+names+"'")
		s.off = names
	}
}

// observe runs a statement without some optimizations, and returns all that a client can see of it.
func (s *subject) observe(d drawn, off string) (seen []string) {
	if s.turnOff(off); d.commits {
		return d.run(s.t, s.conn, "")
	}
	s.must(s.conn, "BEGIN")
	defer s.must(s.conn, "ROLLBACK")
	if seen = d.run(s.t, s.conn, ""); s.conn.TxStatus() != 'T' {
		return seen
	}
	for _, table := range []string{"jobs", "marks"} {
		seen = append(seen, s.must(s.conn, "SELECT '"+table+"', count(*), sum(id * n) FROM "+table)...)
		if !innerLock.MatchString(d.sql) && !strings.Contains(d.sql, "mail") {
			seen = append(seen, s.must(s.observer, "SELECT 'free', count(*), sum(id) FROM (SELECT id FROM "+table+" FOR UPDATE SKIP LOCKED) x")...)
		}
	}
	return seen
}

// examined returns how many rows a query examines without some optimizations.
func (s *subject) examined(d drawn, off string) int {
	s.turnOff(off)
	m := rowsExamined.FindStringSubmatch(strings.Join(d.run(s.t, s.conn, "EXPLAIN ANALYZE "), "\n"))
	if m == nil { // the statement has failed, or its counts are hidden
		return 0
	}
	n, err := strconv.Atoi(m[1])
	require.NoError(s.t, err)
	return n
}

// compareWithPlain returns how the optimized run of a statement differs from the plain one, or "".
func compareWithPlain(d drawn, usual, plain *subject) string {
	want := plain.observe(d, "all")
	if got := usual.observe(d, ""); !slices.Equal(got, want) {
		at := culprit(func(off string) bool { return slices.Equal(usual.observe(d, off), want) })
		return fmt.Sprintf("%s\ngives %.500s\nbut with %s off %.500s", d, fmt.Sprint(got), at, fmt.Sprint(want))
	}
	if writesOrLocks.MatchString(d.sql) || readsRollup.MatchString(d.sql) {
		return ""
	}
	// The plain plan is often slow, so it is asked only if the optimized one is not cheap anyway.
	if got := usual.examined(d, ""); got > workSlack {
		if most := workFactor*plain.examined(d, "all") + workSlack; got > most {
			at := culprit(func(off string) bool { return usual.examined(d, off) <= most })
			return fmt.Sprintf("%s\nexamines %d rows, but at most %d with %s off", d, got, most, at)
		}
	}
	return ""
}

// culprit halves the list of optimizations until it finds the one at which a fault goes away.
func culprit(isRight func(off string) bool) string {
	var names []string
	for _, e := range optimization.All() {
		if e.Kind != optimization.Cache {
			names = append(names, e.Name)
		}
	}
	// The fault shows with the first wrong names off, and not with the first right names.
	wrong, right := 0, len(names)
	if !isRight("all") {
		return "all caches, or on a single node,"
	}
	for right-wrong > 1 {
		if middle := (wrong + right) / 2; isRight(strings.Join(names[:middle], ",")) {
			right = middle
		} else {
			wrong = middle
		}
	}
	return names[right-1]
}

// The search names the optimization whose switch mends a fault.
func TestCulprit(t *testing.T) {
	for _, e := range optimization.All() {
		if e.Kind != optimization.Cache {
			require.Equal(t, e.Name, culprit(func(off string) bool { return off == "all" || slices.Contains(strings.Split(off, ","), e.Name) }))
		}
	}
}

// TestGainsOfOptimizations prints, for each optimization, the time of its workload without it divided by that with it.
// That is the median of three turns, on tables with 25 times the rows of TestOptimizations.
func TestGainsOfOptimizations(t *testing.T) {
	gotest.Slow(t)
	if !*measuresGains {
		t.Skip("run by make bench NAME=optimizations")
	}
	cluster := fastitest.StartNodes(t, make([]fastitest.NodeSpec, *nodeCount)...)
	s := newSubject(t, cluster.Nodes[*nodeCount-1].DSN(), "gains", optimizedSetup(newOptimizedGenerator(1), 25))
	for _, name := range sessionSwitches() {
		t.Run(name, func(t *testing.T) {
			// spend runs so many statements, or enough for a tenth of a second. Both sides get the same ones.
			spend := func(off string, statements int) (time.Duration, int) {
				g, began, n := newOptimizedGenerator(1), time.Now(), 0
				for ; n < statements || statements == 0 && time.Since(began) < 100*time.Millisecond; n++ {
					d := g.draw(workloads[name][n%len(workloads[name])])
					if s.turnOff(off); !d.commits {
						s.must(s.conn, "BEGIN")
					}
					if d.run(t, s.conn, ""); !d.commits {
						s.must(s.conn, "ROLLBACK")
					}
				}
				return time.Since(began), n
			}
			var ratios []float64
			for range 3 {
				without, statements := spend(name, 0)
				with, _ := spend("", statements)
				ratios = append(ratios, float64(without)/float64(with))
			}
			slices.Sort(ratios)
			t.Logf("%s: %.2f", name, ratios[1])
		})
	}
}
