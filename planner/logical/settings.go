package logical

import (
	"strings"

	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// ChangesSettings reports whether a statement may read a setting that it has changed itself, as a policy does after
// WITH s AS (SELECT set_config(…)). No part of such a statement may run ahead of the rows that lead to it.
// isPerRow says that set_config gets the values of rows, which must then be computed one at a time.
func ChangesSettings(root Node) (changes, isPerRow bool) {
	var f settingCalls
	f.visit(root, false)
	isNoticed := f.reads || f.sets && f.callsVolatile
	return isNoticed && (f.setsInBranch || f.setsPerRow), isNoticed && f.setsPerRow
}

// settingCalls sums up the calls of a statement. A volatile function of the user may both set and read.
type settingCalls struct {
	reads, sets, setsInBranch, setsPerRow bool
	callsVolatile                         bool
}

func (f *settingCalls) visit(n Node, isInBranch bool) {
	var buf [2]Node
	inputs := inputsIn(&buf, n)
	note := func(e expr.Expr) bool {
		switch call, ok := e.(expr.Call); {
		case !ok:
		case IsSetConfig(e):
			f.sets, f.setsInBranch = true, f.setsInBranch || isInBranch
			f.setsPerRow = f.setsPerRow || !Constant(e)
		case call.Func.IsRoutine() && function.ByID(call.Func).Volatility == function.Volatile:
			f.callsVolatile = true
			f.setsInBranch = f.setsInBranch || isInBranch
		default:
			f.reads = f.reads || ReadsSetting(e)
		}
		return true
	}
	if set, ok := n.(*ProjectSet); ok {
		for _, c := range set.Calls {
			note(expr.Call{Func: c.Func})
		}
	}
	Exprs(n, func(e expr.Expr) { expr.Walk(e, note) })
	for _, in := range inputs {
		f.visit(in, isInBranch || len(inputs) > 1)
	}
}

// IsSetConfig reports whether e itself is a call of set_config.
func IsSetConfig(e expr.Expr) bool {
	call, ok := e.(expr.Call)
	return ok && call.Func == "set_config(text,text,bool)"
}

// ReadsSetting reports whether e itself is a call of current_setting, or of a user's function that may make one.
func ReadsSetting(e expr.Expr) bool {
	call, ok := e.(expr.Call)
	return ok && (strings.HasPrefix(string(call.Func), "current_setting(") ||
		call.Func.IsRoutine() && function.ByID(call.Func).Volatility != function.Immutable)
}
