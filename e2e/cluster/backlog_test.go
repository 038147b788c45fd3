package cluster

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var smallNode = fastitest.NodeSpec{Args: []string{"--cache", "8MiB"}}

// A queue that has outgrown the cache delivers each message once, in order and as it was
// last written, also after a move to another group and after the loss of its leader.
func TestBacklogBeyondTheCache(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, smallNode, smallNode, smallNode)
	conn := c.Connect(t)
	exec := func(sql string, args ...any) {
		_, err := conn.Exec(t.Context(), sql, args...)
		require.NoError(t, err, sql)
	}
	const backlog, batch = 12_000, 300
	const produce = "INSERT INTO m SELECT md5(n::text), n, 0, repeat(md5(n::text), 8) FROM generate_series($1::int, $2) n"
	exec("CREATE TABLE m (id text PRIMARY KEY, n int, edits int, body text) WITH (partitions = 1); CREATE INDEX ON m (n)")
	for n := 0; n < backlog; n += 1000 {
		exec(produce, n, n+999)
	}
	next := 0
	// cycle also edits messages that will be evicted again before their turn comes.
	cycle := func() {
		const ahead = 12 * batch
		exec(produce, next+backlog, next+backlog+batch-1)
		exec("UPDATE m SET edits = edits + 1 WHERE id IN (SELECT md5(n::text) FROM generate_series($1::int, $2, 3) n)", next+ahead, next+ahead+batch-1)
		rows, err := conn.Query(t.Context(), `DELETE FROM m WHERE id IN (SELECT id FROM m ORDER BY n LIMIT $1 FOR UPDATE SKIP LOCKED)
			RETURNING n / $1 = $2::int / $1 AND body = repeat(id, 8) AND edits = (n >= $3 AND n % 3 = 0)::int`, batch, next, ahead)
		require.NoError(t, err)
		areRight, err := pgx.CollectRows(rows, pgx.RowTo[bool])
		require.NoError(t, err)
		require.Len(t, areRight, batch)
		require.NotContains(t, areRight, false, "from message %d", next)
		var found int
		require.NoError(t, conn.QueryRow(t.Context(), "SELECT count(*) FROM m WHERE id IN (md5($1::int::text), md5($2::int::text))", next, max(next-ahead, 0)).Scan(&found))
		require.Zero(t, found, "a deleted message is back")
		next += batch
	}
	leader := func() *fastitest.ClusterNode {
		var id int
		require.NoError(t, conn.QueryRow(t.Context(), `SELECT g.leader FROM fasti.groups g JOIN fasti.shards USING (group_id)
			WHERE table_name = 'm' LIMIT 1`).Scan(&id))
		return c.Nodes[id-1]
	}
	cycleMany := func() {
		for range 20 {
			cycle()
		}
	}

	cycleMany()
	exec(`SELECT fasti.move_shards('m', (SELECT min(group_id) FROM fasti.groups
		WHERE group_id > 0 AND group_id NOT IN (SELECT group_id FROM fasti.shards WHERE table_name = 'm')))`)
	cycleMany()
	lost := leader()
	lost.Kill()
	lost.Restart(t)
	c.Await(t)
	conn = c.Connect(t)
	cycleMany()
	fastitest.AwaitValue(t, c.DSN(), "SELECT concat_ws(' ', count(*), min(n)) FROM m", fmt.Sprint(backlog, next))
}
