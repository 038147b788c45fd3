package undo

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// TestPurge lets kept tables expire, and then keeps too many. Their storages must go with them.
func TestPurge(t *testing.T) {
	fastitest.Parallel(t)
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	c := connect(t, server.DSN())
	c.run("CREATE TABLE large AS SELECT generate_series(1, 1000) AS n; CREATE TABLE brief AS SELECT 1 AS n", "DROP TABLE large",
		"SET fasti.keep_dropped = '1ms'", "DROP TABLE brief", "RESET fasti.keep_dropped")
	fastitest.AwaitValue(t, c.dsn, "SELECT string_agg(former_name, ' ') FROM fasti.kept_tables", "large")
	c.fails("42P01", "SELECT fasti.undrop('brief')")

	// Empty partitions are the cheapest tables that are kept. The smallest family has to go, as a whole.
	for i, rows := range []int{3, 1, 2} {
		c.run(fmt.Sprintf(`CREATE TABLE p%[1]d (n int) PARTITION BY LIST (n);
			DO $$ BEGIN FOR k IN 1..340 LOOP EXECUTE format('CREATE TABLE p%[1]d_%%s PARTITION OF p%[1]d FOR VALUES IN (%%s)', k, k); END LOOP; END $$;
			INSERT INTO p%[1]d SELECT 1 FROM generate_series(1, %d)`, i, rows), fmt.Sprint("DROP TABLE p", i))
	}
	fastitest.AwaitValue(t, c.dsn, "SELECT count(*)::text FROM fasti.kept_tables", "683")
	c.expect("large p0 p2", "SELECT former_name FROM fasti.kept_tables WHERE partition_of IS NULL")

	other := inNewDatabase(t, server)
	other.run("CREATE TABLE t AS SELECT 1 AS n", "DROP TABLE t")
	c.run("DROP DATABASE " + other.run("SELECT current_database()") + " WITH (FORCE)")
	server.Stop(t)
	require.Equal(t, 683, strings.Count(checkDirectory(t, dir), "table pg_kept."))
}

// TestTooManyToKeep drops so many tables and indexes that their kept tables do not all fit into the commit.
func TestTooManyToKeep(t *testing.T) {
	fastitest.Parallel(t)
	c := connect(t, fastitest.Start(t, "--memory").DSN())
	// A comment is a part of the saved definition, and one request holds 8 MiB.
	var names []string
	for i := range 10 {
		names = append(names, fmt.Sprint("t", i))
		c.run(fmt.Sprintf("CREATE TABLE t%d AS SELECT 1 AS n; COMMENT ON TABLE t%[1]d IS '%s'", i, strings.Repeat("x", 900<<10)))
	}
	require.Regexp(t, `^WARNING: the old rows of table "t\d" and 1 more are not kept\n$`, c.noticesOf("DROP TABLE "+strings.Join(names, ", ")))
	c.expect("8|0", "SELECT count(*), (SELECT count(*) FROM fasti.tables) FROM fasti.kept_tables")
}
