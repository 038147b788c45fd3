package bind

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// noteSweep records a DELETE that clears out the old rows of a table with continuous aggregates: its conditions
// limit the time from above, and not from below. They may be in a subquery that chooses a batch of rows.
func (b *Binder) noteSweep(t *schema.Table, input logical.Node) {
	if !t.Sliced() || b.Options.View == nil || len(b.Options.View.RollupsOn(schema.ObjectID(t.ID))) == 0 {
		return
	}
	var times []int
	var all expr.And
	for _, n := range b.choosingNodes(input) {
		if s, ok := n.(*logical.Scan); ok && s.Table.ID == t.ID {
			times = append(times, s.ColumnID(t.Time))
		}
		logical.Exprs(n, func(e expr.Expr) { all.Args = append(all.Args, e) })
	}
	if limitsOf(all, times) == fromAbove {
		b.swept = append(b.swept, t.ID)
	}
}

// choosingNodes returns the nodes that may choose the rows of a DELETE: those of its input and of all WITH queries.
func (b *Binder) choosingNodes(input logical.Node) []logical.Node {
	nodes := []logical.Node{input}
	for _, c := range b.ctes {
		nodes = append(nodes, c.with.Query)
	}
	for i := 0; i < len(nodes); i++ {
		nodes = append(nodes, nodes[i].Inputs()...)
	}
	return nodes
}

// noteDeletionByAge records a DELETE that would take more rows if the clock were ahead.
func (b *Binder) noteDeletionByAge(input logical.Node) {
	limitsByClock := func(e expr.Expr) bool {
		_, args := nameAndArgs(e)
		return len(args) == 2 && expr.Any(e, readsClock) && limitsOf(e, expr.Columns(e)) == fromAbove
	}
	for _, n := range b.choosingNodes(input) {
		logical.Exprs(n, func(e expr.Expr) { b.deletesByAge = b.deletesByAge || expr.Any(e, limitsByClock) })
	}
}

func readsClock(e expr.Expr) bool {
	switch name, args := nameAndArgs(e); name {
	case "now", "transaction_timestamp", "statement_timestamp", "clock_timestamp", "current_timestamp", "localtimestamp", "current_date":
		return true
	case "age":
		return len(args) == 1
	}
	return false
}

// timeLimits says from which sides a condition limits a time.
type timeLimits uint8

const (
	fromAbove timeLimits = 1 << iota
	fromBelow
)

// limitsOf returns the limits that all rows which pass a condition have in the columns times.
func limitsOf(cond expr.Expr, times []int) (limits timeLimits) {
	switch cond := cond.(type) {
	case expr.And:
		for _, e := range cond.Args {
			limits |= limitsOf(e, times)
		}
		return limits
	case expr.Or:
		limits = fromAbove | fromBelow
		for _, e := range cond.Args {
			limits &= limitsOf(e, times)
		}
		return limits
	case expr.IsNull:
		if !cond.Not && trend(cond.X, times) != 0 {
			return fromAbove | fromBelow
		}
	}
	name, args := nameAndArgs(cond)
	if len(args) != 2 || (trend(args[0], times) == 0) == (trend(args[1], times) == 0) {
		return 0
	}
	switch isLess, rises := name == "<" || name == "<=", trend(args[0], times) > trend(args[1], times); {
	case name == "=":
		return fromAbove | fromBelow
	case !isLess && name != ">" && name != ">=":
		return 0
	case isLess == rises:
		return fromAbove
	}
	return fromBelow
}

// trend guesses whether e rises (1) or falls (-1) with one of the columns times. It is 0 if e reads none of them.
func trend(e expr.Expr, times []int) int {
	if c, ok := e.(expr.Column); ok && slices.Contains(times, c.Index) {
		return 1
	}
	name, args := nameAndArgs(e)
	if name == "%" || (name == "extract" || name == "date_part") && !keepsOrder(args[0]) {
		return 0
	}
	for i, arg := range args {
		if sign := trend(arg, times); sign != 0 && i == len(args)-1 && (name == "-" || name == "age") {
			return -sign
		} else if sign != 0 {
			return sign
		}
	}
	return 0
}

// keepsOrder reports whether the field that extract takes never falls while the time goes on.
func keepsOrder(field expr.Expr) bool {
	c, ok := field.(expr.Const)
	return ok && (strings.EqualFold(c.Value.S, "epoch") || strings.EqualFold(c.Value.S, "year"))
}

// nameAndArgs returns the name and the arguments of a call of a built-in function or operator, and nothing for any other e.
func nameAndArgs(e expr.Expr) (name string, args []expr.Expr) {
	if call, ok := e.(expr.Call); ok {
		if sig := function.ByID(call.Func); sig != nil {
			return sig.Name, call.Args
		}
	}
	return "", nil
}
