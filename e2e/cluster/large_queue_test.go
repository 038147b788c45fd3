package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// A steadyQueue gets a message in every steadyInterval. Its workers take turns, so that a slow
// statement does not lower the rate.
const steadyInterval, steadyWorkers = 25 * time.Millisecond, 12

// steadyQueue inserts, leases and deletes messages at a fixed rate, and records what its clients notice.
type steadyQueue struct {
	workers sync.WaitGroup
	began   time.Time

	mu    sync.Mutex
	hosts []string
	// waiting has the messages that were sent and have not been leased yet.
	waiting    map[int64]bool
	sent       int64
	isStopping bool
	figures    queueFigures
}

// queueFigures describe a steadyQueue during one phase.
type queueFigures struct {
	messages, retries int
	// pause is the longest time that one statement has taken, with its retries.
	pause time.Duration
	// unexpected has the first errors for which the manual advises no retry.
	unexpected []error
}

func startSteadyQueue(t *testing.T, c *fastitest.Cluster) *steadyQueue {
	_, err := c.Connect(t).Exec(t.Context(), `CREATE TABLE messages (id bigint PRIMARY KEY, due timestamptz, body text);
		CREATE INDEX ON messages (due)`)
	require.NoError(t, err)
	q := &steadyQueue{began: time.Now(), waiting: map[int64]bool{}}
	q.useNodes(c.Nodes)
	for i := range steadyWorkers {
		w := &steadyWorker{queue: q, firstHost: i % len(c.Nodes)}
		q.workers.Go(func() { w.run(t.Context(), q.began.Add(time.Duration(i)*steadyInterval)) })
	}
	t.Cleanup(q.workers.Wait)
	return q
}

func (q *steadyQueue) locked(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
}

func (q *steadyQueue) useNodes(nodes []*fastitest.ClusterNode) {
	var hosts []string
	for _, n := range nodes {
		hosts = append(hosts, n.SQL)
	}
	q.locked(func() { q.hosts = hosts })
}

// takeFigures ends a phase. It first lets more messages pass, so that a pause counts in the phase that caused it.
func (q *steadyQueue) takeFigures(t *testing.T) (figures queueFigures) {
	var before int
	q.locked(func() { before = q.figures.messages })
	require.Eventually(t, func() (hasMoved bool) {
		q.locked(func() { hasMoved = q.figures.messages > before+60 })
		return hasMoved
	}, fastitest.AwaitLimit, steadyInterval, "the queue stands still")
	q.locked(func() { figures, q.figures = q.figures, queueFigures{} })
	return figures
}

// requireAllDelivered stops sending, and waits until every message has been leased.
func (q *steadyQueue) requireAllDelivered(t *testing.T) {
	q.locked(func() { q.isStopping = true })
	due := int64(time.Since(q.began) / steadyInterval)
	require.Eventually(t, q.isDone, fastitest.AwaitLimit, steadyInterval, "messages were lost")
	q.workers.Wait()
	require.Empty(t, q.figures.unexpected)
	if q.sent < due*9/10 {
		t.Errorf("the queue has not kept its rate: it got %d of %d messages", q.sent, due)
	}
	t.Logf("all %d messages were delivered", q.sent)
}

func (q *steadyQueue) isDone() (done bool) {
	q.locked(func() { done = q.isStopping && len(q.waiting) == 0 })
	return done
}

// steadyWorker is one client of a steadyQueue. It prefers one node.
type steadyWorker struct {
	queue     *steadyQueue
	firstHost int
	conn      *pgx.Conn
}

// run sends its first message at the time next. After a pause, it catches up.
func (w *steadyWorker) run(ctx context.Context, next time.Time) {
	q := w.queue
	for ; ctx.Err() == nil && !q.isDone(); next = next.Add(steadyWorkers * steadyInterval) {
		time.Sleep(time.Until(next))
		var id int64
		q.locked(func() {
			if !q.isStopping {
				q.sent++
				id, q.waiting[q.sent] = q.sent, true
			}
		})
		if id != 0 {
			w.retry(ctx, "INSERT INTO messages VALUES ($1, now(), repeat('x', 200)) ON CONFLICT DO NOTHING", id)
		}
		// The second row makes up for leases whose results were lost.
		leased := w.retry(ctx, `UPDATE messages SET due = now() + interval '5 s' WHERE id IN
			(SELECT id FROM messages WHERE due <= now() ORDER BY due LIMIT 2 FOR UPDATE SKIP LOCKED) RETURNING id`)
		for _, id := range leased {
			w.retry(ctx, "DELETE FROM messages WHERE id = $1", id)
			q.locked(func() { delete(q.waiting, id); q.figures.messages++ })
		}
	}
	if w.conn != nil {
		_ = w.conn.Close(ctx)
	}
}

// retry runs a statement until it succeeds, and returns its IDs.
func (w *steadyWorker) retry(ctx context.Context, sql string, args ...any) []int64 {
	q := w.queue
	for began := time.Now(); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		ids, err := w.query(ctx, sql, args)
		q.locked(func() { q.figures.pause = max(q.figures.pause, time.Since(began)) })
		if err == nil {
			return ids
		}
		isDisconnected := sqlstate(err) == "" && (w.conn == nil || w.conn.IsClosed())
		isExpected := isDisconnected || slices.Contains([]string{"40001", "57P01", "57P03", "08007"}, sqlstate(err))
		q.locked(func() {
			if q.figures.retries++; !isExpected && len(q.figures.unexpected) < 10 {
				q.figures.unexpected = append(q.figures.unexpected, fmt.Errorf("%.6s: %w", sql, err))
			}
		})
	}
	return nil
}

func (w *steadyWorker) query(ctx context.Context, sql string, args []any) (_ []int64, err error) {
	if w.conn == nil || w.conn.IsClosed() {
		var hosts []string
		w.queue.locked(func() { hosts = slices.Concat(w.queue.hosts[w.firstHost:], w.queue.hosts[:w.firstHost]) })
		if w.conn, err = pgx.Connect(ctx, "postgres://postgres@"+strings.Join(hosts, ",")+"/fasti?sslmode=disable&connect_timeout=15"); err != nil {
			return nil, err
		}
	}
	rows, err := w.conn.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[int64])
}
