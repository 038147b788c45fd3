package estimate

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// These guesses apply where statistics say nothing. They are round numbers, not measurements.
const (
	// EqualShare is the fraction of rows that an equality keeps.
	EqualShare = 0.05
	// OtherShare is the fraction of rows that any other condition keeps.
	OtherShare = 0.3
	// LimitRows is the value of a LIMIT that is not a constant.
	LimitRows = 100
	// SetRows is the number of rows from one call of a set-returning function.
	SetRows = 100

	// unmatchedShare is the least fraction of rows without a partner, for a query that asks for such rows.
	unmatchedShare = 0.5

	groupShare    = 0.1   // groups per row
	minRangeShare = 0.001 // rows may have arrived beyond the sampled range
	cteRows       = 1000  // of a WITH query that is computed once
	recursions    = 10    // as in PostgreSQL
	maxRows       = 1e100 // keeps the product of many tables finite
)

// Relation is the estimated output of a plan node.
type Relation struct {
	Rows float64
	// column describes the column that expr.Column.Index names. It is nil if nothing is known.
	column func(index int) column
	// evaluate is Source.Evaluate for the rows of a table, and otherwise nil.
	evaluate func(expr.Expr) (vector.Datum, error)
}

// column describes a column as it is in the table that it comes from, before any filter. The zero
// value stands for a column of unknown origin.
type column struct {
	Values
	typ        types.ID
	sourceRows float64
	isSampled  bool    // Values come from a sample that is large enough to rely on
	fixed      bool    // a filter has left only one of the values
	outside    float64 // the fraction of the values that a filter's bounds have excluded
	isPadded   bool    // an outer join makes it NULL in the rows without a partner
}

// describe returns what is known about the values of e. A cast is assumed to keep them distinct.
func (r Relation) describe(e expr.Expr) column {
	switch e := e.(type) {
	case expr.Column:
		if r.column != nil {
			return r.column(e.Index)
		}
	case expr.Call:
		switch sig := function.ByID(e.Func); {
		case sig == nil:
		case sig.Kind == function.Cast:
			return r.describe(e.Args[0])
		case sig.Routine == 0 && (sig.Name == "lower" || sig.Name == "upper") && logical.IsText(e.T.ID) && logical.IsText(e.Args[0].Type().ID):
			// Few values differ only in their case. The common values and the histogram do not apply.
			c := r.describe(e.Args[0])
			return column{Values: Values{Distinct: c.Distinct, NullShare: c.NullShare}, typ: e.T.ID, sourceRows: c.sourceRows}
		}
	}
	return column{}
}

func (r Relation) withRows(rows float64) Relation {
	r.Rows = min(max(1, rows), maxRows)
	return r
}

// project returns r with other columns. definition returns the expression for one, or nil.
func (r Relation) project(definition func(index int) expr.Expr) Relation {
	return Relation{Rows: r.Rows, column: func(i int) column { return r.describe(definition(i)) }}
}

// comparison splits a call with two operands, and moves a constant operand to the right.
func comparison(e expr.Expr) (op string, left, right expr.Expr) {
	call, _ := e.(expr.Call)
	sig := function.ByID(call.Func)
	if sig == nil || len(call.Args) != 2 {
		return "", nil, nil
	}
	if !hasColumns(call.Args[0]) {
		return cmp.Or(mirrored[sig.Name], sig.Name), call.Args[1], call.Args[0]
	}
	return sig.Name, call.Args[0], call.Args[1]
}

var mirrored = map[string]string{"<": ">", "<=": ">=", ">": "<", ">=": "<="}

func hasColumns(e expr.Expr) bool {
	return expr.Any(e, func(x expr.Expr) bool { _, is := x.(expr.Column); return is })
}

// filter returns the rows of r on which all conditions hold.
func (r Relation) filter(conds []expr.Expr) Relation {
	kept := Relation{column: func(i int) column {
		c := r.describe(expr.Column{Index: i})
		c.fixed = c.fixed || slices.ContainsFunc(conds, func(cond expr.Expr) bool {
			op, x, y := comparison(cond)
			col, ok := x.(expr.Column)
			return op == "=" && ok && col.Index == i && !hasColumns(y)
		})
		bounds := slices.DeleteFunc(slices.Clone(conds), func(cond expr.Expr) bool {
			op, x, y := comparison(cond)
			col, ok := x.(expr.Column)
			return mirrored[op] == "" || !ok || col.Index != i || hasColumns(y)
		})
		// Asking r for the column again would take exponential time in nested filters.
		alone := Relation{Rows: r.Rows, evaluate: r.evaluate, column: func(int) column { return c }}
		c.outside = max(c.outside, 1-alone.share(bounds))
		return c
	}}
	return kept.withRows(r.Rows * r.share(conds))
}

// share returns the fraction of the rows on which all conditions hold.
func (r Relation) share(conds []expr.Expr) float64 {
	// The bounds of one column are not independent: together they leave one interval.
	type interval struct {
		of expr.Expr
		bounds
	}
	var intervals []interval
	// Nor are two lists of values for one column. One of them usually contains the other.
	var listed map[int]float64
	share := 1.0
	for _, c := range conds {
		if !hasColumns(c) && hasParams(c) { // it keeps all rows or none, and the plan matters only if it keeps all
			continue
		}
		if id, ok := listedColumn(c); ok && len(conds) > 1 {
			if listed == nil {
				listed = map[int]float64{}
			}
			before, own := cmp.Or(listed[id], 1), r.shareOf(c)
			listed[id] = min(before, own)
			share *= listed[id] / before
			continue
		}
		op, x, y := comparison(c)
		at, ok := 0.0, false
		if mirrored[op] != "" {
			at, ok = r.shareBelow(r.describe(x), y, op == "<=" || op == ">")
		}
		if !ok {
			share *= r.shareOf(c)
			continue
		}
		i := slices.IndexFunc(intervals, func(in interval) bool { return expr.Equal(in.of, x) })
		if i < 0 {
			i, intervals = len(intervals), append(intervals, interval{x, allValues})
		}
		intervals[i].narrow(at, op[0] == '<')
	}
	for _, in := range intervals {
		share *= in.share(r.describe(in.of))
	}
	return share
}

func hasParams(e expr.Expr) bool {
	return expr.Any(e, func(x expr.Expr) bool { _, is := x.(expr.Param); return is })
}

// listedColumn returns the column that a condition compares with one value or a list of them.
func listedColumn(cond expr.Expr) (id int, ok bool) {
	switch c := cond.(type) {
	case expr.Call:
		op, x, y := comparison(c)
		column, isPlain := x.(expr.Column)
		return column.Index, op == "=" && isPlain && !hasColumns(y)
	case expr.In:
		ok = !c.Not
	case expr.Or:
		ok = !slices.ContainsFunc(c.Args, func(arm expr.Expr) bool { op, _, _ := comparison(arm); return op != "=" })
	}
	if !ok {
		return 0, false
	}
	if columns := expr.Columns(cond); len(columns) > 0 && slices.Min(columns) == slices.Max(columns) {
		return columns[0], true
	}
	return 0, false
}

// shareOf returns the fraction of the rows on which one condition holds.
func (r Relation) shareOf(cond expr.Expr) float64 {
	switch c := cond.(type) {
	case expr.Call:
		if len(c.Args) == 2 && isLiteral(c.Args[0]) && isLiteral(c.Args[1]) {
			// A branch of a UNION ALL gets such a condition, and then returns all of its rows or none.
			if d, ok := r.known(c); ok && d.I == 0 {
				return 0
			}
			return 1
		}
		if c.Func == function.Unexpired || c.Func == function.UnexpiredInZone {
			return 1 // expired rows are soon removed, so nearly all rows pass
		}
		if x, array, ok := equalsAny(c); ok {
			return min(1, Elements(array)*r.equalShare(x))
		}
	case expr.Column:
		if v := r.describe(c); v.isSampled && v.typ == types.Bool {
			return r.listShare(c, []expr.Expr{logical.True()})
		}
	case expr.And:
		return r.share(c.Args)
	case expr.Or:
		rejected := 1.0
		for _, arg := range c.Args {
			rejected *= 1 - r.share([]expr.Expr{arg})
		}
		return 1 - rejected
	case expr.Not:
		return negateIf(true, r.shareOf(c.X))
	case expr.In:
		return negateIf(c.Not, r.listShare(c.X, c.List))
	case expr.IsNull:
		if r.describe(c.X).isPadded {
			return unmatchedShare
		}
		if v := r.describe(c.X); v.Distinct > 0 || v.NullShare > 0 {
			return negateIf(c.Not, v.NullShare)
		}
		return negateIf(c.Not, EqualShare)
	}
	switch op, x, y := comparison(cond); op {
	case "=", "<>":
		if hasColumns(y) {
			return negateIf(op == "<>", EqualShare)
		}
		return negateIf(op == "<>", r.listShare(x, []expr.Expr{y}))
	case "~~", "~~*", "!~~", "!~~*": // people search with LIKE for what is rare
		return negateIf(op[0] == '!', max(EqualShare, r.equalShare(x)))
	}
	return OtherShare
}

func isLiteral(e expr.Expr) bool {
	_, ok := e.(expr.Const)
	return ok
}

func negateIf(not bool, share float64) float64 {
	if not {
		return max(1-share, minRangeShare)
	}
	return share
}

// equalShare returns the fraction of the rows in which e has one given value.
func (r Relation) equalShare(e expr.Expr) float64 {
	if v := r.describe(e); v.Distinct > 0 {
		return (1 - v.NullShare) / v.Distinct
	}
	return EqualShare
}

// Groups returns the number of different combinations of the keys.
func (r Relation) Groups(keys []expr.Expr) float64 {
	groups := 1.0
	for _, k := range keys {
		c := r.describe(k)
		if c.fixed {
			continue
		}
		distinct := c.Distinct
		if distinct == 0 {
			distinct = max(1, r.Rows*groupShare/groups)
		}
		groups = min(groups*distinct, r.Rows)
	}
	return max(1, groups)
}

// aggregate returns one row for each group. key returns the key that a result column holds, or nil.
func (r Relation) aggregate(keys []expr.Expr, key func(index int) expr.Expr) Relation {
	return r.project(key).withRows(r.Groups(keys))
}

func (r Relation) limit(count expr.Expr) Relation {
	switch c, isConst := count.(expr.Const); {
	case count == nil, isConst && c.Value.Null:
		return r
	case isConst:
		return r.withRows(min(r.Rows, float64(c.Value.I)))
	}
	return r.withRows(min(r.Rows, LimitRows))
}

// Condition is the condition of a join.
type Condition struct {
	// LeftKeys and RightKeys are expressions over the two sides that are equal in pairs.
	LeftKeys, RightKeys []expr.Expr
	// Others is the number of further conditions, and Inequalities how many of those order the two sides.
	Others, Inequalities int
}

// PairShare returns the fraction of all pairs of rows that satisfy a join condition.
func PairShare(left, right Relation, on Condition) float64 {
	combinations, largest, parentRows := 1.0, 1.0, 1.0
	for i := range on.LeftKeys {
		l, r := left.describe(on.LeftKeys[i]), right.describe(on.RightKeys[i])
		// Most joins follow a foreign key to the smaller table, which has each key once.
		parent := min(cmp.Or(l.sourceRows, left.Rows), cmp.Or(r.sourceRows, right.Rows))
		distinct := max(cmp.Or(l.distinctFor(r, left.Rows), parent), cmp.Or(r.distinctFor(l, right.Rows), parent), 1)
		// The rules copy the bounds of a join key to the other side. The rows that remain still find each other.
		distinct = max(1, distinct*(1-min(l.outside, r.outside)))
		combinations, largest, parentRows = combinations*distinct, max(largest, distinct), max(parentRows, parent)
	}
	// The columns of a composite key depend on each other, so their product would be far too large.
	share := 1 / max(largest, min(combinations, parentRows))
	for range on.Others {
		share *= OtherShare
	}
	return share
}

// distinctFor returns the number of values among which a row with column c has its value, for a join with
// the column other. The relation of c has so many rows.
//
// A calendar of 200 years is joined with the sales of five. If a condition leaves few of its rows, they are
// surely meant to lie in those five years, and so each of them matches far more sales than its share.
func (c *column) distinctFor(other column, rows float64) float64 {
	if c.Min >= c.Max || other.Min >= other.Max || c.Distinct < c.sourceRows/2 {
		return c.Distinct
	}
	overlap := (min(c.Max, other.Max) - max(c.Min, other.Min)) / (c.Max - c.Min)
	if overlap <= 0 || overlap > 0.5 {
		return c.Distinct
	}
	return min(c.Distinct, max(rows, c.Distinct*overlap))
}

// joinRows returns the number of rows of a join.
func joinRows(kind physical.JoinKind, left, right Relation, on Condition) float64 {
	pairs := left.Rows * right.Rows * PairShare(left, right, on)
	switch kind {
	case physical.Inner:
		return pairs
	case physical.Left:
		return max(pairs, left.Rows)
	case physical.Right:
		return max(pairs, right.Rows)
	case physical.Full:
		return max(pairs, left.Rows, right.Rows)
	case physical.Semi:
		return min(pairs, left.Rows)
	default:
		// Even if every row is likely to have a match, the query expects some that have none.
		return max(left.Rows-pairs, left.Rows*unmatchedShare)
	}
}

// callRows returns the number of rows of one call of a set-returning function.
func callRows(f function.ID, args []expr.Expr) float64 {
	sig := function.ByID(f)
	if sig == nil { // a plain value
		return 1
	}
	if sig.Name == "unnest" && len(args) > 0 {
		return Elements(args[0])
	}
	if sig.Name != "generate_series" {
		return SetRows
	}
	series := [3]float64{2: 1} // start, stop and step
	for i, arg := range args {
		c, _ := arg.(expr.Const)
		at, ok := Position(c.T.ID, c.Value)
		if !ok || i >= len(series) || i == 2 && at == 0 {
			return SetRows
		}
		series[i] = at
	}
	return max(1, (series[1]-series[0])/series[2]+1)
}
