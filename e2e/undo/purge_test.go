package undo

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestPurge lets kept tables expire, and then keeps too many. Their storages must go with them.
func TestPurge(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	c := connect(t, server.DSN())
	c.run("CREATE TABLE large AS SELECT generate_series(1, 1000) AS n; CREATE TABLE brief AS SELECT 1 AS n", "DROP TABLE large",
		"SET fasti.keep_dropped = '1ms'", "DROP TABLE brief", "RESET fasti.keep_dropped")
	fastitest.AwaitValue(t, c.dsn, "SELECT string_agg(former_name, ' ') FROM fasti.kept_tables", "large")
	c.fails("42P01", "SELECT fasti.undrop('brief')")

	// Empty tables are the cheapest that are kept. The partitions of p count as no tables, so 3 have to go.
	c.run(`CREATE TABLE p (n int) PARTITION BY LIST (n);
		DO $$ BEGIN FOR k IN 1..20 LOOP EXECUTE format('CREATE TABLE p%s PARTITION OF p FOR VALUES IN (%s)', k, k); END LOOP; END $$;
		INSERT INTO p VALUES (1)`, "DROP TABLE p")
	for range 7 {
		c.run(`CREATE SCHEMA s; CREATE TABLE s.small AS SELECT 1 AS n;
			DO $$ BEGIN FOR k IN 1..142 LOOP EXECUTE format('CREATE TABLE s.empty%s ()', k); END LOOP; END $$`, "DROP SCHEMA s CASCADE")
	}
	fastitest.AwaitValue(t, c.dsn, "SELECT count(*)::text FROM fasti.kept_tables", "1020")
	c.expect("large|1 p|1 small|7", "SELECT former_name, count(*) FROM fasti.kept_tables WHERE former_name !~ '[0-9]' GROUP BY 1 ORDER BY 1")

	other := inNewDatabase(t, server)
	other.run("CREATE TABLE t AS SELECT 1 AS n")
	c.run("DROP TABLE " + c.newestKept("small")) // makes room
	other.run("DROP TABLE t")
	c.run("DROP DATABASE " + other.run("SELECT current_database()") + " WITH (FORCE)")
	server.Stop(t)
	require.Equal(t, 1019, strings.Count(checkDirectory(t, dir), "table pg_kept."))
}

// TestTooManyToKeep drops so many tables and indexes that their kept tables do not all fit into the commit.
func TestTooManyToKeep(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := connect(t, fastitest.Start(t, "--in-memory").DSN())
	// A comment is a part of the saved definition, and one request holds 8 MiB.
	var names []string
	for i := range 10 {
		names = append(names, fmt.Sprint("t", i))
		c.run(fmt.Sprintf("CREATE TABLE t%d AS SELECT 1 AS n; COMMENT ON TABLE t%[1]d IS '%s'", i, strings.Repeat("x", 900<<10)))
	}
	require.Regexp(t, `^WARNING: the old rows of table "t\d" and 1 more are not kept\n$`, c.noticesOf("DROP TABLE "+strings.Join(names, ", ")))
	c.expect("8|0", "SELECT count(*), (SELECT count(*) FROM fasti.tables) FROM fasti.kept_tables")
}
