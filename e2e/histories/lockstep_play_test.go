package histories

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"
)

// This file plays the steps of a program on one server, and observes what clients can see after each.

// observation is what clients see after a step, by aspect. An aspect is a kind and perhaps a session or a
// table, such as "answer a" or "locks jobs". An aspect with nothing to report is absent.
type observation map[string]string

// waits is the answer of a session whose statement waits for another session's lock.
const waits = "waits"

// dependencies is the answer after PostgreSQL has found a dangerous pattern among serializable transactions.
const dependencies = "ERROR 40001 for dependencies"

// stage is a server on which programs run one after the other.
type stage struct {
	t *testing.T
	// nodes has a connection string for each node.
	nodes   []string
	isFasti bool
}

// actor is a connection of a running program.
type actor struct {
	conn *pgconn.PgConn
	// prepared has the names of the prepared statements by their texts.
	prepared map[string]string
	// done gets the answer of the running statement. It is nil if none runs.
	done chan string
	// status is the transaction status after the last statement: 'I', 'T' or 'E'.
	status byte
	// The statement's goroutine collects these, until it sends the answer.
	notices       []string
	notifications []*pgconn.Notification
	// context says in which function or internal query the statement has failed.
	context string
}

// performance is one run of a program on a stage.
type performance struct {
	*stage
	actors map[string]*actor
	// observer looks at the tables and locks, and listens. It is never in a transaction between two steps.
	observer *actor
	// calls is the last value of the sequence that counts them, and hasFailed says that a statement has failed since.
	calls     int
	hasFailed bool
	// tables are those that the observer looks at.
	tables []string
}

// start resets the database, creates the program's schema and connects its sessions. The seed decides which
// node each one gets. settings are parameters of the sessions.
func (s *stage) start(p program, settings map[string]string) (*performance, error) {
	node := func(i int) string { return s.nodes[(int(p.seed%1000)+i)%len(s.nodes)] }
	f := &performance{stage: s, actors: map[string]*actor{}, observer: s.connect(node(int(p.seed/3%3)), nil)}
	sql, postgres := dialects("DROP SCHEMA public CASCADE; CREATE SCHEMA public; " + strings.Join(p.setup(), "; ") + "; LISTEN events")
	if !s.isFasti {
		sql = postgres
	}
	if o := ask(s.t.Context(), f.observer.conn, sql); o.failed() {
		f.close()
		return nil, fmt.Errorf("failed to create the schema: %s %s", o.code, o.message)
	}
	f.tables = []string{"jobs", "marks"}
	if strings.Contains(fmt.Sprint(p.features), "audit") {
		f.tables = append(f.tables, "audit")
	}
	for i, name := range sessionNames {
		f.actors[name] = s.connect(node(i), settings)
	}
	return f, nil
}

func (s *stage) connect(dsn string, settings map[string]string) *actor {
	config, err := pgconn.ParseConfig(dsn)
	require.NoError(s.t, err)
	a := &actor{prepared: map[string]string{}, status: 'I'}
	// The timers of the servers would choose different victims, so a program cancels one member of a cycle.
	maps.Copy(config.RuntimeParams, map[string]string{"timezone": "UTC", "deadlock_timeout": "1h"})
	maps.Copy(config.RuntimeParams, settings)
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { a.notices = append(a.notices, n.Message) }
	config.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) { a.notifications = append(a.notifications, n) }
	config.OnPgError = func(_ *pgconn.PgConn, e *pgconn.PgError) bool {
		a.context = e.Where
		return e.Severity != "FATAL"
	}
	a.conn, err = pgconn.ConnectConfig(s.t.Context(), config)
	require.NoError(s.t, err)
	return a
}

// close ends the sessions. It releases their locks first, because a server notices a closed connection only later.
func (f *performance) close() {
	for _, a := range f.actors {
		for a.done != nil {
			f.cancel(a)
			select {
			case <-a.done:
				a.done = nil
			case <-time.After(time.Second):
			}
		}
	}
	for _, a := range append(slices.Collect(maps.Values(f.actors)), f.observer) {
		ask(f.t.Context(), a.conn, "ROLLBACK; SELECT pg_advisory_unlock_all()")
		require.NoError(f.t, a.conn.Close(f.t.Context()))
	}
}

func (f *performance) cancel(a *actor) { f.look("SELECT pg_cancel_backend(%d)", a.conn.PID()) }

// look runs statements on the observer's connection.
func (f *performance) look(format string, args ...any) string {
	ctx, cancel := context.WithTimeout(f.t.Context(), *stall)
	defer cancel()
	return describe(f.observer.conn.Exec(ctx, fmt.Sprintf(format, args...)).ReadAll())
}

// describe returns the sorted rows of each statement, or its tag, and the SQLSTATE that ended the statements.
func describe(results []*pgconn.Result, err error) string {
	var parts []string
	for _, result := range results {
		var rows []string
		for _, row := range result.Rows {
			var values []string
			for _, value := range row {
				if value == nil {
					value = []byte("null")
				}
				values = append(values, string(value))
			}
			rows = append(rows, "("+strings.Join(values, ",")+")")
		}
		slices.Sort(rows)
		switch {
		case result.Err != nil:
		case len(rows) > 0:
			parts = append(parts, strings.Join(rows, " "))
		case result.CommandTag.Select():
			parts = append(parts, "none")
		default:
			parts = append(parts, result.CommandTag.String())
		}
	}
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		if parts = append(parts, "ERROR "+refusal.Code); strings.Contains(refusal.File, "predicate.c") {
			parts[len(parts)-1] = dependencies
		}
	} else if err != nil {
		parts = append(parts, "ERROR XX000 "+err.Error())
	}
	return strings.Join(parts, "; ")
}

// run sends a step and returns its answer.
func (a *actor) run(ctx context.Context, s step) string {
	sql := s.text()
	if s.form != asPrepared {
		return describe(a.conn.Exec(ctx, sql).ReadAll())
	}
	var values [][]byte
	for _, value := range s.arguments {
		values = append(values, []byte(value))
	}
	if a.prepared[sql] == "" {
		name := fmt.Sprintf("p%d", len(a.prepared))
		if _, err := a.conn.Prepare(ctx, name, sql, slices.Repeat([]uint32{pgtype.Int4OID}, len(values))); err != nil {
			return describe(nil, err)
		}
		a.prepared[sql] = name
	}
	result := a.conn.ExecPrepared(ctx, a.prepared[sql], values, nil, nil).Read()
	return describe([]*pgconn.Result{result}, result.Err)
}

// waiting returns the sessions whose statements have not returned.
func (f *performance) waiting() []string {
	return slices.DeleteFunc(slices.Clone(sessionNames), func(name string) bool { return f.actors[name].done == nil })
}

// perform sends a step, and returns the observation once every statement has returned or waits for a lock.
// expected is the other server's observation, or nil. It only keeps a wait that is about to end from counting.
func (f *performance) perform(s step, expected observation) observation {
	o := observation{}
	a := f.actors[s.session]
	switch s.form {
	case asInvisible:
		f.changeInvisibly(s.sql, o)
	case asCancel:
		f.cancel(a)
		f.settle(s.session, o, *stall)
	default:
		done := make(chan string, 1)
		a.done = done
		go func() { done <- a.run(f.t.Context(), s) }()
		f.settle(s.session, o, graceFor(s.session, expected))
	}
	// A statement that ends can release another one, so the sessions settle again until none has moved.
	for before := -1; before != len(f.waiting()); {
		before = len(f.waiting())
		for _, name := range f.waiting() {
			f.settle(name, o, graceFor(name, expected))
		}
	}
	f.observe(o)
	return o
}

// graceFor returns how long a session may be seen to wait before that counts. In a cluster, the list of waits
// lags behind a release. No program passes because of this time: it only delays the report of a difference.
func graceFor(name string, expected observation) time.Duration {
	if expected == nil || expected["answer "+name] == waits {
		return 0
	}
	return *grace
}

// settle records a session's answer, once its statement has returned or waits for another session.
func (f *performance) settle(name string, o observation, grace time.Duration) {
	a := f.actors[name]
	var pids []string
	for _, other := range f.actors {
		pids = append(pids, fmt.Sprint(other.conn.PID()))
	}
	for began := time.Now(); ; {
		select {
		case o["answer "+name] = <-a.done:
			a.done, a.status = nil, a.conn.TxStatus()
			o["status "+name] = string(a.status)
			// Triggers fire in the order of the rows, which SQL leaves open.
			// So does the number of the rows before one that fails.
			if slices.Sort(a.notices); isFailure(o["answer "+name]) || slices.ContainsFunc(a.notices, isFailure) {
				a.notices, f.hasFailed = slices.DeleteFunc(a.notices, func(notice string) bool { return !isFailure(notice) }), true
			}
			o.set("notices "+name, strings.Join(a.notices, ", "))
			// Only a session's own notifications have a moment by which they must have arrived.
			own := slices.DeleteFunc(a.notifications, func(n *pgconn.Notification) bool { return n.PID != a.conn.PID() })
			o.set("echoes "+name, f.describeNotifications(own))
			o.set("context "+name, a.context) // for the accepted differences; it is not compared
			a.notices, a.notifications, a.context = nil, nil, ""
			return
		case <-time.After(2*time.Millisecond + time.Since(began)/4):
		}
		if time.Since(began) >= grace && f.look("SELECT pg_blocking_pids(%d) && ARRAY[%s]", a.conn.PID(), strings.Join(pids, ",")) == "(t)" {
			if o["answer "+name] = waits; !f.isFasti {
				o["cause "+name], o["queued "+name] = f.look(causeQuery, a.conn.PID()), f.look(queuedQuery, a.conn.PID())
			}
			return
		}
		if time.Since(began) > *stall {
			o["answer "+name] = "ERROR XX000 the statement neither returns nor waits for a session"
			return
		}
	}
}

// causeQuery returns the mode for which a process waits, and each mode that another has or wants on that table.
// It is not compared, but tells the accepted differences why PostgreSQL waits.
const causeQuery = `SELECT DISTINCT w.mode, h.mode FROM pg_locks w LEFT JOIN pg_locks h ON w.locktype = 'relation' AND h.relation = w.relation AND h.pid <> w.pid
	AND h.mode <> 'SIReadLock'
	WHERE w.pid = %d AND NOT w.granted`

// queuedQuery tells them whether a process waits only behind others that wait too.
const queuedQuery = `SELECT bool_and(pg_blocking_pids(blocker) <> '{}') FROM unnest(pg_blocking_pids(%d)) blocker`

func (o observation) set(aspect, value string) {
	if value != "" {
		o[aspect] = value
	}
}

// describeNotifications keeps the order of the senders, but sorts the payloads that one sender has in a row.
func (f *performance) describeNotifications(all []*pgconn.Notification) string {
	var parts []string
	for len(all) > 0 {
		var payloads []string
		sender := all[0].PID
		for ; len(all) > 0 && all[0].PID == sender; all = all[1:] {
			payloads = append(payloads, all[0].Payload)
		}
		slices.Sort(payloads)
		name := "?"
		for candidate, a := range f.actors {
			if a.conn.PID() == sender {
				name = candidate
			}
		}
		parts = append(parts, fmt.Sprintf("%s%q", name, payloads))
	}
	return strings.Join(parts, " ")
}

// The observer's statements about a table @ never wait: the first one fails if the later ones would.
const (
	rowsProbe = `LOCK @ IN ROW SHARE MODE NOWAIT; SELECT id, q, n FROM @`
	// locksProbe returns the rows that a session holds. If there are any, strengthsProbe tells how they are held.
	locksProbe = `LOCK @ IN ROW SHARE MODE NOWAIT; SELECT id FROM @ EXCEPT SELECT id FROM (SELECT id FROM @ FOR UPDATE SKIP LOCKED) free;
		LOCK @ IN ROW EXCLUSIVE MODE NOWAIT`
	strengthsProbe = `LOCK @ IN ROW SHARE MODE NOWAIT; SELECT id FROM @ FOR KEY SHARE SKIP LOCKED; SELECT id FROM @ FOR SHARE SKIP LOCKED;
		SELECT id FROM @ FOR NO KEY UPDATE SKIP LOCKED`
	advisoryProbe = `SELECT k, pg_try_advisory_xact_lock_shared(k), pg_try_advisory_xact_lock(k) FROM generate_series(1, 2) k`
)

// probeOf returns the observer's statements for an aspect, or "".
func probeOf(aspect string) string {
	kind, table, _ := strings.Cut(aspect, " ")
	sql := map[string]string{"rows": rowsProbe, "locks": locksProbe, "strengths": strengthsProbe, "advisory": advisoryProbe}[kind]
	return strings.Join(strings.Fields(strings.ReplaceAll(sql, "@", table)), " ")
}

// observe adds what the observer sees.
func (f *performance) observe(o observation) {
	isQuiet := len(f.waiting()) == 0
	probe := func(aspect string) string {
		o[aspect] = f.probe(probeOf(aspect))
		return o[aspect]
	}
	probe("advisory")
	for _, table := range f.tables {
		// Whether a waiting statement keeps the observer from a table depends on the locks that it has taken so far.
		if probe("rows "+table) == "ERROR 55P03" && !isQuiet && !f.isFasti {
			o["rows "+table] = unknown
		}
		// Those depend on its plan.
		if isQuiet && strings.Contains(probe("locks "+table), "(") {
			probe("strengths " + table)
		}
	}
	if isQuiet {
		// So does the number of its calls, which therefore count for the step in which it ends.
		var calls int
		_, err := fmt.Sscanf(f.look("SELECT CASE WHEN is_called THEN last_value ELSE 0 END FROM calls"), "(%d)", &calls)
		require.NoError(f.t, err)
		if o["calls"] = fmt.Sprint(calls - f.calls); f.hasFailed {
			o["calls"] = unknown
		}
		f.calls, f.hasFailed = calls, false
		id := strings.Trim(f.look("SELECT pg_current_xact_id()"), "()")
		o["xmin"] = f.look("SELECT CASE WHEN pg_snapshot_xmin(pg_current_snapshot()) > '%s' THEN 'free' ELSE 'held' END", id)
	}
	// The observer's own notification comes after those of all commits so far.
	f.look("NOTIFY events")
	heard := f.observer.notifications
	require.NotEmpty(f.t, heard, "the observer lacks its own notification")
	o.set("notifications", f.describeNotifications(heard[:len(heard)-1]))
	f.observer.notifications, f.observer.notices = nil, nil
}

// unknown is a value of PostgreSQL's observation with which any value agrees.
const unknown = "unknown"

// probe runs one of the probes.
func (f *performance) probe(sql string) string {
	if f.isFasti || !strings.Contains(sql, "KEY SHARE") {
		return f.look("%s", sql)
	}
	// Despite SKIP LOCKED, PostgreSQL's FOR KEY SHARE waits for a transaction that has updated a row and then deleted it.
	// No session moves meanwhile, so that wait would never end.
	answer := strings.TrimPrefix(f.look("SET LOCAL lock_timeout = '20ms'; %s", sql), "SET; ")
	if answer == "LOCK TABLE; ERROR 55P03" {
		return unknown
	}
	return answer
}

// changeInvisibly makes one of invisibleChanges on Fasti, and notes an unexpected error.
func (f *performance) changeInvisibly(sql string, o observation) {
	if !f.isFasti {
		return
	}
	if lock, change, ok := strings.Cut(sql, " && "); ok {
		if sql = change; strings.Contains(f.look("%s IN EXCLUSIVE MODE NOWAIT; SELECT 1", lock), "ERROR") {
			return
		}
	}
	// A move may be refused for many reasons, such as an earlier move that is not cleaned up yet.
	if answer := f.look("%s", sql); strings.Contains(answer, "ERROR") && !strings.Contains(sql, "move_shards") || isInternal(answer) {
		o["change"] = answer
	}
}

func isFailure(text string) bool { return strings.Contains(text, "ERROR") }

func isInternal(answer string) bool { return strings.Contains(answer, "ERROR XX") }

// direct plays a program on PostgreSQL, and returns the steps as they were sent, with their observations.
//
// It puts off the steps of a session that waits, and ends a failed transaction or savepoint. It cancels a second
// statement that waits, because two statements that are released together would race.
func (s *stage) direct(p program, settings map[string]string) (sent []step, seen []observation) {
	f, err := s.start(p, settings)
	require.NoError(s.t, err, "seed %d", p.seed)
	defer f.close()
	send := func(next step) { sent, seen = append(sent, next), append(seen, f.perform(next, nil)) }
	for rest := slices.Clone(p.steps); ; {
		i := slices.IndexFunc(rest, func(next step) bool { return next.form == asCancel || !slices.Contains(f.waiting(), next.session) })
		if i < 0 {
			return sent, seen
		}
		next := rest[i]
		rest = slices.Delete(rest, i, i+1)
		a := f.actors[next.session]
		if next.form == asCancel && a.done == nil {
			continue
		}
		if a != nil && a.status == 'E' && !endsFailure.MatchString(next.sql) {
			rollback := step{session: next.session, sql: "ROLLBACK"}
			if hasSavepoint(sent, seen, next.session) {
				rollback.sql += " TO p"
			}
			send(rollback)
		}
		// PostgreSQL finds some deadlocks without its timer. Which member of a cycle fails is left open, so the program ends.
		if send(next); strings.Contains(fmt.Sprint(seen[len(seen)-1]), "40P01") {
			return sent[:len(sent)-1], seen[:len(seen)-1]
		}
		if len(f.waiting()) > 1 && !p.isPatient {
			send(step{session: next.session, form: asCancel})
		}
	}
}

// hasSavepoint reports whether a session's open transaction has a savepoint.
func hasSavepoint(sent []step, seen []observation, session string) bool {
	count := 0
	for i := range sent {
		switch answer := seen[i]["answer "+session]; {
		case seen[i]["status "+session] == "I":
			count = 0
		case answer == "SAVEPOINT":
			count++
		case answer == "RELEASE":
			count--
		}
	}
	return count > 0
}
