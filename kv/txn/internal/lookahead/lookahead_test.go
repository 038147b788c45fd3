package lookahead

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// topics returns n regular tables of one definition, whose IDs count from first.
func topics(first, n int) (tables []*schema.Table) {
	for i := range n {
		tables = append(tables, &schema.Table{
			ID: schema.TableID(first + i), Time: -1, Partitions: 8, Key: []int{0},
			Columns: []schema.Column{{Name: "id", Type: types.Of(types.Int8)}, {Name: "body", Type: types.Of(types.Text)}},
		})
	}
	return tables
}

// written offers tables that have all been written, so that no prediction counts as wrong.
func written(candidates []*schema.Table) Tables {
	return Tables{
		Candidates:  slices.Values(candidates),
		IsUnwritten: func(*schema.Table) bool { return false },
		Take:        func(*schema.Table) bool { return true },
	}
}

// trained returns a predictor that has seen enough topics to predict as many as it may.
func trained() *Predictor {
	var p Predictor
	for _, t := range topics(1_000_000, MaxTables) {
		p.Predict(t, written(nil))
	}
	return &p
}

func TestPredictionsGrowWithEvidence(t *testing.T) {
	var p Predictor
	all := topics(1, 100)
	var counts []int
	for i, table := range all[:11] {
		p.Predict(table, written(all[i:])) // a table that needs several shards is one piece of evidence
		next := p.Predict(table, written(all[i:]))
		require.True(t, slices.Equal(all[i+1:i+1+len(next)], next))
		counts = append(counts, len(next))
	}
	require.Equal(t, []int{0, 0, 0, 6, 8, 10, 12, 14, 16, 16, 16}, counts)
}

func TestOtherTablesAreNotPredicted(t *testing.T) {
	for name, change := range map[string]func(*schema.Table){
		"column name":  func(t *schema.Table) { t.Columns[1].Name = "other" },
		"column type":  func(t *schema.Table) { t.Columns[1].Type = types.Of(types.Int4) },
		"key":          func(t *schema.Table) { t.Key = nil },
		"index":        func(t *schema.Table) { t.Indexes = make([]schema.Index, 1) },
		"partitions":   func(t *schema.Table) { t.Partitions = 2 },
		"row cap":      func(t *schema.Table) { t.MaxRows = 10 },
		"database":     func(t *schema.Table) { t.Database = 7 },
		"time column":  func(t *schema.Table) { t.Time = 0 },
		"spread":       func(t *schema.Table) { t.PartitionBy = []int{0} },
		"partitioned":  func(t *schema.Table) { t.Partitioning = &schema.Partitioning{} },
		"temporary":    func(t *schema.Table) { t.Temporary = 1 },
		"rollup":       func(t *schema.Table) { t.Namespace, t.Depends = schema.RollupNamespace, []schema.Dependency{{ID: 9}} },
		"kept":         func(t *schema.Table) { t.Kept = &schema.Kept{} },
		"materialized": func(t *schema.Table) { t.Materialized = &schema.Materialized{} },
	} {
		all := topics(1, 3)
		change(all[1])
		require.Equal(t, all[2:], trained().Predict(all[0], written(all)), name)
		require.Empty(t, trained().Predict(all[1], written(all)), name)
	}
}

func TestEvidenceIsForgotten(t *testing.T) {
	p, all := trained(), topics(1, 2)
	for _, other := range topics(100, remembered) {
		other.Key = nil
		p.Predict(other, written(all))
	}
	require.Empty(t, p.Predict(all[0], written(all)))
	require.Len(t, p.latest, remembered)
}

func TestSearchIsBounded(t *testing.T) {
	all, asked := topics(1, 3*maxSearched), 0
	tables := written(all)
	tables.Take = func(*schema.Table) bool { asked++; return false }
	require.Empty(t, trained().Predict(all[0], tables))
	require.Equal(t, maxSearched-1, asked)
}

func TestWrongPredictionsPausePredicting(t *testing.T) {
	p, all := trained(), topics(0, 1000)
	writtenBelow := schema.TableID(0)
	predictFrom := func(i int) []*schema.Table {
		tables := written(all[i:])
		tables.IsUnwritten = func(t *schema.Table) bool { return t.ID >= writtenBelow }
		return p.Predict(all[i], tables)
	}
	require.Len(t, predictFrom(0), MaxTables)
	require.Len(t, predictFrom(100), MaxTables)
	require.Empty(t, predictFrom(200))
	require.Len(t, predictFrom(100), MaxTables, "another shard of the same tables adds no risk")
	writtenBelow = 6
	require.Len(t, predictFrom(300), 5)
}
