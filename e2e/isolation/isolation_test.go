// Package isolation plays scripts of several connections at once against the server:
// who waits, who sees what, who fails. The answers are recorded from PostgreSQL 15.
// make sql-cluster plays them on a cluster, where the connections take turns among the nodes.
package isolation

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var postgresFlag = flag.Bool("postgres", false, "play on PostgreSQL; with -rewrite that records its answers")

var fullFlag = flag.Bool("full", false, "claim 100,000 jobs from 64 connections")

func TestMain(m *testing.M) { fastitest.Main(m) }

// patience is how long a statement may take before it counts as waiting for another
// connection.
const patience = 700 * time.Millisecond

// stallLimit replaces patience where the recorded transcript says that something must happen. A busy
// machine can stall any statement for longer than patience. Only a failing test waits this long.
const stallLimit = time.Minute

// TestIsolation plays all scripts. A command is a list of steps, each a statement of a
// connection, "a: UPDATE …", in its simple protocol; those of "setup:" come first, and
// only their errors are shown. A step that does not end soon is said to wait, and its answer stands behind
// the step that let it go on: a COMMIT or ROLLBACK, or "settle", which lets all come to
// their end, or those that it names. The connections, tables and functions of a script are gone at its end.
//
// "deadlock b: UPDATE …" is a step that closes a cycle with all waiting connections; see closeCycle.
//
// "cancel b" cancels the statement for which b waits. "a: SELECT $1 \bind 3" is a prepared statement with integer
// parameters. In "[[x~y]]", x is for Fasti and y for PostgreSQL.
//
// "levels" plays its steps under READ COMMITTED and under REPEATABLE READ.
//
// To record: go test ./e2e/isolation -postgres -rewrite
func TestIsolation(t *testing.T) {
	fastitest.Parallel(t)
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		// The scripts mostly wait, so each file has its own server and the files overlap.
		fastitest.Parallel(t)
		dsn := serverWith(t, "--in-memory")
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			recorded := d.Expected
			if d.Rewrite {
				recorded = ""
			}
			if d.Cmd == "levels" {
				var out strings.Builder
				for _, level := range []string{"READ COMMITTED", "REPEATABLE READ"} {
					fmt.Fprintln(&out, level)
					script := strings.ReplaceAll(d.Input, ": BEGIN", ": BEGIN ISOLATION LEVEL "+level)
					out.WriteString(play(t, dsn, script, strings.TrimPrefix(recorded, out.String())))
				}
				return out.String()
			}
			return play(t, dsn, d.Input, recorded)
		})
	})
}

// play runs a script and returns its transcript. The recorded transcript only decides how long to wait
// at each step.
func play(t *testing.T, dsn func() string, script, recorded string) string {
	s := stage{dsn: dsn, t: t, players: map[string]*player{}, recorded: recorded}
	defer s.close()
	for step := range strings.Lines(script) {
		s.play(strings.TrimSpace(step))
	}
	return s.out.String()
}

// stage is a running script.
type stage struct {
	t       *testing.T
	dsn     func() string
	players map[string]*player
	waiting []string // players, in the order of their steps
	out     strings.Builder
	// recorded is the transcript that out should become.
	recorded string
}

// expects reports whether the transcript is as recorded so far, and should continue with text.
func (s *stage) expects(text string) bool { return strings.HasPrefix(s.recorded, s.out.String()+text) }

// player is a connection.
type player struct {
	conn   *pgconn.PgConn
	answer chan string
}

func (s *stage) player(name string) *player {
	p := s.players[name]
	if p == nil {
		conn, err := pgconn.Connect(s.t.Context(), s.dsn())
		require.NoError(s.t, err)
		p = &player{conn, make(chan string, 1)}
		s.players[name] = p
	}
	return p
}

var dialect = regexp.MustCompile(`\[\[(.*?)~(.*?)\]\]`)

func (s *stage) play(step string) {
	if names, ok := strings.CutPrefix(step, "settle"); ok {
		s.settle(10*time.Second, strings.Fields(names)...)
		return
	}
	if name, ok := strings.CutPrefix(step, "cancel "); ok {
		s.player("watcher").run(s.t.Context(), fmt.Sprintf("SELECT pg_cancel_backend(%d)", s.players[name].conn.PID()))
		s.settle(stallLimit, name)
		return
	}
	choice := "$1"
	if *postgresFlag {
		choice = "$2"
	}
	name, sql, ok := strings.Cut(dialect.ReplaceAllString(step, choice), ": ")
	require.True(s.t, ok, "no step: %q", step)
	if name, ok := strings.CutPrefix(name, "deadlock "); ok {
		s.closeCycle(name, sql)
		return
	}
	p := s.player(name)
	if name == "setup" {
		if got := p.run(s.t.Context(), sql); strings.HasPrefix(got, "ERROR") {
			fmt.Fprintf(&s.out, "setup: %s\n", got)
		}
		return
	}
	go func() { p.answer <- p.run(s.t.Context(), sql) }()
	limit := patience
	if s.expects(name + ": waits\n") {
		sent := time.Now()
		s.awaitBlocked(p)
		limit -= time.Since(sent)
	}
	if !s.hear(name, limit) {
		fmt.Fprintf(&s.out, "%s: waits\n", name)
		s.waiting = append(s.waiting, name)
		return
	}
	if strings.HasPrefix(sql, "COMMIT") || strings.HasPrefix(sql, "ROLLBACK") {
		s.settle(patience)
	}
}

// closeCycle runs a statement that causes a deadlock, and ends the transactions of all members of
// the cycle. The victim is the member whose timer fires first, which depends on the machine's speed.
// The transcript therefore lists the outcomes in alphabetical order, without names.
func (s *stage) closeCycle(name, sql string) {
	// The limit ends the wait if the server misses the deadlock.
	ctx, cancel := context.WithTimeout(s.t.Context(), stallLimit)
	defer cancel()
	last := s.player(name)
	go func() { last.answer <- last.run(ctx, sql) }()
	s.waiting = append(s.waiting, name)
	outcomes := make([]string, len(s.waiting))
	var members sync.WaitGroup
	for i, name := range s.waiting {
		p := s.players[name]
		members.Go(func() {
			select {
			case outcomes[i] = <-p.answer:
			case <-ctx.Done():
				return
			}
			if !strings.Contains(outcomes[i], "ERROR") {
				outcomes[i] = p.run(ctx, "COMMIT")
			}
			// Advisory locks of a session outlast errors and commits. This fails in the victim's
			// transaction block, whose locks the error alone must have released.
			p.run(ctx, "SELECT pg_advisory_unlock_all()")
		})
	}
	members.Wait()
	require.NoError(s.t, ctx.Err(), "the deadlock was not resolved, after:\n%s", &s.out)
	for _, name := range s.waiting {
		s.players[name].run(ctx, "ROLLBACK")
	}
	s.waiting = nil
	slices.Sort(outcomes)
	fmt.Fprintf(&s.out, "deadlock: %s\n", strings.Join(outcomes, "; "))
}

// awaitBlocked returns when the player's statement waits for a lock or has ended. Otherwise the next
// step could overtake a statement that is merely slow.
func (s *stage) awaitBlocked(p *player) {
	watcher := s.player("watcher")
	sql := fmt.Sprintf("SELECT cardinality(pg_blocking_pids(%d)) > 0", p.conn.PID())
	for deadline := time.Now().Add(stallLimit); len(p.answer) == 0 && watcher.run(s.t.Context(), sql) != "(t)"; {
		require.True(s.t, time.Now().Before(deadline), "the statement neither ends nor waits for a lock, after:\n%s", &s.out)
		time.Sleep(10 * time.Millisecond)
	}
}

// hear prints the answer of a player if it comes in time.
func (s *stage) hear(name string, limit time.Duration) bool {
	if s.expects(name+": ") && !s.expects(name+": waits\n") {
		limit = stallLimit
	}
	p := s.players[name]
	var answer string
	select {
	case answer = <-p.answer:
	case <-time.After(limit):
		if len(p.answer) == 0 {
			return false
		}
		answer = <-p.answer
	}
	fmt.Fprintf(&s.out, "%s: %s\n", name, answer)
	return true
}

// settle hears those who wait, or those of them that are named.
func (s *stage) settle(limit time.Duration, names ...string) {
	s.waiting = slices.DeleteFunc(s.waiting, func(name string) bool {
		return (len(names) == 0 || slices.Contains(names, name)) && s.hear(name, limit)
	})
}

func (s *stage) close() {
	for _, p := range s.players {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		_ = p.conn.Close(ctx)
		cancel()
	}
	conn, err := pgconn.Connect(s.t.Context(), s.dsn())
	require.NoError(s.t, err)
	defer func() { _ = conn.Close(context.Background()) }()
	results, err := conn.Exec(s.t.Context(), `
		SELECT 'TABLE IF EXISTS ' || tablename FROM pg_tables WHERE schemaname = 'public'
		UNION ALL SELECT 'SEQUENCE IF EXISTS ' || sequencename FROM pg_sequences WHERE schemaname = 'public'
		UNION ALL SELECT 'ROUTINE ' || proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace`).ReadAll()
	require.NoError(s.t, err)
	for _, row := range results[0].Rows {
		_, err = conn.Exec(s.t.Context(), "DROP "+string(row[0])+" CASCADE").ReadAll()
		require.NoError(s.t, err)
	}
}

// send uses the extended protocol for a statement with \bind, and the simple one otherwise.
func (p *player) send(ctx context.Context, sql string) ([]*pgconn.Result, error) {
	sql, arguments, isBound := strings.Cut(sql, ` \bind`)
	if !isBound {
		return p.conn.Exec(ctx, sql).ReadAll()
	}
	values := bytes.Fields([]byte(arguments))
	result := p.conn.ExecParams(ctx, sql, values, slices.Repeat([]uint32{pgtype.Int4OID}, len(values)), nil, nil).Read()
	return []*pgconn.Result{result}, result.Err
}

// run returns the rows or the tag of each statement, and the error that ended them.
func (p *player) run(ctx context.Context, sql string) string {
	var parts []string
	results, err := p.send(ctx, sql)
	for _, r := range results {
		if r.Err != nil {
			continue
		}
		if r.FieldDescriptions == nil || r.CommandTag.String() == "EXPLAIN" { // plans differ
			parts = append(parts, r.CommandTag.String())
			continue
		}
		rows := make([]string, len(r.Rows))
		for i, row := range r.Rows {
			values := make([]string, len(row))
			for k, v := range row {
				values[k] = "null"
				if v != nil {
					values[k] = string(v)
				}
			}
			rows[i] = "(" + strings.Join(values, ", ") + ")"
		}
		if len(rows) == 0 {
			rows = []string{"no rows"}
		}
		parts = append(parts, strings.Join(rows, " "))
	}
	var e *pgconn.PgError
	if errors.As(err, &e) {
		parts = append(parts, fmt.Sprintf("%s %s: %s", e.Severity, e.Code, e.Message))
	} else if err != nil {
		parts = append(parts, err.Error())
	}
	return strings.Join(parts, "; ")
}
