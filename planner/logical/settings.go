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

// MaySetSettings reports whether n may change a setting that the other side of a join has to see. That is not
// expected of a user's function that only tests the rows of a scan.
func MaySetSettings(n Node) bool {
	f := settingCalls{ignoresScans: true}
	f.visit(n, true)
	return f.setsInBranch
}

// settingCalls sums up the calls of a statement. A volatile function of the user may both set and read, unless a
// policy calls it. Many such functions merely lack STABLE, and no order is defined for the calls of a policy.
type settingCalls struct {
	reads, sets, setsInBranch, setsPerRow bool
	callsVolatile                         bool
	// ignoresScans is set for MaySetSettings, and isInPolicy while the policies of a table are visited.
	ignoresScans, isInPolicy bool
}

func (f *settingCalls) visit(n Node, isInBranch bool) {
	if b := BarrierOf(n); b != nil && b.IsPolicy && !f.isInPolicy {
		f.isInPolicy = true
		defer func() { f.isInPolicy = false }()
	}
	var buf [2]Node
	inputs := inputsIn(&buf, n)
	_, isScan := n.(*Scan)
	note := func(e expr.Expr) bool {
		switch call, ok := e.(expr.Call); {
		case !ok:
		case IsSetConfig(e):
			f.sets, f.setsInBranch = true, f.setsInBranch || isInBranch
			f.setsPerRow = f.setsPerRow || !Constant(e)
		case call.Func.IsRoutine() && function.ByID(call.Func).Volatility == function.Volatile:
			onlyTests := f.isInPolicy || f.ignoresScans && isScan
			f.callsVolatile = true
			f.setsInBranch = f.setsInBranch || isInBranch && !onlyTests
		default:
			f.reads = f.reads || ReadsSetting(e)
		}
		return true
	}
	switch n := n.(type) {
	case *ProjectSet:
		for _, c := range n.Calls {
			note(expr.Call{Func: c.Func})
		}
	case *CTEScan:
		f.setsInBranch = f.setsInBranch || f.ignoresScans && n.Effect == expr.Acts // its query is out of sight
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
