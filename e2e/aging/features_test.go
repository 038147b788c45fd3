package aging

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// This file tests the features that rely on which shards a table has.

// An incremental backup notices a deletion that has emptied only some shards of a slice. It then follows a
// merge, a late row and dropped slices.
func TestIncrementalBackup(t *testing.T) {
	gotest.Slow(t)
	server, place := fastitest.StartSuite(t, "--data", t.TempDir()), t.TempDir()
	w := newTwins(t, server.Connect(t), columns, keeping+", partitions = 2, partition_by = 'device'", keeping)
	for _, sql := range []string{
		// Some of these slices have a row in each partition.
		"INSERT INTO @.t SELECT timestamp '2020-01-01' + g / 2 * interval '30 minutes', g, g FROM generate_series(0, 119) g",
		`DELETE FROM @.t WHERE n % 2 = 0 AND at IN
			(SELECT range_start FROM fasti.shards WHERE table_schema = 'aged' GROUP BY 1 HAVING count(*) = 2)`,
		"ALTER TABLE aged.t SET (" + merging + ")",
		"INSERT INTO @.t VALUES ('2020-01-01 01:20', 1, -1)",
		"SELECT drop_chunks('@.t', timestamp '2020-01-01 05:00')",
	} {
		w.same(sql, "VACUUM aged.t")
		out, err := fastitest.Run(t, "backup", "--dsn", server.DSN(), "--to", place)
		require.NoError(t, err, "after %s: %s", sql, out)
	}
	target := fastitest.Start(t, "--data", t.TempDir())
	out, err := fastitest.Run(t, "restore", "--dsn", target.DSN(), "--from", place)
	require.NoError(t, err, out)
	(&twins{t, target.Connect(t)}).same(digest)
}

// VACUUM leaves emptied slices while an old snapshot is open, because that may be a backup's.
func TestEmptiedSlicesOutlastBackup(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server := fastitest.StartSuite(t, "--data", t.TempDir())
	w, reader := newTwins(t, server.Connect(t), columns, keeping, keeping), &twins{t, server.Connect(t)}
	w.same(fill+" AND g < 30", "DELETE FROM @.t WHERE n > 5")
	reader.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT pg_sleep(2.1) FROM plain.t WHERE n = 0")
	w.same("VACUUM aged.t", "SELECT show_chunks('@.t')")
	reader.must("COMMIT")
	w.vacuumUntil(1)
}

// Dropping a slice that has just been emptied leaves the other slices the history that gc_ttl promises.
func TestHistoryOutlastsEmptiedSlice(t *testing.T) {
	gotest.Slow(t)
	w := newTwins(t, fastitest.StartSuite(t, "--data", t.TempDir()).Connect(t), columns, "gc_ttl = '1 hour'", keeping)
	w.same(fill+" AND g < 30", "SELECT pg_sleep(0.01)")
	before := w.must("SELECT now()")
	w.same("SELECT pg_sleep(0.01)", "DELETE FROM @.t WHERE n < 20", "SELECT drop_chunks('@.t', timestamp '2020-01-01 00:15')", "VACUUM aged.t")
	require.Equal(t, "21", w.must("SELECT count(*) FROM aged.t AS OF SYSTEM TIME '"+before+"' WHERE at >= '2020-01-01 00:15'"))
}

// A continuous aggregate bounds its list of frozen buckets by freezing the gaps between them too. That also
// works if the gaps are inside a merged shard, which a late row in such a gap shows.
func TestFrozenGaps(t *testing.T) {
	gotest.Slow(t)
	w := newTwins(t, fastitest.StartSuite(t, "--data", t.TempDir()).Connect(t), columns, merging, keeping)
	w.same("INSERT INTO @.t (at) SELECT timestamp '2020-01-01' + g * interval '2 hours' FROM generate_series(0, 90) g",
		"CREATE MATERIALIZED VIEW @.hours WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', at), count(*) FROM @.t GROUP BY 1")
	w.vacuumUntil(1)
	for _, hours := range []int{127, 129} { // 64 slices, and one more
		w.same(fmt.Sprintf("SELECT drop_chunks('@.t', timestamp '2020-01-01' + interval '%d hours')", hours))
	}
	w.same("SET fasti.late_rows = 'discard'", "INSERT INTO @.t (at) VALUES (timestamp '2020-01-01' + interval '127 hours')", "SELECT sum(count) FROM @.hours")
}

// A row has the same ctid through its partition and through the parent, before and after a merge.
func TestCTIDThroughParent(t *testing.T) {
	gotest.Slow(t)
	w := newTwins(t, fastitest.StartSuite(t, "--data", t.TempDir()).Connect(t), columns, merging, keeping)
	w.same(fill+" AND g < 1000", `CREATE TABLE @.parent (note text, n int, device int, at timestamp) PARTITION BY LIST (device);
		ALTER TABLE @.parent ATTACH PARTITION @.t DEFAULT; CREATE TABLE @.other PARTITION OF @.parent FOR VALUES IN (9)`)
	ctid := w.must("SELECT ctid FROM aged.parent WHERE n = 600")
	w.vacuumUntil(2)
	lookup := "SELECT n FROM aged.parent WHERE ctid = '" + ctid + "'"
	require.Equal(t, "600", w.must(lookup))
	require.Contains(t, w.must("EXPLAIN "+lookup), "Tid Scan")
	w.same("DELETE FROM @.parent WHERE ctid IN (SELECT ctid FROM @.t WHERE n % 3 = 0)",
		"UPDATE @.parent SET device = 9 WHERE ctid IN (SELECT ctid FROM @.parent ORDER BY n LIMIT 9 FOR UPDATE)", digest)
}
