package feeds

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestWrites checks the ways of changing rows for which PostgreSQL is no oracle.
func TestWrites(t *testing.T) {
	runCases(t, map[string]func(*testing.T, fixture){
		"ingest": testIngest, "expiry": testExpiry, "swaps": testSwaps, "upkeep": testUpkeep, "ddl_race": testRacingDDL,
		"open_writers": testOpenWriters,
	})
}

// testIngest lets line protocol create a table, add points and repeat one.
func testIngest(t *testing.T, f fixture) {
	feed, rows := f.follow(f.slot), mirror{}
	for _, lines := range []string{"cpu,host=a usage=1 1\ncpu,host=b usage=2 1", "cpu,host=a usage=3 2", "cpu,host=a usage=4 3", "cpu,host=a usage=5 1\ncpu,host=a usage=6 1"} {
		response, err := http.Post("http://"+f.server.HTTP+"/write?precision=s&db="+f.slot, "text/plain", strings.NewReader(lines))
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusNoContent, response.StatusCode)
	}
	rows.catchUp(feed, f.client, "cpu")
	require.NotEmpty(t, rows["cpu"])
}

// testExpiry writes over the keys of expired rows in their own transaction, where nothing can have removed them.
// A subscriber would refuse those writes unless it first got deletes.
func testExpiry(t *testing.T, f fixture) {
	feed, rows := f.follow(f.slot), mirror{}
	for i, identity := range []string{"DEFAULT", "FULL", "USING INDEX e2_u_key"} {
		table := fmt.Sprint("e", i)
		f.run(strings.ReplaceAll(`CREATE TABLE @ (id int PRIMARY KEY, u int NOT NULL UNIQUE, ends timestamptz, s text DEFAULT 'x') WITH (ttl_column = 'ends');
			ALTER TABLE @ REPLICA IDENTITY `+identity+`;
			INSERT INTO @ SELECT i, i, '2020-01-01' FROM generate_series(1, 6) i;
			INSERT INTO @ VALUES (1, 11), (12, 2);
			INSERT INTO @ VALUES (3, 4) ON CONFLICT (id) DO UPDATE SET s = 'conflict';
			UPDATE @ SET id = 5, u = 6 WHERE id = 1`, "@", table))
		rows.catchUp(feed, f.client, table)
	}
	f.run("UPDATE e0 SET ends = '2020-01-01' WHERE id = 12")
	for _, want := range []string{"B", "U e0 12|2|2020-01-01 00:00:00+00|x", "C", "B", "D e0 K:12|NULL|NULL|NULL", "C"} {
		require.Equal(t, want, feed.next().String())
	}
}

// testSwaps passes keys between the rows of one statement. Fasti allows that within a batch, and may
// otherwise refuse it like PostgreSQL. Either way, a subscriber must be able to apply the changes one at a time.
func testSwaps(t *testing.T, f fixture) {
	feed, rows := f.follow(f.slot), mirror{}
	for i, size := range []int{4, 5000} {
		for j, definition := range []string{
			"(k int PRIMARY KEY, v int)",
			"(k int PRIMARY KEY, v int) WITH (partitions = 3)",
			"(k int NOT NULL UNIQUE, v int PRIMARY KEY); ALTER TABLE @ REPLICA IDENTITY USING INDEX @_k_key",
		} {
			table := fmt.Sprintf("s%d%d", i, j)
			expand := strings.NewReplacer("@", table, "#", fmt.Sprint(size)).Replace
			f.run(expand("CREATE TABLE @ " + definition + "; INSERT INTO @ SELECT i, i FROM generate_series(0, # - 1) i"))
			f.run(expand("INSERT INTO @ VALUES (0, -1), (1, -2) ON CONFLICT (k) DO UPDATE SET k = 1 - @.k"))
			for _, sql := range []string{
				"UPDATE @ SET k = # - 1 - k",
				"UPDATE @ SET k = (k + 1) % #",
				"UPDATE @ SET k = # - 1 - k WHERE k IN (0, # - 1)",
				"BEGIN; UPDATE @ SET k = # - 1 - k; COMMIT",
				"MERGE INTO @ USING (VALUES (0), (1)) s (n) ON k = n WHEN MATCHED AND n = 0 THEN UPDATE SET k = 1 WHEN MATCHED THEN UPDATE SET k = 0",
				"UPDATE @ SET k = # - 1 - k FROM generate_series(0, # - 1) n WHERE k = n",
				"WITH other AS (UPDATE @ SET k = 0 WHERE k = 1) UPDATE @ SET k = 1 WHERE k = 0",
				"WITH gone AS (DELETE FROM @ WHERE k = 2) INSERT INTO @ VALUES (2, -3)",
			} {
				if _, err := f.try(expand(sql)); err != nil {
					require.ErrorContains(t, err, "SQLSTATE 23505")
					f.run("ROLLBACK")
				}
			}
			rows.catchUp(feed, f.client, table)
		}
	}
}

// testUpkeep packs, merges, rewrites and drops slices, none of which may send anything.
func testUpkeep(_ *testing.T, f fixture) {
	feed := f.follow(f.slot)
	f.run("CREATE TABLE cpu (ts timestamptz NOT NULL, id int, PRIMARY KEY (id, ts)) WITH (time_column = 'ts', slice = '1 hour', origin = '2020-01-01')",
		"CREATE TABLE old (ts timestamptz NOT NULL, id int) WITH (slice = '1 hour', origin = '2020-01-01', merge_after = '1 day')",
		"INSERT INTO old SELECT timestamptz '2020-01-01' + i * interval '20 min', i FROM generate_series(0, 287) i",
		"INSERT INTO cpu SELECT * FROM old WHERE id < 30; INSERT INTO t VALUES (1)")
	mirror{}.catchUp(feed, f.client, "old", "cpu")
	f.run("CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', ts), count(*) FROM cpu GROUP BY 1")
	for attempt := 0; f.number("SELECT count(*) FROM fasti.shards WHERE table_name = 'old'") > 48; attempt++ {
		require.Less(f.t, attempt, 1000, "the slices are not merged")
		f.run("VACUUM old")
	}
	f.run("ALTER TABLE t SET (partitions = 2)", "CALL refresh_continuous_aggregate('hourly', NULL, NULL)",
		"SELECT drop_chunks('old', timestamptz '2020-01-02 05:00')", "SELECT drop_chunks('cpu', timestamptz '2020-01-01 05:00')",
		"ALTER TABLE old SET (retention = '1 day')", "VACUUM")
	f.expect("0|15", "SELECT count(*), (SELECT count(*) FROM cpu) FROM old")
	f.run("DELETE FROM t")
	feed.expectChanges(f.client, "[[D t K:1]]")
}

// testRacingDDL overlaps CREATE TABLE with CREATE PUBLICATION, in both orders of their commits. One may fail
// and be repeated, but the table must end up published, with the rows that were committed after the publication.
func testRacingDDL(t *testing.T, f fixture) {
	other := f.another()
	race := func(slow, quick string) {
		f.run("DROP PUBLICATION p", "BEGIN; "+slow)
		other.run(quick)
		if _, err := f.try("COMMIT"); err != nil {
			require.ErrorContains(t, err, "40001")
			f.run(slow)
		}
	}
	const publish = "CREATE PUBLICATION p FOR ALL TABLES"
	race("CREATE TABLE a (n int); INSERT INTO a VALUES (1)", publish)
	f.run("INSERT INTO a VALUES (2)")
	race(publish, "CREATE TABLE b (n int)")
	f.run("INSERT INTO b VALUES (3)")
	race("CREATE TABLE c AS SELECT 4", publish)
	f.follow(f.slot).expectChanges(f.client, "[[I a 1] [I a 2] [I b 3] [I c 4]]")
}

// testOpenWriters publishes a table while transactions are open. The publication waits for one that has written
// the table. One that has only a snapshot and a plan from before must send its later writes.
func testOpenWriters(t *testing.T, f fixture) {
	f.run("DROP PUBLICATION p; CREATE PUBLICATION p FOR TABLE marks")
	writer, late := f.another(), f.another()
	late.run("PREPARE put AS INSERT INTO t VALUES ($1); EXECUTE put(1)", "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE marks")
	writer.run("BEGIN; INSERT INTO t VALUES (2)")
	publishing := f.Exec(t.Context(), "ALTER PUBLICATION p ADD TABLE t")
	f.another().await("1", fmt.Sprint("SELECT count(*) FROM pg_locks WHERE NOT granted AND pid = ", f.PID()))
	writer.run("COMMIT")
	require.NoError(t, publishing.Close())
	late.run("EXECUTE put(3); DELETE FROM t WHERE id = 1; COMMIT")
	f.follow(f.slot).expectChanges(f.client, "[[I t 3 D t K:1]]")
}
