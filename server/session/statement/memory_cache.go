package statement

import (
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/session/quota"
)

// size estimates the bytes of a plan, together with the operators or programs that are made of it.
func (p *Plan) size() int64 {
	if p.bytes == 0 {
		p.bytes = 2*quota.SizeOf(p.Prepared) + quota.SizeOf(p.key.settings)
	}
	return p.bytes
}

// TreeSize estimates the bytes of the syntax tree.
func (st *Statement) TreeSize() int64 {
	if st.treeBytes == 0 {
		st.treeBytes = quota.SizeOf(st.AST)
	}
	return st.treeBytes
}

// chargePlan charges the plan of a statement that s keeps. That may evict the plan at once.
func (st *Statement) chargePlan(r *Runner) {
	p := st.LastPlan
	if p == nil || st.Kind == quota.NotCached {
		return
	}
	p.isCharged = true
	r.Plans.cache.Add(st.Kind, st, p.size(), func() {
		p.isCharged = false
		r.Plans.forgetOperators(p.Prepared)
		switch {
		case st.LastPlan != p: // it has been replaced
		case st.at.IsZero():
			st.LastPlan = nil
		default:
			// The next plan of a prepared statement must have the columns that the client knows.
			st.LastPlan = &Plan{Prepared: &planner.Prepared{Fields: p.Fields, DDL: p.DDL}}
		}
	})
}
