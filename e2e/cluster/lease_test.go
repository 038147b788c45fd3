package cluster

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var leasesFlag = flag.Bool("leases", false, "run TestLeasesUnderKill with 500 workers, and kill every node twice")

const (
	createMessages = `CREATE TABLE messages (id text PRIMARY KEY, bucket int NOT NULL, at timestamptz NOT NULL, version int NOT NULL DEFAULT 0, body text);
		CREATE INDEX ON messages (bucket, at)`
	notifyOfMessages = "ALTER TABLE messages SET (due_column = 'at', due_by = 'bucket')"
	leaseMessages    = `UPDATE messages SET at = now() + interval '1 second', version = version + 1
		WHERE id IN (SELECT id FROM messages WHERE bucket = $1 AND at <= now() ORDER BY at LIMIT $2 FOR UPDATE SKIP LOCKED)
		RETURNING id, version, now(), at, body`
	messageBuckets = 4
	leaseLimit     = 10
)

var createSpreadMessages = strings.Replace(createMessages, ");", ") WITH (partitions = 4);", 1)

// lease is one row of leaseMessages. From and Until are by the server's clock.
type lease struct {
	ID          string
	Version     int
	From, Until time.Time
	Body        string
}

func takeLeases(ctx context.Context, conn *pgx.Conn, bucket, count int) ([]lease, error) {
	rows, err := conn.Query(ctx, leaseMessages, bucket, count)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[lease])
}

// broker runs producers and consumers of a queue, and records what the cluster has acknowledged.
type broker struct {
	t        *testing.T
	clients  sync.WaitGroup
	stopping atomic.Bool
	// quota is how many messages may be produced so far, and numbered how many have been tried.
	quota, numbered atomic.Int64
	// mayBeCorrupt is set while a statement may fail with XX001 (data_corrupted).
	mayBeCorrupt *atomic.Bool

	mu       sync.Mutex // guards what follows
	produced []string
	leases   map[string][]lease
	deleted  map[string]time.Time // when the first DELETE of a message returned
}

// newBroker creates the queue. The caller starts clients, and must stop them before their nodes end.
func newBroker(t *testing.T, c *fastitest.Cluster) *broker {
	_, err := c.Connect(t).Exec(t.Context(), createMessages+";"+notifyOfMessages)
	require.NoError(t, err)
	return &broker{t: t, leases: map[string][]lease{}, deleted: map[string]time.Time{}, mayBeCorrupt: new(atomic.Bool)}
}

func (b *broker) stop() {
	b.stopping.Store(true)
	b.clients.Wait()
}

// awaitDelivery stops the producers, and waits until each acknowledged message has been leased.
// After a failure it logs what the queue holds, as conn sees it.
func (b *broker) awaitDelivery(conn *pgx.Conn) {
	b.quota.Store(0)
	defer func() {
		if b.t.Failed() {
			var left string
			err := conn.QueryRow(b.t.Context(), "SELECT format('%s at %s', array_agg(m), now()) FROM (TABLE messages LIMIT 20) m").Scan(&left)
			b.t.Logf("left in the queue: %s (error: %v)", left, err)
		}
	}()
	b.await("every acknowledged message is delivered", func() bool {
		return !slices.ContainsFunc(b.produced, func(id string) bool { return len(b.leases[id]) == 0 })
	})
}

// run repeats step on a node until the broker stops, and connects again when the node was killed.
func (b *broker) run(dsn string, step func(context.Context, *pgx.Conn) (idle bool, err error)) {
	b.clients.Go(func() {
		ctx := b.t.Context()
		for ; !b.stopping.Load(); time.Sleep(200 * time.Millisecond) {
			conn, err := pgx.Connect(ctx, dsn)
			if err != nil {
				continue
			}
			for !b.stopping.Load() && !conn.IsClosed() {
				idle, err := step(ctx, conn)
				code := sqlstate(err)
				mayRetry := slices.Contains([]string{"40001", "57P03", "08007"}, code) || code == "XX001" && b.mayBeCorrupt.Load()
				if err != nil && !conn.IsClosed() && !mayRetry {
					b.t.Errorf("an error that no retry cures: %v", err)
					b.stopping.Store(true)
				}
				if idle || err != nil {
					time.Sleep(rand.N(400 * time.Millisecond))
				}
			}
			_ = conn.Close(context.Background())
		}
	})
}

func (b *broker) produce(ctx context.Context, conn *pgx.Conn) (idle bool, err error) {
	return b.send(ctx, conn, 50)
}

// send inserts some messages into one bucket, unless the quota is used up.
func (b *broker) send(ctx context.Context, conn *pgx.Conn, count int) (idle bool, err error) {
	if b.numbered.Load() >= b.quota.Load() {
		return true, nil
	}
	ids := make([]string, count)
	for i := range ids {
		ids[i] = fmt.Sprint("m", b.numbered.Add(1))
	}
	_, err = conn.Exec(ctx, "INSERT INTO messages (id, bucket, at, body) SELECT id, $2, now(), 'body of ' || id FROM unnest($1::text[]) id", ids, rand.N(messageBuckets))
	if err == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.produced = append(b.produced, ids...)
	}
	return false, err
}

// consumer returns the step of a worker that never polls. It leases from a bucket only after a
// notification, and until a lease is not full.
func (b *broker) consumer() func(context.Context, *pgx.Conn) (idle bool, err error) {
	var listening *pgx.Conn
	var notified [messageBuckets]bool
	return func(ctx context.Context, conn *pgx.Conn) (idle bool, err error) {
		if conn != listening {
			if _, err := conn.Exec(ctx, "LISTEN messages_due"); err != nil {
				return false, err
			}
			listening, notified = conn, [messageBuckets]bool{}
		}
		if bucket := slices.Index(notified[:], true); bucket >= 0 {
			isEmpty, err := b.consume(ctx, conn, bucket)
			notified[bucket] = !isEmpty
			return false, err
		}
		// Take all notifications that have arrived. The timeout only lets the worker see that the broker stops.
		for wait := 200 * time.Millisecond; ; wait = time.Millisecond {
			waiting, cancel := context.WithTimeout(ctx, wait)
			n, err := conn.WaitForNotification(waiting)
			cancel()
			if err != nil {
				return false, nil // the caller notices a lost connection
			}
			bucket, err := strconv.Atoi(n.Payload)
			if err != nil {
				return false, err
			}
			notified[bucket] = true
		}
	}
}

// consume leases some messages and deletes them. It abandons one batch in five, as a consumer that
// crashes would, so that messages are leased more than once. Another one in five it holds for a
// while and then rolls back, without trying again.
func (b *broker) consume(ctx context.Context, conn *pgx.Conn, bucket int) (isEmpty bool, err error) {
	if rand.N(5) == 0 {
		if _, err := conn.Exec(ctx, "BEGIN"); err != nil {
			return false, err
		}
		held, err := takeLeases(ctx, conn, bucket, leaseLimit)
		if len(held) > 0 {
			time.Sleep(rand.N(time.Second))
		}
		_, failure := conn.Exec(ctx, "ROLLBACK")
		return err == nil && len(held) < leaseLimit, cmp.Or(err, failure)
	}
	return b.leaseAndDelete(ctx, conn, bucket, rand.N(5) == 0)
}

// leaseAndDelete leases some messages, and deletes them unless it abandons them.
func (b *broker) leaseAndDelete(ctx context.Context, conn *pgx.Conn, bucket int, abandons bool) (isEmpty bool, err error) {
	began := time.Now()
	leases, err := takeLeases(ctx, conn, bucket, leaseLimit)
	if err != nil || len(leases) == 0 {
		return err == nil, err
	}
	isEmpty = len(leases) < leaseLimit
	var ids []string
	b.mu.Lock()
	for _, l := range leases {
		if at, ok := b.deleted[l.ID]; ok && at.Before(began) {
			b.t.Errorf("%s was leased after it was deleted", l.ID)
		}
		ids, b.leases[l.ID] = append(ids, l.ID), append(b.leases[l.ID], l)
	}
	b.mu.Unlock()
	if abandons {
		return isEmpty, nil
	}
	if _, err = conn.Exec(ctx, "DELETE FROM messages WHERE id = ANY($1)", ids); err != nil {
		return isEmpty, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range ids {
		if _, ok := b.deleted[id]; !ok {
			b.deleted[id] = time.Now()
		}
	}
	return isEmpty, nil
}

// await waits until the broker's records satisfy a condition.
func (b *broker) await(what string, done func() bool) {
	require.Eventually(b.t, func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return done() || b.t.Failed()
	}, 3*time.Minute, 10*time.Millisecond, what)
}

// work lets the producers add messages, and returns while the consumers are busy with them.
func (b *broker) work(messages int) {
	b.mu.Lock()
	target := len(b.leases) + messages/4
	b.mu.Unlock()
	b.quota.Add(int64(messages))
	b.await("leases go on", func() bool {
		if len(b.produced) < target && b.numbered.Load() >= b.quota.Load() {
			b.quota.Add(1) // inserts have failed
		}
		return len(b.leases) >= target
	})
}

// Workers on three nodes lease messages when they are notified, while nodes are killed. No two leases of
// a message overlap, and every message whose INSERT was acknowledged is delivered.
//
// The target "make leases" runs it with 500 workers, and a backlog of ten times the cache.
func TestLeasesUnderKill(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	workers, messages, kills, backlog, node := 24, 600, 1, 0, fastitest.NodeSpec{}
	if *leasesFlag {
		// The cache is eight times that of a smallNode, so that the messages which 500 workers hold fit into it.
		workers, messages, kills, backlog = 500, 20000, 6, 8*largeBacklog
		node.Args = []string{"--cache", "64MiB"}
	}
	c := fastitest.StartNodes(t, node, node, node)
	fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes))
	b := newBroker(t, c)
	timeline{start: time.Now().Add(24 * time.Hour), step: time.Second}.load(t, c, backlog)
	t.Cleanup(b.stop)
	for _, n := range c.Nodes {
		b.run(n.DSN(), b.produce)
	}
	for i := range workers {
		b.run(c.Nodes[i%len(c.Nodes)].DSN(), b.consumer())
	}
	for i := range kills {
		victim := c.Nodes[i%len(c.Nodes)]
		b.work(messages)
		victim.Kill()
		b.work(messages)
		victim.Restart(t)
		c.Await(t)
	}
	b.awaitDelivery(c.Connect(t))
	fastitest.AwaitValue(t, c.DSN(), "SELECT count(*)::text FROM messages", strconv.Itoa(backlog))
	b.stop()
	t.Logf("%d workers, %d kills", workers, kills)
	b.checkLeases()
}

// checkLeases checks that no two leases of a message overlap. The clients have stopped.
func (b *broker) checkLeases() {
	t, repeated := b.t, 0
	for id, all := range b.leases {
		slices.SortFunc(all, func(a, b lease) int { return cmp.Compare(a.Version, b.Version) })
		require.Equal(t, "body of "+id, strings.TrimRight(all[0].Body, "."))
		for i, l := range all[1:] {
			require.Greater(t, l.Version, all[i].Version, "two workers got the same lease of %s", id)
			require.False(t, l.From.Before(all[i].Until), "leases overlap: %v and %v", all[i], l)
			repeated++
		}
	}
	require.Positive(t, repeated, "no message was leased twice, so no overlap was possible")
	t.Logf("%d messages acknowledged, %d delivered, %d repeated leases", len(b.produced), len(b.leases), repeated)
}

// A lease through a gateway needs a few requests, however many rows and groups it takes and
// however many rows another transaction holds.
func TestLeaseRequests(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "gateway"})
	gateway := c.Nodes[1]
	const dropIndex = "; DROP INDEX messages_bucket_at_idx"
	for _, table := range []struct {
		name, create string
		limit        float64
	}{
		{"one group", createMessages, 10},
		// The node is asked once for all its groups, but a commit in two phases takes more steps.
		{"four groups", createSpreadMessages, 12},
		// The scan cannot see the locks then, so the leader has to pass over the held rows.
		{"no index", createMessages + dropIndex, 14},
		// No leader can choose among these rows, but each tells which of the following ones are held too.
		{"no index in four groups", createSpreadMessages + dropIndex, 20},
	} {
		holder, conn := c.Nodes[0].Connect(t), gateway.Connect(t)
		_, err := holder.Exec(t.Context(), table.create+`;
			INSERT INTO messages (id, bucket, at, body) SELECT i, 0, now() - i * interval '1 second', '' FROM generate_series(1, 3000) i`)
		require.NoError(t, err)
		_, err = conn.Exec(t.Context(), "SET fasti.forward = off") // or one request would do, and the leader would work alone
		require.NoError(t, err)
		_, err = holder.Exec(t.Context(), "BEGIN; SELECT id FROM messages WHERE bucket = 0 ORDER BY at LIMIT 2000 FOR UPDATE")
		require.NoError(t, err)

		// The gateway's background work makes requests too, so take the quietest of several leases.
		fewest := math.Inf(1)
		for round := range 8 {
			before := requestsOf(t, gateway)
			leases, err := takeLeases(t.Context(), conn, 0, 100)
			require.NoError(t, err)
			fewest = min(fewest, requestsOf(t, gateway)-before)
			require.Len(t, leases, 100)
			for _, l := range leases {
				id, err := strconv.Atoi(l.ID)
				require.NoError(t, err)
				require.Equal(t, 9-round, (id-1)/100, "%s: the earliest rows that nobody holds are leased, not %d", table.name, id)
			}
		}
		t.Logf("%s: %.0f requests for a lease of 100 rows", table.name, fewest)
		require.LessOrEqual(t, fewest, table.limit, table.name)

		// A transaction locks no more rows than it returns: of the 1,000 free rows, 200 remain.
		_, err = conn.Exec(t.Context(), "BEGIN; SELECT id FROM messages WHERE bucket = 0 ORDER BY at LIMIT 800 FOR UPDATE SKIP LOCKED")
		require.NoError(t, err)
		var free int
		require.NoError(t, gateway.Connect(t).QueryRow(t.Context(), "SELECT count(*) FROM (SELECT id FROM messages FOR UPDATE SKIP LOCKED) m").Scan(&free))
		require.Equal(t, 200, free, table.name)
		_, err = conn.Exec(t.Context(), "ROLLBACK")
		require.NoError(t, err)
		_, err = holder.Exec(t.Context(), "ROLLBACK; DROP TABLE messages")
		require.NoError(t, err)
	}
}

// A lease asks each node once in each step, whatever the number of its shards and of its tenants. The
// requests are counted at each node in turn, and the highest count is reported.
func TestRequestsOfWideLeases(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, make([]fastitest.NodeSpec, 3)...)
	fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes))
	_, err := c.Connect(t).Exec(t.Context(), "SELECT fasti.balance_shards(false)") // it would gather the shards, and make requests itself
	require.NoError(t, err)
	const (
		create = "CREATE TABLE messages (id text PRIMARY KEY, tenant int NOT NULL, at timestamptz NOT NULL, version int NOT NULL DEFAULT 0)"
		index  = "; CREATE INDEX ON messages (tenant, at)"
		sliced = create + " WITH (time_column = 'at', max_rows = 500, due_column = 'at', due_by = 'tenant')" + index
		insert = `INSERT INTO messages SELECT md5('%d.' || i), i %% %d, now() - interval '1 min' - random() * interval '10 min' FROM generate_series(1, 500) i`
		update = "UPDATE messages SET at = now() + interval '5 min', version = version + 1 WHERE id IN "
		pick   = "(SELECT id FROM messages WHERE tenant = 1 AND at <= now() ORDER BY at LIMIT 100 FOR UPDATE SKIP LOCKED) RETURNING id"
		// A forwarded lease costs its own node one request, and would hide what the others cost.
		unforwarded = "SET fasti.forward = off"
	)
	for _, queue := range []struct {
		name, create, setting   string
		lease                   []string
		tenants, leased, groups int
		limit                   float64
	}{
		{"a lease from overflowing slices", sliced, "", []string{update + pick}, 2, 100, 6, 12},
		{"that lease, never forwarded", sliced, unforwarded, []string{update + pick}, 2, 100, 6, 12},
		{"that lease as a DELETE", sliced, unforwarded, []string{"DELETE FROM messages WHERE id IN " + pick}, 2, 100, 6, 12},
		// Such a statement also locks its rows for the write, and their keys, before it answers.
		{"that lease in a transaction block", sliced, unforwarded, []string{"BEGIN", update + pick, "COMMIT"}, 2, 100, 6, 18},
		{"a lease from eight partitions", create + " WITH (partitions = 8)" + index, unforwarded, []string{update + pick}, 2, 100, 6, 12},
		{
			"a fair lease over 50 tenants", create + index + "; CREATE TABLE tenants (id int PRIMARY KEY); INSERT INTO tenants SELECT generate_series(0, 49)", "",
			[]string{update + `(SELECT m.id FROM tenants t,
				LATERAL (SELECT id FROM messages WHERE tenant = t.id AND at <= now() ORDER BY at LIMIT 1 FOR UPDATE SKIP LOCKED) m) RETURNING id`},
			50, 50, 1, 6,
		},
	} {
		conn := c.Connect(t)
		run := func(conn *pgx.Conn, statements ...string) (rows int) {
			for _, sql := range statements {
				tag, err := conn.Exec(t.Context(), sql)
				require.NoError(t, err)
				rows += int(tag.RowsAffected())
			}
			return rows
		}
		run(conn, queue.create)
		for batch := range 20 {
			run(conn, fmt.Sprintf(insert, batch, queue.tenants))
		}
		run(conn, "ANALYZE")
		require.GreaterOrEqual(t, run(conn, "SELECT DISTINCT group_id FROM fasti.shards WHERE table_name = 'messages'"), queue.groups)
		// Background work makes requests too, and more of them on a slow machine. So the limit is for the quietest
		// lease, and a node that has had no quiet one goes on while the messages last.
		const measured, available = 9, 50
		spare := available - measured*len(c.Nodes)
		var median, fewest float64
		for _, node := range c.Nodes {
			client, scrape := node.Connect(t), math.Inf(1)
			run(client, queue.setting)
			var counts []float64
			for len(counts) < measured || spare > 0 && slices.Min(counts)-scrape > queue.limit {
				// Reading the metrics of a queue takes a request too, which two reads in a row show.
				earlier, before := requestsOf(t, node), requestsOf(t, node)
				require.Equal(t, queue.leased, run(client, queue.lease...))
				counts, scrape = append(counts, requestsOf(t, node)-before), min(scrape, before-earlier)
				if len(counts) > measured {
					spare--
				}
			}
			slices.Sort(counts)
			median, fewest = max(median, counts[len(counts)/2]-scrape), max(fewest, counts[0]-scrape)
		}
		t.Logf("%s: %.0f requests in the median, and at least %.0f", queue.name, median, fewest)
		require.LessOrEqual(t, fewest, queue.limit, queue.name)
		run(conn, "DROP TABLE messages")
	}
}

// Sixteen consumers on three nodes compete for the earliest messages of overflowing slices. Each message is leased
// once, with its own columns.
func TestCrowdOfWideLeases(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, make([]fastitest.NodeSpec, 3)...)
	fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes))
	const messages = 4000
	_, err := c.Connect(t).Exec(t.Context(), strings.Replace(createMessages, ");", ") WITH (time_column = 'at', max_rows = 400);", 1)+fmt.Sprintf(`;
		INSERT INTO messages (id, bucket, at, body) SELECT i, 0, now() - random() * interval '10 min', 'body of ' || i FROM generate_series(1, %d) i`, messages))
	require.NoError(t, err)
	var consumers errgroup.Group
	var leased atomic.Int64
	for i := range 16 {
		conn := c.Nodes[i%len(c.Nodes)].Connect(t)
		consumers.Go(func() error {
			for {
				rows, _ := conn.Query(t.Context(), strings.Replace(leaseMessages, "1 second", "1 hour", 1), 0, 50)
				leases, err := pgx.CollectRows(rows, pgx.RowToStructByPos[lease])
				if len(leases) == 0 || err != nil {
					return err
				}
				leased.Add(int64(len(leases)))
				for _, l := range leases {
					if l.Version != 1 || l.Body != "body of "+l.ID {
						return fmt.Errorf("wrong lease: %+v", l)
					}
				}
			}
		})
	}
	require.NoError(t, consumers.Wait())
	require.EqualValues(t, messages, leased.Load())
	fastitest.AwaitValue(t, c.DSN(), "SELECT count(*)::text FROM messages WHERE version = 1 AND body = 'body of ' || id", strconv.Itoa(messages))
}

// A gateway locks rows that alternate between groups. It asks once if they are free, and otherwise holds only the
// rows before the one that it waits for. The rows that come with the locks do not hide its own writes.
func TestLocksAcrossGroups(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "gateway"})
	gateway := c.Nodes[1]
	holder, conn := c.Nodes[0].Connect(t), gateway.Connect(t)
	run := func(conn *pgx.Conn, sql string) {
		_, err := conn.Exec(t.Context(), sql)
		require.NoError(t, err)
	}
	run(holder, createSpreadMessages+`;
		INSERT INTO messages (id, bucket, at, body) SELECT i, 0, now() - (101 - i) * interval '1 second', 'old' FROM generate_series(1, 100) i`)
	run(conn, "SET fasti.forward = off")
	const lockAll = "SELECT id FROM messages ORDER BY at FOR UPDATE"
	fewest := math.Inf(1)
	for range 8 {
		before := requestsOf(t, gateway)
		run(conn, lockAll)
		fewest = min(fewest, requestsOf(t, gateway)-before)
	}
	require.LessOrEqual(t, fewest, 12.0)

	run(holder, "BEGIN; SELECT id FROM messages WHERE id = '60' FOR UPDATE")
	var waiter errgroup.Group
	waiter.Go(func() error {
		_, err := conn.Exec(t.Context(), lockAll)
		return err
	})
	fastitest.AwaitValue(t, c.Nodes[0].DSN(), "SELECT count(*)::text FROM pg_locks WHERE NOT granted", "1")
	fastitest.AwaitValue(t, c.Nodes[0].DSN(), "SELECT count(*) || ' from ' || min(id::int) FROM (SELECT id FROM messages FOR UPDATE SKIP LOCKED) m", "40 from 61")
	run(holder, "ROLLBACK")
	require.NoError(t, waiter.Wait())

	run(conn, "BEGIN; UPDATE messages SET body = 'new' WHERE id::int % 2 = 0")
	leases, err := takeLeases(t.Context(), conn, 0, 100)
	require.NoError(t, err)
	require.Len(t, leases, 100)
	for _, l := range leases {
		id, err := strconv.Atoi(l.ID)
		require.NoError(t, err)
		require.Equal(t, []string{"new", "old"}[id%2], l.Body, id)
	}
}

// requestsOf returns the number of calls and streams that a node has started.
func requestsOf(t *testing.T, node *fastitest.ClusterNode) float64 {
	metrics := node.Metrics(t)
	return metrics[`fasti_rpc_requests_total{kind="call"}`] + metrics[fastitest.Streams]
}
