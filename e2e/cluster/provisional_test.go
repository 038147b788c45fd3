package cluster

import (
	"fmt"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// testProvisional repeats autocommit statements on every node, so that they begin without a timestamp and
// run on their leader. They must answer like ordinary ones, also right after another node's DDL.
func testProvisional(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	s[0].run(`CREATE TYPE mood AS ENUM ('calm'); CREATE TABLE tasks (id int PRIMARY KEY, n int, mood mood, note text);
		INSERT INTO tasks VALUES (0, 0); CREATE ROLE worker; GRANT USAGE ON SCHEMA public TO worker;
		CREATE ROLE staff; GRANT ALL ON tasks TO staff`)
	total := func(metric string) (sum float64) {
		for _, n := range c.Nodes {
			sum += n.Metric(t, metric)
		}
		return sum
	}
	const copyTasks = "COPY tasks (id, mood) FROM STDIN"
	copyIn := func(to client, rows io.Reader) error {
		_, err := to.PgConn().CopyFrom(t.Context(), rows, copyTasks)
		return err
	}

	// Each statement sees the one before it, whichever node has run that.
	before, n := total("fasti_forwarded_statements_total"), 0
	for range 10 {
		for i, x := range s {
			n++
			require.Equal(t, fmt.Sprint(n, "|calm"), x.run("UPDATE tasks SET n = n + 1, mood = 'calm' WHERE id = 0 RETURNING n, mood"))
			require.Equal(t, fmt.Sprint(n), s[(i+1)%len(s)].run("SELECT n FROM tasks WHERE id = 0"))
		}
	}
	require.Greater(t, total("fasti_forwarded_statements_total"), before, "no statement has run on its leader")

	// In a block, a statement that has waited for its row restarts only once, because it keeps the lock.
	before = total("fasti_statement_retries_total")
	for i, x := range s {
		holder := s[(i+1)%len(s)]
		pid := x.run("SELECT pg_backend_pid()")
		holder.run("BEGIN; UPDATE tasks SET n = n + 1 WHERE id = 0")
		done := x.start("BEGIN; UPDATE tasks SET n = n + 1 WHERE id = 0; COMMIT")
		holder.await("1", "SELECT cardinality(pg_blocking_pids(%s))", pid)
		holder.run("COMMIT")
		require.NoError(t, <-done)
		n += 2
	}
	require.LessOrEqual(t, total("fasti_statement_retries_total"), before+float64(len(s)))

	for i, x := range s {
		other := s[(i+1)%len(s)]
		// Errors and large results are left to the coordinator.
		_, err := x.try("UPDATE tasks SET n = 1 / (n - n) WHERE id = 0")
		requireState(t, "22012", err)
		_, err = x.try("INSERT INTO tasks VALUES (0)")
		requireState(t, "23505", err)
		n++
		require.Len(t, x.run("UPDATE tasks SET n = n + 1 WHERE id = 0 RETURNING repeat('x', 2000000 + n - n)"), 2_000_000)
		require.Equal(t, fmt.Sprint(n), x.run("SELECT n FROM tasks WHERE id = 0"), "the declined statement has run once")

		// A COPY keeps its data, and begins again if the catalog changes before its commit.
		require.NoError(t, copyIn(x, strings.NewReader(fmt.Sprintf("%d\tcalm\n", 100+i))))
		rows, feed := io.Pipe()
		done := make(chan error, 1)
		go func() { done <- copyIn(x, rows) }()
		other.await("1", "SELECT count(*) FROM pg_stat_activity WHERE state = 'active' AND query = '%s'", copyTasks)
		other.run("CREATE ROLE bystander%d", i)
		_, err = fmt.Fprintf(feed, "%d\tcalm\n", 200+i)
		require.NoError(t, err)
		require.NoError(t, feed.Close())
		require.NoError(t, <-done)
		require.Equal(t, "1", other.run("SELECT count(*) FROM tasks WHERE id = %d", 200+i))

		other.run("ALTER TYPE mood ADD VALUE 'new%d'", i)
		require.NoError(t, copyIn(x, strings.NewReader(fmt.Sprintf("%d\tnew%d\n", 300+i, i))))

		// A membership is revoked without a lock on the table.
		x.run("SET ROLE worker")
		for j, statement := range []func(id int) error{
			func(int) error { _, err := x.try("SELECT n FROM tasks WHERE id = 0"); return err },
			func(int) error { _, err := x.try("DELETE FROM tasks WHERE id = -1"); return err },
			func(id int) error { _, err := x.try("INSERT INTO tasks VALUES (%d)", id); return err },
			func(int) error { // in a block, the row is locked before the statement has its timestamp
				x.run("BEGIN")
				defer x.run("COMMIT")
				_, err := x.try("UPDATE tasks SET note = 'seen' WHERE id = 0")
				return err
			},
			func(id int) error { return copyIn(x, strings.NewReader(fmt.Sprintf("%d\tcalm\n", id))) },
		} {
			id := 1000 + 100*i + 10*j
			other.run("GRANT staff TO worker")
			require.NoError(t, statement(id))
			require.NoError(t, statement(id+1))
			other.run("REVOKE staff FROM worker")
			requireState(t, "42501", statement(id+2))
		}
		x.run("RESET ROLE")
	}
	s[0].run("DROP TABLE tasks")
}

// A table that has never had a row does not keep a lease from its leader. Its first row counts at once, through any node.
func testEmptyTable(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	s[0].run("CREATE TABLE letters (id int PRIMARY KEY, tries int); INSERT INTO letters VALUES (1, 0)")
	tries := 0
	for i, pauser := range s {
		pauser.run("CREATE TABLE pauses%d (id int PRIMARY KEY)", i)
		lease := fmt.Sprintf(`UPDATE letters SET tries = tries + 1 WHERE id = 1
			AND NOT EXISTS (SELECT FROM pauses%d FOR UPDATE SKIP LOCKED) RETURNING tries`, i)
		forwarded := func() (sum float64) {
			for _, n := range c.Nodes {
				sum += n.Metric(t, "fasti_forwarded_statements_total")
			}
			return sum
		}
		before := forwarded()
		for range 5 {
			for _, x := range s {
				tries++
				require.Equal(t, fmt.Sprint(tries), x.run("%s", lease))
			}
		}
		require.Greater(t, forwarded(), before, "no lease has run on its leader")
		pauser.run("INSERT INTO pauses%d VALUES (1)", i)
		for _, x := range s {
			require.Empty(t, x.run("%s", lease))
		}
		pauser.run("DROP TABLE pauses%d", i)
	}
	s[0].run("DROP TABLE letters")
}

// Inserts into a series without a key, and queries for its latest rows, begin without a timestamp. They must see
// each other through every node, and find the rows that are in other groups than the last slices.
func testLatestRows(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	s[0].run(`CREATE TABLE samples (ts timestamptz, device int, n int) WITH (origin = '2020-01-01 00:00+00', order_by = 'device, ts');
		INSERT INTO samples SELECT timestamptz '2020-01-01 00:00+00' + d * interval '1 day' + h * interval '1 hour', device, 100 * d + h
		FROM generate_series(0, 5) d, generate_series(0, 3) h, generate_series(0, 5) device WHERE device >= d`)
	require.NotEqual(t, "1", s[0].run("SELECT count(DISTINCT group_id) FROM fasti.shards WHERE table_name = 'samples'"))
	query := func(x client, sql string, device int) (n int) {
		require.NoError(t, x.QueryRow(t.Context(), sql, device).Scan(&n))
		return n
	}
	const (
		last  = "SELECT n FROM samples WHERE device = $1 ORDER BY ts DESC NULLS LAST LIMIT 1"
		today = "SELECT count(*) FROM samples WHERE device = $1 AND ts >= '2020-01-06 00:00+00'"
		days  = "SELECT count(*) FROM samples WHERE device = $1 AND ts >= '2020-01-04 00:00+00'"
	)
	n := 0
	for range 4 {
		for i, x := range s {
			n++
			x.run("INSERT INTO samples VALUES (timestamptz '2020-01-06 05:00+00' + interval '%d s', 5, %[1]d)", n)
			other := s[(i+1)%len(s)]
			require.Equal(t, n, query(other, last, 5))
			require.Equal(t, 4+n, query(other, today, 5))
			require.Equal(t, 12+n, query(other, days, 5))
		}
	}
	// Each of these is a new statement, so it is tried at the leader.
	s[0].run("INSERT INTO samples SELECT NULL, generate_series(0, 5), -1")
	for _, x := range s {
		for device := range 5 {
			require.Equal(t, 100*device+3, query(x, fmt.Sprint(last, " -- ", device), device))
			require.Equal(t, -1, query(x, fmt.Sprint(strings.Replace(last, "LAST", "FIRST", 1), " -- ", device), device))
		}
	}
	s[0].run("DROP TABLE samples")
}

// A prepared statement that keeps changing one row is predicted to do so again. Its count must be right when it
// does something else, and when a timeout ends the wait for its leader's reply.
func testPredictedResults(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	gateway, ctx := s[len(s)-1], t.Context()
	gateway.run("CREATE TABLE tallies (id int PRIMARY KEY, n int); INSERT INTO tallies SELECT i, 0 FROM generate_series(1, 1000) i; ANALYZE tallies")
	_, err := gateway.PgConn().Prepare(ctx, "tally", "UPDATE tallies SET n = n + 1 WHERE id = ANY ($1)", nil)
	require.NoError(t, err)
	var total int64
	tally := func(ids string) (int64, error) {
		tag, err := gateway.PgConn().ExecPrepared(ctx, "tally", [][]byte{[]byte(ids)}, nil, nil).Close()
		total += tag.RowsAffected()
		return tag.RowsAffected(), err
	}
	for want, ids := range []string{"{0}", "{2}", "{1,2}"} {
		for range 20 {
			_, err := tally("{1}")
			require.NoError(t, err)
		}
		n, err := tally(ids)
		require.NoError(t, err)
		require.EqualValues(t, want, n)
	}

	gateway.run("SET statement_timeout = 2")
	for range 200 {
		if _, err := tally("{1}"); err != nil {
			requireState(t, "57014", err)
		}
	}
	var stored int64
	require.NoError(t, s[0].QueryRow(ctx, "SELECT sum(n) FROM tallies").Scan(&stored))
	require.Equal(t, total, stored)
	s[0].run("DROP TABLE tallies")
}

// A lease whose timeout ends at its leader returns its rows, or fails and deletes nothing.
func testCancelledLeases(t *testing.T, c *fastitest.Cluster) {
	const jobs = 2000
	s := connectAll(t, c)
	gateway, ctx := s[len(s)-1], t.Context()
	s[0].run("CREATE TABLE errands (id int PRIMARY KEY); INSERT INTO errands SELECT generate_series(1, %d); ANALYZE errands", jobs)
	_, err := gateway.PgConn().Prepare(ctx, "lease",
		"DELETE FROM errands WHERE id IN (SELECT id FROM errands ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED) RETURNING id", nil)
	require.NoError(t, err)
	leased := 0
	for i := range 300 {
		gateway.run("SET statement_timeout = %d", i%4)
		result := gateway.PgConn().ExecPrepared(ctx, "lease", nil, nil, nil).Read()
		if result.Err != nil {
			requireState(t, "57014", result.Err)
			continue
		}
		require.Len(t, result.Rows, 2)
		leased += 2
	}
	require.Equal(t, fmt.Sprint(jobs-leased), s[0].run("SELECT count(*) FROM errands"))
	s[0].run("DROP TABLE errands")
}

// A statement that stays in one partition runs on that partition's leader. One that does not must still see
// the last commit of every partition.
func testOnePartition(t *testing.T, c *fastitest.Cluster) {
	s := connectAll(t, c)
	s[0].run(`CREATE TABLE hot (bucket int, id int, due int, n int, PRIMARY KEY (bucket, id))
			WITH (partitions = 3, partition_by = 'bucket', partition_stripe = 1);
		CREATE INDEX ON hot (bucket, due); INSERT INTO hot SELECT mod(i, 3), i / 3, i, 0 FROM generate_series(0, 2999) i; ANALYZE hot`)
	gateway, node := s[len(s)-1], c.Nodes[len(s)-1]
	requests := func() float64 {
		return node.Metric(t, fastitest.Streams) + node.Metric(t, `fasti_rpc_requests_total{kind="call"}`)
	}
	for _, sql := range []string{
		"INSERT INTO hot VALUES (1, 5000, -1, 0), (4, 5000, 0, 0) ON CONFLICT DO NOTHING",
		"INSERT INTO hot VALUES (1, 5000, -1, 0) ON CONFLICT (bucket, id) DO UPDATE SET n = hot.n + 1",
		"UPDATE hot SET n = n + 1 WHERE (bucket, id) IN (SELECT bucket, id FROM hot WHERE bucket = 1 AND due < 0 ORDER BY due LIMIT 5 FOR UPDATE SKIP LOCKED)",
		"DELETE FROM hot USING unnest(ARRAY[5000, 5001], ARRAY[1, 1]) AS done (id, n) WHERE bucket = 1 AND hot.id = done.id AND hot.n = done.n",
	} {
		// A statement that the gateway runs itself needs at least a read and a commit. The first runs may be
		// such statements, and the gateway's heartbeats count too.
		fewest := math.Inf(1)
		for try := 0; try < 200 && fewest > 1; try++ {
			s[0].run("DELETE FROM hot WHERE id = 5000 AND bucket = 4; INSERT INTO hot VALUES (1, 5000, -1, 1) ON CONFLICT (bucket, id) DO UPDATE SET n = 1")
			before := requests()
			gateway.run("%s", sql)
			fewest = min(fewest, requests()-before)
		}
		require.InDelta(t, 1, fewest, 0, sql)
	}
	s[0].run("DELETE FROM hot WHERE id >= 1000")

	n := 0
	for round := range 6 {
		for i, x := range s {
			bucket, other := (round+i)%3, s[(i+1)%len(s)]
			x.run("UPDATE hot SET n = n + 1 WHERE bucket = %d AND id = 0", bucket)
			n++
			require.Equal(t, fmt.Sprint(n), other.run("SELECT sum(n) FROM hot WHERE bucket IN (0, 1, 2) AND id = 0"))
			// These buckets share a partition, but the scan asks all groups.
			require.Equal(t, x.run("SELECT n FROM hot WHERE bucket = %d AND id = 0", bucket),
				other.run("SELECT sum(n) FROM hot WHERE bucket IN (%d, %d) AND id < 1", bucket, bucket+3))

			// A row moves to a key that another node has just freed in another partition.
			id, target := 1+n, (bucket+1)%3
			x.run("DELETE FROM hot WHERE bucket = %d AND id = %d", target, id)
			require.Equal(t, fmt.Sprint(target), other.run("UPDATE hot SET bucket = %d WHERE bucket = %d AND id = %d RETURNING bucket", target, bucket, id))
			require.Equal(t, "0", x.run("SELECT count(*) FROM hot WHERE bucket = %d AND id = %d", bucket, id))
		}
	}
	s[0].run("DROP TABLE hot")
}
