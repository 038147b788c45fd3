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
// the unit may be mistaken, so the function itself cannot tell. The text of a parameter comes later, so that is
// only noted. order is the result of signature.
func (b *Binder) checkPeriodUnits(sig *function.Signature, e *ast.FuncCall, args []expr.Expr, order []int) error {
	for _, name := range keptPeriods[sig.Name] {
		param := slices.Index(sig.Names, name)
		if param < 0 || order[param] < 0 {
			continue
		}
		arg := order[param]
		if args[arg].Type().ID != types.Interval && sig.Arg(param) != types.Interval {
			continue
		}
		if err := CheckPeriod(name, e.Args[arg].Expr); err != nil {
			return err
		}
		if p, ok := withoutCasts(e.Args[arg].Expr).(*ast.Param); ok && b.body == nil {
			if b.periods == nil {
				b.periods = map[int]string{}
			}
			b.periods[p.N-1] = name
		}
	}
	return nil
}

// CheckPeriod applies policy.CheckUnit to an interval if it is written as a literal.
func CheckPeriod(name string, interval ast.Expr) error {
	if text, ok := withoutCasts(interval).(*ast.Const); ok && text.Kind == ast.String {
		if err := policy.CheckUnit(name, text.Raw); err != nil {
			return resolve.WithPosition(err, text.Pos)
		}
	}
	return nil
}

// withoutCasts stops at a cast whose qualifier names the unit, as in interval '30' day.
func withoutCasts(e ast.Expr) ast.Expr {
	if cast, ok := e.(*ast.Cast); ok && cast.Type.Fields == "" {
		return withoutCasts(cast.X)
	}
	return e
}
