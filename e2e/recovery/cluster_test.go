package recovery

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// nodes are the processes of one cluster; each keeps its directory and its address over restarts.
type nodes struct {
	t     *testing.T
	token string
	all   [3]*fastitest.Server
	dirs  [3]string
	rpc   [3]string
}

func (n *nodes) start(i int, args ...string) {
	n.t.Helper()
	if n.dirs[i] == "" {
		n.dirs[i] = n.t.TempDir()
		n.rpc[i] = fastitest.FreeAddress(n.t)
	}
	args = append(args, "--data", n.dirs[i], "--rpc", n.rpc[i], "--cache", "32MiB")
	if i > 0 {
		args = append(args, "--join", n.rpc[0], "--token", n.token)
	}
	n.all[i] = fastitest.Start(n.t, args...)
}

// query asks one node on a connection of its own.
func (n *nodes) query(i int, sql string) (v int64, err error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), 15*time.Second)
	defer cancel()
	c, err := pgx.Connect(ctx, n.all[i].DSN())
	if err != nil {
		return 0, err
	}
	defer func() { _ = c.Close(ctx) }()
	return v, c.QueryRow(ctx, sql).Scan(&v)
}

// eventually waits until a node answers with a value.
func (n *nodes) eventually(i int, sql string, want int64) {
	n.t.Helper()
	var got int64
	var err error
	require.Eventually(n.t, func() bool {
		got, err = n.query(i, sql)
		return err == nil && got == want
	}, 60*time.Second, 200*time.Millisecond, "%s", sql)
}

// counter inserts 1, 2, 3 … through one node and remembers what was acknowledged.
type counter struct {
	mu    sync.Mutex
	acked []int64
}

func (w *counter) len() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acked)
}

func (w *counter) run(ctx context.Context, s *fastitest.Server, from int64) {
	var c *pgx.Conn
	for k := from; ctx.Err() == nil; k++ {
		stmt, cancel := context.WithTimeout(ctx, 15*time.Second)
		var err error
		if c == nil || c.IsClosed() {
			if c, err = pgx.Connect(stmt, s.DSN()); err != nil {
				c = nil
			}
		}
		if err == nil {
			if _, err = c.Exec(stmt, "INSERT INTO k VALUES ($1)", k); err == nil {
				w.mu.Lock()
				w.acked = append(w.acked, k)
				w.mu.Unlock()
			}
		}
		cancel()
		if err != nil {
			time.Sleep(20 * time.Millisecond)
		}
	}
	if c != nil {
		_ = c.Close(context.Background())
	}
}

// TestCluster makes three processes one cluster and writes through each of them. The first
// is killed, the others go on with all that was acknowledged; it comes back; one alone
// refuses; two go on, and get a third.
func TestCluster(t *testing.T) {
	fastitest.Parallel(t)
	const groups = 1 + 3*4 // the system group, and four for each data node
	n := &nodes{t: t}
	n.start(0)
	bin, err := fastitest.Binary()
	require.NoError(t, err)
	token, err := exec.Command(bin, "token", "--data", n.dirs[0]).Output()
	require.NoError(t, err)
	n.token = strings.TrimSpace(string(token))
	_, err = n.all[0].Connect(t).Exec(t.Context(), "CREATE TABLE k (k int8 PRIMARY KEY)")
	require.NoError(t, err)
	n.start(1)
	n.start(2)
	n.eventually(2, "SELECT count(*) FROM fasti.nodes WHERE state = 'active'", 3)
	n.eventually(1, "SELECT count(*) FROM fasti.groups WHERE replicas LIKE '%node 3%' AND replicas NOT LIKE '%learner%'", groups)
	n.eventually(0, "SELECT count(*) FROM fasti.nodes WHERE metadata = 'voter'", 3)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var all [3]counter
	var done sync.WaitGroup
	for i := range all {
		done.Go(func() { all[i].run(ctx, n.all[i], int64(i)<<32) })
	}
	progress := func(who ...int) {
		t.Helper()
		for _, i := range who {
			from := all[i].len()
			require.Eventually(t, func() bool { return all[i].len() > from+20 }, 60*time.Second, 10*time.Millisecond, "writes through node %d", i+1)
		}
	}
	progress(0, 1, 2)
	n.all[0].Kill()
	killed := time.Now()
	progress(1, 2)
	t.Logf("went on after %v", time.Since(killed).Round(10*time.Millisecond))
	stop()
	done.Wait()
	whole := func(i int) {
		t.Helper()
		c := n.all[i].Connect(t)
		rows, err := c.Query(t.Context(), "SELECT k FROM k")
		require.NoError(t, err)
		found, err := pgx.CollectRows(rows, pgx.RowTo[int64])
		require.NoError(t, err)
		have := map[int64]bool{}
		for _, k := range found {
			have[k] = true
		}
		for w := range all {
			for _, k := range all[w].acked {
				require.True(t, have[k], "row %d of node %d is lost", k&(1<<32-1), w+1)
			}
		}
	}
	whole(1)
	n.eventually(2, "SELECT count(*) FROM fasti.nodes WHERE state = 'down' AND node_id = 1", 1)

	n.start(0)
	n.eventually(0, "SELECT count(*) FROM fasti.nodes WHERE state = 'active'", 3)
	n.eventually(0, "SELECT count(*) FROM fasti.groups WHERE replicas ~ 'node 1: (insync|leader)'", groups)
	whole(0)
	n.all[1].Kill()
	n.all[2].Kill()
	for err = nil; err == nil || !strings.Contains(err.Error(), "57P03"); {
		_, err = n.query(0, "SELECT count(*) FROM k")
		require.Error(t, err, "a node without a majority answers")
	}
	n.start(2)
	n.eventually(0, "SELECT 1::int8", 1)
	whole(2)

	// The second node is lost for good. Another takes its place, and the first can go.
	n.dirs[1] = ""
	n.start(1, "--replace", "2")
	n.eventually(1, "SELECT count(*) FROM fasti.groups WHERE replicas LIKE '%node 4%' AND replicas NOT LIKE '%node 2%' AND replicas NOT LIKE '%learner%'", groups)
	n.eventually(1, "SELECT count(*) FROM fasti.nodes WHERE metadata = 'voter' AND node_id <> 2", 3)
	n.all[0].Kill()
	n.eventually(1, "SELECT 1::int8", 1)
	whole(1)
}

// A node that is left alone while clients change the catalog stops in order when it is told to, though
// nobody can tell it what became of their commits.
func TestStopAlone(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	serving := c.Nodes[c.Manager(t)]
	_, err := serving.Connect(t).Exec(t.Context(), "CREATE TABLE k (k int8 PRIMARY KEY)")
	require.NoError(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	for client := range 8 {
		sql := "COMMENT ON TABLE k IS 'changed'"
		if client%4 == 0 {
			sql = fmt.Sprintf("CREATE TABLE IF NOT EXISTS own%[1]d AS SELECT 1 a; DROP TABLE own%[1]d; CREATE TEMP TABLE IF NOT EXISTS mine (k serial)", client)
		}
		clients.Go(func() {
			_ = session(ctx, serving.DSN(), func(ctx context.Context, c *pgx.Conn) error {
				_, err := c.Exec(ctx, sql)
				return unlessRefused(err)
			})
		})
	}
	time.Sleep(time.Second)
	for _, n := range c.Nodes {
		if n != serving {
			n.Kill()
		}
	}
	time.Sleep(time.Second)
	told := time.Now()
	serving.Stop(t)
	t.Logf("stopped after %v", time.Since(told).Round(10*time.Millisecond))
	stop()
	clients.Wait()
}
