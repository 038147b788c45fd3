package statement

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// On a busy node, new slices, reported sizes and samples change the metadata every few seconds. Few of
// those changes concern a given plan, so a plan remembers what the planner has asked about the data.

// basis is what the planner has learned for one plan, besides the descriptors and the settings. It is
// immutable once the plan is made.
type basis struct {
	cluster clusterBasis
	tables  map[schema.TableID]tableBasis // by storage ID
}

// clusterBasis is what a plan and its operators assume about the cluster.
type clusterBasis struct {
	level    uint32
	hasPeers bool
}

func (ps *Plans) clusterBasis() clusterBasis {
	view := ps.runner.Engine.Cluster.View()
	return clusterBasis{view.Level(), len(view.Nodes()) > 1}
}

// tableBasis is what was known about the rows of one table.
type tableBasis struct {
	table      *schema.Table
	rows       int64
	hasRows    bool
	statistics *estimate.Statistics
}

// isQueryOrWrite reports whether a statement only reads or writes rows, unless it is SELECT INTO.
func isQueryOrWrite(stmt ast.Stmt) bool {
	switch stmt.(type) {
	case ast.Query, *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge:
		return true
	}
	return false
}

// recordBasis changes the options so that planning with them fills in the result.
func recordBasis(o *planner.Options, cluster clusterBasis) *basis {
	b, rows, statistics := &basis{cluster: cluster}, o.Rows, o.Statistics
	of := func(t *schema.Table) tableBasis {
		known, ok := b.tables[t.Storage()]
		if !ok {
			known = tableBasis{table: t, statistics: statistics(t)}
			known.rows, known.hasRows = rows(t)
			if b.tables == nil {
				b.tables = map[schema.TableID]tableBasis{}
			}
			b.tables[t.Storage()] = known
		}
		return known
	}
	o.Rows = func(t *schema.Table) (int64, bool) { known := of(t); return known.rows, known.hasRows }
	o.Statistics = func(t *schema.Table) *estimate.Statistics { return of(t).statistics }
	return b
}

// holds reports whether the planner would now learn about the same. b may be nil.
func (b *basis) holds(cluster clusterBasis, now estimate.Source) bool {
	if b == nil || b.cluster != cluster {
		return false
	}
	for _, then := range b.tables {
		rows, hasRows := now.Rows(then.table)
		const tolerance = 8 // an eighth more or fewer rows hardly change a cost
		if hasRows != then.hasRows || max(rows-then.rows, then.rows-rows) > then.rows/tolerance || now.Statistics(then.table) != then.statistics {
			return false
		}
	}
	return true
}

// isCurrent reports whether p is valid for a session with the given key, over a catalog with that revision of definitions.
func (ps *Plans) isCurrent(p *Plan, key planKey, definitions int64) bool {
	if p.key == key {
		return true
	}
	// The key also changes with the statistics and the shards. The plan survives that while its basis still holds.
	if p.definitions != definitions || p.key.withoutData() != key.withoutData() ||
		!p.basis.holds(ps.clusterBasis(), ps.Estimates()) {
		return false
	}
	p.key = key
	return true
}
