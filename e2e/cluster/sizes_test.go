package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The sizes of indexes add up and have the right proportions, in memory and in files, on every node.
func TestIndexSizes(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	specs := append(make([]fastitest.NodeSpec, max(fastitest.SuiteNodes(), 1)), fastitest.NodeSpec{Roles: "gateway"})
	nodes := connectAll(t, fastitest.StartNodes(t, specs...))
	first := nodes[0]
	for i, options := range []string{"slice = '30 seconds'", "slice = '1 day'", "time_column = ''"} {
		first.run(`DROP TABLE IF EXISTS t; CREATE TABLE t (id int, ts timestamptz, s text, PRIMARY KEY (id, ts)) WITH (%s);
			CREATE INDEX whole ON t (md5(s)); CREATE INDEX fifth ON t (md5(s)) WHERE mod(id, 5) = 0; CREATE INDEX unused ON t (s) WHERE id < 0`, options)
		require.Equal(t, "0|0", first.run("SELECT pg_total_relation_size('t'), pg_relation_size('whole')"))
		first.run("INSERT INTO t VALUES (0, '2024-01-01', '')")
		require.Equal(t, "8192|8192", first.run("SELECT pg_total_relation_size('t'), pg_relation_size('t')"))
		for k, step := range []string{
			"INSERT INTO t SELECT g, timestamptz '2024-01-01' + g * interval '1 second', md5(g::text) FROM generate_series(1, 9999) g",
			"VACUUM FULL t",
		} {
			first.run("%s", step)
			if k == 0 && (i > 0 || len(nodes) > 2) {
				continue // once the store has files, a table's total may lack the rows in memory
			}
			for _, n := range nodes {
				// A flush between two calls changes the sizes, so the queries may have to be repeated.
				n.await("t|t|t|t|t|0|0|0", `SELECT whole / 10000 BETWEEN 25 AND 100, whole::float8 / fifth BETWEEN 3.5 AND 6.5,
					pg_indexes_size('t') = whole + fifth + unused, pg_total_relation_size('t') = pg_table_size('t') + pg_indexes_size('t'),
					pg_total_relation_size('whole') = whole, unused * 2 / fifth, pg_relation_size('t_pkey'), pg_indexes_size('whole')
					FROM (SELECT pg_relation_size('whole'), pg_table_size('fifth'), pg_table_size('unused')) s (whole, fifth, unused)`)
				if options == "time_column = ''" {
					continue
				}
				n.await("t|t|t|t", `SELECT index_bytes = pg_indexes_size('t'), table_bytes = pg_relation_size('t'),
					hypertable_index_size('whole') = pg_relation_size('whole'),
					(SELECT sum(c.index_bytes) FROM chunks_detailed_size('t') c) / index_bytes BETWEEN 0.99 AND 1 FROM hypertable_detailed_size('t')`)
				n.await("t|t|t", `SELECT pg_indexes_size(c) > 0, pg_table_size(c) > 0, pg_total_relation_size(c) = pg_table_size(c) + pg_indexes_size(c)
					FROM (SELECT show_chunks('t') LIMIT 1) s (c)`)
			}
		}
	}
}
