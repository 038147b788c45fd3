package differential

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A queue whose due index stores nothing is still searched by the due time alone. The answers must be those
// of a table without indexes.
func TestSearchByDueTime(t *testing.T) {
	c := connect(t, fastitest.StartSuite(t, "--in-memory").DSN())
	for _, bucket := range []struct{ typ, value string }{{"int", "nullif(i % 7, 3)"}, {"text", "'topic ' || nullif(i % 7, 3)"}} {
		mustRun(t, fmt.Sprintf(`DROP TABLE IF EXISTS waiting, waiting_plain;
			CREATE TABLE waiting (id int PRIMARY KEY, bucket %s, at bigint, body text) WITH (due_column = 'at', due_by = 'bucket', due_unit = 's');
			CREATE INDEX ON waiting (bucket, at);
			INSERT INTO waiting SELECT i, %s, nullif(i * 7919 %% 20011, 5), 'm' || i FROM generate_series(1, 20000) i;
			CREATE TABLE waiting_plain AS TABLE waiting`, bucket.typ, bucket.value), c)
		// The second round has statistics, and a bucket that only the open transaction knows.
		for _, change := range []string{"BEGIN", `ANALYZE waiting; BEGIN;
			INSERT INTO waiting VALUES (0, '99', -1, 'new'); INSERT INTO waiting_plain VALUES (0, '99', -1, 'new')`} {
			mustRun(t, change, c)
			for _, query := range []string{
				"SELECT min(at) FROM %s",
				"SELECT max(at) FROM %s",
				"SELECT count(*), sum(id) FROM %s WHERE at <= 100",
				"SELECT id, body FROM %s WHERE at IN (7, 8, 9000) OR at IS NULL ORDER BY id",
				"SELECT id, bucket, body FROM %s WHERE at <= 15000 ORDER BY at LIMIT 20",
				"SELECT id FROM %s WHERE at < 15000 ORDER BY at DESC LIMIT 20",
				"SELECT id FROM %s WHERE at <= 15000 ORDER BY at LIMIT 20 FOR UPDATE SKIP LOCKED",
				"SELECT DISTINCT ON (bucket) bucket, at FROM %s WHERE at BETWEEN 50 AND 150 ORDER BY bucket, at",
			} {
				got, want := run(t, c, fmt.Sprintf(query, "waiting")), run(t, c, fmt.Sprintf(query, "waiting_plain"))
				require.Empty(t, got.code, "%s: %s", query, got.message)
				require.Equal(t, want.rows, got.rows, query)
				checkWork(t, c, fmt.Sprintf(query, "waiting"), 500)
			}
			checkWork(t, c, "UPDATE waiting SET at = at + 30000 WHERE id >= 100 AND id < 19000 AND at <= 100 LIMIT 200", 500)
			// A campaign is cancelled through the index even if it is a quarter of the queue.
			checkWork(t, c, "DELETE FROM waiting WHERE at > 15000", 8000)
			mustRun(t, "ROLLBACK", c)
		}
	}
}

// Searches by the due time alone succeed among more buckets than the statistics know, and then make the
// due index store its entries again. Cheap searches, leases within a bucket and large changes do not.
func TestSearchAmongManyBuckets(t *testing.T) {
	gotest.Slow(t)
	servers := fastitest.StartSuite(t, "--in-memory")
	c := connect(t, servers.DSN())
	mustRun(t, "SET statement_timeout = 0", c)
	for _, table := range []string{"few", "grown", "leased"} {
		mustRun(t, fmt.Sprintf(`CREATE TABLE %[1]s (id int PRIMARY KEY, bucket int, at int) WITH (due_column = 'at', due_by = 'bucket', due_unit = 's');
			CREATE INDEX ON %[1]s (bucket, at); INSERT INTO %[1]s SELECT i, i %% 4, i / 2 FROM generate_series(1, 2000) i`, table), c)
	}
	mustRun(t, "INSERT INTO leased SELECT i, i % 1000, i FROM generate_series(2001, 20000) i", c)
	mustRun(t, "ANALYZE", c)
	lease := func(from string) string {
		return "SELECT id FROM " + from + " at <= 100000 ORDER BY at LIMIT 10 FOR UPDATE SKIP LOCKED"
	}
	hasEntries := func(table string) bool {
		return strings.Contains(run(t, c, "EXPLAIN SELECT min(at) FROM "+table).String(), "_due_idx")
	}
	for range 5 {
		mustRun(t, lease("few WHERE")+"; "+lease("leased WHERE bucket = 1 AND"), c)
		mustRun(t, "UPDATE leased SET at = at + 1 WHERE at > 5000", c)
	}

	mustRun(t, "BEGIN; INSERT INTO grown SELECT i, i, nullif(i / 2, 9000) FROM generate_series(2001, 70000) i", c)
	for order, want := range map[string]string{"at, id": "[[1] [2] [3]]", "at DESC, id DESC": "[[18001] [18000] [70000]]", "at, id OFFSET 3": "[[4] [5] [6]]"} {
		got := run(t, c, "SELECT id FROM grown ORDER BY "+order+" LIMIT 3")
		require.Equal(t, want, fmt.Sprint(got.rows), got.message)
	}
	mustRun(t, "ROLLBACK", c)
	require.Eventually(t, func() bool { return hasEntries("grown") }, fastitest.AwaitLimit, 20*time.Millisecond)
	require.False(t, hasEntries("few") || hasEntries("leased"))

	require.Eventually(t, func() bool {
		return len(run(t, c, lease("leased WHERE")).rows) == 10 && hasEntries("leased")
	}, fastitest.AwaitLimit, 20*time.Millisecond)
	mustRun(t, "ALTER TABLE leased ADD body text", c)
	require.True(t, hasEntries("leased"))
	checkWork(t, c, lease("leased WHERE"), 50)
}
