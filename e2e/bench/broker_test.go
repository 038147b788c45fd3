package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	backlogFlag = flag.Int64("queue-rows", 1_000_000, "standing messages of TestBroker with -bench-report, and of TestLongCycle")
	spanFlag    = flag.Duration("queue-span", 8*time.Second, "length of a timed workload, such as those of TestBroker, with -bench-report; a cycle runs twice as long")
	cycleFlag   = flag.Duration("queue-cycle", 0, "run TestLongCycle for so long")
)

const (
	queueBuckets = 64
	queueBatch   = 100 // messages in one COPY, lease or DELETE
	bodyBytes    = 200
	cycleWorkers = 4
	// leaseMillis is longer than a workload, so no lease ends while it is measured.
	leaseMillis = 3_600_000
)

// brokerRates are one system's results in messages or reads per second.
type brokerRates struct{ cycle, lease, remove, read, snapshot, rangeLease, dueLease float64 }

// TestBroker runs a message broker's statements on both systems and checks that no message is lost
// or leased twice. With -bench-report it does so at full size and prints the rates.
func TestBroker(t *testing.T) {
	gotest.Slow(t)
	backlog, span := int64(2000), 20*time.Millisecond
	if *reportFlag {
		backlog, span = *backlogFlag, *spanFlag
	}
	server, _, systems := start(t)
	fasti := measureBroker(t, systems[0], backlog, span)
	server.Kill() // its compactions would slow PostgreSQL down
	postgres := measureBroker(t, systems[1], backlog, span)
	if !*reportFlag {
		return
	}
	printf(t, "\n%d standing messages\n\n| | Fasti | PostgreSQL 18 | Ratio |\n| --- | ---: | ---: | ---: |\n", backlog)
	line := func(name string, fasti, postgres float64) {
		printf(t, "| %s | %.0f | %.0f | %.2f |\n", name, fasti, postgres, fasti/postgres)
	}
	line("Cycle: COPY 100, lease 100, delete 100; messages/s", fasti.cycle, postgres.cycle)
	line("Lease 100 by SKIP LOCKED, 8 connections; messages/s", fasti.lease, postgres.lease)
	line("Delete 100 by id, 8 connections; messages/s", fasti.remove, postgres.remove)
	line("Read by key, 32 connections; reads/s", fasti.read, postgres.read)
	line("The cycle while a REPEATABLE READ snapshot is open; messages/s", fasti.snapshot, postgres.snapshot)
	line(fmt.Sprintf("DejaQ's lease by key range, %d messages waiting; messages/s", backlog/2), fasti.rangeLease, postgres.rangeLease)
	line("The same with `due_column` in Fasti; messages/s", fasti.dueLease, postgres.rangeLease)
	printf(t, "\n")
}

// TestLongCycle runs only the cycle on Fasti, to show whether its rate, memory and disk stay level.
// It then times a restart after a crash.
func TestLongCycle(t *testing.T) {
	gotest.Slow(t)
	if *cycleFlag <= 0 {
		t.Skip("needs -queue-cycle")
	}
	server, data, systems := start(t)
	q := newQueue(t, systems[0], *backlogFlag)
	printf(t, "\n| Until | Messages/s | Share of the first rate | Resident memory | Data directory |\n| --- | ---: | ---: | ---: | ---: |\n")
	conns := q.connect(cycleWorkers)
	var first float64
	for elapsed := time.Duration(0); elapsed < *cycleFlag; {
		span := min(time.Minute, *cycleFlag-elapsed)
		rate := q.cycle(conns, span)
		if elapsed == 0 {
			first = rate
		}
		elapsed += span
		printf(t, "| %v | %.0f | %.0f %% | %.0f MiB | %.0f MiB |\n",
			elapsed, rate, 100*rate/first, mib(residentBytes(t, server.PID())), mib(diskBytes(t, data)))
	}
	q.checkCount()

	server.Kill()
	began := time.Now()
	q.s = newSystem(t, "Fasti", fastitest.Start(t, "--data", data).DSN())
	q.checkCount()
	printf(t, "\nAfter kill -9, the node has counted all messages within %.1f s.\n\n", time.Since(began).Seconds())
}

// printf prints a part of a report at once, without the indentation of the test's log.
func printf(t *testing.T, format string, args ...any) {
	_, err := fmt.Fprintf(os.Stdout, format, args...)
	require.NoError(t, err)
}

func residentBytes(t *testing.T, pid int) int64 {
	t.Helper()
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	require.NoError(t, err)
	var size, resident int64
	_, err = fmt.Sscan(string(statm), &size, &resident)
	require.NoError(t, err)
	return resident * int64(os.Getpagesize())
}

func measureBroker(t *testing.T, s *system, backlog int64, span time.Duration) (rates brokerRates) {
	q := newQueue(t, s, backlog)
	conns := q.connect(32)
	rates.read = q.readByKey(conns, span)
	rates.lease = q.leaseBacklog(conns[:8], span)
	rates.remove = q.removeByID(conns[:8], span)
	q.fill(conns, backlog)
	rates.cycle = q.cycle(conns[:cycleWorkers], 2*span)

	s.exec(t, "BEGIN ISOLATION LEVEL REPEATABLE READ")
	const oldest = "SELECT id, version FROM messages WHERE bucket = 0 ORDER BY ts, id LIMIT 100"
	before := s.rows(t, oldest)
	rates.snapshot = q.cycle(conns[:cycleWorkers], 2*span)
	require.Equal(t, before, s.rows(t, oldest), "%s: the snapshot has changed", s.name)
	s.exec(t, "COMMIT")
	q.checkCount()
	s.exec(t, "DROP TABLE messages")

	timeline := newTimeline(q.workload, conns[:8], backlog/2)
	rates.rangeLease = timeline.leaseDue(span)
	if s.isFasti() {
		s.exec(t, "ALTER TABLE timeline SET (due_column = 'timeline', due_unit = 'ms')")
		rates.dueLease = timeline.leaseDue(span)
	}
	return rates
}

func (s *system) isFasti() bool { return s.name == "Fasti" }

// workload runs concurrent clients on one system.
type workload struct {
	t *testing.T
	s *system
	// noise is random text from which bodies are cut, so that they do not compress to nothing.
	noise     []byte
	bodyBytes int
}

// errExhausted is returned by a step that has found no more work. It ends a run early.
var errExhausted = errors.New("no more work")

// untilExhausted is the span of a run that only errExhausted ends.
const untilExhausted = 24 * time.Hour

// connect opens connections that use prepared statements and end with the test.
func (w workload) connect(count int) []*pgx.Conn {
	conns := make([]*pgx.Conn, count)
	for i := range conns {
		conn, err := pgx.Connect(w.t.Context(), w.s.dsn)
		require.NoError(w.t, err)
		w.t.Cleanup(func() { _ = conn.Close(context.Background()) })
		conns[i] = conn
	}
	return conns
}

// run calls step on each connection, at least once and then until span is over. Steps are numbered
// from 0 across all connections. It returns the sum of their results and the elapsed time.
func (w workload) run(conns []*pgx.Conn, span time.Duration, step func(c *pgx.Conn, n int64) (int64, error)) (int64, time.Duration) {
	w.t.Helper()
	var steps, total atomic.Int64
	var workers sync.WaitGroup
	errs := make([]error, len(conns))
	began := time.Now()
	for i, conn := range conns {
		workers.Go(func() {
			for first := true; first || time.Since(began) < span; first = false {
				count, err := step(conn, steps.Add(1)-1)
				if err != nil {
					if !errors.Is(err, errExhausted) {
						errs[i] = err
					}
					return
				}
				total.Add(count)
			}
		})
	}
	workers.Wait()
	require.NoError(w.t, errors.Join(errs...), w.s.name)
	return total.Load(), time.Since(began)
}

// load calls copyRows for count rows in all, in large batches on several connections.
func (w workload) load(conns []*pgx.Conn, count int64, copyRows func(c *pgx.Conn, rows int64) error) {
	const batch = 5000
	w.run(conns[:cycleWorkers], untilExhausted, func(c *pgx.Conn, n int64) (int64, error) {
		if n*batch >= count {
			return 0, errExhausted
		}
		return 0, copyRows(c, min(batch, count-n*batch))
	})
	if !w.s.isFasti() {
		w.s.exec(w.t, "VACUUM ANALYZE") // autovacuum would otherwise do it during a measurement
	}
}

func (w workload) body() []byte { return w.noise[rand.IntN(len(w.noise)-w.bodyBytes):][:w.bodyBytes] }

func (w workload) count(sql string) (count int64) {
	w.t.Helper()
	require.NoError(w.t, w.s.conn.QueryRow(w.t.Context(), sql).Scan(&count), "%s: %s", w.s.name, sql)
	return count
}

// firstColumn runs a statement and returns the first column of its rows, which must be text.
func (w workload) firstColumn(c *pgx.Conn, sql string, args ...any) (values []any, err error) {
	rows, err := c.Query(w.t.Context(), sql, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		values = append(values, string(rows.RawValues()[0]))
	}
	return values, rows.Err()
}

// messageID returns the ID of the nth message. Multiplying by an odd number keeps the IDs distinct
// and scatters them over the index, like UUIDs.
func messageID(n int64) string { return fmt.Sprintf("m%016x", uint64(n+1)*0xd1342543de82ef95) }

func perSecond(count int64, elapsed time.Duration) float64 { return float64(count) / elapsed.Seconds() }

// queue is a table of messages with ordinary PostgreSQL DDL and an index on the due time.
type queue struct {
	workload
	produced, removed atomic.Int64
	// turn chooses the bucket of the next lease, so that all buckets are consumed evenly.
	turn atomic.Int64
}

func newQueue(t *testing.T, s *system, backlog int64) *queue {
	return newQueueOf(t, s, queueLayout{bodyBytes: bodyBytes, key: keyByID}, backlog)
}

func newQueueOf(t *testing.T, s *system, layout queueLayout, backlog int64) *queue {
	q := &queue{workload: workload{t: t, s: s, noise: make([]byte, 320*layout.bodyBytes), bodyBytes: layout.bodyBytes}}
	random := rand.New(rand.NewPCG(1, 1))
	for i := range q.noise {
		q.noise[i] = '0' + byte(random.IntN(64))
	}
	if !s.isFasti() {
		layout.options = ""
	}
	s.exec(t, fmt.Sprintf("CREATE TABLE messages (id text, bucket int NOT NULL, ts bigint NOT NULL, consumer text, body bytea, version int NOT NULL, %s) %s", layout.key, layout.options))
	s.exec(t, "CREATE INDEX ON messages (bucket, ts)")
	q.fill(q.connect(cycleWorkers), backlog)
	return q
}

func (q *queue) standing() int64 { return q.produced.Load() - q.removed.Load() }

// fill produces messages until the table has backlog of them.
func (q *queue) fill(conns []*pgx.Conn, backlog int64) {
	q.load(conns, backlog-q.standing(), q.produce)
}

func (q *queue) checkCount() {
	require.Equal(q.t, q.standing(), q.count("SELECT count(*) FROM messages"), "%s: messages in the table", q.s.name)
}

// produce adds messages that are already due, spread over all buckets.
func (q *queue) produce(c *pgx.Conn, count int64) error {
	first, due := q.produced.Add(count)-count, time.Now().UnixMilli()-1000
	columns := []string{"id", "bucket", "ts", "consumer", "body", "version"}
	_, err := c.CopyFrom(q.t.Context(), pgx.Identifier{"messages"}, columns, pgx.CopyFromSlice(int(count), func(i int) ([]any, error) {
		n := first + int64(i)
		return []any{messageID(n), n % queueBuckets, due, "", q.body(), 0}, nil
	}))
	return err
}

// lease takes the earliest due messages of the next bucket and returns their IDs.
func (q *queue) lease(c *pgx.Conn) ([]any, error) { return q.leaseSome(c, queueBatch) }

func (q *queue) leaseSome(c *pgx.Conn, count int) ([]any, error) {
	now := time.Now().UnixMilli()
	return q.firstColumn(c, `UPDATE messages SET ts = $1, consumer = $2, version = version + 1
		WHERE id IN (SELECT id FROM messages WHERE bucket = $3 AND ts <= $4 ORDER BY ts LIMIT `+strconv.Itoa(count)+` FOR UPDATE SKIP LOCKED)
		RETURNING id, bucket, ts, version, body`, now+leaseMillis, "consumer", q.turn.Add(1)%queueBuckets, now)
}

// remove deletes messages, which must all exist. A message that was leased twice fails here.
func (q *queue) remove(c *pgx.Conn, ids []any) (int64, error) {
	if len(ids) == 0 {
		return 0, nil
	}
	var sql strings.Builder
	sql.WriteString("DELETE FROM messages WHERE id IN ($1")
	for i := 2; i <= len(ids); i++ {
		sql.WriteString(", $" + strconv.Itoa(i))
	}
	tag, err := c.Exec(q.t.Context(), sql.String()+")", ids...)
	if err == nil && tag.RowsAffected() != int64(len(ids)) {
		err = fmt.Errorf("deleted %d of %d messages", tag.RowsAffected(), len(ids))
	}
	q.removed.Add(tag.RowsAffected())
	return tag.RowsAffected(), err
}

// readByKey reads random messages. No message may have been deleted before.
func (q *queue) readByKey(conns []*pgx.Conn, span time.Duration) float64 {
	return perSecond(q.run(conns, span, func(c *pgx.Conn, _ int64) (int64, error) {
		id := messageID(rand.Int64N(q.produced.Load()))
		found, err := q.firstColumn(c, "SELECT id, bucket, ts, consumer, body, version FROM messages WHERE id = $1", id)
		if err == nil && (len(found) != 1 || found[0] != id) {
			err = fmt.Errorf("looking for %s found %v", id, found)
		}
		return 1, err
	}))
}

// leaseBacklog leases at most half of the messages, so that the cycle still finds due ones.
func (q *queue) leaseBacklog(conns []*pgx.Conn, span time.Duration) float64 {
	leased, elapsed := q.run(conns, span, func(c *pgx.Conn, n int64) (int64, error) {
		if n*queueBatch >= q.standing()/2 {
			return 0, errExhausted
		}
		ids, err := q.lease(c)
		return int64(len(ids)), err
	})
	require.Positive(q.t, leased, q.s.name)
	require.Equal(q.t, leased, q.count("SELECT count(*) FROM messages WHERE version = 1"), "%s: messages leased once", q.s.name)
	return perSecond(leased, elapsed)
}

// removeByID deletes at most the oldest fifth of the messages, in random order.
func (q *queue) removeByID(conns []*pgx.Conn, span time.Duration) float64 {
	ids := make([]any, q.produced.Load()/5)
	for i, n := range rand.Perm(len(ids)) {
		ids[i] = messageID(int64(n))
	}
	return perSecond(q.run(conns, span, func(c *pgx.Conn, n int64) (int64, error) {
		from := int(n) * queueBatch
		if from >= len(ids) {
			return 0, errExhausted
		}
		return q.remove(c, ids[from:min(from+queueBatch, len(ids))])
	}))
}

// cycle produces, leases and deletes batches of messages, and returns the rate of the deleted ones.
func (q *queue) cycle(conns []*pgx.Conn, span time.Duration) float64 {
	removed, elapsed := q.run(conns, span, func(c *pgx.Conn, _ int64) (int64, error) {
		if err := q.produce(c, queueBatch); err != nil {
			return 0, err
		}
		ids, err := q.lease(c)
		if err != nil {
			return 0, err
		}
		return q.remove(c, ids)
	})
	require.Positive(q.t, removed, q.s.name)
	return perSecond(removed, elapsed)
}

// timeline is the table of the DejaQ broker. A key begins with its bucket, and a consumer leases
// from a range of keys. Neither index is ordered by the due time.
type timeline struct {
	workload
	conns    []*pgx.Conn
	waiting  int64 // messages that do not become due during the test
	produced atomic.Int64
}

func newTimeline(w workload, conns []*pgx.Conn, waiting int64) *timeline {
	l := &timeline{workload: w, conns: conns, waiting: waiting}
	w.s.exec(w.t, "CREATE TABLE timeline (key text PRIMARY KEY, timeline bigint NOT NULL, consumer_id text, body bytea)")
	w.s.exec(w.t, "CREATE INDEX ON timeline (key, timeline)")
	w.load(conns, waiting, func(c *pgx.Conn, rows int64) error { return l.produce(c, rows, time.Now().Add(24*time.Hour)) })
	return l
}

func bucketPrefix(bucket int64) string { return fmt.Sprintf("%02d:", bucket) }

func (l *timeline) produce(c *pgx.Conn, count int64, due time.Time) error {
	first := l.produced.Add(count) - count
	_, err := c.CopyFrom(l.t.Context(), pgx.Identifier{"timeline"}, []string{"key", "timeline", "body"}, pgx.CopyFromSlice(int(count), func(i int) ([]any, error) {
		n := first + int64(i)
		return []any{bucketPrefix(n%queueBuckets) + messageID(n), due.UnixMilli(), l.body()}, nil
	}))
	return err
}

// leaseDue works in rounds: it adds a batch of due messages to every bucket, leases them and deletes
// them. Only the leases are timed.
func (l *timeline) leaseDue(span time.Duration) float64 {
	const set, due = "UPDATE timeline SET timeline = GREATEST($1, timeline) + $2, consumer_id = $3", " WHERE key >= $4 AND key < $5 AND timeline <= $1 LIMIT $6"
	lease := set + due + " RETURNING key"
	if !l.s.isFasti() { // PostgreSQL has no UPDATE … LIMIT
		lease = set + " WHERE key IN (SELECT key FROM timeline" + due + " FOR UPDATE SKIP LOCKED) RETURNING key"
	}
	batch := min(queueBatch, l.waiting/queueBuckets+1)
	var total int64
	var leasing time.Duration
	for began := time.Now(); total == 0 || time.Since(began) < span; {
		require.NoError(l.t, l.produce(l.conns[0], batch*queueBuckets, time.Now().Add(-time.Second)), l.s.name)
		var keys [queueBuckets][]any
		leased, elapsed := l.run(l.conns, untilExhausted, func(c *pgx.Conn, bucket int64) (_ int64, err error) {
			if bucket >= queueBuckets {
				return 0, errExhausted
			}
			keys[bucket], err = l.firstColumn(c, lease, time.Now().UnixMilli(), leaseMillis, "consumer", bucketPrefix(bucket), bucketPrefix(bucket+1), queueBatch)
			return int64(len(keys[bucket])), err
		})
		require.Equal(l.t, batch*queueBuckets, leased, "%s: leased messages", l.s.name)
		total, leasing = total+leased, leasing+elapsed
		l.run(l.conns, untilExhausted, func(c *pgx.Conn, bucket int64) (int64, error) {
			if bucket >= queueBuckets {
				return 0, errExhausted
			}
			_, err := c.Exec(l.t.Context(), "DELETE FROM timeline WHERE key = ANY($1)", keys[bucket])
			return 0, err
		})
	}
	var all, waiting int64
	err := l.s.conn.QueryRow(l.t.Context(), "SELECT count(*), count(*) FILTER (WHERE timeline > $1 AND consumer_id IS NULL) FROM timeline",
		time.Now().UnixMilli()).Scan(&all, &waiting)
	require.NoError(l.t, err, l.s.name)
	require.Equal(l.t, []int64{l.waiting, l.waiting}, []int64{all, waiting}, "%s: only the waiting messages remain", l.s.name)
	return perSecond(total, leasing)
}
