package background

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A strong lock stops the build of a due index that Fasti has begun by itself, and that index is finished later.
// An open transaction keeps the build from ending, so the lock would otherwise have to wait for it.
func TestBuildGivesWayToDDL(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	t.Run("node", func(t *testing.T) {
		server := fastitest.Start(t, "--in-memory")
		checkBuildGivesWay(t, server.Connect(t), server.Connect(t))
	})
	t.Run("cluster", func(t *testing.T) {
		nodes := fastitest.StartCluster(t).Nodes
		checkBuildGivesWay(t, nodes[0].Connect(t), nodes[1].Connect(t))
	})
}

func checkBuildGivesWay(t *testing.T, first, second *pgx.Conn) {
	consumer, operator := client{t, first}, client{t, second}
	consumer.run("CREATE TABLE jobs (id int PRIMARY KEY, bucket int, at int) WITH (due_column = 'at', due_by = 'bucket', due_unit = 's')",
		"CREATE INDEX ON jobs (bucket, at)", "INSERT INTO jobs SELECT i, i % 1000, i FROM generate_series(1, 100000) i", "ANALYZE jobs")
	const lease = "SELECT id FROM jobs WHERE at <= 100000 ORDER BY at LIMIT 10 FOR UPDATE SKIP LOCKED"
	const buildLocks = "SELECT count(*) FROM pg_locks WHERE mode = 'ShareUpdateExclusiveLock' AND granted"
	hasIndex := func() bool {
		return strings.Contains(consumer.run("EXPLAIN (FORMAT json) SELECT min(at) FROM jobs"), "_due_idx")
	}
	consumer.run(lease) // a lease among many buckets asks for the index
	for began := time.Now(); consumer.run(buildLocks) == "0" && !hasIndex(); {
		require.Less(t, time.Since(began), fastitest.AwaitLimit, "the build has not begun")
		fastitest.PollPause(began)
	}
	consumer.run("BEGIN", "LOCK TABLE jobs IN ROW SHARE MODE")
	// A build that does not give way ends only when its own wait for the table times out, after 10 seconds.
	operator.run("BEGIN", "SET LOCAL lock_timeout = '9 s'", "LOCK TABLE jobs IN SHARE MODE", "COMMIT")
	consumer.run("COMMIT")
	for began := time.Now(); !hasIndex(); consumer.run(lease, "SELECT fasti.run_work('index_builds')") {
		require.Less(t, time.Since(began), fastitest.AwaitLimit, "the build has not been finished")
	}
	require.Equal(t, "100000", consumer.run("SELECT max(at) FROM jobs"))
}
