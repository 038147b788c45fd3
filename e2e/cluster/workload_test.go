package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

const (
	accounts, openingBalance = 64, 1000
	insertRows, copyRows     = 16, 100
	// hangAfter is how long a client waits for an answer. No fault lasts nearly as long.
	hangAfter = time.Minute
)

// The tables that record writes have no unique key, so that a write that is applied twice shows.
const workloadSchema = `CREATE TABLE account (id int PRIMARY KEY, balance int) WITH (partitions = 8);
	CREATE TABLE journal (at timestamp NOT NULL, id int8, debit int, credit int, amount int) WITH (time_column = 'at');
	CREATE TABLE event (at timestamp NOT NULL, id int8, part int) WITH (time_column = 'at', partitions = 8, partition_by = 'part');
	CREATE TABLE copied (at timestamp NOT NULL, id int8, part int) WITH (time_column = 'at');
	CREATE TABLE job (id int8 PRIMARY KEY, at timestamp);
	CREATE TABLE finished (at timestamp NOT NULL, id int8, job int8, job_at timestamp) WITH (time_column = 'at')`

// writeKind is a kind of transaction. Each write has a unique ID, and stores it in a fixed number of
// rows together with timeOf(ID).
type writeKind struct {
	name string
	// relation has the columns id and at.
	relation string
	rows     int
	run      func(ctx context.Context, conn *pgx.Conn, id int64) error
}

var (
	// An insert spans many groups, so it needs most nodes' leaders.
	inserts    = &writeKind{"insert", "event", insertRows, insertEvents}
	writeKinds = []*writeKind{
		inserts,
		{"transfer", "journal", 1, transfer},
		{"COPY", "copied", copyRows, copyEvents},
		{"enqueue", "(SELECT id, at FROM job UNION ALL SELECT job, job_at FROM finished) j", 1, enqueue},
		{"claim", "finished", 1, claimJob},
		hits,
	}
)

// timeOf advances with the IDs, so that the writes keep opening slices.
func timeOf(id int64) string {
	return time.Date(2001, 1, 1, 0, int(id), 0, 0, time.UTC).Format(time.DateTime)
}

func transfer(ctx context.Context, conn *pgx.Conn, id int64) error {
	low := rand.IntN(accounts - 1)
	high, amount := low+1+rand.IntN(accounts-1-low), rand.IntN(21)-10 // in this order there are no deadlocks
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, fmt.Sprintf(`UPDATE account SET balance = balance - (%[3]d) WHERE id = %[1]d;
			UPDATE account SET balance = balance + (%[3]d) WHERE id = %[2]d;
			INSERT INTO journal VALUES ('%[5]s', %[4]d, %[1]d, %[2]d, %[3]d)`, low, high, amount, id, timeOf(id)))
		return err
	})
}

func insertEvents(ctx context.Context, conn *pgx.Conn, id int64) error {
	_, err := conn.Exec(ctx, fmt.Sprintf("INSERT INTO event SELECT '%s', %d, generate_series(1, %d)", timeOf(id), id, insertRows))
	return err
}

func copyEvents(ctx context.Context, conn *pgx.Conn, id int64) error {
	var rows strings.Builder
	for part := range copyRows {
		fmt.Fprintf(&rows, "%s\t%d\t%d\n", timeOf(id), id, part)
	}
	_, err := conn.PgConn().CopyFrom(ctx, strings.NewReader(rows.String()), "COPY copied FROM STDIN")
	return err
}

func enqueue(ctx context.Context, conn *pgx.Conn, id int64) error {
	_, err := conn.Exec(ctx, "INSERT INTO job VALUES ($1, $2)", id, timeOf(id))
	return err
}

// claimJob moves the oldest free job to finished, or returns pgx.ErrNoRows. It does not check that
// the DELETE finds the job, so only the row lock keeps two clients from finishing one job.
func claimJob(ctx context.Context, conn *pgx.Conn, id int64) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		var job int64
		if err := tx.QueryRow(ctx, "SELECT id FROM job ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED").Scan(&job); err != nil {
			return err
		}
		time.Sleep(rand.N(50 * time.Millisecond)) // the job's work, during which a fault can take the lock
		_, err := tx.Exec(ctx, fmt.Sprintf("DELETE FROM job WHERE id = %d; INSERT INTO finished VALUES ('%s', %d, %[1]d, '%[4]s')",
			job, timeOf(id), id, timeOf(job)))
		return err
	})
}

// outcome is what a client was told about a write.
type outcome int

const (
	unknown outcome = iota
	committed
	refused
)

// write is a transaction that a client has attempted.
type write struct {
	id      int64
	kind    *writeKind
	node    int
	outcome outcome
	err     error
}

// member is a node together with the state of its clients.
type member struct {
	*fastitest.ClusterNode
	id  int
	dsn string
	// phase is odd while a fault touches the node, and grows when a fault begins or ends. A
	// connection may only break if the node was touched since the connection last worked.
	phase atomic.Int64
	// stopping ends the node's clients after their current statement.
	stopping atomic.Bool

	// The workload's mutex guards the rest.
	lastWrite write
	// inserted lists when each of the node's acknowledged inserts began and ended.
	inserted [][2]time.Time
}

// workload runs clients on the nodes of a cluster, and checks what they are told.
type workload struct {
	t       *testing.T
	cluster *fastitest.Cluster
	// pause is the mean time between two transactions of a client.
	pause         time.Duration
	clients       sync.WaitGroup
	lastID, reads atomic.Int64
	// corrupt is set while a node has corrupt files. A transaction may then fail with XX001 (data_corrupted).
	corrupt atomic.Bool
	// queue has consumers on every node, which lease only when they are notified.
	queue *broker

	mu sync.Mutex
	// members are the nodes that have not been told to leave. Only the test's goroutine changes it.
	members  []*member
	writes   []write
	failures map[string]int // by SQLSTATE
}

// startWorkload creates the tables and starts clients on every node.
func startWorkload(t *testing.T, c *fastitest.Cluster, pause time.Duration) *workload {
	w := &workload{t: t, cluster: c, pause: pause, failures: map[string]int{}}
	_, err := c.Connect(t).Exec(t.Context(),
		fmt.Sprintf("%s; %s; INSERT INTO account SELECT generate_series(0, %d), %d", workloadSchema, agingSchema, accounts-1, openingBalance))
	require.NoError(t, err)
	w.queue = newBroker(t, c)
	w.queue.mayBeCorrupt = &w.corrupt
	w.queue.quota.Store(math.MaxInt64)
	for _, n := range c.Nodes {
		w.startClients(n)
	}
	return w
}

func (w *workload) startClients(n *fastitest.ClusterNode) {
	m := &member{ClusterNode: n, id: n.ID, dsn: n.DSN()}
	w.mu.Lock()
	w.members = append(w.members, m)
	w.mu.Unlock()
	others := []*writeKind{hits}
	if !*onlyAging {
		others = writeKinds[1:]
		w.queue.run(m.dsn, w.queue.consumer())
		w.queue.run(m.dsn, func(ctx context.Context, conn *pgx.Conn) (idle bool, err error) {
			_, err = w.queue.send(ctx, conn, 1)
			return true, err // so that it pauses after each message
		})
	}
	// The inserts have a client of their own, which never waits for a row lock.
	for _, step := range []func(context.Context, *pgx.Conn) error{
		func(ctx context.Context, conn *pgx.Conn) error { return w.write(ctx, conn, m, inserts) },
		func(ctx context.Context, conn *pgx.Conn) error {
			return w.write(ctx, conn, m, others[rand.IntN(len(others))])
		},
		func(ctx context.Context, conn *pgx.Conn) error { return w.read(ctx, conn, m) },
	} {
		w.clients.Go(func() {
			for !m.stopping.Load() {
				w.runSession(m, step)
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
}

// stop ends all clients. Tests defer it, because it must run before the nodes are killed.
func (w *workload) stop() {
	for _, m := range w.members {
		m.stopping.Store(true)
	}
	w.clients.Wait()
	w.queue.stop()
}

// finish is stop, after the queue has delivered every message. It does nothing the second time.
func (w *workload) finish() {
	if !w.queue.stopping.Load() {
		w.queue.awaitDelivery(w.members[0].Connect(w.t))
	}
	w.stop()
}

func (w *workload) errorf(m *member, format string, args ...any) {
	w.t.Errorf("%s node %d: %s", time.Now().Format("15:04:05.000"), m.id, fmt.Sprintf(format, args...))
}

func sqlstate(err error) string {
	var failure *pgconn.PgError
	if errors.As(err, &failure) {
		return failure.Code
	}
	return ""
}

// runSession repeats step on one connection until that breaks or the node's clients stop.
func (w *workload) runSession(m *member, step func(context.Context, *pgx.Conn) error) {
	workedIn := m.phase.Load()
	ctx, cancel := context.WithTimeout(context.Background(), hangAfter)
	conn, err := pgx.Connect(ctx, m.dsn)
	cancel()
	if err != nil {
		return
	}
	defer func() { _ = conn.Close(context.Background()) }()
	for !m.stopping.Load() {
		phase := m.phase.Load()
		ctx, cancel := context.WithTimeout(context.Background(), hangAfter)
		err := step(ctx, conn)
		hung := ctx.Err() != nil
		cancel()
		switch code := sqlstate(err); {
		case err == nil:
			workedIn = phase
		case hung:
			w.errorf(m, "no answer within %v: %v", hangAfter, err)
			return
		case conn.IsClosed():
			if workedIn%2 == 0 && workedIn == m.phase.Load() {
				w.errorf(m, "a connection to an untouched node has ended: %v", err)
			}
			return
		case slices.Contains([]string{"40001", "57P03", "08007"}, code), code == "XX001" && w.corrupt.Load():
			w.mu.Lock()
			w.failures[code]++
			w.mu.Unlock()
		default:
			w.errorf(m, "an error that no retry cures: %v (%#[1]v)", err)
			return
		}
		time.Sleep(rand.N(2 * w.pause))
	}
}

// write runs one transaction and records its outcome.
func (w *workload) write(ctx context.Context, conn *pgx.Conn, m *member, kind *writeKind) error {
	began, id := time.Now(), w.lastID.Add(1)
	err := kind.run(ctx, conn, id)
	result := write{id: id, kind: kind, node: m.id, err: err}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch code := sqlstate(err); {
	case err == nil:
		result.outcome = committed
		m.lastWrite = result
		if kind == inserts {
			m.inserted = append(m.inserted, [2]time.Time{began, time.Now()})
		}
	case errors.Is(err, pgx.ErrNoRows): // the queue is empty, or a key is taken
		result.outcome, err = refused, nil
	case code == "40001", code == "57P03":
		result.outcome = refused
	}
	w.writes = append(w.writes, result)
	return err
}

// read checks that a query sees the latest write that another node has acknowledged. Some reads
// also check that the accounts add up.
func (w *workload) read(ctx context.Context, conn *pgx.Conn, m *member) error {
	var latest write
	w.mu.Lock()
	for _, other := range w.members {
		if other != m && other.lastWrite.id > latest.id {
			latest = other.lastWrite
		}
	}
	w.mu.Unlock()
	var count, total int
	if latest.id != 0 {
		if err := conn.QueryRow(ctx, "SELECT count(*) FROM "+latest.kind.relation+" WHERE at = $1", timeOf(latest.id)).Scan(&count); err != nil {
			return err
		}
		if w.reads.Add(1); count != latest.kind.rows {
			w.errorf(m, "a read sees %d of the %d rows of %s %d, which node %d had acknowledged",
				count, latest.kind.rows, latest.kind.name, latest.id, latest.node)
		}
		if rand.IntN(4) > 0 {
			return nil
		}
	}
	err := conn.QueryRow(ctx, "SELECT count(*), sum(balance) FROM account").Scan(&count, &total)
	if err == nil && (count != accounts || total != accounts*openingBalance) {
		w.errorf(m, "%d accounts have a total of %d", count, total)
	}
	return err
}

// awaitInsert waits until an insert that began after since has committed through m, and returns the
// time of the first such commit.
func (w *workload) awaitInsert(m *member, since time.Time) (at time.Time) {
	w.t.Helper()
	require.Eventually(w.t, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		for i := len(m.inserted) - 1; i >= 0 && m.inserted[i][0].After(since); i-- {
			at = m.inserted[i][1]
		}
		return !at.IsZero()
	}, hangAfter, 20*time.Millisecond, "no insert commits through node %d", m.id)
	return at
}

// longestStall returns the longest time after since in which no insert has committed through m.
func (w *workload) longestStall(m *member, since time.Time) (stall time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, insert := range m.inserted {
		if ended := insert[1]; ended.After(since) {
			stall, since = max(stall, ended.Sub(since)), ended
		}
	}
	return stall
}

// awaitProgress waits until every node has committed a new write.
func (w *workload) awaitProgress() {
	w.t.Helper()
	now := time.Now()
	for _, m := range w.members {
		w.awaitInsert(m, now)
	}
}

// resize adds nodes, or decommissions the oldest ones, until the cluster has the given size. It does
// not wait for the replicas to move.
func (w *workload) resize(size int) {
	for len(w.members) < size {
		var spec fastitest.NodeSpec
		if len(w.cluster.Nodes)+1 == embeddedNode && w.cluster.Program != "" {
			spec.Args = []string{"--embedded"}
		}
		w.startClients(w.cluster.Add(w.t, spec))
	}
	for len(w.members) > size {
		oldest, newest := w.members[0], w.members[len(w.members)-1]
		oldest.phase.Add(1)
		oldest.stopping.Store(true)
		_, err := newest.Connect(w.t).Exec(w.t.Context(), "SELECT fasti.decommission_node($1)", oldest.id)
		require.NoError(w.t, err)
		w.mu.Lock()
		w.members = w.members[1:]
		w.mu.Unlock()
	}
}

// awaitSettled waits until the replicas are spread evenly over the members, and the others have left.
func (w *workload) awaitSettled() {
	w.t.Helper()
	zones := map[int]string{}
	for _, m := range w.members {
		zones[m.id] = ""
	}
	awaitBalanced(w.t, w.members[0].dsn, zones)
	fastitest.AwaitValue(w.t, w.members[0].dsn, "SELECT count(*) FROM fasti.jobs WHERE state <> 'done'", "0")
}

// audit finishes the clients. Through every node, it then compares the tables with what the clients
// were told, and the balances with the journal.
func (w *workload) audit() {
	t := w.t
	w.finish()
	for _, m := range w.members {
		conn := m.Connect(t)
		stored := map[int64]int{}
		for _, kind := range writeKinds {
			rows, _ := conn.Query(t.Context(), "SELECT id, count(*) FROM "+kind.relation+" GROUP BY id")
			var id int64
			var count int
			_, err := pgx.ForEachRow(rows, []any{&id, &count}, func() error { stored[id] += count; return nil })
			require.NoError(t, err)
		}
		for _, write := range w.writes {
			count := stored[write.id]
			asTold := count == write.kind.rows && write.outcome != refused || count == 0 && write.outcome != committed
			if !asTold {
				w.errorf(m, "%s %d has %d rows for %d, and node %d answered it with the error %v",
					write.kind.name, write.id, count, write.kind.rows, write.node, write.err)
			}
			delete(stored, write.id)
		}
		require.Empty(t, stored, "rows that no client wrote")
		var right int
		require.NoError(t, conn.QueryRow(t.Context(), `SELECT count(*) FROM account a WHERE balance = $1
			+ (SELECT coalesce(sum(amount), 0) FROM journal WHERE credit = a.id)
			- (SELECT coalesce(sum(amount), 0) FROM journal WHERE debit = a.id)`, openingBalance).Scan(&right))
		require.Equal(t, accounts, right, "accounts whose balance agrees with the journal")
	}
	acknowledged, unknowns := map[string]int{}, 0
	for _, write := range w.writes {
		switch write.outcome {
		case committed:
			acknowledged[write.kind.name]++
		case unknown:
			unknowns++
		case refused: // counted by SQLSTATE
		}
	}
	acknowledged["message"] = len(w.queue.produced)
	t.Logf("acknowledged: %v; outcome unknown: %d; reads of another node's write: %d; errors by SQLSTATE: %v",
		acknowledged, unknowns, w.reads.Load(), w.failures)
}
