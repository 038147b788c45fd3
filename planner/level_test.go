package planner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A node of an earlier release does not know these features, and would meet them in
// descriptors, views and fragments.
func TestFeaturesWaitForUpgrade(t *testing.T) {
	c := newCatalog(t)
	for sql, level := range map[string]uint32{
		"CREATE TABLE p (a int) PARTITION BY LIST (a)": cluster.LevelPartitions,

		"CREATE TABLE p (a int8) WITH (partition_by = a, partition_stripe = 8)": cluster.LevelStripes,
		"CREATE TABLE kept (j jsonb UNIQUE)":                                    cluster.LevelMoreIndexes,
		"CREATE TABLE kept (name citext)":                                       cluster.LevelRecentSQL,
		"SELECT to_tsvector('simple', 'a')":                                     cluster.LevelRecentSQL,
		"SELECT any_value(1)":                                                   cluster.LevelRecentSQL,
		"SELECT JSON_VALUE('1', '$')":                                           cluster.LevelRecentSQL,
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

// A site of an earlier release would refuse a fragment with these steps.
func TestSitesReduceFromTheirLevel(t *testing.T) {
	for sql, step := range map[string]string{
		"SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY usage) FROM cpu GROUP BY host":                 "Partial",
		"SELECT count(DISTINCT n), count(*) FROM cpu":                                                      "Partial",
		"SELECT * FROM (SELECT rank() OVER (PARTITION BY host ORDER BY n) r FROM cpu) x WHERE r < 4":       "Partition Top",
		"SELECT sum(d) FROM (SELECT lag(delay) OVER (PARTITION BY origin ORDER BY date) d FROM flights) x": "Time Pieces",
	} {
		o := Options{Catalog: newCatalog(t), Rows: rowCounts, Level: cluster.LevelPartialValues}
		o.ForcesBuckets = step == "Time Pieces" // no statistics show that the series are few
		require.Contains(t, runPlan(t, "plan", sql, o), step)
		o.Level--
		require.NotContains(t, runPlan(t, "plan", sql, o), step)
	}
}
