package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The connections of a backup with --jobs read one snapshot, although all tables keep changing together.
func TestParallelBackup(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	source, target, place := fastitest.StartSuite(t, "--in-memory"), startNode(t), t.TempDir()
	update, all := "", "TABLE t0"
	for i := range 6 {
		psql(t, source.DSN(), fmt.Sprintf("CREATE TABLE t%d AS SELECT 0 AS n", i))
		update += fmt.Sprintf("UPDATE t%d SET n = n + 1;", i)
		all += fmt.Sprintf(" INTERSECT TABLE t%d", i)
	}
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	conn := source.Connect(t)
	writer.Go(func() {
		for err := error(nil); err == nil; {
			_, err = conn.Exec(ctx, update)
		}
	})
	fastitest.AwaitValue(t, source.DSN(), "SELECT n > 0 FROM t0", "t")
	require.NotContains(t, succeeds(t, "backup", "--dsn", source.DSN(), "--to", place, "--jobs", "4"), "continuing with")
	stop()
	succeeds(t, restoreArgs(target, place, "--jobs", "3")...)
	require.Equal(t, "1", psql(t, target, "SELECT count(*) FROM ("+all+") same"))
	fails(t, "--jobs must be", "backup", "--to", place, "--jobs", "0")
	fails(t, "--jobs must be", restoreArgs(target, place, "--jobs", "9")...)
}

// A stalled backup of a cluster lets the table that it has read be collected, and still gets the
// snapshot of the other tables. Several jobs then restore them, and pack them meanwhile.
func TestBackupReleasesTables(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	spec := fastitest.NodeSpec{Args: []string{"--max-txn-bytes", "1MiB"}}
	c, place := fastitest.StartNodes(t, spec, spec, spec), t.TempDir()
	fastitest.AwaitLeaders(t, c.DSN(), 3)
	const rows = " SELECT timestamptz '2025-01-01' + i * interval '1 s', i, md5(i::text) FROM generate_series(1, 20000) i"
	const sums = "SELECT count(*), sum(id), count(DISTINCT body) FROM keyed JOIN unkeyed USING (ts, id, body) JOIN regular USING (id, body)"
	want := psql(t, c.DSN(), `CREATE TABLE keyed (ts timestamptz, id int, body text UNIQUE, PRIMARY KEY (id, ts)) WITH (partitions = 3);
		CREATE TABLE unkeyed (LIKE keyed); CREATE INDEX ON unkeyed (body); CREATE TABLE regular (id int PRIMARY KEY, body text)`,
		"INSERT INTO keyed"+rows, "INSERT INTO unkeyed"+rows, "INSERT INTO regular SELECT id, body FROM keyed",
		"CREATE TABLE queue AS SELECT 1 AS n", sums)
	before := psql(t, c.DSN(), "SELECT clock_timestamp()")

	conn := c.Connect(t)
	var writeErr, pastErr error
	stalled := relay(t, c.Nodes[1].Server, false, 200<<10, func() bool {
		for _, sql := range []string{"UPDATE queue SET n = 2", "DELETE FROM keyed WHERE id % 100 = 0", "DELETE FROM unkeyed WHERE id % 99 = 0"} {
			_, err := conn.Exec(t.Context(), sql)
			writeErr = errors.Join(writeErr, err)
		}
		for began := time.Now(); pastErr == nil && time.Since(began) < fastitest.AwaitLimit; fastitest.PollPause(began) {
			_, pastErr = conn.Exec(t.Context(), "SELECT n FROM queue AS OF SYSTEM TIME '"+before+"'")
		}
		_, err := conn.Exec(t.Context(), "VACUUM")
		writeErr = errors.Join(writeErr, err)
		return true
	})
	require.NotContains(t, succeeds(t, "backup", "--dsn", stalled, "--to", place), "new snapshot")
	require.NoError(t, writeErr)
	require.ErrorContains(t, pastErr, "72000")

	succeeds(t, restoreArgs(c.DSN(), place, "--overwrite", "--jobs", "4")...)
	require.Equal(t, want+"\n1\n100", psql(t, c.DSN(), sums, "TABLE queue", "SELECT id FROM keyed WHERE body = md5('100')"))
	for _, n := range c.Nodes {
		require.NotContains(t, n.Log(), "failed to pack")
	}
}

// Large regular tables are backed up in ranges of their keys, which the next backup takes over.
func TestBackupByKeyRanges(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	source, target, place := startNode(t), startNode(t), t.TempDir()
	var sums []string
	for i, key := range []string{"i - 500", "(chr(60 + i) || i)::varchar(5)", "md5(i::text)::uuid"} {
		psql(t, source, fmt.Sprintf("CREATE TABLE t%d AS SELECT %s AS id, '' AS body FROM generate_series(1, 0) i", i, key),
			fmt.Sprintf("ALTER TABLE t%d ADD PRIMARY KEY (id)", i),
			fmt.Sprintf("INSERT INTO t%d SELECT %s, repeat('x', 17000) FROM generate_series(1, 1000) i", i, key))
		sums = append(sums, fmt.Sprintf("SELECT md5(string_agg(id::text, ',' ORDER BY id)), sum(length(body)) FROM t%d", i))
	}
	id, read := backUp(t, source, place, "--jobs", "3")
	require.Equal(t, "3000", read)
	manifest, err := os.ReadFile(filepath.Join(place, "backups", id+".manifest"))
	require.NoError(t, err)
	require.Equal(t, 3*15, strings.Count(string(manifest), "key_from"))

	psql(t, source, "DELETE FROM t0 WHERE id = 7")
	_, read = backUp(t, source, place)
	require.Equal(t, "999", read)
	succeeds(t, restoreArgs(target, place, "--jobs", "2")...)
	require.Equal(t, psql(t, source, sums...), psql(t, target, sums...))
}

// The full shards of a draft are closed while a load, a rewrite or a restore fills it. Their keys stay
// unique, also during the filling.
func TestFullShardsOfDrafts(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	spec := fastitest.NodeSpec{Args: []string{"--max-txn-bytes", "1MiB"}}
	c, place := fastitest.StartNodes(t, spec, spec, spec), t.TempDir()
	fastitest.AwaitLeaders(t, c.DSN(), 3)
	conn := c.Connect(t)
	insert := func(numbers string) error {
		_, err := conn.Exec(t.Context(), "INSERT INTO m SELECT i % 10, timestamptz '2025-01-03' + i * interval '1 s', i, repeat('x', 200) FROM ("+numbers+") s (i)")
		return err
	}
	const all = "SELECT generate_series(1, 24000)"
	requireRows := func() {
		t.Helper()
		require.Equal(t, "24000|288012000", psql(t, c.DSN(), "SELECT count(*), sum(n) FROM m"))
		for n := 1; n <= 24000; n += 1499 {
			require.ErrorContains(t, insert(fmt.Sprint("SELECT ", n)), "23505")
			require.Equal(t, strconv.Itoa(n), psql(t, c.DSN(), fmt.Sprintf("SELECT n FROM m WHERE host = %d AND ts = timestamptz '2025-01-03' + '%d s'", n%10, n)))
		}
	}
	psql(t, c.DSN(), "CREATE TABLE m (host int, ts timestamptz, n int, body text, PRIMARY KEY (host, ts)) WITH (slice = '7 days', max_rows = 3000)")
	require.ErrorContains(t, insert("SELECT i % 23000 FROM generate_series(5000, 28000) i"), "23505")
	require.NoError(t, insert(all))
	requireRows()
	psql(t, c.DSN(), "ALTER TABLE m ALTER n TYPE bigint")
	requireRows()
	backUp(t, c.DSN(), place)
	succeeds(t, restoreArgs(c.DSN(), place, "--overwrite", "--jobs", "3")...)
	requireRows()
	logs := c.Nodes[0].Log() + c.Nodes[1].Log() + c.Nodes[2].Log()
	require.Contains(t, logs, "closed full shards of a draft")
	require.NotContains(t, logs, "failed to pack")
}
