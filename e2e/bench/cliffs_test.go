package bench

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var cliffsFlag = flag.Bool("queue-cliffs", false, "run TestQueueCliffs, with sizes that follow from -queue-rows")

// queueLayout is how the table of a queue is defined and filled.
type queueLayout struct {
	bodyBytes int
	// key ends the list of columns, and defines the primary key. Only Fasti gets the options.
	key, options string
}

const keyByID = "PRIMARY KEY (id)"

// TestQueueCliffs runs the cycle of TestBroker in the settings that are hardest for Fasti, each on new
// servers. It prints the rates and the servers' CPU time for each message.
func TestQueueCliffs(t *testing.T) {
	gotest.Slow(t)
	if !*cliffsFlag {
		t.Skip("needs -queue-cliffs")
	}
	const (
		largeBody = 4000
		minCache  = 16 << 20
	)
	rows := *backlogFlag
	small, large := queueLayout{bodyBytes: bodyBytes, key: keyByID}, queueLayout{bodyBytes: largeBody, key: keyByID}
	var report strings.Builder
	// compare measures the queue on PostgreSQL, and reports it beside Fasti's rate and CPU time.
	compare := func(t *testing.T, name, cache string, rate float64, cpu time.Duration, postgres *queue) {
		backlog := postgres.standing()
		postmaster, _, err := processStat(int(postgres.s.conn.PgConn().PID()))
		require.NoError(t, err)
		postgresRate, postgresCPU := measureCycle(postgres, postmaster)
		fmt.Fprintf(&report, "| %s | %d | %s | %.0f | %.0f | %.2f | %d µs | %d µs |\n",
			name, backlog, cache, rate, postgresRate, rate/postgresRate, cpu.Microseconds(), postgresCPU.Microseconds())
	}
	for _, c := range []struct {
		name    string
		layout  queueLayout
		backlog int64
		// timesCache is the size of the backlog's rows divided by --cache, or 0 for the default cache.
		timesCache float64
	}{
		{"4 kB bodies within the cache", large, rows / 10, 0.2},
		{"4 kB bodies beyond the cache", large, rows / 10, 1.6},
		{"A backlog of four times the cache", small, rows * 3 / 2, 4},
		{"Sliced by creation time", queueLayout{bodyBytes: bodyBytes, key: "created timestamptz DEFAULT now(), PRIMARY KEY (id, created)"}, rows / 10, 0},
		{"Sliced by due time", queueLayout{bodyBytes, keyByID, "WITH (time_column = 'ts', time_unit = 'ms')"}, rows / 10, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			var args []string
			cache := "default"
			if c.timesCache > 0 {
				const otherBytes = 70 // of a row's other columns and its index entry
				size := float64(c.backlog) * float64(c.layout.bodyBytes+otherBytes)
				cache = fmt.Sprintf("%dMiB", max(int64(size/c.timesCache), minCache)>>20)
				args = []string{"--cache", cache}
			}
			server, _, systems := start(t, args...)
			rate, cpu := measureCycle(newQueueOf(t, systems[0], c.layout, c.backlog), server.PID())
			server.Kill() // its compactions would slow PostgreSQL down
			compare(t, c.name, cache, rate, cpu, newQueueOf(t, systems[1], c.layout, c.backlog))
		})
	}
	printf(t, "\n| Cycle | Waiting | `--cache` | Fasti, messages/s | PostgreSQL 18 | Ratio | Fasti, CPU for a message | PostgreSQL 18 |\n"+
		"| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |\n%s\n", &report)
}

// measureCycle returns the cycle's rate, and the CPU time that the servers spend on each message.
func measureCycle(q *queue, pids ...int) (rate float64, cpu time.Duration) {
	conns := q.connect(cycleWorkers)
	q.cycle(conns, *spanFlag/2) // the work that the load has left behind must not count
	used := func() (total time.Duration) {
		for _, pid := range pids {
			total += serverCPU(q.t, pid)
		}
		return total
	}
	cpuBefore, removedBefore := used(), q.removed.Load()
	rate = q.cycle(conns, 2**spanFlag)
	cpu = (used() - cpuBefore) / time.Duration(q.removed.Load()-removedBefore)
	q.checkCount()
	return rate, cpu
}

// serverCPU returns the CPU time of a process and its children, running or ended.
func serverCPU(t *testing.T, server int) time.Duration {
	_, total, err := processStat(server)
	require.NoError(t, err)
	paths, err := filepath.Glob("/proc/[0-9]*")
	require.NoError(t, err)
	for _, path := range paths {
		pid, err := strconv.Atoi(filepath.Base(path))
		require.NoError(t, err)
		if parent, cpu, err := processStat(pid); err == nil && parent == server { // it may have ended
			total += cpu
		}
	}
	return total
}

// processStat returns the parent of a process, and its CPU time with that of its ended children.
func processStat(pid int) (parent int, cpu time.Duration, err error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, 0, err
	}
	// The fields of proc_pid_stat(5) follow the program's name, which may contain spaces.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	for _, field := range fields[11:15] {
		ticks, err := strconv.Atoi(field)
		if err != nil {
			return 0, 0, err
		}
		cpu += time.Duration(ticks) * 10 * time.Millisecond
	}
	parent, err = strconv.Atoi(fields[1])
	return parent, cpu, err
}

// TestReplicatedQueue compares a queue on three nodes with one on PostgreSQL with two standbys, of which
// one must confirm each commit. Fasti's rate is the mean over the node that the clients use.
func TestReplicatedQueue(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("needs -bench-report")
	}
	const connections = 8
	backlog := *backlogFlag * 3 / 10
	// The reads come first, because they expect that no message has been deleted.
	workloads := []struct {
		name    string
		workers int
		run     func(*queue, []*pgx.Conn, time.Duration) float64
	}{
		{"Read by key, 8 connections", connections, (*queue).readByKey},
		{"Cycle: COPY 100, lease 100, delete 100", cycleWorkers, (*queue).cycle},
		{"One message for each statement, 8 connections", connections, (*queue).cycleOfOne},
		{"The same with a bigserial key", connections, (*queue).cycleWithSequence},
	}
	// measure returns the mean rate of each workload over some addresses.
	measure := func(name string, dsns ...string) (q *queue, rates []float64) {
		q = newQueue(t, newSystem(t, name, dsns[0]), backlog)
		q.s.exec(t, "CREATE TABLE jobs (id bigserial PRIMARY KEY, due timestamptz, body text); CREATE INDEX ON jobs (due)")
		q.s.exec(t, fmt.Sprintf("INSERT INTO jobs (due, body) SELECT now() - i * interval '1ms', repeat('x', 100) FROM generate_series(1, %d) i", backlog))
		q.s.exec(t, "ANALYZE jobs")
		for _, w := range workloads {
			sum := 0.0
			for _, dsn := range dsns {
				conns := workload{t: t, s: &system{dsn: dsn}}.connect(w.workers)
				w.run(q, conns, *spanFlag/4) // the work that the last run has left behind must not count
				sum += w.run(q, conns, *spanFlag)
			}
			rates = append(rates, sum/float64(len(dsns)))
		}
		q.checkCount()
		return q, rates
	}
	// Test clusters have a tiny cache. This is the largest that a node gets by default.
	spec := fastitest.NodeSpec{Args: []string{"--cache", "4GiB"}}
	cluster := fastitest.StartNodes(t, spec, spec, spec)
	fastitest.AwaitLeaders(t, cluster.DSN(), len(cluster.Nodes))
	q, fasti := measure("Fasti", cluster.Nodes[0].DSN(), cluster.Nodes[1].DSN(), cluster.Nodes[2].DSN())
	failover, replayed := q.timeFailover(cluster)
	for _, node := range cluster.Nodes {
		node.Kill()
	}
	_, postgres := measure("PostgreSQL", fastitest.StartReplicatedPostgres(t))
	printf(t, "\n| Three copies, %d messages waiting; per second | Fasti | PostgreSQL 18 | Ratio |\n| --- | ---: | ---: | ---: |\n", backlog)
	for i, w := range workloads {
		printf(t, "| %s | %.0f | %.0f | %.2f |\n", w.name, fasti[i], postgres[i], fasti[i]/postgres[i])
	}
	printf(t, "\nAfter kill -9 of its leader, the queue answers again within %.1f s, after a replay of %.0f MiB.\n\n", failover.Seconds(), mib(replayed))
}

// timeFailover kills the leader of a busy queue, and returns how long a read through another node then takes.
// replayed is the size of that node's append-only journals.
func (q *queue) timeFailover(cluster *fastitest.Cluster) (took time.Duration, replayed int64) {
	t := q.t
	var leader int
	require.NoError(t, cluster.Connect(t).QueryRow(t.Context(), "SELECT fasti.leader_node('messages')").Scan(&leader))
	follower := cluster.Nodes[leader%len(cluster.Nodes)]
	conns := workload{t: t, s: &system{dsn: follower.DSN()}}.connect(cycleWorkers)
	q.cycle(conns, 2**spanFlag)
	replayed = int64(follower.Metric(t, "fasti_append_only_bytes"))
	began := time.Now()
	cluster.Nodes[leader-1].Kill()
	_, err := conns[0].Exec(t.Context(), "SELECT id FROM messages LIMIT 1")
	require.NoError(t, err)
	return time.Since(began), replayed
}

// cycleWithSequence is cycleOfOne for the table that most applications would write.
func (q *queue) cycleWithSequence(conns []*pgx.Conn, span time.Duration) float64 {
	const lease = `UPDATE jobs SET due = now() + interval '1 hour'
		WHERE id = (SELECT id FROM jobs WHERE due <= now() ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id`
	ctx := q.t.Context()
	return perSecond(q.run(conns, span, func(c *pgx.Conn, _ int64) (id int64, err error) {
		if _, err := c.Exec(ctx, "INSERT INTO jobs (due, body) VALUES (now(), repeat('x', $1))", 100); err != nil {
			return 0, err
		}
		if err := c.QueryRow(ctx, lease).Scan(&id); err != nil {
			return 0, err
		}
		tag, err := c.Exec(ctx, "DELETE FROM jobs WHERE id = $1", id)
		return tag.RowsAffected(), err
	}))
}

// cycleOfOne is cycle with a single message in each statement.
func (q *queue) cycleOfOne(conns []*pgx.Conn, span time.Duration) float64 {
	return perSecond(q.run(conns, span, func(c *pgx.Conn, _ int64) (int64, error) {
		n, now := q.produced.Add(1)-1, time.Now().UnixMilli()
		_, err := c.Exec(q.t.Context(), "INSERT INTO messages (id, bucket, ts, consumer, body, version) VALUES ($1, $2, $3, '', $4, 0)",
			messageID(n), n%queueBuckets, now-1000, q.body())
		if err != nil {
			return 0, err
		}
		ids, err := q.leaseSome(c, 1)
		if err != nil {
			return 0, err
		}
		return q.remove(c, ids)
	}))
}
