package aging

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// This file tests tables whose row key is a unique index, on a node alone and through a gateway.

const series = "at timestamp NOT NULL, device int NOT NULL, n int, note text, CONSTRAINT once UNIQUE (device, at)"

// aloneAndThroughGateway calls test with a node, and then with a gateway that has joined it.
func aloneAndThroughGateway(t *testing.T, test func(server *fastitest.Server)) {
	cluster := fastitest.StartNodes(t, fastitest.NodeSpec{})
	test(cluster.Nodes[0].Server)
	test(cluster.Add(t, fastitest.NodeSpec{Roles: "gateway"}).Server)
}

// Creating an index leaves the rows where they are, which their ctid shows.
func TestIndexKeepsRows(t *testing.T) {
	gotest.Slow(t)
	aloneAndThroughGateway(t, func(server *fastitest.Server) {
		w := newTwins(t, server.Connect(t), series, "slice = '7 days'", "slice = '7 days'")
		w.same("ALTER TABLE plain.t DROP CONSTRAINT IF EXISTS once; CREATE UNIQUE INDEX ON plain.t (at, device, (1))", fill+" AND g < 300")
		const places = "SELECT string_agg(ctid::text, '' ORDER BY n) FROM aged.t"
		before := w.must(places)
		for _, sql := range []string{
			"CREATE INDEX ON @.t (n)", "CREATE INDEX ON @.t (note, at)", "CREATE UNIQUE INDEX ON @.t (n)", "CREATE INDEX CONCURRENTLY ON @.t (upper(note))",
			"CREATE UNIQUE INDEX CONCURRENTLY ON @.t (at)", "ALTER TABLE @.t ADD UNIQUE (n, note), ADD extra int UNIQUE", "CREATE UNIQUE INDEX ON @.t (note)",
		} {
			w.same(sql, "SELECT at FROM @.t WHERE n = 7", "SELECT count(*) FROM @.t WHERE note = 'note 3'", "INSERT INTO @.t SELECT * FROM @.t WHERE n = 7")
			require.Equal(t, before, w.must(places), sql)
		}
	})
}

// A snapshot reads the rows that it had before a rewrite, also after further DDL. The former storage goes
// once the snapshot has ended.
func TestSnapshotOutlastsRewrite(t *testing.T) {
	gotest.Slow(t)
	aloneAndThroughGateway(t, func(server *fastitest.Server) {
		reader := &twins{t, server.Connect(t)}
		for _, ddl := range []string{
			"ALTER TABLE aged.t DROP CONSTRAINT once",
			"ALTER TABLE aged.t ALTER device DROP NOT NULL",
			"ALTER TABLE aged.t ADD PRIMARY KEY (n, at)",
			"ALTER TABLE aged.t SET (timescaledb.compress_segmentby = 'n')",
			"ALTER TABLE aged.t DROP CONSTRAINT once; ALTER TABLE aged.t SET (slice = '1 hour', partitions = 2, partition_by = 'device')",
		} {
			w := newTwins(t, server.Connect(t), series, "slice = '7 days'", "slice = '7 days'")
			w.same(fill+" AND g < 300", "ALTER TABLE @.t ADD early int DEFAULT 3", "CREATE INDEX ON @.t (note)", "CREATE VIEW @.v AS SELECT at, n FROM @.t")
			reader.must("BEGIN ISOLATION LEVEL REPEATABLE READ; DECLARE opened CURSOR FOR SELECT n FROM aged.t ORDER BY n; FETCH opened")
			for _, sql := range []string{"UPDATE aged.t SET n = n + 1000 WHERE n < 9", ddl, "DELETE FROM aged.t WHERE n > 200", "VACUUM aged.t"} {
				w.must(sql)
			}
			w.same("ALTER TABLE @.t ADD late int DEFAULT 4")
			w.must("ALTER TABLE aged.t SET (max_rows = 5000)")
			require.Equal(t, "1", reader.must("FETCH opened"), ddl)
			reader.same(digest, "SELECT count(*) FROM @.t WHERE note = 'note 3'", "SELECT sum(n) FROM @.v", "SELECT n FROM @.t WHERE device = 2 ORDER BY at DESC LIMIT 2",
				"INSERT INTO plain.t SELECT * FROM @.t WHERE n % 500 = 499")

			reader.must("EXPLAIN TABLE aged.t")

			// No storage has both the snapshot's rows and its own.
			reader.must("INSERT INTO aged.t VALUES ('2021-01-01', 1, -1)")
			code, _ := reader.try("TABLE aged.t")
			require.Equal(t, "40001", code, ddl)
			reader.must("ROLLBACK")
			fastitest.AwaitValue(t, server.DSN(), "SELECT sum(shards) - (SELECT count(*) FROM fasti.shards) FROM fasti.groups", "0")
		}
	})
}

// The history that gc_ttl keeps outlasts a rewrite.
func TestHistoryOutlastsRewrite(t *testing.T) {
	gotest.Slow(t)
	aloneAndThroughGateway(t, func(server *fastitest.Server) {
		w := newTwins(t, server.Connect(t), series, "gc_ttl = '1 hour'", keeping)
		w.same(fill+" AND g < 30", "SELECT pg_sleep(0.01)")
		before := w.must("SELECT now()")
		w.same("SELECT pg_sleep(0.01)", "DELETE FROM @.t WHERE n < 20", "ALTER TABLE @.t DROP CONSTRAINT once", "VACUUM")
		require.Equal(t, "30", w.must(fmt.Sprintf("SELECT count(*) FROM aged.t AS OF SYSTEM TIME '%s'", before)))
	})
}
