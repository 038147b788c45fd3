package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// client is a connection to one node, whose errors fail the test.
type client struct {
	t *testing.T
	*pgx.Conn
}

func connectAll(t *testing.T, c *fastitest.Cluster) (clients []client) {
	for _, n := range c.Nodes {
		clients = append(clients, client{t, n.Connect(t)})
	}
	return clients
}

func (c client) pid() uint32 { return c.PgConn().PID() }

// try returns the rows of the last statement, with | between columns and a comma between rows.
func (c client) try(sql string, args ...any) (string, error) {
	results, err := c.PgConn().Exec(c.t.Context(), fmt.Sprintf(sql, args...)).ReadAll()
	if err != nil {
		return "", err
	}
	var rows []string
	for _, row := range results[len(results)-1].Rows {
		var fields []string
		for _, f := range row {
			fields = append(fields, string(f))
		}
		rows = append(rows, strings.Join(fields, "|"))
	}
	return strings.Join(rows, ","), nil
}

func (c client) run(sql string, args ...any) string {
	c.t.Helper()
	rows, err := c.try(sql, args...)
	require.NoError(c.t, err, sql)
	return rows
}

// await repeats a query until it returns want. An overloaded node may be left out of a view at first.
func (c client) await(want, sql string, args ...any) {
	c.t.Helper()
	got := c.run(sql, args...)
	for deadline := time.Now().Add(30 * time.Second); got != want && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
		got = c.run(sql, args...)
	}
	require.Equal(c.t, want, got, sql)
}

// start runs a statement in the background.
func (c client) start(sql string) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := c.try("%s", sql)
		done <- err
	}()
	return done
}

func requireState(t *testing.T, state string, err error) {
	t.Helper()
	var e *pgconn.PgError
	require.ErrorAs(t, err, &e)
	require.Equal(t, state, e.Code, e.Message)
}

// Sessions on different nodes see and affect each other as on one server. The fourth node is a
// gateway, so it has no replica of any group.
func TestSessions(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, append(make([]fastitest.NodeSpec, 3), fastitest.NodeSpec{Roles: "gateway"})...)
	fastitest.AwaitLeaders(t, c.DSN(), 3) // a leader that moves would fail open transactions
	t.Run("sequences", func(t *testing.T) { testSequences(t, c) })
	t.Run("transaction IDs", func(t *testing.T) { testTransactionIDs(t, c) })
	t.Run("cancel", func(t *testing.T) { testCancel(t, c) })
	t.Run("roles", func(t *testing.T) { testRoles(t, c) })
	t.Run("provisional statements", func(t *testing.T) { testProvisional(t, c) })
	t.Run("queue with a sequence", func(t *testing.T) { testSerialQueue(t, c) })
	t.Run("no gaps", func(t *testing.T) { testNoGaps(t, c) })
	t.Run("one partition", func(t *testing.T) { testOnePartition(t, c) })
	t.Run("predicted results", func(t *testing.T) { testPredictedResults(t, c) })
	t.Run("cancelled leases", func(t *testing.T) { testCancelledLeases(t, c) })
	t.Run("empty table", func(t *testing.T) { testEmptyTable(t, c) })
	t.Run("latest rows", func(t *testing.T) { testLatestRows(t, c) })
	t.Run("locks", func(t *testing.T) { testLocks(t, c) })
	t.Run("blocked leases", func(t *testing.T) { testBlockedLeases(t, c) })
	t.Run("sizes", func(t *testing.T) { testSizes(t, c) })
	t.Run("index build", func(t *testing.T) { testIndexBuild(t, c) })
	t.Run("frozen node", func(t *testing.T) { testFrozenNode(t, c) })
	t.Run("killed manager", func(t *testing.T) { testKilledManager(t, c) })
}

func testSequences(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	s[1].run("CREATE SEQUENCE s")
	for i := range 40 {
		require.Equal(t, fmt.Sprint(i+1), s[i%4].run("SELECT nextval('s')"))
	}
	require.Equal(t, "37|40", s[0].run("SELECT currval('s'), last_value FROM pg_sequences WHERE sequencename = 's'"))
	s[2].run("SELECT setval('s', 5)")
	require.Equal(t, "6", s[3].run("SELECT nextval('s')"))
	s[1].run("ALTER SEQUENCE s INCREMENT 10 MAXVALUE 20")
	require.Equal(t, "16", s[2].run("SELECT nextval('s')"))
	_, err := s[3].try("SELECT nextval('s')")
	requireState(t, "2200H", err)

	require.Equal(t, "3", s[3].run("BEGIN; ALTER SEQUENCE s RESTART 3; SELECT nextval('s')"))
	s[3].run("COMMIT")
	require.Equal(t, "13", s[0].run("SELECT nextval('s')"))

	// The manager does not know a sequence until its transaction commits.
	require.Equal(t, "1,2", s[3].run("BEGIN; CREATE TABLE ids (id serial PRIMARY KEY); INSERT INTO ids VALUES (DEFAULT), (DEFAULT) RETURNING id"))
	s[3].run("COMMIT")
	require.Equal(t, "3", s[1].run("INSERT INTO ids DEFAULT VALUES RETURNING id"))

	s[0].run("CREATE SEQUENCE cached CACHE 10")
	// The manager caches nothing, so the statements have to stay on their node.
	require.Equal(t, "1", s[3].run("BEGIN; SET LOCAL fasti.forward = off; SELECT nextval('cached')"))
	require.Equal(t, "11", s[0].run("SELECT nextval('cached')"))
	require.Equal(t, "2", s[3].run("SELECT nextval('cached')"))
	s[3].run("COMMIT")

	// Concurrent calls share a round trip. Each gets the next value of its own sequence, also beside one that has ended.
	var callers errgroup.Group
	for i := range 12 {
		s[0].run("CREATE SEQUENCE own%d START %d", i, 1000*i+1)
		caller := client{t, c.Nodes[2+i%2].Connect(t)}
		caller.run("SET fasti.forward = off")
		callers.Go(func() error {
			for want := 1000*i + 1; want <= 1000*i+50; want++ {
				var value int
				if err := caller.QueryRow(t.Context(), fmt.Sprintf("SELECT nextval('own%d')", i)).Scan(&value); err != nil || value != want {
					return errors.Join(fmt.Errorf("got %d instead of %d", value, want), err)
				}
				if i%4 > 0 {
					continue
				}
				if err := caller.QueryRow(t.Context(), "SELECT nextval('s')").Scan(&value); err == nil || !strings.Contains(err.Error(), "2200H") {
					return errors.Join(errors.New("the sequence s has not ended"), err)
				}
			}
			return nil
		})
	}
	require.NoError(t, callers.Wait())
}

// Transaction IDs rise in the order in which they are assigned, and not in the order in which the
// transactions began by their nodes' clocks.
func testTransactionIDs(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	for _, session := range slices.Backward(s) {
		session.run("BEGIN")
	}
	last := "0"
	for _, session := range s {
		require.Equal(t, "|t", session.run("SELECT txid_status(%s), txid_current() > %[1]s", last))
		last = session.run("SELECT txid_current()")
		require.Equal(t, last+"|in progress", session.run("SELECT txid_current(), txid_status(%s)", last))
	}
	require.Equal(t, "t", s[3].run("COMMIT AND CHAIN; SELECT txid_current() > %s", last))
}

// sendCancel sends a CancelRequest to a node, and waits until the node has dealt with it.
func sendCancel(t *testing.T, address string, pid uint32, secret []byte) {
	conn, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer func() { _ = conn.Close() }()
	packet := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 16}, 80877102)
	_, err = conn.Write(append(binary.BigEndian.AppendUint32(packet, pid), secret...))
	require.NoError(t, err)
	_, err = io.ReadAll(conn)
	require.NoError(t, err)
}

func testCancel(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	pid, secret := s[1].pid(), s[1].PgConn().SecretKey()
	sleep := func() <-chan error {
		done := s[1].start("SELECT pg_sleep(40)")
		s[3].await("active|SELECT pg_sleep(40)", "SELECT state, q.query FROM pg_stat_activity JOIN fasti.queries q USING (pid) WHERE pid = %d", pid)
		return done
	}

	done := sleep()
	wrong := slices.Clone(secret)
	wrong[0]++
	sendCancel(t, c.Nodes[2].SQL, pid, wrong)
	s[0].await("active", "SELECT state FROM pg_stat_activity WHERE pid = %d", pid)
	sendCancel(t, c.Nodes[2].SQL, pid, secret)
	requireState(t, "57014", <-done)

	done = sleep()
	require.Equal(t, "t", s[0].run("SELECT pg_cancel_backend(%d)", pid))
	requireState(t, "57014", <-done)

	done = sleep()
	require.Equal(t, "t", s[2].run("SELECT pg_terminate_backend(%d, 30000)", pid))
	requireState(t, "57P01", <-done)
	require.Equal(t, "f|f|f", s[2].run("SELECT pg_cancel_backend(%d), pg_cancel_backend(2000000000), pg_cancel_backend(-1)", pid))
}

func testRoles(t *testing.T, c *fastitest.Cluster) {
	admin := client{t, c.Nodes[0].Connect(t)}
	admin.run("CREATE ROLE visitor LOGIN CONNECTION LIMIT 1")
	login := func(node int) (*pgx.Conn, error) {
		return pgx.Connect(t.Context(), "postgres://visitor@"+c.Nodes[node].SQL+"/fasti?sslmode=disable")
	}
	conn, err := login(1)
	require.NoError(t, err)
	defer func() { _ = conn.Close(context.Background()) }()
	_, err = login(2)
	requireState(t, "53300", err)

	visitor := client{t, conn}
	visitor.await("<insufficient privilege>|", "SELECT query, state FROM pg_stat_activity WHERE pid = %d", admin.pid())
	_, err = visitor.try("SELECT pg_terminate_backend(%d)", admin.pid())
	requireState(t, "42501", err)
}

// Consumers that wait for a row on another node give up their slots for leases. So more of them than there are slots
// reach that row, and none waits for admission.
func testBlockedLeases(t *testing.T, c *fastitest.Cluster) {
	holder, gateway := client{t, c.Nodes[0].Connect(t)}, c.Nodes[3]
	holder.run(`CREATE TABLE tally (id int PRIMARY KEY, n int); INSERT INTO tally VALUES (1, 0);
		CREATE TABLE chores (id int PRIMARY KEY); INSERT INTO chores SELECT generate_series(1, 1000)`)
	holder.run("BEGIN; UPDATE tally SET n = 0")
	observer := client{t, c.Nodes[1].Connect(t)}
	var consumers []<-chan error
	for range min(3*(runtime.NumCPU()+2)+1, 40) {
		consumer := client{t, gateway.Connect(t)}
		consumers = append(consumers, consumer.start(`BEGIN; UPDATE tally SET n = n + 1
			WHERE id = (SELECT sign(id)::int FROM chores ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED); COMMIT`))
		event := ""
		for event == "" {
			event = observer.run("SELECT wait_event FROM pg_stat_activity WHERE pid = %d", consumer.pid())
		}
		require.Equal(t, "transactionid", event)
	}
	holder.run("COMMIT")
	for _, done := range consumers {
		require.NoError(t, <-done)
	}
}

func testLocks(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	holder, waiter, observer := s[0], s[1], s[3]
	holder.run("CREATE TABLE guarded (id int PRIMARY KEY, v int); INSERT INTO guarded VALUES (1, 0)")
	// The result lists the holder first, because its node has the lower id.
	check := func(hold, wait, where, want string) {
		t.Helper()
		holder.run("BEGIN; %s", hold)
		done := waiter.start("BEGIN; " + wait + "; COMMIT")
		observer.await(want, "SELECT pid = %d, mode, granted FROM pg_locks WHERE %s ORDER BY pid", holder.pid(), where)
		holder.run("COMMIT")
		require.NoError(t, <-done)
		observer.await("0", "SELECT count(*) FROM pg_locks WHERE pid IN (%d, %d)", holder.pid(), waiter.pid())
	}
	const table, update = "relation = 'guarded'::regclass", "UPDATE guarded SET v = v + 1"
	check("LOCK guarded IN EXCLUSIVE MODE", update, table, "t|ExclusiveLock|t,f|RowExclusiveLock|f")
	check(update, "LOCK guarded", table, "t|RowExclusiveLock|t,f|AccessExclusiveLock|f")
	check(update, update, "locktype = 'transactionid'", "t|ExclusiveLock|t,f|ShareLock|f")
	check("SELECT pg_advisory_xact_lock_shared(7, -1)", "SELECT pg_advisory_xact_lock(7, -1)",
		"locktype = 'advisory' AND classid = 7 AND objid = 4294967295 AND objsubid = 2", "t|ShareLock|t,f|ExclusiveLock|f")

	const advisory = "SELECT objid FROM pg_locks WHERE locktype = 'advisory' ORDER BY 1"
	holder.run("BEGIN; SELECT pg_advisory_lock(1), pg_advisory_xact_lock(2); SAVEPOINT a; SELECT pg_advisory_xact_lock(2), pg_advisory_xact_lock(3)")
	observer.await("1,2,3", advisory)
	holder.run("ROLLBACK TO a")
	observer.await("1,2", advisory)
	holder.run("COMMIT")
	observer.await("1", advisory)
	holder.run("SELECT pg_advisory_unlock(1)")
	observer.await("", advisory)
}

func testSizes(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	s[1].run(`CREATE TABLE readings (time timestamptz, v int);
		INSERT INTO readings SELECT timestamptz '2024-01-01' + i * interval '10 min', i FROM generate_series(1, 3000) i`)
	for _, session := range s {
		require.Equal(t, "3000|3000|3000|3000|t|t|t", session.run(`SELECT rows,
			(SELECT sum(rows) FROM fasti.shards WHERE table_name = 'readings' AND leader IS NOT NULL),
			(SELECT n_live_tup FROM pg_stat_user_tables WHERE relname = 'readings'), pg_stat_get_live_tuples('readings'::regclass),
			bytes > 0, hypertable_size('readings') > 0, pg_database_size('fasti') > 0
			FROM fasti.tables WHERE table_name = 'readings'`))
		session.await("t|t", `SELECT count(*) = count(leader), count(*) = (SELECT sum(groups_led) FROM fasti.nodes) FROM fasti.groups`)
	}

	// The gateway leads no group, so its planner knows the sizes only if ANALYZE reaches the others.
	// It then builds the hash table from the small table, whichever is written first.
	s[3].run("CREATE TABLE small AS SELECT 1 AS v; CREATE TABLE large AS SELECT generate_series(1, 20000) AS v")
	s[3].run("ANALYZE")
	for _, from := range []string{"small JOIN large", "large JOIN small"} {
		require.Regexp(t, "Scan on large.*Scan on small", s[3].run("EXPLAIN SELECT count(*) FROM %s USING (v)", from))
	}
}

func testIndexBuild(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	// The expression is slow, so the build is still running when it is canceled.
	s[0].run("CREATE TABLE built AS SELECT 3000000 + i AS n FROM generate_series(1, 50000) i")
	done := s[1].start("CREATE INDEX ON built (md5(repeat('x', n)))")
	s[3].await("built|CREATE INDEX|50000", "SELECT relid::regclass, command, tuples_total FROM pg_stat_progress_create_index WHERE pid = %d", s[1].pid())
	s[3].run("SELECT pg_cancel_backend(%d)", s[1].pid())
	requireState(t, "57014", <-done)
}

func testFrozenNode(t *testing.T, c *fastitest.Cluster) {
	s, gateway := connectAll(t, c), c.Nodes[3]
	require.NoError(t, gateway.Signal(syscall.SIGSTOP))
	defer func() { require.NoError(t, gateway.Signal(syscall.SIGCONT)) }()
	s[0].await(fmt.Sprint(s[1].pid()), "SELECT pid FROM pg_stat_activity WHERE pid IN (%d, %d)", s[1].pid(), s[3].pid())
}

// Values are unique, and rise within each session, while the manager is killed and replaced.
func testKilledManager(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, &fastitest.Cluster{Nodes: c.Nodes[:3]}) // the gateway may still be recovering
	s[0].run("CREATE SEQUENCE survivor")
	var manager int
	require.NoError(t, s[0].QueryRow(t.Context(), "SELECT leader - 1 FROM fasti.groups WHERE group_id = 0").Scan(&manager))
	values := make([][]int64, len(s))
	var started, all sync.WaitGroup
	killed := make(chan struct{})
	for i, session := range s {
		started.Add(1)
		all.Go(func() {
			ready := sync.OnceFunc(started.Done)
			defer ready()
			for afterKill := 0; afterKill < 50 && !session.IsClosed() && t.Context().Err() == nil; {
				var v int64
				if session.QueryRow(t.Context(), "SELECT nextval('survivor')").Scan(&v) != nil {
					continue
				}
				if values[i] = append(values[i], v); len(values[i]) == 50 {
					ready()
				}
				select {
				case <-killed:
					afterKill++
				default:
				}
			}
		})
	}
	started.Wait()
	c.Nodes[manager].Kill()
	close(killed)
	all.Wait()
	for i, own := range values {
		require.Equal(t, i == manager, s[i].IsClosed())
		require.True(t, slices.IsSorted(own))
	}
	sorted := slices.Sorted(slices.Values(slices.Concat(values...)))
	require.Len(t, slices.Compact(slices.Clone(sorted)), len(sorted))
}
