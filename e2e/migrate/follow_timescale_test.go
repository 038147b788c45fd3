package migrate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// readingsOfDay returns a statement that inserts 24 rows into a day of March. The day is also their
// meter, so a condition on the meter selects whole compressed batches of one chunk.
func readingsOfDay(day, kwh int) string {
	return fmt.Sprintf("INSERT INTO usage SELECT timestamptz '2024-03-%02d' + i * interval '1 hour', %[1]d, %d FROM generate_series(0, 23) i;", day, kwh)
}

// followedUsage creates a hypertable without a key, with one chunk for each of the first days of March.
// It returns the names of the chunks by their days.
func followedUsage(t *testing.T, p pair, days int) (chunks []string) {
	t.Helper()
	p.source.run(t, gate+`CREATE TABLE usage (gone int, at timestamptz NOT NULL, meter int, kwh int CHECK (CASE kwh WHEN -1 THEN gate() END));
		SELECT create_hypertable('usage', 'at', chunk_time_interval => interval '1 day'); ALTER TABLE usage DROP gone;
		ALTER TABLE usage SET (timescaledb.compress, timescaledb.compress_segmentby = 'meter')`)
	for day := 1; day <= days; day++ {
		p.source.run(t, readingsOfDay(day, 1))
	}
	require.Contains(t, p.migrate(t, 1, "--follow", "--check"), "ALTER TABLE public.usage REPLICA IDENTITY FULL;")
	p.source.run(t, "ALTER TABLE usage REPLICA IDENTITY FULL")
	return strings.Split("\n"+p.source.run(t, "SELECT c FROM show_chunks('usage') c ORDER BY c::oid"), "\n")
}

func (p pair) requireSameRows(t *testing.T, relations ...string) {
	t.Helper()
	for _, relation := range relations {
		p.requireSame(t, `SET timezone = 'UTC'; SELECT r::text COLLATE "C" FROM `+relation+" r ORDER BY 1")
	}
}

// TestFollowTimescaleEvents does everything that changes rows behind the stream's back, each in a
// chunk of its own. No comparison of all rows follows, so the command must notice each event.
func TestFollowTimescaleEvents(t *testing.T) {
	p := timescale(t)()
	chunks := followedUsage(t, p, 15)
	compress := func(day int) string { return "SELECT compress_chunk('" + chunks[day] + "');" }
	decompress := func(day int) string { return "SELECT decompress_chunk('" + chunks[day] + "');" }
	p.source.run(t, compress(3)+compress(4)+compress(5)+compress(6)+compress(15)+`
		CREATE TABLE "Ticks" (at int, n int, note text, PRIMARY KEY (n, at));
		SELECT create_hypertable('"Ticks"', 'at', 'n', 2, chunk_time_interval => 100, associated_schema_name => 'public');
		INSERT INTO "Ticks" SELECT i, i % 7 FROM generate_series(-100, 199) i;
		UPDATE "Ticks" SET note = (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 500) i) WHERE at = 150;
		CREATE TABLE audit (ref text PRIMARY KEY); CREATE FUNCTION time_of(text) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT length($1)';
		SELECT create_hypertable('audit', 'ref', chunk_time_interval => 2, time_partitioning_func => 'time_of'); INSERT INTO audit VALUES ('a');
		CREATE TABLE sales (day date PRIMARY KEY); SELECT create_hypertable('sales', 'day'); INSERT INTO sales VALUES ('2024-01-01'), ('2024-02-01')`)
	p.source.run(t, sumsBy("1 day"))
	f := p.follow(t, "--skip-unsupported") // Fasti may lack the dimension of audit

	p.source.run(t, readingsOfDay(14, 1)+`UPDATE usage SET kwh = 2 WHERE meter = 14 AND at < '2024-03-14 05:00';
		DELETE FROM usage WHERE at = '2024-03-14 23:00'; UPDATE "Ticks" SET at = 151 WHERE at = 150; DELETE FROM "Ticks" WHERE at = 7`)
	p.awaitConfirmed(t, f)
	p.requireSameRows(t, "usage", `"Ticks"`)

	direct := func(sql string) string { return "SET LOCAL timescaledb.enable_direct_compress_insert = on;" + sql }
	for _, event := range []string{
		"SELECT drop_chunks('usage', timestamptz '2024-03-02')",
		"INSERT INTO usage VALUES ('2024-03-04 12:30', 4, 100)",
		"DELETE FROM usage WHERE meter = 5", direct(readingsOfDay(5, 7)),
		decompress(6) + "UPDATE usage SET kwh = 3 WHERE meter = 6",
		compress(7), "DELETE FROM usage WHERE meter = 7",
		compress(8), decompress(8),
		"TRUNCATE " + chunks[9],
		"CALL merge_chunks('" + chunks[10] + "', '" + chunks[11] + "')", readingsOfDay(11, 4),
		"CALL split_chunk('" + chunks[12] + "')", readingsOfDay(12, 5),
		direct(readingsOfDay(13, 6)),
		"DELETE FROM usage WHERE meter = 15",
		readingsOfDay(20, 1),
		// Another chunk has the same range of time.
		"DROP TABLE " + p.source.run(t, `SELECT tableoid::regclass FROM "Ticks" WHERE at = -1`),
		"INSERT INTO audit VALUES ('b'), ('long')",
		"CREATE TABLE fresh (at int NOT NULL); SELECT create_hypertable('fresh', 'at', chunk_time_interval => 10); INSERT INTO fresh VALUES (1), (11)",
	} {
		p.source.run(t, event)
	}
	// The direct loads must have bypassed the uncompressed rows, or they would test nothing.
	require.Equal(t, "0|24", p.source.run(t, "SELECT (SELECT count(*) FROM ONLY "+chunks[5]+"), count(*) FROM ONLY "+chunks[13]))
	detached := p.source.run(t, "SELECT tableoid::regclass FROM sales WHERE day = '2024-01-01'")
	p.source.run(t, "CALL detach_chunk('"+detached+"')")
	p.source.run(t, "INSERT INTO "+detached+" VALUES ('2024-02-02')")
	p.awaitConfirmed(t, f)
	p.source.run(t, "ALTER TABLE "+detached+" SET SCHEMA public")
	require.NotContains(t, f.stop(t), "trying again")
	p.source.run(t, "CALL refresh_continuous_aggregate('sums', '2024-03-02', NULL, force => true)")

	out := p.migrate(t, 0, "--finish", "--skip-unsupported")
	p.requireNoTraces(t)
	p.requireSameRows(t, "usage", `"Ticks"`, "audit", "sales", "fresh", "sums")
	require.Contains(t, out, "equal: public.usage (12 of 15 chunks)", "days 2, 3 and 14 need no copy")
	require.Contains(t, out, "1 buckets of public.sums")
}

// TestFollowTimescaleInterruptions lets compression interfere with the stream and with a settle, and
// kills the command while it copies a range again.
func TestFollowTimescaleInterruptions(t *testing.T) {
	p := timescale(t)()
	chunks := followedUsage(t, p, 3)
	p.source.run(t, "CREATE UNIQUE INDEX ON usage (meter, at)")
	f := p.follow(t)

	// The update decompresses a batch, and the stream inserts its rows a second time.
	p.source.run(t, "SELECT compress_chunk('"+chunks[1]+"')")
	p.source.run(t, "UPDATE usage SET kwh = 2 WHERE at = '2024-03-01 03:00'")
	f.awaitOutput(t, "copies that time range again")
	f.awaitOutput(t, "equal: public.usage (1 of 3 chunks)")
	p.requireSameRows(t, "usage")
	f.stop(t)

	p.source.run(t, "INSERT INTO usage VALUES ('2024-03-01 03:30', 1, -1); DELETE FROM usage WHERE at = '2024-03-02 01:00'")
	p.target.run(t, "SELECT pg_advisory_lock(1)")
	f = p.launch(t)
	p.awaitGate(t)
	f.kill()
	p.target.run(t, "SELECT pg_advisory_unlock(1)")

	// This lock holds the command up between its snapshot and its own locks, while the late rows are compressed.
	p.source.run(t, "BEGIN; LOCK TABLE "+chunks[1]+" IN EXCLUSIVE MODE")
	f = p.launch(t)
	fastitest.AwaitValue(t, p.source.dsn, "SELECT count(*)::text FROM pg_locks WHERE NOT granted AND relation = '"+chunks[1]+"'::regclass", "1")
	p.source.run(t, "SELECT _timescaledb_functions.recompress_chunk_segmentwise('"+chunks[1]+"'); COMMIT")
	f.awaitOutput(t, "following the source")
	require.Contains(t, f.stop(t), "taking the locks again")
	p.requireSameRows(t, "usage")

	p.target.run(t, "UPDATE usage SET kwh = 9 WHERE at = '2024-03-03 01:00'")
	require.Contains(t, p.migrate(t, 1, "--verify"), "DIFFERENT: public.usage")
	require.Contains(t, p.migrate(t, 0, "--finish", "--verify"), "verified 72 rows")
	p.requireNoTraces(t)
	p.requireSameRows(t, "usage")
}

// TestFollowTimescaleRetention drops more rows than one transaction of the target can delete.
func TestFollowTimescaleRetention(t *testing.T) {
	p := timescale(t, "--max-txn-bytes", "1048576")()
	p.source.run(t, `CREATE TABLE beats (at timestamptz PRIMARY KEY, n int); CREATE INDEX ON beats (n); SELECT create_hypertable('beats', 'at', chunk_time_interval => interval '1 hour');
		INSERT INTO beats SELECT timestamptz '2024-03-01' + i * interval '1 s', i FROM generate_series(0, 39999) i`)
	p.follow(t).stop(t)
	_, err := p.target.conn.Exec(t.Context(), "BEGIN; DELETE FROM beats WHERE at < '2024-03-01 11:00+00'").ReadAll()
	require.Error(t, err, "the rows must exceed the limit")
	p.target.run(t, "ROLLBACK")
	p.source.run(t, "SELECT drop_chunks('beats', timestamptz '2024-03-01 11:00')")
	p.migrate(t, 0, "--finish")
	p.requireSameRows(t, "beats")
}
