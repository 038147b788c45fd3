package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

const forwardedMetric = "fasti_forwarded_statements_total"

// jobLibrary has a function with an advisory lock, a sequence, a trigger and several tables.
const jobLibrary = `CREATE TABLE totals (queue int PRIMARY KEY, n int); INSERT INTO totals SELECT generate_series(0, 9), 0;
	CREATE TABLE jobs (id bigserial PRIMARY KEY, queue int, token text UNIQUE);
	CREATE FUNCTION count_job() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
		UPDATE totals SET n = n + 1 WHERE queue = NEW.queue; RETURN NULL; END $$;
	CREATE TRIGGER count_job AFTER INSERT ON jobs FOR EACH ROW EXECUTE FUNCTION count_job();
	CREATE FUNCTION enqueue(q int, t text) RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE j bigint; BEGIN
		IF q % 2 = 0 THEN PERFORM pg_advisory_xact_lock(q); END IF;
		INSERT INTO jobs (queue, token) VALUES (q, t) RETURNING id INTO j;
		RETURN j; END $$;
	CREATE FUNCTION total(q int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN (SELECT n FROM totals WHERE queue = q); END $$`

// TestForwarding runs statements through a follower and through a gateway. The manager runs them, and no client can tell.
func TestForwarding(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, append(make([]fastitest.NodeSpec, 3), fastitest.NodeSpec{Roles: "gateway"})...)
	fastitest.AwaitLeaders(t, c.DSN(), 3)
	manager := c.Manager(t)
	admin := client{t, c.Nodes[manager].Connect(t)}
	admin.run("%s; SELECT enqueue(0, NULL)", jobLibrary)
	admin.await(fmt.Sprint("1|", manager+1), "SELECT count(DISTINCT group_id), min(leader) FROM fasti.shards")
	for name, n := range map[string]*fastitest.ClusterNode{"follower": c.Nodes[(manager+1)%3], "gateway": c.Nodes[3]} {
		for _, test := range []func(forwarder){
			forwarder.learnsToForward, forwarder.looksLikeOneSession, forwarder.obeysRoles, forwarder.keepsSessionState, forwarder.waitsAndCancels,
			forwarder.lendsBlocks, forwarder.describesWhatItRuns, forwarder.executesPrepared, forwarder.checksEarlierRows,
			forwarder.notifiesInOrder, forwarder.sendsNoticesWithAnswer, forwarder.computesAtHome, forwarder.keepsLabelsApart,
		} {
			t.Run(name, func(t *testing.T) {
				test(forwarder{client{t, n.Connect(t)}, client{t, admin.Conn}, c.Nodes[manager]})
			})
		}
	}

	// A worker gives its locks up if its origin freezes before it has agreed to the commit.
	origin, holder := client{t, c.Nodes[3].Connect(t)}, client{t, c.Nodes[manager].Connect(t)}
	holder.run("SELECT pg_advisory_lock(6)")
	origin.run("SET fasti.forward = always")
	done := origin.start("SELECT enqueue(6, 'frozen')")
	admin.await("1", "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted")
	require.NoError(t, c.Nodes[3].Signal(syscall.SIGSTOP))
	holder.run("SELECT pg_sleep(1), pg_advisory_unlock(6)") // which outlasts the ticket
	admin.run("SET lock_timeout = '2min'; SELECT pg_advisory_xact_lock(6)")
	require.Equal(t, "0", admin.run("SELECT count(*) FROM jobs WHERE token = 'frozen'"))
	require.NoError(t, c.Nodes[3].Signal(syscall.SIGCONT))
	if <-done == nil { // on a slow machine the origin is fenced meanwhile
		require.Equal(t, "1", admin.run("SELECT count(*) FROM jobs WHERE token = 'frozen'"))
	}

	fastitest.AwaitValue(t, c.Nodes[3].DSN(), "SELECT 'up'", "up")
	freesLocksOfFenced(admin, c.Nodes[3])
	timesOutBesideSilentLeader(client{t, c.Nodes[(manager+1)%3].Connect(t)}, c.Nodes[manager], c.Nodes[(manager+2)%3])
}

// forwarder is a client whose node forwards, beside a superuser on the manager.
type forwarder struct {
	client
	admin   client
	manager *fastitest.ClusterNode
}

// countForwarded returns how many statements the manager has got during f.
func (x forwarder) countForwarded(f func()) int {
	before := x.manager.Metric(x.t, forwardedMetric)
	f()
	return int(x.manager.Metric(x.t, forwardedMetric) - before)
}

// By default a statement is forwarded once it has proved short, and a large one never.
func (x forwarder) learnsToForward() {
	total := 0
	require.NoError(x.t, x.QueryRow(x.t.Context(), "SELECT total($1)", 1).Scan(&total))
	write := func() {
		for range 20 {
			var id, n int
			require.NoError(x.t, x.QueryRow(x.t.Context(), "SELECT enqueue($1, $2)", 1, nil).Scan(&id))
			total++
			require.Equal(x.t, fmt.Sprint(total), x.admin.run("SELECT total(1)"))
			require.NoError(x.t, x.QueryRow(x.t.Context(), "SELECT total($1)", 1).Scan(&n))
			require.Equal(x.t, total, n)
			require.Equal(x.t, fmt.Sprint(id), x.run("SELECT lastval()"))
		}
	}
	// On an overloaded machine the first runs do not count as short.
	retry(x.t, func(r require.TestingT) { require.Equal(r, 40, x.countForwarded(write)) })

	x.admin.run("DROP TABLE IF EXISTS large; CREATE TABLE large AS SELECT generate_series(1, 50000) AS n")
	require.Zero(x.t, x.countForwarded(func() {
		for range 3 {
			require.Equal(x.t, "25000", x.run("SELECT count(*) FROM large WHERE n %% 2 = 0"))
		}
	}))
	x.run("SET fasti.forward = off")
	require.Zero(x.t, x.countForwarded(write))
}

// A forwarded statement has the settings and the identity of its session, and reports like any other.
func (x forwarder) looksLikeOneSession() {
	x.run("SET TimeZone = 'Asia/Tokyo'; SET app.tenant = 'seven'; SET client_encoding = 'LATIN1'")
	answers := func() (all []any) {
		for _, sql := range []string{
			"SELECT pg_backend_pid(), inet_client_port(), inet_server_port(), current_setting('app.tenant'), current_query(), chr(233), timestamptz '2020-01-01'",
			"SELECT now() <= clock_timestamp(), now() = statement_timestamp()",
			"UPDATE totals SET n = n WHERE queue < 3 RETURNING queue",
			"SELECT 1 / (total(9) - total(9))",
			"INSERT INTO totals VALUES (1, 0)",
			"SELECT '\xe9', total('x')",
		} {
			result := x.PgConn().ExecParams(x.t.Context(), sql, nil, nil, nil, nil).Read()
			all = append(all, result.CommandTag, result.FieldDescriptions, result.Rows, result.Err)
		}
		return all
	}
	x.run("SET fasti.forward = off")
	want := answers()
	x.run("SET fasti.forward = always")
	require.Equal(x.t, 5, x.countForwarded(func() { require.Equal(x.t, want, answers()) }))
}

// EXECUTE with constant arguments is forwarded like the statement of a driver.
func (x forwarder) executesPrepared() {
	x.run(`SET fasti.forward = always; PREPARE touch (int[], interval, text, bigint) AS
		UPDATE totals SET n = n WHERE queue = ANY ($1) RETURNING queue + $4, $2, $3 IS NULL`)
	require.Equal(x.t, 1, x.countForwarded(func() { require.Equal(x.t, "5|01:00:00|t", x.run("EXECUTE touch('{3}', '1 hour', NULL, 2)")) }))
	require.Equal(x.t, "5|01:00:00|f", x.run("EXECUTE touch('{3}', '1 hour', now()::text, 2)"))
}

// Workers serve several sessions, but each statement has the privileges and policies of its own.
func (x forwarder) obeysRoles() {
	x.admin.run(`CREATE ROLE ann; CREATE ROLE bob; CREATE TABLE notes (owner text PRIMARY KEY); INSERT INTO notes VALUES ('ann'), ('bob');
		ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON notes USING (owner = current_user); GRANT ALL ON notes TO ann, bob`)
	defer x.admin.run("DROP TABLE notes; DROP ROLE ann, bob")
	x.run("SET fasti.forward = always")
	require.Equal(x.t, 4, x.countForwarded(func() {
		for _, role := range []string{"ann", "bob", "ann", "bob"} {
			x.run("SET ROLE %s", role)
			require.Equal(x.t, role, x.run("TABLE notes"))
		}
	}))
	x.admin.run("REVOKE ALL ON notes FROM bob")
	x.requireFailure("42501", "TABLE notes")
}

// A statement that uses or leaves state of its session runs there, and writes once.
func (x forwarder) keepsSessionState() {
	x.admin.run(`CREATE OR REPLACE FUNCTION run(sql text) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
			UPDATE totals SET n = n + 1 WHERE queue = 2;
			BEGIN EXECUTE sql; EXCEPTION WHEN OTHERS THEN NULL; END;
			RETURN total(2); END $$;
		CREATE OR REPLACE PROCEDURE twice() LANGUAGE plpgsql AS $$ BEGIN PERFORM run('SELECT'); COMMIT; PERFORM run('SELECT'); END $$;
		UPDATE totals SET n = 0 WHERE queue = 2`)
	x.run("SET fasti.forward = always")
	id := x.run("SELECT enqueue(3, NULL)")
	for i, step := range []struct{ inside, check, want, undo string }{
		{"SELECT set_config('app.seen', currval('jobs_id_seq')::text, false)", "SHOW app.seen", id, ""},
		{"DO 'BEGIN FOR i IN 1..500 LOOP RAISE NOTICE ''%'', i; END LOOP; END'", "SELECT 4", "4", ""},
		{"SET work_mem = '7MB'", "SHOW work_mem", "7MB", ""},
		{"LISTEN woken", "SELECT pg_listening_channels()", "woken", "UNLISTEN *"},
		{"PREPARE kept AS SELECT 5", "EXECUTE kept", "5", ""},
		{"DECLARE held CURSOR WITH HOLD FOR SELECT 6", "FETCH held", "6", "CLOSE held"},
		{"SELECT pg_advisory_lock(77)", "SELECT pg_advisory_unlock(77)", "t", ""},
		{"CREATE TEMP TABLE mine AS SELECT 8", "TABLE mine", "8", "DISCARD TEMP"},
		{"SELECT setval('jobs_id_seq', " + id + " + 10)", "SELECT currval('jobs_id_seq') - " + id, "10", ""},
	} {
		require.Equal(x.t, 1, x.countForwarded(func() {
			require.Equal(x.t, fmt.Sprint(i+1), x.run("SELECT run($q$%s$q$)", step.inside))
		}), step.inside)
		require.Equal(x.t, step.want, x.run("%s", step.check), step.inside)
		if step.undo != "" {
			x.run("%s", step.undo)
		}
	}
	x.run("CALL twice()")
	require.Len(x.t, x.run("SELECT repeat('x', 2000000 + run('SELECT'))"), 2_000_012)
	require.Equal(x.t, "12", x.admin.run("SELECT total(2)"))
}

// A forwarded statement shows its waits, and ends with a cancellation or a timeout.
func (x forwarder) waitsAndCancels() {
	before := x.admin.run("SELECT total(4)")
	holder := client{x.t, x.manager.Connect(x.t)}
	holder.run("SELECT pg_advisory_lock(4)")
	x.run("SET fasti.forward = always")
	require.Equal(x.t, 2, x.countForwarded(func() {
		done := x.start("SELECT enqueue(4, NULL)")
		x.admin.await(fmt.Sprintf("{%d}", holder.pid()), "SELECT pg_blocking_pids(%d)", x.pid())
		x.admin.await("f", "SELECT granted FROM pg_locks WHERE locktype = 'advisory' AND pid = %d", x.pid())
		require.Equal(x.t, "active", x.admin.run("SELECT state FROM pg_stat_activity WHERE pid = %d", x.pid()))
		x.admin.run("SELECT pg_cancel_backend(%d)", x.pid())
		requireState(x.t, "57014", <-done)

		x.run("SET statement_timeout = 500")
		_, err := x.try("SELECT enqueue(4, NULL)")
		require.ErrorContains(x.t, err, "statement timeout")
	}))
	holder.run("SELECT pg_advisory_unlock(4)")
	require.Equal(x.t, before, x.admin.run("SELECT total(4)"))
}

// TestForwardingUnderKill kills and drains the manager while clients of the other nodes call a function, some with short
// timeouts. Connections without advisory locks last. A job exists exactly if its client has heard so, or has heard
// that this is unknown.
func TestForwardingUnderKill(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, append(make([]fastitest.NodeSpec, 3), fastitest.NodeSpec{Roles: "gateway"})...)
	fastitest.AwaitLeaders(t, c.DSN(), 3)
	admin := client{t, c.Nodes[3].Connect(t)}
	admin.run("%s; SELECT enqueue(0, NULL)", jobLibrary)
	var outcomes sync.Map // by token: the job's ID, or the SQLSTATE
	var calls atomic.Int64
	call := func(conn *pgx.Conn, queue int) error {
		token, id := fmt.Sprint(calls.Add(1)), int64(0)
		err := conn.QueryRow(context.WithoutCancel(t.Context()), "SELECT enqueue($1, $2)", queue, token).Scan(&id)
		if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Severity == "ERROR" {
			outcomes.Store(token, e.Code)
			return nil
		}
		if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "57P01" && queue%2 == 0 {
			outcomes.Store(token, "08007") // it has run on its own node, and lost its advisory lock
			return nil
		}
		outcomes.Store(token, id)
		return err
	}
	for round := range 4 {
		manager := c.Nodes[c.Manager(t)]
		var isDone atomic.Bool
		var clients sync.WaitGroup
		for i, n := range append(c.Nodes, c.Nodes...) {
			if n == manager {
				continue
			}
			x := client{t, n.Connect(t)}
			x.run("SET fasti.forward = always; SET statement_timeout = %d", i/4*(2+i))
			clients.Go(func() {
				for !isDone.Load() && !x.IsClosed() {
					if err := call(x.Conn, i); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		awaitCalls := func() {
			for want := calls.Load() + 200; calls.Load() < want && !t.Failed(); {
				time.Sleep(10 * time.Millisecond)
			}
		}
		awaitCalls()
		if round%2 == 0 {
			manager.Kill()
		} else {
			manager.Stop(t)
		}
		manager.Restart(t)
		c.Await(t)
		awaitCalls()
		isDone.Store(true)
		clients.Wait()
	}

	stored := map[string]int64{}
	var token string
	var id int64
	rows, err := admin.Query(t.Context(), "SELECT token, id FROM jobs WHERE token IS NOT NULL")
	require.NoError(t, err)
	_, err = pgx.ForEachRow(rows, []any{&token, &id}, func() error { stored[token] = id; return nil })
	require.NoError(t, err)
	codes := map[string]int{}
	for token, outcome := range outcomes.Range {
		id, exists := stored[fmt.Sprint(token)]
		if code, isError := outcome.(string); isError {
			codes[code]++
			require.Contains(t, []string{"57014", "57P03", "40001", "08007"}, code) // a second run would give 23505
			require.False(t, exists && code != "08007", "job %s exists after %s", token, code)
		} else {
			require.Equal(t, outcome, id)
		}
	}
	require.Equal(t, fmt.Sprint(len(stored)+1), admin.run("SELECT sum(n) FROM totals"))
	t.Logf("%d jobs; errors: %v", len(stored), codes)
}
