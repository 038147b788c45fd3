package differential

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// A queue whose due index stores nothing is still searched by the due time alone. The answers must be those
// of a table without indexes.
func TestSearchByDueTime(t *testing.T) {
	c := connect(t, fastitest.StartSuite(t, "--memory").DSN())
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
			mustRun(t, "ROLLBACK", c)
		}
	}
}
