package differential

import (
	"fmt"
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A prepared statement keeps its operators from its second run on. They must remember nothing of earlier runs,
// whose keys, rows and partitions come again here.
func TestReusedOperatorsForget(t *testing.T) {
	gotest.Slow(t)
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	const upsert = "ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n"
	statements := []string{
		"WITH w AS (INSERT INTO t VALUES ($1, 1), ($1 + 3, 2), ($1, 3) ON CONFLICT DO NOTHING RETURNING *) SELECT * FROM w ORDER BY id",
		"INSERT INTO t SELECT * FROM unnest(ARRAY[$1, $1 + 7], ARRAY[1, 2]) " + upsert,
		"WITH gone AS (DELETE FROM t WHERE id = $1 + 3 RETURNING *) INSERT INTO t SELECT id + 1, n FROM gone " + upsert,
		"WITH w AS (UPDATE t SET n = n + 1 FROM (VALUES ($1), ($1)) v (k) WHERE id = k RETURNING id) UPDATE t SET n = n + 2 WHERE id = $1 + 7",
		"MERGE INTO t USING (VALUES ($1), ($1 + 5)) v (k) ON id = k WHEN MATCHED AND n > 3 THEN DELETE " +
			"WHEN MATCHED THEN UPDATE SET n = n + 1 WHEN NOT MATCHED THEN INSERT VALUES (k, 0)",
		"UPDATE t SET id = 20 - id WHERE id = $1 + 1 AND NOT EXISTS (SELECT FROM t WHERE id = 19 - $1)",
		"SELECT * FROM (SELECT id, rank() OVER (PARTITION BY n % 2 ORDER BY id) place FROM t WHERE id > $1) r WHERE place < 3 ORDER BY id",
		"SELECT n FROM t WHERE id >= $1 ORDER BY n FETCH FIRST 2 ROWS WITH TIES",
		"SELECT id, generate_series(id, $1 + 2) FROM t WHERE id >= $1 AND $1 <> 2 ORDER BY id, 2 LIMIT 4",
	}
	for _, layout := range []string{"", `PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (4); CREATE TABLE high PARTITION OF t DEFAULT`} {
		b.both("CREATE TABLE t (id int PRIMARY KEY, n int) " + layout)
		for i, sql := range statements {
			b.both(fmt.Sprintf("PREPARE s%d(int) AS %s", i, sql))
		}
		for _, key := range []int{1, 1, 1, 1, 2, 5, 2, 0, 9, 1} {
			for i := range statements {
				b.check(fmt.Sprintf("EXECUTE s%d(%d)", i, key))
				b.check("SELECT * FROM t ORDER BY id")
			}
		}
		b.both("DEALLOCATE ALL; DROP TABLE t")
	}
}
