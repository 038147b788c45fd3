package recovery

import (
	"flag"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/storage/store"
)

var fillsCaches = flag.Bool("full-caches", false, "run TestFullCaches, which needs a server that is built without cgo")

// liveHeap returns the server's heap right after a garbage collection. Without cgo, that includes
// Pebble's blocks and memtables.
func liveHeap(t *testing.T, s *fastitest.Server) float64 {
	t.Helper()
	var status int
	var profile string
	for range 2 { // a sync.Pool keeps its buffers through one collection
		status, profile = s.Get(t, "/debug/pprof/heap?gc=1&debug=1")
		require.Equal(t, http.StatusOK, status)
	}
	match := regexp.MustCompile(`# HeapAlloc = (\d+)`).FindStringSubmatch(profile)
	require.NotNil(t, match)
	bytes, err := strconv.ParseFloat(match[1], 64)
	require.NoError(t, err)
	return bytes
}

// With all caches in use at once, a node has at most 1.1 times --cache more memory than when it was empty.
// The test measures between statements, because those have a budget of their own.
func TestFullCaches(t *testing.T) {
	gotest.Slow(t)
	if !*fillsCaches {
		t.Skip("needs -full-caches")
	}
	for _, mib := range []float64{64, 128, 512} {
		size := fmt.Sprintf("%gMiB", mib)
		t.Run(size, func(t *testing.T) {
			checkFullCaches(t, fastitest.Start(t, "--data", t.TempDir(), "--cache", size), mib*(1<<20))
		})
	}
}

// checkFullCaches fills the caches of a new server, whose --cache has so many bytes.
func checkFullCaches(t *testing.T, s *fastitest.Server, cache float64) {
	t.Helper()
	c := s.Connect(t)
	idle := liveHeap(t, s)
	repeat := func(times int, sql string) {
		for i := range times {
			_, err := c.Exec(t.Context(), sql, i)
			require.NoError(t, err, sql)
		}
	}
	require.NoError(t, runScript(t, c, `
		CREATE TABLE blocks (id int8 PRIMARY KEY, body text);
		CREATE TABLE queue (id text PRIMARY KEY, body text);
		CREATE TABLE hosts (host int8 PRIMARY KEY, name text);
		CREATE TABLE packed (host int8, ts timestamp, v float8, note text, PRIMARY KEY (host, ts)) WITH (slice = '1 hour');
		CREATE TABLE fresh (LIKE packed INCLUDING INDEXES)`))
	repeat(6, `INSERT INTO blocks SELECT $1::int * 50000 + i, repeat(md5(i::text), 28) FROM generate_series(1, 50000) i`)
	require.NoError(t, runScript(t, c, "VACUUM blocks"))
	repeat(100, `INSERT INTO packed SELECT i, timestamp '2026-01-01' + $1::int * interval '1 hour', random(), repeat(md5(random()::text), 4) FROM generate_series(1, 4000) i`)
	require.NoError(t, runScript(t, c, "VACUUM FULL packed"))
	require.NoError(t, runScript(t, c, `CREATE MATERIALIZED VIEW named WITH (timescaledb.continuous) AS
		SELECT time_bucket('1 day', ts), name, count(*) FROM fresh JOIN hosts USING (host) GROUP BY 1, 2 WITH NO DATA`))

	// Busy shards.
	repeat(2000, `INSERT INTO queue SELECT md5($1::int || ' ' || i), repeat('x', 300) FROM generate_series(1, 500) i`)
	// Written rows.
	repeat(800, `INSERT INTO hosts SELECT $1::int * 100 + i, 'host' FROM generate_series(1, 100) i`)
	// Greatest keys.
	repeat(160, `INSERT INTO fresh SELECT i * 160 + $1::int, '2026-01-01', 0, '' FROM generate_series(0, 999) i`)
	// Segment columns, key summaries and segment changes.
	repeat(1000, `SELECT * FROM packed WHERE host = $1::int + 1 AND ts = timestamp '2026-01-01' + $1::int % 100 * interval '1 hour'`)
	repeat(4, `SELECT * FROM packed WHERE host = $1`)
	repeat(1, `UPDATE packed SET v = 0 WHERE host % 50 = $1`)
	repeat(4, `SELECT sum(v), max(note) FROM packed WHERE host > $1`)

	// Packing and sampling in the background have buffers too, and compactions drop blocks. So the median of some rounds counts.
	growth := make([]float64, 5)
	for round := range growth {
		// The queue must stay busy, and blocks take the rest.
		repeat(400, fmt.Sprintf(`UPDATE queue SET body = repeat('y', 300)
			WHERE id IN (SELECT md5($1::int * 5 + %d || ' ' || i) FROM generate_series(1, 100) i)`, round))
		repeat(500, `SELECT max(body) FROM blocks WHERE id > $1::int * 600 AND id <= $1::int * 600 + 600`)
		// Rows, which a small cache evicts while they are idle.
		repeat(3000, `SELECT * FROM blocks WHERE id = $1`)
		growth[round] = (liveHeap(t, s) - idle) / cache
	}
	t.Logf("the node has grown by %.2f times its cache", growth)
	metrics := s.Metrics(t)
	// These users may hold nothing between statements. No table here gets heads, because none has series.
	transient := []store.User{store.Sorting, store.LargeCommits, store.WriteIndexes, store.StagedWrites, store.LogPositions, store.SortedRows}
	for user, budget := range store.Budgets() {
		if slices.Contains(transient, store.User(user)) {
			continue
		}
		name := budget.Name
		held := metrics[fmt.Sprintf("fasti_cache_held_bytes{user=%q}", name)]
		t.Logf("%s: %.0f KiB", name, held/1024)
		require.Positive(t, held, name)
	}
	slices.Sort(growth)
	median := growth[len(growth)/2]
	require.Greater(t, median, 0.9, "the cache is not full, or cgo hides Pebble's memory")
	require.LessOrEqual(t, median, 1.1)
}
