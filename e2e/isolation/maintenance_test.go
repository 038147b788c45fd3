package isolation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestBesideMaintenance keeps transactions open while another session validates, packs or rebuilds.
func TestBesideMaintenance(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	inBothPlaces(t, func(t *testing.T, dsn func() string) {
		t.Run("validation", func(t *testing.T) { testValidationBesideDDL(t, dsn) })
		t.Run("packed index", func(t *testing.T) { testSerializableAfterPacking(t, dsn) })
		t.Run("index build", func(t *testing.T) { testSerializableBesideBuild(t, dsn) })
		t.Run("cursor", func(t *testing.T) { testCursorBesideReindex(t, dsn) })
	})
}

// startWaiting runs a statement on a new connection until it waits for a lock. The channel gets its result.
func startWaiting(t *testing.T, dsn func() string, sql string) <-chan string {
	run, watch, result := dial(t, dsn()), dial(t, dsn()), make(chan string, 1)
	pid := strings.Trim(run("SELECT pg_backend_pid()"), "()")
	go func() { result <- run("%s", sql) }()
	require.Eventually(t, func() bool {
		return len(result) > 0 || watch("SELECT cardinality(pg_blocking_pids(%s)) > 0", pid) == "(t)"
	}, stallLimit, 10*time.Millisecond)
	require.Empty(t, result, "%s does not wait", sql)
	return result
}

// testValidationBesideDDL lets DDL overlap with VALIDATE CONSTRAINT, in both orders. No valid key may have
// orphans afterwards, and nobody may deadlock.
func testValidationBesideDDL(t *testing.T, dsn func() string) {
	a, b := dial(t, dsn()), dial(t, dsn())
	const validate, convert = "ALTER TABLE pets VALIDATE CONSTRAINT owned", "ALTER TABLE owners ALTER id TYPE bigint USING id + 10"
	reset := func() {
		require.NotContains(t, a(`DROP TABLE IF EXISTS pets, owners; CREATE TABLE owners (id int PRIMARY KEY); CREATE TABLE pets (owner int, age int);
			INSERT INTO owners VALUES (1); INSERT INTO pets VALUES (1, 0); ALTER TABLE pets ADD CONSTRAINT owned FOREIGN KEY (owner) REFERENCES owners NOT VALID`), "ERROR")
	}
	reset()
	a("BEGIN; UPDATE pets SET age = 1")
	waiter := startWaiting(t, dsn, validate)
	require.Equal(t, "ALTER TABLE", b(convert))
	require.Equal(t, "COMMIT", a("COMMIT"))
	require.Contains(t, <-waiter, "23503")

	for _, isolation := range []string{"READ COMMITTED", "REPEATABLE READ"} {
		reset()
		a("BEGIN; " + convert)
		waiter = startWaiting(t, dsn, fmt.Sprintf("BEGIN ISOLATION LEVEL %s; %s; COMMIT", isolation, validate))
		require.Equal(t, "UPDATE 1; COMMIT", a("UPDATE pets SET age = 1; COMMIT"))
		require.Contains(t, <-waiter, "23503")
	}

	reset()
	a("BEGIN; " + validate)
	waiter = startWaiting(t, dsn, convert)
	require.Equal(t, "COMMIT", a("COMMIT"))
	require.Contains(t, <-waiter, "23503")

	reset()
	a("BEGIN; INSERT INTO pets VALUES (1, 2)")
	waiter = startWaiting(t, dsn, validate)
	require.Equal(t, "TRUNCATE TABLE; COMMIT", a("TRUNCATE pets, owners; COMMIT"))
	require.Equal(t, "ALTER TABLE", <-waiter)
}

// testSerializableAfterPacking searches a packed index. Only changes of the rows that were searched for conflict.
func testSerializableAfterPacking(t *testing.T, dsn func() string) {
	reader, writer := dial(t, dsn()), dial(t, dsn())
	require.NotContains(t, writer(`CREATE TABLE audit (n int);
		CREATE TABLE sales (ts timestamptz NOT NULL DEFAULT '2024-01-01 01:00+00', shop int, total int) WITH (slice = '7 days', origin = '2024-01-01+00');
		INSERT INTO sales SELECT '2024-01-01+00'::timestamptz + g * interval '1 s', g %% 1000, g FROM generate_series(1, 4000) g; CREATE INDEX ON sales (shop)`), "ERROR")
	const size = "SELECT pg_indexes_size('sales') < 4000 * 10"
	require.Eventually(t, func() bool { return writer("VACUUM ANALYZE sales") == "VACUUM" && writer(size) == "(t)" }, stallLimit, 100*time.Millisecond)
	for i, c := range []struct {
		change string
		fails  bool
	}{
		{"INSERT INTO sales (shop) VALUES (%d + 500)", false},
		{"UPDATE sales SET total = 0 WHERE shop = %d + 500", false},
		{"DELETE FROM sales WHERE shop = %d + 500", false},
		{"INSERT INTO sales (shop) VALUES (%d)", true},
		{"UPDATE sales SET total = 0 WHERE total = %d", true},
		{"UPDATE sales SET shop = 999 WHERE total = %d", true},
		{"UPDATE sales SET shop = %d WHERE total = 700", true},
		{"DELETE FROM sales WHERE total = %d", true},
	} {
		require.NotContains(t, reader("BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO audit SELECT sum(total) FROM sales WHERE shop = %d", i+1), "ERROR")
		require.NotContains(t, writer(c.change, i+1), "ERROR")
		require.Equal(t, c.fails, strings.Contains(reader("COMMIT"), "40001"), c.change)
	}
}

// testSerializableBesideBuild builds indexes on a table whose shard has no change log, because it was rewritten.
func testSerializableBesideBuild(t *testing.T, dsn func() string) {
	reader, builder := dial(t, dsn()), dial(t, dsn())
	require.NotContains(t, builder("CREATE TABLE counts (n int); CREATE TABLE tasks (id int PRIMARY KEY, kind int); INSERT INTO tasks SELECT g, g FROM generate_series(1, 8000) g"), "ERROR")
	for _, build := range []string{"CREATE INDEX CONCURRENTLY ON tasks (kind)", "REINDEX TABLE CONCURRENTLY tasks"} {
		require.NotContains(t, reader("BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO counts SELECT sum(kind) FROM tasks"), "ERROR")
		require.NotContains(t, builder("%s", build), "ERROR")
		require.Equal(t, "COMMIT", reader("COMMIT"), build)
	}
}

// testCursorBesideReindex has a cursor search an index for each row, after that index was rebuilt twice.
func testCursorBesideReindex(t *testing.T, dsn func() string) {
	reader, builder := dial(t, dsn()), dial(t, dsn())
	require.NotContains(t, builder(`CREATE TABLE parts (id int PRIMARY KEY, box int); CREATE INDEX ON parts (box);
		INSERT INTO parts SELECT g, g FROM generate_series(1, 9000) g; ANALYZE parts`), "ERROR")
	require.Equal(t, "BEGIN; DECLARE CURSOR; (1)",
		reader("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT (SELECT min(id) FROM parts WHERE box = g AND id > -g) FROM generate_series(1, 9000) g; FETCH c"))
	for _, sql := range []string{"REINDEX TABLE CONCURRENTLY parts", "DELETE FROM parts WHERE id > 8000", "REINDEX INDEX parts_box_idx", "VACUUM parts"} {
		require.NotContains(t, builder("%s", sql), "ERROR")
	}
	require.Equal(t, "MOVE 8998; (9000); COMMIT", reader("MOVE 8998 IN c; FETCH c; COMMIT"))
}
