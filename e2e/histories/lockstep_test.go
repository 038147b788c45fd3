package histories

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	shrinkTime = flag.Duration("shrink", time.Minute, "how long TestLockStep may shrink a program that fails")
	failures   = flag.Int("failures", 1, "after how many failing programs TestLockStep stops")
	stall      = flag.Duration("stall", fastitest.AwaitLimit, "after how long TestLockStep fails a statement that neither returns nor waits")
	grace      = flag.Duration("grace", 300*time.Millisecond, "how long TestLockStep lets Fasti show a wait that PostgreSQL does not have")
)

const (
	// fixedPrograms is how many programs run without -explore.
	fixedPrograms = 12
	// programLength is about the number of steps of a program.
	programLength = 30
)

// TestLockStep runs generated programs of two or three sessions on PostgreSQL 18 and on Fasti, and compares
// what clients see after each step. With -nodes 3, each session is on another node.
func TestLockStep(t *testing.T) {
	gotest.Slow(t)
	fastitest.Need(t, fastitest.PostgresProgram("postgres"))
	l := startLockStep(t)
	failed, last := 0, *firstSeed
	for last = range seeds(fixedPrograms) {
		if d := l.confirm(drawProgram(last, programLength)); d != nil {
			t.Error(l.shrink(d).report())
			if failed++; failed == *failures {
				break
			}
		}
	}
	t.Logf("seeds %d to %d: %d steps compared, %d of them with a wait", *firstSeed, last, l.compared, l.waited)
	for _, reason := range slices.Sorted(maps.Keys(l.excused)) {
		t.Logf("%5d times: %s", l.excused[reason], reason)
	}
	for _, node := range l.cluster.Nodes {
		require.NotRegexp(t, "panic|XX000", node.Log())
	}
}

// lockStep has the two servers, and counts what was compared.
type lockStep struct {
	cluster          *fastitest.Cluster
	fasti, postgres  *stage
	compared, waited int
	// excused counts the differences that were no failures, by their reasons.
	excused map[string]int
}

func startLockStep(t *testing.T) *lockStep {
	// The servers run one small statement at a time, so further threads would only spin.
	t.Setenv("GOMAXPROCS", "1")
	// Autovacuum would take locks and transaction IDs at moments of its own.
	oracle := fastitest.StartPostgres(t, "-c", "fsync=off", "-c", "jit=off", "-c", "autovacuum=off", "-c", "log_min_messages=fatal")
	l := &lockStep{
		cluster:  fastitest.StartNodes(t, make([]fastitest.NodeSpec, *nodeCount)...),
		fasti:    &stage{t: t, isFasti: true},
		postgres: &stage{t: t, nodes: []string{oracle}},
		excused:  map[string]int{},
	}
	if *nodeCount > 1 {
		fastitest.AwaitLeaders(t, l.cluster.DSN(), *nodeCount)
	}
	for _, node := range l.cluster.Nodes {
		l.fasti.nodes = append(l.fasti.nodes, node.DSN())
	}
	mustRun(t, oracle, "postgres", "CREATE ROLE app")
	// Upkeep locks tables for a moment, which NOWAIT would notice. It runs as a step of the programs instead.
	mustRun(t, l.fasti.nodes[0], "fasti", "CREATE ROLE app", "ALTER DATABASE fasti SET fasti.keep_dropped = 0", "SELECT fasti.balance_shards(false)",
		"SELECT fasti.hold_work(name, '30 days') FROM unnest(ARRAY['merges', 'empty_shards']) name")
	return l
}

// divergence is an aspect in which the servers disagree after the last of a program's steps.
type divergence struct {
	// program has the steps that were sent up to the difference.
	program
	aspect string
	// fasti and postgres have the observations of those steps.
	fasti, postgres []observation
}

// got is what Fasti has shown, and want what PostgreSQL has.
func (d *divergence) got() string  { return d.fasti[len(d.fasti)-1][d.aspect] }
func (d *divergence) want() string { return d.postgres[len(d.postgres)-1][d.aspect] }

// kind is the aspect without its session or table.
func (d *divergence) kind() string { return strings.Fields(d.aspect)[0] }

// kinds are the kinds of aspects, with causes before their effects.
var kinds = []string{"setup", "change", "answer", "status", "rows", "notices", "calls", "echoes", "notifications", "locks", "strengths", "advisory", "xmin"}

// differingAspects returns the aspects in which two observations differ, in the order of kinds.
func differingAspects(a, b observation, actor string) (aspects []string) {
	both := maps.Clone(a)
	maps.Copy(both, b)
	for _, kind := range kinds {
		for _, aspect := range slices.Sorted(maps.Keys(both)) {
			if strings.Fields(aspect)[0] == kind && a[aspect] != b[aspect] && b[aspect] != unknown {
				aspects = append(aspects, aspect)
			}
		}
	}
	// The answer of the session that has acted may be the cause of another session's.
	if i := slices.Index(aspects, "answer "+actor); i > 0 {
		aspects[0], aspects[i] = aspects[i], aspects[0]
	}
	return aspects
}

// compare plays a program on both servers, and returns the first difference that nothing excuses, or nil.
func (l *lockStep) compare(p program) *divergence {
	d := &divergence{program: p}
	sent, expected := l.postgres.direct(p, nil)
	// Most programs of a cluster forward every statement that can be forwarded, even on its first run.
	settings := map[string]string{"fasti.forward": []string{"always", "always", "on", "always", "off"}[p.seed%5]}
	f, err := l.fasti.start(p, settings)
	if err != nil {
		d.aspect, d.fasti, d.postgres = "setup", []observation{{"setup": err.Error()}}, []observation{{}}
		return d
	}
	defer f.close()
	for i, s := range sent {
		d.steps, d.postgres, d.fasti = sent[:i+1], expected[:i+1], append(d.fasti, f.perform(s, expected[i]))
		l.compared++
		if len(f.waiting()) > 0 {
			l.waited++
		}
		for _, d.aspect = range differingAspects(d.fasti[i], expected[i], s.session) {
			reason, goesOn := l.excuse(d)
			if reason == "" {
				return d
			}
			if l.excused[reason]++; !goesOn {
				return nil
			}
		}
	}
	return nil
}

// confirm is compare, but drops a difference that does not come again in several runs. A cluster has
// events that no step controls, such as an election on a busy machine, after which transactions fail.
func (l *lockStep) confirm(p program) *divergence {
	d := l.compare(p)
	if d == nil || isInternal(d.got()) {
		return d
	}
	for range 4 {
		if again := l.compare(d.program); again != nil {
			return again
		}
	}
	l.fasti.t.Logf("this difference came only once:\n%s", d.report())
	l.excused["The difference came only once."]++
	return nil
}

// shrink drops steps and features for as long as the same kind of difference remains.
func (l *lockStep) shrink(d *divergence) *divergence {
	began := time.Now()
	try := func(p program) {
		if time.Since(began) >= *shrinkTime {
			return
		}
		smaller := l.compare(p)
		// The director may add steps again, such as a rollback.
		if smaller != nil && smaller.kind() == d.kind() && len(smaller.steps)+len(smaller.features) < len(d.steps)+len(d.features) {
			d = smaller
		}
	}
	for size := max(len(d.steps)/3, 1); size > 0; size /= 2 {
		for end := len(d.steps) - 1; end > 0; end = min(end-size, len(d.steps)) {
			p := d.program
			p.steps = slices.Delete(slices.Clone(p.steps), max(end-size, 0), end)
			try(p)
		}
	}
	for i := range slices.Backward(d.features) {
		p := d.program
		p.features = slices.Delete(slices.Clone(p.features), i, i+1)
		try(p)
	}
	return d
}

// report describes a difference, and has its program as a file for e2e/isolation.
func (d *divergence) report() string {
	var out strings.Builder
	fmt.Fprintf(&out, "%q differs after the last step.\n     Fasti: %s\nPostgreSQL: %s\n", d.aspect, d.got(), d.want())
	fmt.Fprintf(&out, "Repeat it: go test ./e2e/histories -run 'TestLockStep$' -nodes %d -seed %d -explore 1ms\n", *nodeCount, d.seed)
	out.WriteString("Or put this into e2e/isolation/testdata, and record PostgreSQL's answers there with -postgres -rewrite:\n\nscript\nsetup: DO $$ BEGIN CREATE ROLE app; EXCEPTION WHEN duplicate_object THEN END $$\n")
	for _, sql := range d.setup() {
		fmt.Fprintf(&out, "setup: %s\n", sql)
	}
	for i, s := range d.steps {
		switch s.form {
		case asInvisible:
			_, sql, _ := strings.CutLast(" && "+s.sql, " && ")
			fmt.Fprintf(&out, "setup: [[%s~]]\n", sql)
		case asCancel:
			fmt.Fprintf(&out, "cancel %s\n", s.session)
		case asPrepared:
			fmt.Fprintf(&out, "%s: %s \\bind %s\n", s.session, s.text(), strings.Join(s.arguments, " "))
		default:
			fmt.Fprintf(&out, "%s: %s\n", s.session, s.text())
		}
		for _, name := range sessionNames {
			if i < len(d.postgres) && name != s.session && d.postgres[i]["status "+name] != "" {
				fmt.Fprintf(&out, "settle %s\n", name)
			}
		}
	}
	if sql := probeOf(d.aspect); sql != "" {
		fmt.Fprintf(&out, "observer: %s\n", sql)
	}
	return out.String() + "----\n"
}
