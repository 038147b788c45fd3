package session

import (
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/quota"
)

// size estimates the bytes of a plan, together with the operators or programs that are made of it.
func (p *plan) size() int64 {
	if p.bytes == 0 {
		p.bytes = 2*quota.SizeOf(p.Prepared) + quota.SizeOf(p.key.settings)
	}
	return p.bytes
}

// treeSize estimates the bytes of the syntax tree.
func (st *statement) treeSize() int64 {
	if st.treeBytes == 0 {
		st.treeBytes = quota.SizeOf(st.ast)
	}
	return st.treeBytes
}

// chargePlan charges the plan of a statement that s keeps. That may evict the plan at once.
func (st *statement) chargePlan(s *Session) {
	p := st.plan
	if p == nil || st.kind == quota.NotCached {
		return
	}
	p.isCharged = true
	s.plans.Add(st.kind, st, p.size(), func() {
		p.isCharged = false
		delete(s.resting, p.Prepared)
		switch {
		case st.plan != p: // it has been replaced
		case st.at.IsZero():
			st.plan = nil
		default:
			// The next plan of a prepared statement must have the columns that the client knows.
			st.plan = &plan{Prepared: &planner.Prepared{Fields: p.Fields, DDL: p.DDL}}
		}
	})
}
