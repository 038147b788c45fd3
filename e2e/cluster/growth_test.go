package cluster

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var fullGrowth = flag.Bool("growth", false, "run TestGrowth with 100 queues and a year of slices and check its pauses, and run TestGrowthByLoad")

// writeUntil runs statements in the background. stop ends that, and returns how long each has taken.
func writeUntil(c client, pause time.Duration, statement func() string) (stop func() []time.Duration) {
	var stopped atomic.Bool
	var writer sync.WaitGroup
	var times []time.Duration
	writer.Go(func() {
		for ; !stopped.Load(); time.Sleep(pause) {
			began := time.Now()
			switch _, err := c.try("%s", statement()); {
			case err == nil:
				times = append(times, time.Since(began))
			case sqlstate(err) != "40001" && sqlstate(err) != "57P03": // leaders change too
				c.t.Error(err)
				return
			}
		}
	})
	return func() []time.Duration {
		stopped.Store(true)
		writer.Wait()
		return times
	}
}

// awaitTrue waits for the balancer, which may take minutes on a busy machine. The query's first column
// is the condition, and the others explain a failure.
func (c client) awaitTrue(sql string) {
	c.t.Helper()
	for began := time.Now(); ; time.Sleep(time.Second) {
		got, err := c.try("%s", sql)
		if err == nil && got[0] == 't' {
			c.t.Logf("after %v: %s", time.Since(began).Round(time.Second), got)
			return
		}
		require.Less(c.t, time.Since(began), 5*time.Minute, "%s: %s, %v", sql, got, err)
	}
}

// TestGrowth fills queues and slices on one node, and adds four nodes while a client writes. In the end
// no node leads more than 30 % of the slices' rows, and the queues, which are small, are still together.
func TestGrowth(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	queues, messages, days := 20, 500, 80
	if *fullGrowth {
		queues, messages, days = 100, 5000, 365
	}
	c := &fastitest.Cluster{}
	first := c.Add(t, fastitest.NodeSpec{})
	admin := client{t, first.Connect(t)}
	for i := range queues {
		admin.run(`CREATE TABLE queue%d (id int PRIMARY KEY, at timestamptz, attempts int) WITH (due_column = 'at');
			INSERT INTO queue%[1]d SELECT generate_series(1, %d), now(), 0`, i, messages)
	}
	admin.run(`CREATE TABLE reading (at timestamp NOT NULL, n int) WITH (time_column = 'at', merge_after = 'off');
		INSERT INTO reading SELECT '2024-01-01'::timestamp + i * interval '1 minute', 0 FROM generate_series(1, %d) i`, days*1440)
	admin.run("CREATE TABLE receipt (id int PRIMARY KEY, n int); INSERT INTO receipt VALUES (1, 0)")
	stop := writeUntil(client{t, first.Connect(t)}, 20*time.Millisecond, func() string {
		switch rand.IntN(3) {
		case 0:
			return fmt.Sprintf("INSERT INTO reading VALUES ('2024-01-01'::timestamp + interval '%d hours', 1)", rand.IntN(24*days))
		case 1:
			return "WITH r AS (UPDATE receipt SET n = n + 1) UPDATE queue0 SET attempts = attempts + 1 WHERE id = 1"
		}
		return fmt.Sprintf("UPDATE queue%d SET attempts = attempts + 1, at = now() WHERE id = %d", rand.IntN(queues), 1+rand.IntN(messages))
	})
	defer stop()
	for range 4 {
		c.Add(t, fastitest.NodeSpec{})
	}
	admin.awaitTrue(`SELECT max(rows) <= 0.3 * sum(rows) AND NOT EXISTS (TABLE fasti.moves), array_agg(rows)
		FROM (SELECT sum(rows) AS rows FROM fasti.shards WHERE table_name = 'reading' GROUP BY leader) n`)
	admin.awaitTrue(isAllAtHome + " WHERE table_name <> 'reading'")
	times := stop()

	all := []byte("SELECT n, 1 - n AS loaded FROM reading")
	for i := range queues {
		all = fmt.Appendf(all, " UNION ALL SELECT attempts, 1 FROM queue%d", i)
	}
	require.Equal(t, fmt.Sprintf("%d|%d", len(times), queues*messages+days*1440), admin.run("SELECT sum(n), sum(loaded) FROM (%s) a", all))
	var pauses []time.Duration
	for _, n := range c.Nodes {
		for _, match := range regexp.MustCompile(`moved shards.* pause=(\S+)`).FindAllStringSubmatch(n.Log(), -1) {
			pause, err := time.ParseDuration(match[1])
			require.NoError(t, err)
			pauses = append(pauses, pause)
		}
	}
	slices.Sort(pauses)
	t.Logf("%d moves paused writers for %v (median) and at most %v; the slowest of %d writes took %v",
		len(pauses), pauses[len(pauses)/2], slices.Max(pauses), len(times), slices.Max(times))
	if *fullGrowth {
		require.Less(t, slices.Max(pauses), time.Second)
	}
}

// TestGrowthByLoad fills the manager's only core with the writes of six tiny tables. Some of them leave, and
// return when the load is over.
func TestGrowthByLoad(t *testing.T) {
	gotest.Slow(t)
	if !*fullGrowth {
		t.Skip("needs an idle machine; make cluster-growth runs it")
	}
	t.Setenv("GOMAXPROCS", "1")
	c := fastitest.StartCluster(t)
	manager := c.Nodes[c.Manager(t)]
	admin := client{t, manager.Connect(t)}
	for i := range 6 {
		admin.run("CREATE TABLE busy%d (id int PRIMARY KEY, n text); INSERT INTO busy%[1]d SELECT generate_series(1, 50), ''", i)
	}
	admin.awaitTrue(isAllAtHome)
	var stops []func() []time.Duration
	for i := range 6 {
		stops = append(stops, writeUntil(client{t, manager.Connect(t)}, 0, func() string {
			return fmt.Sprintf("UPDATE busy%d SET n = md5(repeat(n, 500))", i)
		}))
	}
	admin.awaitTrue("SELECT count(DISTINCT leader) > 1 FROM fasti.shards")
	for _, stop := range stops {
		stop()
	}
	admin.awaitTrue(isAllAtHome)
}

// A small table that is elsewhere returns to the others, which follow a new manager.
func TestSmallTablesGather(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartCluster(t)
	first := c.Manager(t)
	admin := client{t, c.Nodes[(first+1)%3].Connect(t)}
	admin.run("CREATE TABLE near AS SELECT 1 AS n; CREATE TABLE far AS SELECT generate_series(1, 1000) AS n")
	admin.move("far", "")
	require.Equal(t, "false", admin.run(isAllAtHome))
	c.Nodes[first].Stop(t) // the next manager does not know that the move was requested
	c.Nodes[first].Restart(t)
	admin.awaitTrue(isAllAtHome)
	require.Equal(t, "500500", admin.run("SELECT sum(n) FROM far"))
}
