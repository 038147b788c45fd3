package undo

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// TestKeepTable copies the past of tables.
func TestKeepTable(t *testing.T) {
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	for name, test := range map[string]func(client){
		"wrong update": testWrongUpdate, "under load": testCopyUnderLoad, "layouts": testCopyLayouts, "default gc_ttl": testDefaultHistory,
	} {
		t.Run(name, func(t *testing.T) { test(inNewDatabase(t, server)) })
	}
}

// moment returns a time after all earlier commits, and before all later ones.
func (c client) moment() string {
	c.t.Helper()
	at := c.run("SELECT pg_sleep(0.01)", "SELECT quote_literal(now())")
	c.run("SELECT pg_sleep(0.01)")
	return at
}

func testWrongUpdate(c client) {
	c.run("SET TimeZone = 'Asia/Tokyo'", "CREATE TYPE mood AS ENUM ('sad')")
	tooEarly := c.moment()
	c.run("CREATE TABLE t (id int PRIMARY KEY, m mood, n int) WITH (gc_ttl = '1 hour'); INSERT INTO t VALUES (1, 'sad', 1), (2, 'sad', 2)",
		"CREATE TABLE forgetful AS SELECT 1 AS n")
	at := c.moment()
	c.run("UPDATE t SET n = 0; DELETE FROM t WHERE id = 2; UPDATE forgetful SET n = 0", "ALTER TABLE t SET (partitions = 2)")
	c.expect("", "BEGIN", "SELECT fasti.keep_table('t', "+at+")", "ROLLBACK", listKept)
	kept := c.run("SELECT fasti.keep_table('t', " + at + "::timestamptz)")
	c.expect("t|keep_table", listKept)
	c.run("INSERT INTO t TABLE "+kept+" ON CONFLICT DO NOTHING", "UPDATE t SET n = k.n FROM "+kept+" k WHERE t.id = k.id")
	c.expect("1|sad|1 2|sad|2", "SELECT * FROM t ORDER BY 1")
	c.expect("3", "SELECT pg_sleep(0.05)", "SELECT sum(n) FROM "+c.run("SELECT pg_sleep(0.05)", "SELECT fasti.keep_table('t', '-10ms')"))

	c.fails("0A000", "SELECT fasti.keep_table('t', "+tooEarly+")")
	c.fails("22023", "SELECT fasti.keep_table('t', '5m')")
	c.fails("22007", "SELECT fasti.keep_table('t', 'soon')")
	c.fails("22004", "SELECT fasti.keep_table('t', NULL)")
	c.run("VACUUM forgetful")
	c.fails("72000", "SELECT fasti.keep_table('forgetful', "+at+")")
}

// testCopyUnderLoad compares copies with a snapshot that was taken while the writers paused.
func testCopyUnderLoad(c client) {
	c.run("CREATE TABLE t (id int PRIMARY KEY, n int) WITH (gc_ttl = '1 hour', partitions = 4); INSERT INTO t SELECT g, 0 FROM generate_series(1, 10000) g")
	var pause sync.Mutex
	var writers sync.WaitGroup
	ctx, stop := context.WithCancel(c.t.Context())
	defer writers.Wait()
	defer stop()
	writer := c.another()
	writers.Go(func() {
		for ctx.Err() == nil {
			pause.Lock()
			_, err := writer.try("UPDATE t SET n = n + 1 WHERE id % 97 = (SELECT floor(random() * 97))")
			if pause.Unlock(); err != nil {
				c.t.Error(err)
				return
			}
		}
	})
	holder := c.another()
	for range 3 {
		pause.Lock()
		at := c.moment()
		holder.run("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 FROM t LIMIT 1")
		pause.Unlock()
		want := holder.run(digest("t"))
		c.expect(want, digest(c.run("SELECT fasti.keep_table('t', "+at+")")))
		holder.run("COMMIT")
	}
	require.NotEqual(c.t, "0", c.run("SELECT max(n) FROM t"))
}

func testCopyLayouts(c client) {
	c.run("SET fasti.default_gc_ttl = '1 hour'", `CREATE TABLE p (id int PRIMARY KEY, s text) PARTITION BY LIST (id);
		CREATE TABLE p1 PARTITION OF p FOR VALUES IN (1); CREATE TABLE p2 (s text, id int PRIMARY KEY); ALTER TABLE p ATTACH PARTITION p2 DEFAULT;
		CREATE TABLE series (ts timestamptz, n int, expires timestamptz) WITH (time_column = 'ts', ttl_column = 'expires', gc_ttl = '1 hour')`,
		"INSERT INTO p VALUES (1, 'a'), (2, 'b'); INSERT INTO series VALUES ('2024-01-01', 1, NULL), (NULL, 2, '2100-01-01'), ('2024-01-01', 3, '2000-01-01')")
	at := c.moment()
	c.run("DELETE FROM p; DELETE FROM series")
	c.expect("1|a 2|b", "SELECT * FROM "+c.run("SELECT fasti.keep_table('p', "+at+")")+" ORDER BY 1")
	c.expect("1 2", "SELECT n FROM "+c.run("SELECT fasti.keep_table('series', "+at+")")+" ORDER BY 1")
}

func testDefaultHistory(c client) {
	c.run("ALTER DATABASE " + c.run("SELECT current_database()") + " SET fasti.default_gc_ttl = '1 hour'")
	c.another().expect("copied|01:00:00 own|00:01:00 regular|01:00:00", `CREATE TABLE regular (id int PRIMARY KEY); CREATE TABLE copied AS SELECT 1 AS n;
		CREATE TABLE own (n int) WITH (gc_ttl = '1 minute'); CREATE TABLE without (n int) WITH (gc_ttl = 0); CREATE TABLE series (ts timestamptz);
		CREATE TABLE queue (id int PRIMARY KEY, due timestamptz) WITH (due_column = 'due'); CREATE TEMP TABLE scratch (n int);
		CREATE MATERIALIZED VIEW summary AS SELECT 1 AS n`, "SELECT table_name, gc_ttl FROM fasti.tables WHERE gc_ttl IS NOT NULL ORDER BY 1")
}
