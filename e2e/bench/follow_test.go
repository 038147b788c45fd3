package bench

import (
	"bufio"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A move is a migration of pgbench's tables that follows its source.
type move struct{ source, target *system }

func (m move) pgbench(t *testing.T, args ...string) {
	t.Helper()
	out, err := fastitest.Command(t, fastitest.PostgresProgram("pgbench"), append(args, m.source.dsn)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func (m move) command(t *testing.T, flag string) *exec.Cmd {
	t.Helper()
	bin, err := fastitest.Binary()
	require.NoError(t, err)
	return exec.CommandContext(t.Context(), bin, "migrate", "--from", m.source.dsn, "--dsn", m.target.dsn, "--pg-dump", fastitest.PostgresProgram("pg_dump"), flag)
}

// follow returns once the command has caught up.
func (m move) follow(t *testing.T) (cmd *exec.Cmd, stop func()) {
	t.Helper()
	cmd = m.command(t, "--follow")
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	for lines := bufio.NewScanner(out); !strings.HasPrefix(lines.Text(), "following"); {
		require.True(t, lines.Scan(), "the command has exited")
	}
	return cmd, func() {
		require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
		_, err := io.Copy(io.Discard, out)
		require.NoError(t, err)
		require.NoError(t, cmd.Wait())
	}
}

func countHistory(t *testing.T, s *system) (n int) {
	t.Helper()
	require.NoError(t, s.conn.QueryRow(t.Context(), "SELECT count(*) FROM pgbench_history").Scan(&n))
	return n
}

// rates pauses the command while pgbench runs at full speed, and then lets it apply that backlog. It
// returns the changes a second of both. Each transaction makes four.
func (m move) rates(t *testing.T, follower *exec.Cmd) (written, applied float64) {
	t.Helper()
	const seconds = 4
	before := countHistory(t, m.source)
	require.NoError(t, follower.Process.Signal(syscall.SIGSTOP))
	m.pgbench(t, "-n", "-M", "prepared", "-c", "8", "-T", strconv.Itoa(seconds))
	after := countHistory(t, m.source)
	began := time.Now()
	require.NoError(t, follower.Process.Signal(syscall.SIGCONT))
	for countHistory(t, m.target) < after {
		require.Less(t, time.Since(began), time.Minute)
		time.Sleep(20 * time.Millisecond)
	}
	changes := float64(4 * (after - before))
	return changes / seconds, changes / time.Since(began).Seconds()
}

// finish times --finish three times. The first two runs find a materialized view out of date, which
// stops them just before the steps that cannot be repeated. Those steps do not read the tables.
func (m move) finish(t *testing.T) (took []time.Duration) {
	t.Helper()
	for run := range 3 {
		m.pgbench(t, "-n", "-t", "100")
		if run == 2 {
			m.source.exec(t, "REFRESH MATERIALIZED VIEW balances")
		}
		began := time.Now()
		out, _ := m.command(t, "--finish").CombinedOutput() // the output shows how far it came
		took = append(took, time.Since(began))
		require.Contains(t, string(out), []string{"unsupported: stored rows", "unsupported: stored rows", "the migration is complete"}[run])
	}
	return took
}

// TestFollowRate compares the rate at which fasti migrate --follow applies changes with the rate at
// which pgbench writes them, and the time of --finish for 100,000 rows with that for 1,000,000.
func TestFollowRate(t *testing.T) {
	gotest.Slow(t)
	if !*reportFlag {
		t.Skip("make bench NAME=follow runs it")
	}
	var finishes []time.Duration
	for _, scale := range []int{1, 10} {
		t.Run(fmt.Sprint("scale ", scale), func(t *testing.T) {
			m := move{
				source: newSystem(t, "PostgreSQL", fastitest.StartPostgres(t, "-c", "wal_level=logical")),
				target: newSystem(t, "Fasti", fastitest.Start(t, "--data", t.TempDir()).DSN()),
			}
			m.pgbench(t, "-i", "-q", "-s", strconv.Itoa(scale))
			m.source.exec(t, "ALTER TABLE pgbench_history REPLICA IDENTITY FULL")
			m.source.exec(t, "CREATE MATERIALIZED VIEW balances AS SELECT bid, bbalance FROM pgbench_branches")
			follower, stop := m.follow(t)
			if scale == 10 {
				var ratios []float64
				for range 3 {
					written, applied := m.rates(t, follower)
					t.Logf("pgbench writes %.0f changes a second, and --follow applies %.0f", written, applied)
					ratios = append(ratios, applied/written)
				}
				t.Logf("applied / written, the median: %.1f (floor 2, aim 10)", median(ratios))
			}
			stop()
			took := m.finish(t)
			t.Logf("--finish takes %v", took)
			finishes = append(finishes, median(took))
		})
	}
	require.Len(t, finishes, 2)
	t.Logf("--finish with ten times the rows / before, by the medians: %.2f (at most 1.5, aim 1)", finishes[1].Seconds()/finishes[0].Seconds())
}
