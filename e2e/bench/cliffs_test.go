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

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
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
	t.Run("Three nodes", func(t *testing.T) {
		// Test clusters have a tiny cache. This is the largest that a node gets by default.
		const cache = "4GiB"
		spec := fastitest.NodeSpec{Args: []string{"--cache", cache}}
		cluster := fastitest.StartNodes(t, spec, spec, spec)
		fastitest.AwaitLeaders(t, cluster.DSN(), len(cluster.Nodes))
		var pids []int
		for _, node := range cluster.Nodes {
			pids = append(pids, node.PID())
		}
		rate, cpu := measureCycle(newQueue(t, newSystem(t, "Fasti", cluster.Nodes[0].DSN()), rows), pids...)
		for _, node := range cluster.Nodes {
			node.Kill()
		}
		compare(t, "Three nodes", cache, rate, cpu, newQueue(t, newSystem(t, "PostgreSQL", fastitest.StartPostgres(t)), rows))
	})
	printf(t, "\n| Cycle | Waiting | `--cache` | Fasti, messages/s | PostgreSQL 15 | Ratio | Fasti, CPU for a message | PostgreSQL 15 |\n"+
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
