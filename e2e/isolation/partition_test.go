package isolation

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// TestSnapshotsAndPartitions changes the partitions of a table under open snapshots. Every way to
// read the table must then fail, unless the change leaves the snapshot's rows where they are sought.
func TestSnapshotsAndPartitions(t *testing.T) {
	gotest.Slow(t)
	inBothPlaces(t, func(t *testing.T, dsn func() string) {
		reader, owner := dial(t, dsn()), dial(t, dsn())
		const setup = `DROP SCHEMA IF EXISTS p CASCADE; CREATE SCHEMA p; SET search_path = p;
			CREATE TABLE t (k int, v int) PARTITION BY LIST (k);
			CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1);
			CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2, 3) PARTITION BY LIST (k);
			CREATE TABLE t22 PARTITION OF t2 FOR VALUES IN (2);
			CREATE TABLE other PARTITION OF t2 DEFAULT;
			CREATE TABLE loose (k int, v int); CREATE VIEW seen AS TABLE t;
			CREATE FUNCTION counted() RETURNS bigint STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM t); END';
			INSERT INTO t VALUES (1, 0), (2, 0), (3, 0); INSERT INTO loose VALUES (4, 0)`
		reader("SET search_path = p")
		for change, isHarmless := range map[string]bool{
			"DROP TABLE t1":                     false,
			"DROP TABLE t22":                    false,
			"ALTER TABLE t DETACH PARTITION t1": false,
			"ALTER TABLE t ATTACH PARTITION loose FOR VALUES IN (4)":                                                      false,
			"CREATE TABLE t4 PARTITION OF t DEFAULT PARTITION BY LIST (k); ALTER TABLE t4 ATTACH PARTITION loose DEFAULT": false,
			"DELETE FROM other; CREATE TABLE t23 PARTITION OF t2 FOR VALUES IN (3); INSERT INTO t VALUES (3, 0)":          false,
			"CREATE TABLE t5 PARTITION OF t FOR VALUES IN (5); INSERT INTO t VALUES (5, 0)":                               true,
			"COMMENT ON TABLE t IS 'orders'": true,
		} {
			require.NotContains(t, owner(setup), "ERROR")
			require.Equal(t, "BEGIN; (3)", reader("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t"))
			require.NotContains(t, owner(change), "ERROR")
			reader("SAVEPOINT s")
			for statement, result := range map[string]string{
				"SELECT count(*) FROM t":                           "(3)",
				"SELECT count(*) FROM seen WHERE k = 1":            "(1)",
				"SELECT counted()":                                 "(3)",
				"UPDATE t SET v = 1":                               "UPDATE 3",
				"DELETE FROM t":                                    "DELETE 3",
				"INSERT INTO t SELECT * FROM t":                    "INSERT 0 3",
				"CREATE TABLE copied AS TABLE t":                   "SELECT 3",
				"DECLARE c CURSOR FOR TABLE t; MOVE FORWARD ALL c": "MOVE 3",
			} {
				if !isHarmless {
					result = "40001"
				}
				require.Contains(t, reader(statement), result, "%s after %s", statement, change)
				reader("ROLLBACK TO s")
			}
			require.Equal(t, "INSERT 0 1", reader("INSERT INTO t VALUES (3, 1)"), change)
			require.NotContains(t, reader("ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE t; COMMIT"), "ERROR")
		}

		// A serializable transaction locks the table when it first reads it, which may be too late.
		require.NotContains(t, owner(setup), "ERROR")
		reader("BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE loose")
		earlier := strings.Trim(owner("SELECT clock_timestamp() FROM pg_sleep(0.01)"), "()")
		require.NotContains(t, owner("SELECT pg_sleep(0.01); DROP TABLE t1"), "ERROR")
		require.Contains(t, reader("TABLE t"), "40001")
		reader("ROLLBACK")
		require.Contains(t, reader("SELECT * FROM t AS OF SYSTEM TIME '%s'", earlier), "0A000")
	})
}
