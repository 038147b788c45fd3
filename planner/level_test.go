package planner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A node of an earlier release knows neither summaries nor tolerances, and would meet them in
// descriptors, views and fragments.
func TestTimeSeriesFeaturesWaitForUpgrade(t *testing.T) {
	c := newCatalog(t)
	const join = "SELECT 1 FROM (VALUES (1)) l(n) ASOF JOIN (VALUES (1)) r(n) ON l.n >= r.n "
	for sql, level := range map[string]uint32{
		"CREATE TABLE p (a int) PARTITION BY LIST (a)": cluster.LevelPartitions,

		"CREATE TABLE p (a int8) WITH (partition_by = a, partition_stripe = 8)": cluster.LevelStripes,
		"CREATE TABLE kept (j jsonb UNIQUE)":                                    cluster.LevelMoreIndexes,
		"CREATE TABLE kept (name citext)":                                       cluster.LevelRecentSQL,
		"SELECT to_tsvector('simple', 'a')":                                     cluster.LevelRecentSQL,
		"SELECT any_value(1)":                                                   cluster.LevelRecentSQL,
		"SELECT JSON_VALUE('1', '$')":                                           cluster.LevelRecentSQL,
		"SELECT stats_agg(1)":                                                   cluster.LevelSummaries,
		"SELECT counter_agg(now(), 1) OVER ()":                                  cluster.LevelSummaries,
		"CREATE TABLE kept (s statssummary1d[])":                                cluster.LevelSummaries,
		join + "TOLERANCE 1":                                                    cluster.LevelAsofTolerance,
		join + "AND l.n - r.n <= 1":                                             cluster.LevelAsofTolerance,
	} {
		_, err := planText(sql, Options{Catalog: c, Level: level - 1})
		require.ErrorContains(t, err, "upgraded", sql)
		require.Equal(t, sqlerr.FeatureNotSupported, sqlerr.Code(err), sql)
		_, err = planText(sql, Options{Catalog: c, Level: level})
		require.NoError(t, err, sql)
	}
}

// A unique constraint becomes the row key only when no node would take it for a primary key.
func TestRowKeyWaitsForItsLevel(t *testing.T) {
	for level, key := range map[uint32][]int{cluster.LevelRowKeys - 1: nil, cluster.LevelRowKeys: {1, 0}} {
		p, err := planText("CREATE TABLE kept (ts timestamptz NOT NULL, id int NOT NULL, UNIQUE (id, ts))", Options{Catalog: newCatalog(t), Level: level})
		require.NoError(t, err)
		create, ok := p.Plan.(*physical.CreateTable)
		require.True(t, ok)
		require.Equal(t, key, create.Table.Key)
	}
}
