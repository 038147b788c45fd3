package statement

import (
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/reuse"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// constantGrowth estimates the bytes of a constant for each byte of its literal. It covers a query
// whose literals are longer than those that were measured.
const constantGrowth = 8

// planTemplates are the plans that a session reuses for queries with other literals.
type planTemplates struct {
	cache reuse.Cache
	// key and level say what the templates were planned over.
	key   planKey
	level uint32
	// charges counts the calls of charge.
	charges int
}

// plan is planner.Plan for tree, which is that of st. bytes is plan.size, or 0 if that is not known yet.
func (t *planTemplates) plan(r *Runner, st *Statement, tree ast.Stmt, key planKey, o planner.Options) (_ *planner.Prepared, bytes int64, _ error) {
	// A statement that is planned again reads its literals by the settings of its first plan.
	if !reuse.Accepts(st.AST) || st.End == 0 || st.LastPlan != nil || !key.settings.Off.Allows(optimization.PlanTemplates) {
		p, err := planner.Plan(tree, o)
		return p, 0, err
	}
	before := t.cache.Bytes()
	// On a busy node, new row counts and shards change the revision between any two refreshes of a
	// dashboard. The cache watches the sizes of tables itself.
	if key.catalog = key.catalog.OfDescriptors(); key != t.key || o.Level != t.level {
		t.cache.Clear()
		t.key, t.level = key, o.Level
	}
	p, reused, err := t.cache.Plan(reuse.Query{Tree: st.AST, Text: st.Text, Start: st.Start, End: st.End}, o)
	if reused != nil {
		r.Recorder.CountReusedPlan()
		optimization.PlanTemplates.Count()
		if reused.Plan == 0 {
			reused.Tree, reused.Plan = st.TreeSize(), (&Plan{Prepared: p, key: key}).size()
		}
		st.treeBytes, bytes = reused.Tree, reused.Plan+constantGrowth*int64(st.End-st.Start)
	}
	if t.cache.Bytes() != before {
		t.charge(&r.Plans.cache)
	}
	return p, bytes, err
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
