package aging

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/roundtrip"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	seed  = flag.Uint64("seed", 1, "the seed of the random statements")
	steps = flag.Int("steps", 20, "how many random changes each table gets")
)

const (
	columns = "at timestamp, device int, n int, note text"
	merging = "merge_after = '1 day'"
	keeping = "merge_after = off"
	// Row g is 100 seconds after its predecessor, and every second block of 30 rows is missing at first.
	rowOfG = "timestamp '2020-01-01' + g * interval '100 s', g % 5, g, 'note ' || g % 40"
	fill   = "INSERT INTO @.t SELECT " + rowOfG + " FROM generate_series(0, 5999) g WHERE g / 30 % 2 = 0"
	digest = "SELECT count(*), md5(string_agg(t::text, ',' ORDER BY t::text)) FROM @.t"
)

var layouts = []struct{ name, constraint, options, indexes string }{
	{"sorted", "", "", "CREATE INDEX ON @.t (device, at DESC); CREATE INDEX ON @.t (upper(note)) WHERE n > 9"},
	{"keyed", ", PRIMARY KEY (device, at)", "", "CREATE INDEX ON @.t (n); CREATE INDEX ON @.t USING gin (to_tsvector('simple', note))"},
	{"time first", ", PRIMARY KEY (at, device), UNIQUE (n, at)", "", ""},
	{"partitions", ", PRIMARY KEY (device, at)", ", partitions = 3, partition_by = 'device'", ""},
	{"key without time", ", PRIMARY KEY (n)", ", time_column = 'at'", ""},
	{"unique without time", ", UNIQUE (n)", ", time_column = 'at'", ""},
}

// In these statements, # stands for the number of a row, and ? for its time.
var changes = []string{
	"INSERT INTO @.t SELECT " + rowOfG + " FROM generate_series(#, # + 40) g ON CONFLICT DO NOTHING",
	"INSERT INTO @.t SELECT " + rowOfG + " FROM generate_series(#, #) g",
	"INSERT INTO @.t VALUES (?, # % 5, #, 'single')",
	"UPDATE @.t SET note = note || '!' WHERE device = # % 5 AND at = ?",
	"UPDATE @.t SET at = at + interval '2 hours 1 ms' WHERE n = #",
	"DELETE FROM @.t WHERE n BETWEEN # AND # + 3",
	"DELETE FROM @.t WHERE at = ?; INSERT INTO @.t VALUES (?, # % 5, #, 'again'); SELECT note FROM @.t WHERE device = # % 5 AND at = ?",
	"MERGE INTO @.t USING (VALUES (?)) v (at) ON t.at = v.at AND device = # % 5 WHEN MATCHED THEN UPDATE SET note = 'merged'",
	"VACUUM @.t",
}

var queries = []string{
	digest,
	"SELECT * FROM @.t WHERE device = # % 5 AND at = ? ORDER BY note",
	"SELECT * FROM @.t WHERE (device, at) IN ((# % 5, ?), (# % 5, ? + interval '3000 s'), (0, '2020-01-01')) ORDER BY at, note",
	"SELECT * FROM @.t WHERE at IN (?, ? + interval '3000 s', '2020-01-05 01:00') ORDER BY at, note",
	"SELECT * FROM @.t WHERE n IN (#, # + 30) ORDER BY at, note",
	"SELECT at FROM @.t WHERE device = 2 AND at <= ? ORDER BY at DESC LIMIT 3",
	"SELECT at FROM @.t WHERE at > ? ORDER BY at LIMIT 3",
	"SELECT DISTINCT ON (device) device, at FROM @.t WHERE at < ? ORDER BY device, at DESC",
	"SELECT time_bucket('1 hour', at), sum(n) FROM @.t WHERE at >= ? AND at < ? + interval '5 hours' GROUP BY 1 ORDER BY 1",
	"SELECT time_bucket('1 day', at), count(*) FROM @.t GROUP BY 1 ORDER BY 1 DESC LIMIT 2",
	"SELECT sum(n) FROM @.t WHERE upper(note) = 'NOTE 7' AND n > 9",
}

// exercise makes random changes, and compares the queries after each.
func (w *twins) exercise(changes []string) {
	rng := rand.New(rand.NewPCG(*seed, uint64(len(w.t.Name()))))
	for range *steps {
		g := strconv.Itoa(rng.IntN(6000))
		fillIn := strings.NewReplacer("#", g, "?", "(timestamp '2020-01-01' + "+g+" * interval '100 s')")
		for _, sql := range append([]string{changes[rng.IntN(len(changes))]}, queries...) {
			w.same(fillIn.Replace(sql))
		}
	}
}

// Merged tables of each layout answer like their twins, under late writes and after ADD COLUMN. Their
// chunks and ctids stay what they were.
func TestMergedTables(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.StartSuite(t, "--data", t.TempDir())
	for _, l := range layouts {
		t.Run(l.name, func(t *testing.T) {
			w := newTwins(t, server.Connect(t), columns+l.constraint, merging+l.options, keeping+l.options)
			w.same(l.indexes, fill, "ALTER TABLE @.t ADD extra text DEFAULT 'x'", "UPDATE @.t SET extra = 'y' WHERE n % 7 = 0")
			const ctidOfRow = "SELECT ctid FROM aged.t WHERE n = 3000"
			ctid := w.must(ctidOfRow)
			w.vacuumUntil(3)
			require.Equal(t, ctid, w.must(ctidOfRow))
			require.Equal(t, "3000", w.must("SELECT n FROM aged.t WHERE ctid = '"+ctid+"'"))
			w.same("INSERT INTO @.t VALUES ('2020-01-08 12:00', 1, -1)", "UPDATE @.t SET at = '2020-01-08 14:00' WHERE n = 1", "SELECT show_chunks('@.t')")
			w.exercise(changes)
		})
	}
}

// A row with a mistyped year survives the merge of the range that ends at the epoch of stored times.
func TestMergeKeepsFarRows(t *testing.T) {
	gotest.Slow(t)
	w := &twins{t, fastitest.StartSuite(t, "--data", t.TempDir()).Connect(t)}
	w.must(`CREATE SCHEMA aged; CREATE TABLE aged.t (at timestamp NOT NULL) WITH (origin = '1998-08-07', merge_after = '1 day');
		INSERT INTO aged.t SELECT generate_series(timestamp '1999-12-30', '1999-12-31 23:45', '15 min');
		INSERT INTO aged.t VALUES ('199901-01-01')`)
	w.vacuumUntil(3)
	w.must("VACUUM aged.t")
	w.must("INSERT INTO aged.t VALUES ('199901-01-01')")
	require.Equal(t, "194 2", w.must("SELECT count(*), count(*) FILTER (WHERE at > now()) FROM aged.t"))
}

// A locking cursor holds its table from DECLARE on, as in PostgreSQL. A VACUUM before its first FETCH does not
// disturb it: it returns its rows and really locks them. The table merges afterwards.
func TestLockingCursorAcrossMerge(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.StartSuite(t, "--data", t.TempDir())
	for _, isolation := range []string{"READ COMMITTED", "REPEATABLE READ"} {
		for _, wait := range []string{"SKIP LOCKED", "NOWAIT", ""} {
			w, worker := newTwins(t, server.Connect(t), columns, merging, keeping), &twins{t, server.Connect(t)}
			w.must(strings.ReplaceAll(fill, "@.", "aged."))
			worker.must("BEGIN ISOLATION LEVEL " + isolation + "; DECLARE c CURSOR FOR SELECT n FROM aged.t ORDER BY at FOR UPDATE " + wait)
			w.must("VACUUM aged.t")
			require.Equal(t, "0\n1", worker.must("FETCH 2 c"), "%s %s", isolation, wait)
			require.Equal(t, "2", w.must("SELECT n FROM aged.t ORDER BY at LIMIT 1 FOR UPDATE SKIP LOCKED"))
			worker.must("DELETE FROM aged.t WHERE n = 1; COMMIT")
			w.vacuumUntil(8)
		}
	}
}

// Keyed tables whose full shards have closed answer like twins without a cap, also to upserts.
func TestClosedShards(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.StartSuite(t, "--data", t.TempDir())
	upsert := "INSERT INTO @.t SELECT " + rowOfG + " FROM generate_series(#, # + 200) g ON CONFLICT (device, at) DO UPDATE SET note = t.note || '+'"
	for _, l := range layouts[1:4] {
		t.Run(l.name, func(t *testing.T) {
			w := newTwins(t, server.Connect(t), columns+l.constraint, "slice = '7 days', max_rows = 400"+l.options, "slice = '7 days'"+l.options)
			closings := func() int { return strings.Count(server.Log(), "closed full shards") }
			before := closings()
			w.same(l.indexes, fill)
			for began := time.Now(); closings() == before; fastitest.PollPause(began) {
				require.Less(t, time.Since(began), time.Minute, "no shard has closed")
				w.same("VACUUM @.t")
			}
			w.exercise(append([]string{upsert, upsert, upsert}, changes...))
		})
	}
}

// After its shards have closed, a keyed series that has overflowed is about as small as one that has not.
func TestClosedShardsAreSmall(t *testing.T) {
	gotest.Slow(t)
	w := newTwins(t, fastitest.Start(t, "--data", t.TempDir()).Connect(t), "at timestamp, device int, v float8, PRIMARY KEY (device, at)",
		"slice = '7 days', max_rows = 20000", "slice = '7 days'")
	w.same("INSERT INTO @.t SELECT timestamp '2020-01-01' + g / 100 * interval '1 s', g % 100, sin(g) FROM generate_series(0, 79999) g")
	fastitest.AwaitValue(t, w.conn.Config().ConnString(), `SELECT (SELECT count(fasti.compact(name)) FROM unnest('{aged.t,plain.t}'::regclass[]) name) = 2
		AND pg_total_relation_size('aged.t') < 1.25 * pg_total_relation_size('plain.t')`, "t")
}

// drop_chunks and retention remove exactly the same slices from a merged table, fire no triggers, and leave
// a continuous aggregate its history. The store then passes its check, and survives kill -9 and a restore.
func TestDropMergedSlices(t *testing.T) {
	gotest.Slow(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	w := newTwins(t, server.Connect(t), columns, merging+", max_rows = 1000", keeping)
	w.same(`CREATE FUNCTION @.twice(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 2 * n; END';
		CREATE FUNCTION @.refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''fired''; END';
		CREATE TRIGGER refuse BEFORE DELETE ON @.t FOR EACH ROW EXECUTE FUNCTION @.refuse();
		ALTER TABLE @.t SET (time_zone = 'UTC'); CREATE UNIQUE INDEX ON @.t (@.twice(n), at)`, layouts[0].indexes, fill,
		"CREATE MATERIALIZED VIEW @.hours WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', at) AS hour, sum(n) FROM @.t GROUP BY 1")
	w.vacuumUntil(7)
	state := []string{digest, "SELECT show_chunks('@.t')", "SELECT * FROM @.hours ORDER BY 1", queries[len(queries)-1]}
	age := w.must("SELECT extract(epoch FROM now() - '2020-01-04 07:20+00')::int")
	for _, sql := range []string{
		"SELECT drop_chunks('@.t', older_than => timestamp '2020-01-02 05:07')",
		"SELECT drop_chunks('@.t', newer_than => timestamp '2020-01-05 03:00', older_than => timestamp '2020-01-05 09:00')",
		"SET fasti.late_rows = 'discard'; INSERT INTO @.t VALUES ('2020-01-01 01:00', 1, 1), ('2020-01-02 01:00', 1, 2)",
		fmt.Sprintf("ALTER TABLE @.t SET (retention = '%s seconds')", age),
	} {
		w.same(sql, "VACUUM @.t")
		w.same(state...)
	}
	require.Equal(t, "2020-01-04 07:00:00", w.must("SELECT min(at) FROM aged.t"))
	server.Kill()
	out, err := fastitest.Run(t, "check", "--data", dir)
	require.NoError(t, err, out)
	server = fastitest.Start(t, "--data", dir)
	w.conn = server.Connect(t)
	w.same(state...)
	t.Run("round trips", func(t *testing.T) { require.Empty(t, roundtrip.Check(t, server.DSN(), roundtrip.Options{})) })
}

// Emptied slices go once no snapshot needs them. A read of the past then fails instead of missing rows.
func TestEmptiedSlices(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.StartSuite(t, "--data", t.TempDir())
	w := newTwins(t, server.Connect(t), columns, keeping, keeping)
	w.same(fill)
	reader := &twins{t, server.Connect(t)}
	reader.must("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM plain.t")
	w.must("SELECT pg_sleep(0.01)")
	before := w.must("SELECT now()")
	w.same("SELECT pg_sleep(0.01)", "DELETE FROM @.t WHERE n > 5", "VACUUM aged.t")
	require.Equal(t, "3000", reader.must("SELECT count(*) FROM aged.t"))
	reader.must("COMMIT")
	w.vacuumUntil(1)
	code, _ := reader.try("BEGIN AS OF SYSTEM TIME '" + before + "'; SELECT count(*) FROM aged.t WHERE at > '2020-01-03'")
	require.Equal(t, "72000", code)
	w.same(fill, digest)
}

// Only tables with Fasti's own slices merge by default, and the option overrides that.
func TestMergeAfter(t *testing.T) {
	w := &twins{t, fastitest.StartSuite(t, "--data", t.TempDir()).Connect(t)}
	for definition, want := range map[string]string{
		"":                                      "24:00:00",
		"WITH (slice = '1 hour')":               "",
		"; SELECT create_hypertable('t', 'at')": "",
		"WITH (merge_after = 'off')":            "",
		"; ALTER TABLE t SET (merge_after = '3h')":                    "03:00:00",
		"WITH (merge_after = off); ALTER TABLE t RESET (merge_after)": "24:00:00",
	} {
		w.must("DROP TABLE IF EXISTS t; CREATE TABLE t (at timestamptz) " + definition)
		require.Equal(t, want, w.must("SELECT merge_after FROM fasti.tables WHERE table_name = 't'"), definition)
	}
	for _, bad := range []string{"CREATE TABLE u (n int) WITH (merge_after = '1 day')", "ALTER TABLE t SET (merge_after = '-1 day')"} {
		code, _ := w.try(bad)
		require.Equal(t, "22023", code, bad)
	}
}

// The first search after a restart leaves shards out. It still finds keys that are newer than their shard's
// summary, and an older snapshot finds those that a newer summary lacks.
func TestStoredSummaries(t *testing.T) {
	gotest.Slow(t)
	data := t.TempDir()
	server := fastitest.Start(t, "--data", data)
	w := &twins{t, server.Connect(t)}
	w.must(`CREATE TABLE t (at timestamp, id int, tag text, PRIMARY KEY (id, at)) WITH (slice = '1 day', origin = '2020-01-01'); CREATE INDEX ON t (tag);
		INSERT INTO t SELECT timestamp '2020-01-01' + g * interval '1 min', g, md5(g::text) FROM generate_series(0, 8 * 1440 - 1) g`)
	w.must("VACUUM ANALYZE t")
	server.Stop(t)
	server = fastitest.Start(t, "--data", data)
	w.conn = server.Connect(t)
	const byID, byTag = "SELECT id FROM t WHERE id = 5000", "SELECT id FROM t WHERE tag = md5('5000')"
	old := &twins{t, server.Connect(t)}
	old.must("BEGIN ISOLATION LEVEL REPEATABLE READ")
	require.Contains(t, old.must("EXPLAIN ANALYZE "+byID), "Shards: 1 of 8")
	for _, step := range []string{"BEGIN; UPDATE t SET at = '2020-01-01' WHERE id = 5000", "COMMIT", "VACUUM t"} {
		w.must(step)
		require.Equal(t, "5000\n5000", w.must(byID+";"+byTag), step)
		require.Equal(t, "5000\n5000", old.must(byID+";"+byTag), step)
	}
}
