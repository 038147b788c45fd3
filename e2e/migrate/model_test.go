package migrate

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	seedFlag = flag.Uint64("seed", 1, "the seed of TestModel, or 0 for a random one")
	// The command is held up while the source waits, so without giving way it exceeds any limit.
	maxWaitFlag = flag.Duration("max-wait", 20*time.Second, "how long a statement of the source may wait in TestModel; an idle machine keeps 2s")
)

// commandSteps has a statement of each step that the command takes on the target, in their order.
var commandSteps = []struct{ flag, statement string }{
	{"--follow", "CREATE SCHEMA fasti_migration"},
	{"--follow", "SET lsn = 0"},
	{"--follow", "CREATE TABLE public.orders"},
	{"--follow", "FROM STDIN"},
	{"--follow", "INSERT INTO fasti_migration.followed"},
	{"--follow", "CREATE INDEX"},
	{"--follow", "VALUES ('first copy'"},
	{"--follow", "VALUES ('comparison after"},
	{"--verify", "TO STDOUT"},
	{"--finish", "UPDATE fasti_migration.stream"},
	{"--finish", "setval"},
	{"--finish", "DROP SCHEMA fasti_migration"},
	{"--finish", "DELETE FROM fasti_migration.steps"},
	{"--finish", "CREATE TRIGGER"},
}

// A workload changes the source in one session, so its statements can only wait for the command.
type workload struct {
	source database
	random *rand.Rand
	// The first statement of each cycle is its next one.
	cycles [][]string
}

func newWorkload(t *testing.T, p pair, seed uint64) *workload {
	t.Helper()
	script, err := os.ReadFile("testdata/model.sql")
	require.NoError(t, err)
	paragraphs := strings.Split(strings.TrimSpace(string(script)), "\n\n")
	w := &workload{source: open(t, p.source.dsn), random: rand.New(rand.NewPCG(seed, 0))}
	limit := maxWaitFlag.Milliseconds()
	w.source.run(t, fmt.Sprintf("%s SET lock_timeout = %d; SET deadlock_timeout = %d", paragraphs[0], limit, limit/2))
	for _, paragraph := range paragraphs[1:] {
		w.cycles = append(w.cycles, strings.Split(paragraph, "\n"))
	}
	w.cycles[0] = w.cycles[0][1:] // the comment
	return w
}

// advance runs the next statement of a cycle. The test goes on after a failure, to find other faults too.
func (w *workload) advance(t *testing.T, cycle int) {
	sql := w.cycles[cycle][0]
	if err := w.source.conn.Exec(t.Context(), sql).Close(); err != nil {
		t.Errorf("a statement of the source has failed: %s: %v", sql, err)
		_ = w.source.conn.Exec(t.Context(), "ROLLBACK").Close()
		return
	}
	w.cycles[cycle] = append(w.cycles[cycle][1:], sql)
}

// change writes rows, and advances some random cycles.
func (w *workload) change(t *testing.T, n int) {
	w.advance(t, 0)
	for range n {
		w.advance(t, w.random.IntN(len(w.cycles)))
	}
}

// inBackground keeps changing the source until the returned function is called. The DDL ends
// earlier, because a command on a slow machine could give way to it for ever.
func (w *workload) inBackground(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	group.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if i < 20 {
				w.change(t, i%2)
			} else {
				w.advance(t, 0)
			}
			time.Sleep(40 * time.Millisecond)
		}
	})
	return func() {
		cancel()
		group.Wait()
	}
}

// interrupt runs the command up to a step, changes the source while it is held up there, and then
// kills it or lets that step fail.
func (w *workload) interrupt(t *testing.T, p pair, flag, statement string) {
	t.Helper()
	p, wire := p.withTripwire(t, statement)
	f := p.spawn(t, flag)
	awaitStep := func() { f.await(t, statement, func() bool { return wire.hasTripped.Load() || f.hasExited() }) }
	if flag != "--finish" {
		func() {
			defer w.inBackground(t)()
			awaitStep()
		}()
		// Concurrent DDL may fail a run, as a renamed enum label does. That must be no dead end.
		if !wire.hasTripped.Load() {
			t.Logf("running %s again after:\n%s", flag, f)
			f = p.spawn(t, flag)
		}
	}
	awaitStep()
	if f.hasExited() && f.cmd.ProcessState.Success() {
		p.requireSameTables(t)
	}
	require.True(t, wire.hasTripped.Load(), "the command has not reached: %s", statement)
	w.change(t, 6)
	if w.random.IntN(2) == 0 {
		// A command that has given way tries again after a failure, so it is killed then.
		printed := len(f.String())
		wire.outcome <- failStatement
		f.await(t, "a failure", func() bool { return f.hasExited() || strings.Contains(f.String()[printed:], "trying again") })
		f.kill()
	} else {
		f.kill()
		wire.outcome <- dropStatement
	}
	require.False(t, f.cmd.ProcessState.Success())
}

// requireSameAccess asks both servers what each role of the model may do.
func (p pair) requireSameAccess(t *testing.T) {
	t.Helper()
	const (
		roles     = "WITH r AS (SELECT * FROM pg_authid WHERE rolname !~ '^(pg_|postgres|fasti)') SELECT r.rolname, "
		relations = " pg_class c WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p', 'v')"
	)
	p.requireSame(t,
		roles+`rolcanlogin, rolsuper, rolcreatedb, rolconnlimit, rolpassword, has_database_privilege(oid, current_database(), 'CONNECT'),
			has_database_privilege(oid, current_database(), 'CREATE'), has_schema_privilege(oid, 'public', 'USAGE'),
			has_function_privilege(oid, 'raise_amount()', 'EXECUTE'), has_column_privilege(oid, 'orders', 'amount', 'UPDATE'),
			(SELECT string_agg(roleid::regrole || ' ' || admin_option, ',') FROM pg_auth_members WHERE member = r.oid) FROM r ORDER BY 1`,
		roles+`relname, kind FROM r, unnest('{SELECT,INSERT,UPDATE,DELETE,DELETE WITH GRANT OPTION}'::text[]) kind,`+relations+
			" AND has_table_privilege(r.oid, c.oid, kind) ORDER BY 1, 2, 3",
		"SELECT relname, relowner::regrole, relrowsecurity, (SELECT min(qual) FROM pg_policies WHERE tablename = relname) FROM"+relations+" ORDER BY 1",
		"SELECT count(*) FROM pg_default_acl, aclexplode(defaclacl) WHERE grantee = 'payroll'::regrole")
}

// TestModel interrupts the command at each of its steps, while the source gets random writes, DDL and
// grants. The source is the model: none of its statements may fail or wait long, and the exit status 0
// must mean that the target has the same rows, schema and access.
func TestModel(t *testing.T) {
	gotest.Slow(t)
	t.Run("everything", func(t *testing.T) {
		checkHistory(t, func(t *testing.T, p pair, w *workload) {
			for _, step := range commandSteps {
				w.interrupt(t, p, step.flag, step.statement)
			}
			// The writers have returned after a late failure, so the migration must be able to follow again.
			f := p.follow(t)
			w.change(t, 6)
			f.stop(t)
		})
	})
	// A changed definition has its table copied again, which could hide rows that a cutover has lost.
	t.Run("rows", func(t *testing.T) {
		checkHistory(t, func(t *testing.T, p pair, w *workload) {
			w.cycles = w.cycles[:2]
			w.interrupt(t, p, "--follow", "TO STDOUT")
			w.interrupt(t, p, "--finish", "CREATE TRIGGER")
		})
	})
}

// checkHistory finishes the migration after a history, and compares the servers.
func checkHistory(t *testing.T, history func(*testing.T, pair, *workload)) {
	t.Helper()
	onBothVersions(t, func(t *testing.T, postgres, pgDump string) {
		seed := *seedFlag
		if seed == 0 {
			seed = rand.Uint64()
		}
		t.Log("seed", seed)
		p := newPair(t, postgres, fastitest.Start(t, "--in-memory"), "model")
		p.pgDump = pgDump
		history(t, p, newWorkload(t, p, seed))
		p.finish(t)
		p.requireSameAccess(t)
		p.requireSame(t, "TABLE turnover ORDER BY 1", "TABLE events ORDER BY 1, 2", "INSERT INTO orders (amount) VALUES (1) RETURNING *",
			"SELECT indexname FROM pg_indexes WHERE schemaname = 'public' ORDER BY 1",
			"SELECT DISTINCT conname, convalidated FROM pg_constraint WHERE connamespace = 'public'::regnamespace AND contype <> 'n' ORDER BY 1")
	})
}
