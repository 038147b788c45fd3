package undo

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var databaseInDSN = regexp.MustCompile(`/d\d+\?`)

func inFirstDatabase(dsn string) string { return databaseInDSN.ReplaceAllString(dsn, "/fasti?") }

// TestSafety checks that kept tables show nothing to ordinary roles, take no changes, and do not weaken the
// isolation of concurrent transactions.
func TestSafety(t *testing.T) {
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	for name, test := range map[string]func(client){
		"other roles": testOtherRoles, "dropped roles": testDroppedRoles, "read only": testReadOnly, "old statements": testOldStatements,
		"waiting for locks": testWaitingForLocks, "isolation": testIsolation, "what is kept": testWhatIsKept, "indexes": testIndexesOfNewStorage,
	} {
		t.Run(name, func(t *testing.T) { test(inNewDatabase(t, server)) })
	}
}

func testOtherRoles(c client) {
	const function = "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'fired'; END $$"
	c.run(`CREATE ROLE ann; CREATE ROLE bob; CREATE ROLE reader IN ROLE pg_read_all_data; CREATE ROLE heir IN ROLE postgres;
		GRANT CREATE ON SCHEMA public TO ann, bob; SET ROLE ann`, function,
		`CREATE TABLE t (secret text); INSERT INTO t VALUES ('x'); GRANT SELECT ON t TO bob; ALTER TABLE t ENABLE ROW LEVEL SECURITY;
		CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()`, "DROP TABLE t; DROP FUNCTION f")
	kept := c.newestKept("t")
	c.expect("ann||", "SELECT former_owner, rows, bytes FROM fasti.kept_tables")
	c.run("RESET ROLE", "PREPARE peek AS TABLE "+kept, "EXECUTE peek")
	for _, role := range []string{"ann", "bob", "reader", "heir"} {
		c.run("SET ROLE " + role)
		for _, sql := range []string{
			"TABLE @", "EXECUTE peek", "COPY @ TO STDOUT", "EXPLAIN TABLE @", "DROP TABLE @", "CREATE TEMP TABLE x (LIKE @)", "TABLE pg_kept.nothing",
			"SET fasti.keep_dropped = 0", "SELECT fasti.keep_table('pg_class', '-1s')",
		} {
			c.fails("42501", strings.ReplaceAll(sql, "@", kept))
		}
		c.fails("42P01", "SET LOCAL search_path = pg_kept; TABLE "+strings.TrimPrefix(kept, "pg_kept."))
		if role != "ann" {
			c.expect("", listKept)
			c.fails("42501", "SELECT fasti.undrop('t')")
			c.fails("42501", "SELECT fasti.undrop('"+kept+"', 'mine')")
		}
	}
	c.run("SET ROLE bob", function, "RESET ROLE", "REVOKE CREATE ON SCHEMA public FROM ann", "SET ROLE ann")
	c.fails("42501", "SELECT fasti.undrop('t')")
	// The function of another role does not take the place of the dropped one.
	require.Contains(c.t, c.noticesOf("RESET ROLE", "GRANT CREATE ON SCHEMA public TO ann", "SET ROLE ann", "SELECT fasti.undrop('t')"), `trigger "g" was left out`)
	c.expect("x", "TABLE t")
	c.expect("", "SET ROLE bob", "TABLE t")
}

func testDroppedRoles(c client) {
	c.run(`CREATE ROLE leaver; CREATE ROLE guest; CREATE TABLE t (id serial); INSERT INTO t DEFAULT VALUES; ALTER TABLE t OWNER TO leaver;
		GRANT SELECT ON t TO guest; CREATE POLICY p ON t TO guest USING (true)`,
		"DROP OWNED BY leaver", "DROP ROLE leaver, guest", "CREATE ROLE leaver; CREATE ROLE guest", "SET ROLE leaver")
	c.fails("42501", "SELECT fasti.undrop('t')")
	require.Contains(c.t, c.noticesOf("RESET ROLE", "SELECT fasti.undrop('t')"), "no longer exists, so the current role owns it")
	c.expect("t|f|0", `SELECT tableowner = current_user, has_table_privilege('guest', 't', 'SELECT'), (SELECT count(*) FROM pg_policies)
		FROM pg_tables WHERE tablename = 't'`)
	c.expect("2", "INSERT INTO t DEFAULT VALUES RETURNING id")
}

func testReadOnly(c client) {
	c.run("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1); CREATE TABLE p (id int NOT NULL, n int) PARTITION BY LIST (id)", "TRUNCATE t")
	kept := c.newestKept("t")
	for _, sql := range []string{
		"INSERT INTO @ VALUES (2)", "UPDATE @ SET n = 2", "DELETE FROM @", "TRUNCATE @", "COPY @ FROM STDIN", "SELECT * FROM @ FOR UPDATE",
		"MERGE INTO @ k USING t ON false WHEN NOT MATCHED THEN INSERT VALUES (2)", "WITH d AS (DELETE FROM @ RETURNING *) TABLE d",
		"ALTER TABLE @ ADD m int", "ALTER TABLE @ RENAME TO x", "ALTER TABLE @ SET SCHEMA public", "ALTER TABLE @ SET (gc_ttl = '1h')",
		"ALTER TABLE @ OWNER TO fasti", "GRANT SELECT ON @ TO PUBLIC", "COMMENT ON TABLE @ IS 'x'", "CREATE INDEX ON @ (n)", "CREATE POLICY p ON @ USING (true)",
		"CREATE VIEW v AS TABLE @", "CREATE TEMP VIEW v AS TABLE @", "CREATE MATERIALIZED VIEW v AS TABLE @", "CREATE TABLE child (id int REFERENCES @)",
		"CREATE FUNCTION f() RETURNS int LANGUAGE sql RETURN (SELECT n FROM @)", "CREATE POLICY p ON t USING (n IN (SELECT n FROM @))",
		"ALTER TABLE p ATTACH PARTITION @ DEFAULT", "SELECT 1; LOCK @", "CREATE TABLE x AS SELECT k FROM @ k", "VACUUM FULL @", "ANALYZE @",
	} {
		c.fails("42809", strings.ReplaceAll(sql, "@", kept))
	}
	c.expect("1|1", "CREATE TABLE copy AS TABLE "+kept, "TABLE copy")
	require.Contains(c.t, c.failure("42P01", "SELECT fasti.undrop('t')").Hint, kept)
	c.expect("", "DROP TABLE "+kept, listKept)
}

func testOldStatements(c client) {
	writer := c.another()
	c.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	writer.run("PREPARE add (int) AS INSERT INTO t VALUES ($1)", "EXECUTE add(2)")
	c.run("BEGIN; TRUNCATE t")
	finish := writer.start("EXECUTE add(3)")
	c.run("COMMIT")
	require.NoError(c.t, finish())
	c.expect("1 2", "SELECT * FROM "+c.newestKept("t")+" ORDER BY 1")
	c.run("BEGIN; DROP TABLE t")
	finish = writer.start("EXECUTE add(4)")
	c.run("COMMIT")
	require.ErrorContains(c.t, finish(), "42P01")
	c.expect("3", "TABLE "+c.newestKept("t"))
	c.run("SELECT fasti.undrop('t')")
	writer.expect("3 5", "EXECUTE add(5)", "SELECT * FROM t ORDER BY 1")
}

// A kept storage loses the entries of its indexes. The table's new storage has indexes with the same IDs.
func testIndexesOfNewStorage(c client) {
	const fill = "INSERT INTO t SELECT g, g, g FROM generate_series(1, 2000) g"
	c.run("SET statement_timeout = '1min'", "CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, n int) WITH (partitions = 2); CREATE INDEX ON t (n)", fill)
	for _, change := range []string{"TRUNCATE t; " + fill, "ALTER TABLE t ALTER n TYPE bigint", "DROP TABLE t; COMMIT; SELECT fasti.undrop('t')"} {
		c.run(change, "VACUUM")
		for _, column := range []string{"code", "n"} {
			query := "SELECT id FROM t WHERE " + column + " = 7"
			require.Contains(c.t, c.run("EXPLAIN "+query), "t_"+column+"_")
			c.expect("7", query)
		}
		c.fails("23505", "INSERT INTO t VALUES (0, 7, 0)")
	}
}

func testWaitingForLocks(c client) {
	other := c.another()
	c.run("CREATE TABLE t AS SELECT 1 AS n", "BEGIN; TRUNCATE t")
	finish := other.start("BEGIN; LOCK t")
	c.run("COMMIT")
	require.NoError(c.t, finish())
	c.fails("55P03", "SELECT 1; LOCK t IN ROW EXCLUSIVE MODE NOWAIT") // it has the new storage, and not the kept one
	other.run("INSERT INTO t VALUES (2); COMMIT")

	c.run("DROP TABLE t", "BEGIN; SELECT fasti.undrop('t')")
	finish = other.start("SELECT fasti.undrop('t', 'second')")
	c.run("COMMIT")
	require.ErrorContains(c.t, finish(), "42P01")
	c.expect("2", "TABLE t")
}

func testIsolation(c client) {
	other := c.another()
	c.run("CREATE TABLE t AS SELECT 1 AS n; CREATE TABLE log (n int)")
	other.run("BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE t")
	c.run("BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE log; TRUNCATE t; COMMIT")
	other.fails("40001", "INSERT INTO log VALUES (1); COMMIT")
	other.run("BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO t TABLE "+c.newestKept("t")+"; COMMIT", "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE t")
	c.run("DROP TABLE t", "SELECT fasti.undrop('t')")
	other.fails("40001", "TABLE t")
}

func testWhatIsKept(c client) {
	c.run("CREATE TABLE never (n int); CREATE TABLE emptied AS SELECT 1 AS n; CREATE TABLE t (id int PRIMARY KEY, price numeric); INSERT INTO t VALUES (1, 1.5)",
		"DELETE FROM emptied", "DROP TABLE never, emptied", "BEGIN; CREATE TABLE scratch AS SELECT 1 AS n; DROP TABLE scratch; COMMIT",
		"ALTER TABLE t SET (partitions = 2)", "ALTER TABLE t ADD note text DEFAULT 'no rewrite'")
	c.expect("", listKept)
	c.run("ALTER TABLE t ALTER price TYPE int")
	c.expect("1.5", "SELECT price FROM "+c.newestKept("t"))
	c.run("ALTER TABLE t ADD r float8 DEFAULT random(), ALTER price TYPE int USING 0")
	c.expect("2", "SELECT price FROM "+c.newestKept("t"))
	c.run("TRUNCATE t RESTART IDENTITY")
	c.expect("alter|1|t|01:00:00 alter|1|t|01:00:00 truncate|1|t|01:00:00", "SELECT cause, rows, bytes > 0, kept_until - kept_at FROM fasti.kept_tables")

	c.fails("22023", "SET fasti.keep_dropped = '-1 hour'")
	c.expect("90min", "SET fasti.keep_dropped = '1 hour 30 minutes'", "SHOW fasti.keep_dropped")
	c.run("INSERT INTO t VALUES (1); ALTER DATABASE " + c.run("SELECT current_database()") + " SET fasti.keep_dropped = 0")
	c.another().expect("3", "DROP TABLE t", "SELECT count(*) FROM fasti.kept_tables")
}
