package isolation

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// subscriber is a connection that keeps the notifications that it has read.
type subscriber struct {
	player
	received []*pgconn.Notification
}

func newSubscriber(t *testing.T, dsn string) *subscriber {
	s := &subscriber{}
	config, err := pgconn.ParseConfig(dsn)
	require.NoError(t, err)
	config.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) { s.received = append(s.received, n) }
	s.conn, err = pgconn.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.conn.Close(context.Background()) })
	return s
}

// await reads until n notifications are there, and returns and forgets all that are.
func (s *subscriber) await(t *testing.T, n int) []*pgconn.Notification {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(s.received) < n {
		require.NoError(t, s.conn.WaitForNotification(ctx), "after %d of %d notifications", len(s.received), n)
	}
	received := s.received
	s.received = nil
	return received
}

func (s *subscriber) exec(t *testing.T, sql string) {
	t.Helper()
	require.NoError(t, s.conn.Exec(t.Context(), sql).Close())
}

// TestNotify plays scripts whose steps are statements, as in TestIsolation, or "a: hear N". That
// step waits for N notifications and shows all that the connection has read. A script shows that a
// notification was not sent by waiting for a later one.
//
// To record the answers:
//
//	go test ./e2e/isolation -run 'TestNotify$' -postgres -rewrite
func TestNotify(t *testing.T) {
	fastitest.Parallel(t)
	dsn := serverWith(t, "--in-memory")
	datadriven.RunTest(t, "notify.txt", func(t *testing.T, d *datadriven.TestData) string {
		var out strings.Builder
		subscribers, names := map[string]*subscriber{}, map[uint32]string{}
		for line := range strings.Lines(d.Input) {
			name, step, _ := strings.Cut(strings.TrimSpace(line), ": ")
			s := subscribers[name]
			if s == nil {
				s = newSubscriber(t, dsn())
				subscribers[name], names[s.conn.PID()] = s, name
			}
			count, hears := strings.CutPrefix(step, "hear ")
			if !hears {
				fmt.Fprintf(&out, "%s: %s\n", name, s.run(t.Context(), step))
				continue
			}
			n, err := strconv.Atoi(count)
			require.NoError(t, err)
			fmt.Fprintf(&out, "%s hears:", name)
			for _, n := range s.await(t, n) {
				fmt.Fprintf(&out, " %s(%.20s) from %s;", n.Channel, n.Payload, names[n.PID])
			}
			out.WriteString("\n")
		}
		return out.String()
	})
}

// A statement first makes cursors WITH HOLD read their rows. Its restart must keep their notifications,
// because the cursors do not run again.
func TestNotifyFromCursorSurvivesRestart(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dsn := serverWith(t, "--in-memory")
	a, other := newSubscriber(t, dsn()), newExpiryClient(t, dsn)
	a.exec(t, "CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0); LISTEN c")
	other.expect("BEGIN; UPDATE counter SET n = 1", "UPDATE 1")
	// A recursive query may scan again at any time, so it has to finish before the next statement.
	a.exec(t, `BEGIN; DECLARE unread CURSOR WITH HOLD FOR WITH RECURSIVE r(i) AS (SELECT 0 UNION ALL SELECT id FROM r, counter WHERE id = i + 1)
		SELECT pg_notify('c', 'cursor') FROM r`)
	done := make(chan error, 1)
	go func() {
		done <- a.conn.Exec(t.Context(), "UPDATE counter SET n = n + 1 RETURNING pg_notify('c', n::text); COMMIT").Close()
	}()
	other.await(fmt.Sprintf("SELECT cardinality(pg_blocking_pids(%d)) > 0", a.conn.PID()), "t")
	other.expect("COMMIT", "COMMIT")
	require.NoError(t, <-done)

	var got []string
	for _, n := range a.await(t, 1) {
		got = append(got, n.Payload)
	}
	require.Equal(t, []string{"cursor", "2"}, got)
}

// Writers of one row conflict, so their statements are rerun. Only the run that commits may notify.
// The listener sends statements of its own meanwhile, which race with its wake-ups.
func TestNotifyUnderContention(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	const writers, rounds = 4, 40
	dsn := serverWith(t, "--in-memory")
	listener := newSubscriber(t, dsn())
	listener.exec(t, "CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0); LISTEN counted")
	var running sync.WaitGroup
	for i := range writers {
		w := newSubscriber(t, dsn())
		sql := "UPDATE counter SET n = n + 1 RETURNING pg_notify('counted', n::text)"
		if i%2 == 0 {
			sql = "BEGIN; " + sql + "; COMMIT"
		}
		running.Go(func() {
			for range rounds {
				if err := w.conn.Exec(t.Context(), sql).Close(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for range 5 * rounds {
		listener.exec(t, "SELECT 1")
	}
	running.Wait()
	listener.exec(t, "NOTIFY counted, 'end'")

	var got, want []string
	for _, n := range listener.await(t, writers*rounds+1) {
		got = append(got, n.Payload)
	}
	for n := range writers * rounds {
		want = append(want, strconv.Itoa(n+1))
	}
	require.ElementsMatch(t, append(want, "end"), got)
}

// Waking a session for a notification must not disable its idle_session_timeout.
func TestNotifyKeepsIdleTimeout(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dsn := serverWith(t, "--in-memory")
	listener, sender := newSubscriber(t, dsn()), newSubscriber(t, dsn())
	listener.exec(t, "LISTEN c; SET idle_session_timeout = '300ms'")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var err error
	for sent := 0; err == nil; sent++ {
		if sent < 10 { // the first ones may arrive before the session has begun to wait
			sender.exec(t, "NOTIFY c")
		}
		err = listener.conn.WaitForNotification(ctx)
	}
	require.ErrorContains(t, err, "57P05")
}
