package planner

import (
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// mayRecallValues reports whether a statement may call currval or lastval, itself or through its functions and triggers.
// What those run is not known before they do, so any mention in the catalog counts.
func mayRecallValues(st *bound.Statement, view *catalog.View) bool {
	return recalls(st.Root) || st.Routines && view != nil && view.MayRecallValues()
}

func recalls(n logical.Node) (found bool) {
	isRecall := func(e expr.Expr) bool {
		call, ok := e.(expr.Call)
		return ok && (call.Func == "fasti_currval(oid)" || call.Func == "fasti_lastval()")
	}
	logical.Exprs(n, func(e expr.Expr) { found = found || expr.Any(e, isRecall) })
	for _, in := range n.Inputs() {
		found = found || recalls(in)
	}
	return found
}

// DrawsValuesAhead reports whether the plan may call nextval for later rows before it calls a function for the present one.
func (p *Prepared) DrawsValuesAhead() (draws bool) {
	if p.RecallsValues || !p.Routines || p.Plan == nil || hasOneRow(p.Plan) {
		return false
	}
	physical.EachExpr(p.Plan, func(e expr.Expr) {
		call, ok := e.(expr.Call)
		draws = draws || ok && call.Func == "fasti_nextval(oid)"
	})
	return draws
}

// hasOneRow reports whether all that n reads is one row of VALUES.
func hasOneRow(n physical.Node) bool {
	switch n := n.(type) {
	case *physical.Values:
		return len(n.Rows) <= 1
	case *physical.ProjectSet:
		return false
	}
	return len(n.Inputs()) == 1 && hasOneRow(n.Inputs()[0])
}
