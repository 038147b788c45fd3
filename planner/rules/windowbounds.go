package rules

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// BoundWindows passes the bounds of a window's first ORDER BY column below the window, so that one hour of
// a view with lag reads little more than that hour. The conditions themselves stay above. What the input
// gets on each side depends on how far the calls look to that side (logical.Reach):
//
//	not at all                                 the bound
//	a duration                                 the bound, widened by that duration
//	one row, in partitions by a table's series the bound, and the nearest row beyond it of each series
//	some rows, without partitions              the bound, and that many rows beyond it
//	anything else                              no bound
//
// A bound that can fail, such as $1::timestamptz, may be guarded by other conditions. BoundWindows turns it into a
// parameter, like Precompute, and returns those values that no lateral join computes.
//
// It runs after Apply, which has removed the calls that nobody reads. It takes column IDs from o, and advances o.Params.
// The values are the parameters from first on.
func BoundWindows(root logical.Node, o *Options) (_ logical.Node, first int, values []expr.Expr) {
	o.Params = max(o.Params, logical.LastBoundParam(root))
	return boundWindowsIn(root, root, o)
}

// boundWindowsIn is BoundWindows for the statement or the right side of a lateral join.
func boundWindowsIn(n, root logical.Node, o *Options) (_ logical.Node, first int, values []expr.Expr) {
	b := windowBounder{root: root, options: o, early: &precomputer{Options: o}}
	first = o.Params + 1
	// The parameters of one scope must have consecutive numbers, so the inner scopes come afterwards.
	n = b.rewriteLaterals(b.rewrite(n))
	return n, first, b.early.values
}

type windowBounder struct {
	root    logical.Node
	options *Options
	early   *precomputer
}

func (b windowBounder) rewriteLaterals(n logical.Node) logical.Node {
	j, ok := n.(*logical.Join)
	if !ok || !j.Lateral {
		return logical.MapInputs(n, b.rewriteLaterals)
	}
	right, first, values := boundWindowsIn(j.Right, b.root, b.options)
	if values != nil {
		right = &logical.Precompute{Input: right, Otherwise: j.Right, First: first, Values: values}
	}
	if left := b.rewriteLaterals(j.Left); left != j.Left || right != j.Right {
		return j.With([]logical.Node{left, right})
	}
	return n
}

// rewrite bounds the windows in n, apart from those on the right side of a lateral join.
func (b windowBounder) rewrite(n logical.Node) logical.Node {
	switch n := n.(type) {
	case *logical.Join:
		if !n.Lateral {
			break
		}
		if left := b.rewrite(n.Left); left != n.Left {
			return n.With([]logical.Node{left, n.Right})
		}
		return n
	case *logical.Filter:
		w, ok := n.Input.(*logical.Window)
		if !ok {
			break
		}
		if input, used := b.boundedInput(w, n.Conds); input != nil {
			others := slices.DeleteFunc(slices.Clone(n.Conds), func(c expr.Expr) bool {
				return slices.ContainsFunc(used, func(u expr.Expr) bool { return expr.Equal(u, c) })
			})
			if b.precompute(used) {
				input, _ = b.boundedInput(w, used)
			}
			// The calls have wrong results outside the bounds, so no other condition may see those rows.
			return filter(filter(w.With([]logical.Node{b.rewrite(input)}), used), others)
		}
	}
	return logical.MapInputs(n, b.rewrite)
}

// precompute replaces the values that may fail in some comparisons by parameters, and reports whether there were any.
func (b windowBounder) precompute(comparisons []expr.Expr) (found bool) {
	for i, c := range comparisons {
		if operands := expr.Children(c); mayFail(operands[1]) {
			comparisons[i], found = expr.WithChildren(c, []expr.Expr{operands[0], b.early.compute(operands[1], nil)}), true
		}
	}
	return found
}

// mayFail reports whether a statement might guard a value. None guards now() - interval '1 hour' against an overflow.
func mayFail(value expr.Expr) bool {
	return expr.Any(value, func(e expr.Expr) bool {
		call, ok := e.(expr.Call)
		return ok && len(call.Args) > 0 && !call.IsTotal() && !slices.Contains([]string{"+", "-"}, function.ByID(call.Func).Name)
	})
}

// windowSide is the lower or the upper end of the values that a query wants of a window's order.
type windowSide struct {
	isUpper bool
	reach   logical.Reach
	bounds  []bound
}

// bound is the condition column op value.
type bound struct {
	column expr.Column
	op     string
	value  expr.Expr
}

func (b bound) cond() expr.Expr { return operate(b.column, b.op, b.value, expr.Bool) }

func (b bound) negated() expr.Expr {
	b.op = map[string]string{"<": ">=", "<=": ">", ">": "<=", ">=": "<"}[b.op]
	return b.cond()
}

func operate(left expr.Expr, op string, right expr.Expr, result types.Type) expr.Expr {
	return expr.Call{Func: function.MakeID(op, []types.ID{left.Type().ID, right.Type().ID}, false), Args: []expr.Expr{left, right}, T: result}
}

// sidesOf returns the bounds that some conditions set for the column by which w is ordered, and those conditions.
func sidesOf(w *logical.Window, column expr.Column, conds []expr.Expr) (sides [2]windowSide, used []expr.Expr) {
	lower, upper := &sides[0], &sides[1]
	upper.isUpper = true
	if lower.reach, upper.reach = w.Reach(); w.Order[0].Desc {
		lower.reach, upper.reach = upper.reach, lower.reach
	}
	for _, cond := range conds {
		call, _ := cond.(expr.Call)
		if !simpleComparison(cond) || !expr.Equal(call.Args[0], column) || !isSteadyBound(column.T.ID, call.Args[1]) {
			continue
		}
		switch op, value := function.ByID(call.Func).Name, call.Args[1]; op {
		case ">", ">=":
			lower.bounds = append(lower.bounds, bound{column, op, value})
		case "<", "<=":
			upper.bounds = append(upper.bounds, bound{column, op, value})
		case "=":
			lower.bounds, upper.bounds = append(lower.bounds, bound{column, ">=", value}), append(upper.bounds, bound{column, "<=", value})
		default:
			continue
		}
		used = append(used, cond)
	}
	return sides, used
}

// isSteadyBound reports whether a value can bound a column, and is the same each time.
func isSteadyBound(column types.ID, value expr.Expr) bool {
	times, t := []types.ID{types.Date, types.Timestamp, types.Timestamptz}, value.Type().ID
	if !expr.IsConstant(value) || expr.EffectOf(value) >= expr.Raises {
		return false
	}
	return logical.IsInteger(column) && logical.IsInteger(t) || slices.Contains(times, column) && slices.Contains(times, t)
}

// boundedInput returns the input rows of w that matter to its rows within the bounds among some conditions, and
// the conditions that are such bounds. input is nil if all rows may matter.
func (b windowBounder) boundedInput(w *logical.Window, conds []expr.Expr) (input logical.Node, used []expr.Expr) {
	if len(w.Order) == 0 || logical.Volatile(w) || logical.EffectOf(w) >= expr.Raises {
		return nil, nil
	}
	column, ok := w.Order[0].Expr.(expr.Column)
	if !ok {
		return nil, nil
	}
	sides, used := sidesOf(w, column, conds)
	var wanted, within []expr.Expr
	for i := range sides {
		sides[i].bounds = b.inLocalTime(sides[i])
		for _, x := range sides[i].bounds {
			wanted = append(wanted, x.cond())
		}
	}
	var beyond []logical.Node
	for _, s := range sides {
		if len(s.bounds) == 0 || s.reach.IsUnlimited {
			continue
		}
		if s.reach.Micros > 0 || s.reach.HasDays && column.T.ID == types.Timestamptz {
			if s.bounds = b.widened(s); s.bounds == nil {
				continue
			}
		}
		if s.reach.Rows > 0 {
			neighbours := b.neighbours(w, s, wanted)
			if neighbours == nil {
				continue
			}
			beyond = append(beyond, neighbours...)
		}
		for _, x := range s.bounds {
			within = append(within, x.cond())
		}
	}
	if within == nil {
		return nil, nil
	}
	// NULLs stand at one end of the order, and are neighbours like any other rows.
	nulls := sides[0].reach
	if w.Order[0].NullsFirst == w.Order[0].Desc {
		nulls = sides[1].reach
	}
	if (nulls.IsUnlimited || nulls.Rows > 0) && !isNeverNull(w.Input, column) {
		if !inSlices(w.Input, column.Index) {
			return nil, nil
		}
		beyond = append(beyond, restricted(w.Input, expr.IsNull{X: column}))
	}
	return unionOf(restricted(w.Input, within...), beyond), used
}

// restricted returns the rows of n that satisfy some conditions. Unlike push, it leaves alone the joins and the
// conditions that earlier rules have placed.
func restricted(n logical.Node, conds ...expr.Expr) logical.Node {
	below, above := passing(n, conds)
	if len(below) == 0 {
		return filter(n, above)
	}
	inlined := func(cols []logical.Col, defs []expr.Expr) logical.Node {
		inliner, input := logical.NewInliner(cols, defs), n.Inputs()[0]
		var passed []expr.Expr
		for _, c := range below {
			if x, ok := inliner.InlineAll(c); ok && logical.SuitsAllRows(input, x) {
				passed = append(passed, x)
			} else {
				above = append(above, c)
			}
		}
		return filter(n.With([]logical.Node{restricted(input, passed...)}), above)
	}
	switch x := n.(type) {
	case *logical.Scan:
		return pushScan(x, conds)
	case *logical.Project:
		return inlined(x.Out, x.Exprs)
	case *logical.Aggregate:
		return inlined(x.KeyCols, x.Keys)
	case *logical.Filter, *logical.Limit:
		return filter(n.With([]logical.Node{restricted(n.Inputs()[0], below...)}), above)
	case *logical.Append:
		branches := make([]logical.Node, len(x.All))
		for i, in := range x.All {
			branches[i] = restricted(in, each(below, renamer(x, i))...)
		}
		return filter(x.With(branches), above)
	case *logical.Join:
		return filter(logical.MapInputs(x, func(side logical.Node) logical.Node {
			own, _ := split(below, func(c expr.Expr) bool { return x.SideOf(c) == side })
			return restricted(side, own...)
		}), above)
	}
	return filter(n, conds)
}

// unionOf returns the rows of nodes that have the same columns.
func unionOf(first logical.Node, others []logical.Node) logical.Node {
	if len(others) == 0 {
		return first
	}
	ids := logical.IDs(first.Cols())
	return &logical.Append{All: slices.Insert(others, 0, first), In: slices.Repeat([][]int{ids}, 1+len(others)), Out: first.Cols()}
}

// neighbours returns the input rows beyond the bounds of a side that are within its reach of rows, or nil if
// a scan cannot seek them. wanted are the conditions on the rows whose results count.
func (b windowBounder) neighbours(w *logical.Window, s windowSide, wanted []expr.Expr) []logical.Node {
	column := s.bounds[0].column
	if !inSlices(w.Input, column.Index) {
		return nil
	}
	outside := s.bounds[0].negated()
	if len(s.bounds) > 1 {
		var either expr.Or
		for _, x := range s.bounds {
			either.Args = append(either.Args, x.negated())
		}
		outside = either
	}
	outwards := slices.Clone(w.Order)
	for i := 0; i < len(outwards) && s.isUpper == w.Order[0].Desc; i++ {
		outwards[i].Desc, outwards[i].NullsFirst = !outwards[i].Desc, !outwards[i].NullsFirst
	}
	nearest := func(conds ...expr.Expr) logical.Node {
		count := expr.Const{Value: vector.IntDatum(s.reach.Rows), T: types.Of(types.Int8)}
		return &logical.Limit{Input: &logical.Sort{Input: restricted(w.Input, conds...), Keys: outwards, Limit: s.reach.Rows}, Count: count}
	}
	if len(w.Partition) == 0 {
		return []logical.Node{nearest(outside)}
	}
	series := w.Partition[0]
	if len(w.Partition) > 1 || s.reach.Rows > 1 || !seeksSeries(w.Input, series, column) {
		return nil
	}
	// The search must know its series. Otherwise it would look for further ones in every slice.
	present := func(conds ...expr.Expr) (logical.Node, expr.Expr) {
		key := logical.Col{ID: b.options.NextID, Name: "series", T: series.Type()}
		b.options.NextID++
		keys := &logical.Project{Input: restricted(w.Input, slices.Concat(wanted, conds)...), Exprs: w.Partition, Out: []logical.Col{key}}
		return Prune(keys, logical.Columns(keys)), key.Ref()
	}
	all, key := present()
	same := equalValues(series, key)
	if same == nil {
		return nil
	}
	// Further rows beyond the bounds do no harm. For very many series, it costs less to take all of them.
	branches := []logical.Node{firstOfEach(restricted(w.Input, outside), series, outwards), restricted(w.Input, outside)}
	found := []logical.Node{&logical.Choose{Probes: []logical.Node{all}, Branches: branches, Otherwise: 1, On: same}}
	if isNull := (expr.IsNull{X: series}); !isNeverNull(w.Input, series) {
		null, _ := present(isNull)
		found = append(found, &logical.Join{Kind: physical.Semi, Left: nearest(outside, isNull), Right: null})
	}
	return found
}

// equalValues returns a = b for two values of one type, or nil if that needs more than a plain operator.
func equalValues(a, b expr.Expr) expr.Expr {
	t := a.Type().ID
	if t == types.Varchar {
		t = types.Text
	}
	if sig := function.Operator("=", t, t); sig != nil {
		return expr.Call{Func: sig.ID, Args: []expr.Expr{a, b}, T: expr.Bool}
	}
	return nil
}

// isNeverNull reports whether e is a NOT NULL column of the table that n reads.
func isNeverNull(n logical.Node, e expr.Expr) bool {
	column, ok := e.(expr.Column)
	at := slices.IndexFunc(n.Cols(), func(c logical.Col) bool { return c.ID == column.Index })
	if !ok || at < 0 {
		return false
	}
	switch n := n.(type) {
	case *logical.Scan:
		return n.Ordinals[at] >= 0 && n.Table.Columns[n.Ordinals[at]].NotNull
	case *logical.Project:
		return isNeverNull(n.Input, n.Exprs[at])
	case *logical.Filter, *logical.Window:
		return isNeverNull(n.Inputs()[0], e)
	}
	return false
}
