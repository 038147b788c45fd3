package udf

import (
	"strings"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/routine"
)

// Plan is what the runtime knows about one plan of a Statement. The session keeps it with that plan.
type Plan struct {
	prepared  *planner.Prepared
	binding   *routine.Binding // supplies the parameters
	simple    *expressions     // set if the plan only computes one row of expressions
	appending *appending       // set if its only expression appends to an array
}

// NewPlan examines a plan that was made with binding as its variables.
func NewPlan(prepared *planner.Prepared, binding *routine.Binding) *Plan {
	p := &Plan{prepared: prepared, binding: binding}
	if list, ok := simpleExpressions(prepared); ok {
		p.simple = newExpressions(list)
		if len(list) == 1 {
			p.appending = asAppending(list[0])
		}
	}
	return p
}

// IsSimple reports whether Frame.EvalRow can compute the plan, without a snapshot or operators.
func (p *Plan) IsSimple() bool { return p.simple != nil }

func simpleExpressions(p *planner.Prepared) (list []expr.Expr, ok bool) {
	if p.Writes || p.Procedure != nil || p.Fields == nil || p.AsOf != nil {
		return nil, false
	}
	switch n := p.Plan.(type) {
	case *physical.Values:
		if ok = len(n.Rows) == 1; ok {
			list = n.Rows[0]
		}
	case *physical.Project:
		input, isValues := n.Input.(*physical.Values)
		list, ok = n.Exprs, isValues && len(input.Rows) == 1 && len(input.Rows[0]) == 0
	}
	for _, e := range list {
		expr.Walk(e, func(e expr.Expr) bool {
			if call, isCall := e.(expr.Call); isCall && (readsCatalog(call.Func) || readsSnapshot(call.Func)) {
				ok = false
			}
			return ok
		})
	}
	return list, ok && len(list) == len(p.Fields)
}

// readsCatalog reports whether a function may look at the catalog. Such a call runs as a statement,
// whose snapshot brings this node's copy of the catalog up to date.
func readsCatalog(id function.ID) bool {
	name := string(id)
	return !id.IsRoutine() && (strings.HasPrefix(name, "to_reg") || strings.HasPrefix(name, "has_") ||
		strings.HasPrefix(name, "pg_get_") || strings.Contains(name, ",reg"))
}

// readsSnapshot reports whether a function describes or exports the snapshot of its statement. A
// simple expression takes none, so the function would get an earlier statement's.
func readsSnapshot(id function.ID) bool {
	name, _, _ := strings.Cut(string(id), "(")
	return name == "pg_current_snapshot" || name == "txid_current_snapshot" || name == "pg_export_snapshot"
}

// ResultFields returns the columns of a plan's rows, or nil if it returns none.
func ResultFields(p *planner.Prepared) []types.Field {
	if p.Fields == nil {
		return nil
	}
	columns := make([]types.Field, len(p.Fields))
	for i, f := range p.Fields {
		columns[i] = types.Field{Name: f.Name, Type: f.Type}
	}
	return columns
}
