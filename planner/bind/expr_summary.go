package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file binds what is special about the summaries of the TimescaleDB toolkit: accessors that
// have the names of aggregates, the -> spelling, and the order in which the aggregates get their rows.

func calledName(e *ast.FuncCall) string { return e.Name.Parts[len(e.Name.Parts)-1] }

// accessorOfAggregate binds a call such as stddev(stats_agg(x)), where the name of an aggregate
// means an accessor. It must be recognized before the arguments are bound, because an aggregate
// cannot have another aggregate or a window function in its arguments. ok is false for other calls.
func (b *Binder) accessorOfAggregate(name string, e *ast.FuncCall, sc *scope) (x expr.Expr, ok bool, err error) {
	if sc.inAggregate || len(e.Args) == 0 || !function.IsAccessor(name) {
		return nil, false, nil
	}
	onlyAccessor := len(e.Args) == 1 && (name == "delta" || name == "rate" || name == "corr") // the aggregates take two
	if !onlyAccessor && !mayAggregateSummaries(e.Args[0].Expr) {
		return nil, false, nil
	}
	args, names, err := b.callArgs(e, sc)
	if err != nil || !args[0].Type().ID.IsSummary() {
		return nil, false, err
	}
	x, err = b.accessor(name, e, args, names)
	return x, true, err
}

// mayAggregateSummaries reports whether e is an aggregate or window call that can return a summary,
// or a COALESCE or a gap filling of one.
func mayAggregateSummaries(e ast.Expr) bool {
	call, ok := e.(*ast.FuncCall)
	if !ok {
		return false
	}
	switch calledName(call) {
	case "counter_agg", "gauge_agg", "time_weight", "stats_agg", "rollup", "rolling", "first", "last":
		return true
	case "lag", "lead", "first_value", "last_value", "nth_value":
		return call.Over != nil
	case "coalesce", "locf":
		return slices.ContainsFunc(call.Args, func(a ast.Arg) bool { return mayAggregateSummaries(a.Expr) })
	}
	return false
}

// accessor makes the call of an accessor from its bound arguments.
func (b *Binder) accessor(name string, e *ast.FuncCall, args []expr.Expr, names []string) (expr.Expr, error) {
	sig, args, err := b.resolveBound(name, e, args, names)
	if err != nil {
		return nil, err
	}
	if sig.Kind != function.Scalar {
		return nil, function.NotFound(name, expr.Types(args)).At(e.Pos)
	}
	return b.apply(sig, args, e.Pos)
}

// arrowAccessor binds summary -> accessor(…) as accessor(summary, …). ok is false for other
// operators. None of the accessors returns a type that JSON's -> takes, so that one is unaffected.
func (b *Binder) arrowAccessor(e *ast.Binary, sc *scope) (x expr.Expr, ok bool, err error) {
	written, ok := e.R.(*ast.FuncCall)
	if !ok || e.Op != "->" || written.Over != nil || written.WithinGroup {
		return nil, false, nil
	}
	call, name := *written, calledName(written)
	switch {
	case function.IsAnalytic(name) && !b.isSummary(e.L, sc): // as in doc -> unnest(keys), or with a user's function
		return nil, false, nil
	case function.IsAccessor(name), name == "mean", name == "error":
		call.Args = slices.Concat([]ast.Arg{{Expr: e.L}}, call.Args)
	case name == "approx_percentile", name == "approx_percentile_rank": // these take the sketch last
		call.Args = slices.Concat(call.Args, []ast.Arg{{Expr: e.L}})
	default:
		return nil, false, nil
	}
	if _, err := b.functionName(&call, sc); err != nil {
		return nil, true, err
	}
	args, names, err := b.callArgs(&call, sc)
	if err != nil {
		return nil, true, err
	}
	if !function.Has(name, function.SetReturning) {
		x, err = b.accessor(name, &call, args, names)
		return x, true, err
	}
	sig, args, err := b.resolveBound(name, &call, args, names)
	if err == nil {
		x, err = b.setValue(sig, args, &call, sc)
	}
	return x, true, err
}

// isSummary reports whether e is a valid expression whose type is one of the summaries.
func (b *Binder) isSummary(e ast.Expr, sc *scope) bool {
	undo, entered := sc.checkpoint(), b.entered
	x, err := b.bind(e, sc)
	undo()
	b.copiedNodes += b.entered - entered // the caller binds it again
	return err == nil && x.Type().ID.IsSummary()
}

// seriesOrder returns the order in which an aggregate that summarizes a series needs its rows.
func (b *Binder) seriesOrder(args []expr.Expr) ([]physical.SortKey, error) {
	if len(args) > 1 {
		return []physical.SortKey{{Expr: args[len(args)-2]}}, nil
	}
	start, err := b.call("first_time", args, -1)
	return []physical.SortKey{{Expr: start}}, err
}

// orderSeriesWindow makes sure that a window call that summarizes a series can use the order of its
// rows. It returns the window for the call, and may change the call's function.
func (b *Binder) orderSeriesWindow(c *logical.WindowCall, w *window, level int) (*window, error) {
	sig := function.ByID(c.Func)
	if sig == nil || !sig.SummarizesSeries() {
		return w, nil
	}
	order, err := b.seriesOrder(c.Args)
	if err != nil {
		return nil, err
	}
	switch {
	case w.framesWholePartition(): // the window's own order is irrelevant
		return &window{partition: w.partition, order: order, framed: true, frame: physical.Frame{
			Mode: physical.RowsFrame, End: physical.FrameBound{Kind: physical.UnboundedFollowing},
		}}, nil
	case len(c.Args) == 1: // a rollup checks the order of its summaries as it gets them
	case len(w.order) == 0 || !expr.Equal(timeBeforeCast(clean(w.order[0].Expr, level)), timeBeforeCast(clean(order[0].Expr, level))):
		c.Func = "fasti_" + c.Func
	}
	return w, nil
}

// timeBeforeCast returns the date or timestamp that e casts to timestamptz, or else e.
func timeBeforeCast(e expr.Expr) expr.Expr {
	if c, ok := e.(expr.Call); ok && len(c.Args) == 1 && c.T.ID == types.Timestamptz {
		from := c.Args[0].Type().ID
		if sig := function.ByID(c.Func); sig != nil && sig.Kind == function.Cast && (from == types.Date || from == types.Timestamp) {
			return c.Args[0]
		}
	}
	return e
}

// framesWholePartition reports whether the frame of every row is its whole partition.
func (w *window) framesWholePartition() bool {
	f := w.frame
	allPeers := len(w.order) == 0 && f.Mode != physical.RowsFrame
	return f.Exclude == physical.ExcludeNone &&
		(f.Start.Kind == physical.UnboundedPreceding || allPeers && f.Start.Kind == physical.CurrentRow) &&
		(f.End.Kind == physical.UnboundedFollowing || allPeers && f.End.Kind == physical.CurrentRow)
}
