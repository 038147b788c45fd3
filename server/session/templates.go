package session

import (
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/reuse"
	"github.com/dejaq/fasti/server/quota"
	"github.com/dejaq/fasti/sql/ast"
)

// planTemplates are the plans that a session reuses for queries with other literals.
type planTemplates struct {
	cache reuse.Cache
	// key and level say what the templates were planned over.
	key   planKey
	level uint32
	// charges counts the calls of charge.
	charges int
}

// plan is planner.Plan for tree, which is that of st.
func (t *planTemplates) plan(s *Session, st *statement, tree ast.Stmt, key planKey, o planner.Options) (*planner.Prepared, error) {
	// A statement that is planned again reads its literals by the settings of its first plan.
	query, isQuery := st.ast.(ast.Query)
	if !isQuery || st.end == 0 || st.plan != nil || !key.settings.ReusePlans {
		return planner.Plan(tree, o)
	}
	before := t.cache.Bytes()
	// On a busy node, new row counts and shards change the revision between any two refreshes of a
	// dashboard. The cache watches the sizes of tables itself.
	if key.catalog = key.catalog.OfDescriptors(); key != t.key || o.Level != t.level {
		t.cache.Clear()
		t.key, t.level = key, o.Level
	}
	p, isReused, err := t.cache.Plan(reuse.Query{Tree: query, Text: st.text, Start: st.start, End: st.end}, o)
	if isReused {
		s.recorder.CountReusedPlan()
	}
	if t.cache.Bytes() != before {
		t.charge(&s.plans)
	}
	return p, err
}

// charge charges the templates as one entry, so they are evicted together.
func (t *planTemplates) charge(plans *quota.Cache) {
	t.charges++
	own := t.charges
	plans.Add(quota.Template, t, int64(t.cache.Bytes()), func() {
		if t.charges == own { // otherwise a later charge is replacing this one
			t.cache.Clear()
		}
	})
}
