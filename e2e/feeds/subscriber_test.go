package feeds

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// subscriberFlags make a subscriber reconnect quickly.
var subscriberFlags = []string{"-c", "fsync=off", "-c", "wal_retrieve_retry_interval=200ms", "-c", "wal_receiver_status_interval=1s"}

const (
	// The hypertable has no key, so a transaction that is applied twice shows in its checksum.
	subscribedTables = `CREATE TABLE cpu (ts timestamptz NOT NULL, n bigint, note text) /*fasti WITH (tsdb.hypertable, tsdb.partition_column = 'ts')*/;
		CREATE TABLE jobs (id bigserial PRIMARY KEY, attempts int NOT NULL DEFAULT 0, payload jsonb, twice int GENERATED ALWAYS AS (attempts * 2) STORED) /*fasti WITH (partitions = 3)*/;
		CREATE TABLE gate (n int)`
	checksums = `SELECT (SELECT count(*) || ' ' || md5(string_agg(extract(epoch FROM ts) || md5(note) || n, ',' ORDER BY n, ts, md5(note))) FROM cpu) || ' ' ||
		(SELECT count(*) || ' ' || md5(string_agg(jobs::text, ',' ORDER BY id)) FROM jobs) || ' ' || (SELECT count(*) FROM gate)`
	allCopied = "SELECT bool_and(srsubstate = 'r')::text FROM pg_subscription_rel"
)

// startLoad works on the queue and the hypertable through any node, until stop is called.
func startLoad(t *testing.T, dsns []string) (commits *atomic.Int64, stop func()) {
	statements := []string{
		"INSERT INTO jobs (payload) SELECT jsonb_build_object('n', $1::int) FROM generate_series(1, 3)",
		"UPDATE jobs SET attempts = attempts + $1 WHERE id IN (SELECT id FROM jobs WHERE attempts = 0 ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED)",
		`WITH done AS (DELETE FROM jobs WHERE id IN (SELECT id FROM jobs WHERE attempts > $1 LIMIT 2 FOR UPDATE SKIP LOCKED) RETURNING id)
			INSERT INTO cpu SELECT now(), id, 'done' FROM done`,
	}
	var isStopped atomic.Bool
	var workers sync.WaitGroup
	commits = new(atomic.Int64)
	for _, dsn := range dsns {
		workers.Go(func() {
			for ; !isStopped.Load(); time.Sleep(100 * time.Millisecond) {
				conn, err := pgx.Connect(t.Context(), dsn)
				if err != nil {
					continue
				}
				for ; err == nil && !isStopped.Load(); time.Sleep(20 * time.Millisecond) {
					if _, err = conn.Exec(t.Context(), statements[rand.IntN(len(statements))], rand.IntN(5)); err == nil {
						commits.Add(1)
					}
				}
				_ = conn.Close(t.Context())
			}
		})
	}
	stop = func() { isStopped.Store(true); workers.Wait() }
	t.Cleanup(stop)
	return commits, stop
}

// TestSubscribers lets PostgreSQL 15 and 18 subscribe to three nodes under load. It then kills the subscribers,
// the serving node and the manager, each while a large transaction is partly applied. Every node leads groups.
func TestSubscribers(t *testing.T) {
	gotest.Slow(t)
	subscribers := map[string]string{"pg15": fastitest.StartPostgres15(t, subscriberFlags...), "pg18": fastitest.StartPostgres(t, subscriberFlags...)}
	fastitest.Parallel(t)
	cluster := fastitest.StartCluster(t)
	connect(t, cluster.DSN()).run(fastiOnly.ReplaceAllString(subscribedTables, "$1"), "CREATE PUBLICATION p FOR TABLE cpu, jobs, gate",
		"INSERT INTO cpu SELECT now() - i * interval '5 min', i, 'old' FROM generate_series(1, 10000) i; INSERT INTO jobs (attempts) VALUES (-1)")
	commits, stop := startLoad(t, []string{cluster.Nodes[0].DSN(), cluster.Nodes[1].DSN(), cluster.Nodes[2].DSN()})
	awaitCommits := func() {
		wanted := commits.Load() + 20
		require.Eventually(t, func() bool { return commits.Load() > wanted }, fastitest.AwaitLimit, 20*time.Millisecond)
	}
	awaitCommits()
	publisher := cluster.DSN() // one order of the hosts, so that one node serves both
	for name, dsn := range subscribers {
		connect(t, dsn).run(subscribedTables, fmt.Sprintf("CREATE SUBSCRIPTION %s CONNECTION '%s' PUBLICATION p", name, publisher))
	}
	for _, dsn := range subscribers {
		fastitest.AwaitValue(t, dsn, allCopied, "true")
	}
	for round, victim := range []string{"subscribers", "serving node", "manager"} {
		gates := stopInsideTransaction(t, cluster, subscribers, round)
		var node *fastitest.ClusterNode
		switch victim {
		case "subscribers":
			for _, gate := range gates { // PostgreSQL then ends all its processes, and recovers from its log
				require.NoError(t, syscall.Kill(gate.number("SELECT pid FROM pg_locks WHERE NOT granted"), syscall.SIGKILL))
			}
		case "serving node":
			node = cluster.Nodes[connect(t, publisher).number("SELECT node_id - 1 FROM fasti.slots WHERE slot_name = 'pg15'")]
		default:
			node = cluster.Nodes[cluster.Manager(t)]
		}
		if node != nil {
			node.Kill()
		}
		for _, gate := range gates {
			gate.close()
		}
		awaitCommits()
		for _, dsn := range subscribers {
			fastitest.AwaitValue(t, dsn, "SELECT count(*)::text FROM gate", fmt.Sprint(round+1))
		}
		if node != nil {
			node.Restart(t)
			cluster.Await(t)
		}
	}
	stop()
	db := connect(t, publisher)
	db.run("UPDATE cpu SET note = 'moved', ts = ts - interval '30 days' WHERE n = 7; DELETE FROM cpu WHERE n = 8")
	want := db.run(checksums)
	for name, dsn := range subscribers {
		fastitest.AwaitValue(t, dsn, checksums, want)
		connect(t, dsn).run("DROP SUBSCRIPTION " + name)
	}
	db.await("", "SELECT slot_name FROM pg_replication_slots")
}

func (c client) number(sql string) int {
	c.t.Helper()
	n, err := strconv.Atoi(c.run(sql))
	require.NoError(c.t, err, sql)
	return n
}

// stopInsideTransaction commits a transaction of 16 MB, which is more than the sockets buffer. It returns when
// all subscribers wait near its beginning for locks, which the returned connections hold.
func stopInsideTransaction(t *testing.T, cluster *fastitest.Cluster, subscribers map[string]string, round int) (gates []client) {
	for _, dsn := range subscribers {
		gates = append(gates, connect(t, dsn))
		gates[len(gates)-1].run("BEGIN; LOCK gate")
	}
	const insert = "INSERT INTO cpu SELECT now() - i * interval '1 min', i, repeat(md5(i::text), %d) FROM generate_series(1, 4000) i;"
	// A leader that moves back to a restarted node can fail an attempt.
	db := connect(t, cluster.DSN())
	for began := time.Now(); db.number("SELECT count(*) FROM gate") == round; {
		_, err := db.try(fmt.Sprintf(insert+"INSERT INTO gate VALUES (0);"+insert, 1, 125))
		require.Less(t, time.Since(began), fastitest.AwaitLimit, "%v", err)
	}
	for _, gate := range gates {
		gate.await("1", "SELECT count(*) FROM pg_locks WHERE NOT granted")
	}
	return gates
}

// TestManualExample runs the subscription of docs/feeds.md. It then adds a table to it, whose keys an UPDATE swaps.
func TestManualExample(t *testing.T) {
	gotest.Slow(t)
	subscriber := connect(t, fastitest.StartPostgres(t, subscriberFlags...))
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	page, err := os.ReadFile("../../docs/feeds.md")
	require.NoError(t, err)
	blocks := regexp.MustCompile("(?s)```sql\n(.*?)```.*?```pgsql\n(.*?)```").FindStringSubmatch(string(page))
	require.NotNil(t, blocks)
	// The example must name the address that a server has by default.
	keywords := func(address string) string { return "host=" + strings.Replace(address, ":", " port=", 1) }
	help, err := fastitest.Run(t, "start", "--help")
	require.NoError(t, err)
	address := regexp.MustCompile(`--sql .*?([\d.]+:\d+)`).FindStringSubmatch(help)
	require.NotNil(t, address, help)
	require.Contains(t, blocks[2], keywords(address[1]))

	db := connect(t, server.DSN())
	db.run(blocks[1], "INSERT INTO cpu VALUES ('2024-01-01', 'a', 1), ('2024-03-01', 'b', 2)")
	subscriber.run(strings.Split(strings.Replace(blocks[2], keywords(address[1]), keywords(server.SQL), 1), ";")...)
	subscriber.await("true", allCopied)
	db.run("INSERT INTO cpu VALUES ('2024-05-01', 'c', 3); UPDATE cpu SET usage = 9 WHERE host = 'b'; DELETE FROM cpu WHERE host = 'a'")
	subscriber.await("b|9\nc|3", "SELECT host, usage FROM cpu ORDER BY 1")

	const seats = "CREATE TABLE seats (id int PRIMARY KEY, seat int UNIQUE, twice int GENERATED ALWAYS AS (2 * seat) STORED)"
	db.run(seats, "INSERT INTO seats VALUES (1, 1), (2, 2); GRANT SELECT ON seats TO feeder; ALTER PUBLICATION metrics ADD TABLE seats")
	subscriber.run(seats, "ALTER SUBSCRIPTION metrics REFRESH PUBLICATION")
	subscriber.await("true", allCopied)
	db.run("UPDATE seats SET seat = 3 - seat WHERE id IN (1, 2); TRUNCATE cpu")
	subscriber.await("1|2|4\n2|1|2", "TABLE seats ORDER BY 1")
	subscriber.expect("", "TABLE cpu")
}

// TestRecvlogical creates a slot with pg_recvlogical, reads it in two runs, and drops it.
func TestRecvlogical(t *testing.T) {
	gotest.Slow(t)
	program := fastitest.PostgresProgram("pg_recvlogical")
	fastitest.Need(t, program)
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	run := func(args ...string) string {
		out, err := fastitest.Command(t, program, append(args, "--no-loop", "--slot=s", "--dbname", server.DSN())...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	db := connect(t, server.DSN())
	db.run("CREATE TABLE t (s text); CREATE PUBLICATION p FOR TABLE t")
	run("--create-slot", "--plugin=pgoutput")
	run("--create-slot", "--plugin=pgoutput", "--if-not-exists")
	for _, word := range []string{"row one", "row two"} {
		end := db.run("INSERT INTO t VALUES ('"+word+"')", "SELECT pg_current_wal_lsn()")
		out := run("--start", "--file=-", "--endpos", end, "-o", "proto_version=1", "-o", "publication_names=p")
		require.Equal(t, []string{word}, regexp.MustCompile(`row \w+`).FindAllString(out, -1))
	}
	run("--drop-slot")
	db.expect("", "TABLE pg_replication_slots")
}
