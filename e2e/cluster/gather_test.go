package cluster

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Of two tables that often commit together, the smaller one moves to the other, and no commit is lost meanwhile.
func TestGrowthGathersTables(t *testing.T) {
	gotest.Slow(t)
	if !*fullGrowth {
		t.Skip("needs a steady rate of writes; make cluster-growth runs it")
	}
	c := fastitest.StartCluster(t)
	a := client{t, c.Nodes[1].Connect(t)}
	a.run("SELECT fasti.balance_shards(false)")
	a.run("CREATE TABLE message (id bigserial PRIMARY KEY); INSERT INTO message SELECT FROM generate_series(1, 1000)")
	a.run("CREATE TABLE topic (id int PRIMARY KEY, sent int); INSERT INTO topic SELECT generate_series(0, 15), 0")
	const groups = "SELECT string_agg(DISTINCT group_id::text, ' ') FROM fasti.shards WHERE table_name IN (%s)"
	home := a.run(groups, "'message'")
	if a.run(groups, "'topic'") == home {
		a.move("topic", "")
	}
	a.run("SELECT fasti.balance_shards(true)")
	var isDone atomic.Bool
	var sent atomic.Int64
	var senders errgroup.Group
	for topic := range 16 {
		conn := c.Nodes[topic%len(c.Nodes)].Connect(t)
		senders.Go(func() error {
			for !isDone.Load() {
				_, err := conn.Exec(t.Context(), fmt.Sprintf("INSERT INTO message DEFAULT VALUES; UPDATE topic SET sent = sent + 1 WHERE id = %d", topic))
				if err != nil {
					return err
				}
				sent.Add(1)
			}
			return nil
		})
	}
	a.await(home, groups, "'message', 'topic'")
	isDone.Store(true)
	require.NoError(t, senders.Wait())
	require.Equal(t, fmt.Sprint(sent.Load()), a.run("SELECT sum(sent) FROM topic"))
	require.Equal(t, fmt.Sprint(1000+sent.Load()), a.run("SELECT count(*) FROM message"))
}
