package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// keptPeriods has, by function, the parameters that say after which time data is deleted.
var keptPeriods = map[string][]string{
	"add_retention_policy": {"drop_after"},
	"drop_chunks":          {"older_than", "created_before"},
	"schedule_backups":     {"keep", "thin_after"},
}

// checkPeriodUnits refuses such an argument if it is a literal like interval '6M'. Only the text shows that
// the unit may be mistaken, so the function itself cannot tell. order is the result of signature.
func checkPeriodUnits(sig *function.Signature, e *ast.FuncCall, args []expr.Expr, order []int) error {
	for _, name := range keptPeriods[sig.Name] {
		param := slices.Index(sig.Names, name)
		if param < 0 || order[param] < 0 {
			continue
		}
		arg := order[param]
		written := e.Args[arg].Expr
		// A qualifier names the unit, as in interval '30' day.
		if cast, ok := written.(*ast.Cast); ok && cast.Type.Fields == "" {
			written = cast.X
		}
		text, ok := written.(*ast.Const)
		if isInterval := args[arg].Type().ID == types.Interval || sig.Arg(param) == types.Interval; ok && isInterval && text.Kind == ast.String {
			if err := policy.CheckUnit(name, text.Raw); err != nil {
				return resolve.WithPosition(err, text.Pos)
			}
		}
	}
	return nil
}
