package span

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/keytype"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
)

// Column is a column of a key, as conditions name it. Expr is an expression over the table's columns.
type Column struct {
	Expr expr.Expr
	Type types.Type
}

// Conditions are the conjuncts from which spans are built.
type Conditions struct {
	// Filter has those that the scan tests itself.
	Filter []expr.Expr
	// Probe, if not nil, has those of a join above the scan.
	Probe *logical.Probe
}

// each calls f for every conjunct, with its position in Filter or -1.
func (c Conditions) each(f func(cond expr.Expr, position int)) {
	for i, cond := range c.Filter {
		f(cond, i)
	}
	if c.Probe != nil {
		for _, cond := range c.Probe.Conds {
			f(cond, -1)
		}
	}
}

// isFed reports whether e is a parameter of the Probe. The placeholders of package reuse have numbers far
// above those.
func (c Conditions) isFed(e expr.Expr) bool {
	p, ok := e.(expr.Param)
	return ok && c.Probe != nil && p.N >= c.Probe.First && p.N < c.Probe.First+c.Probe.Params
}

// On returns what the conjuncts say about one column, which is at a position in its key. The conditions
// that fix the column come first, the most selective one before the others.
func (c Conditions) On(column Column, position int) (all []physical.KeyCond) {
	c.each(func(cond expr.Expr, conjunct int) { all = c.appendConds(all, column, position, cond, conjunct) })
	sortConds(all)
	return all
}

// sortConds orders conditions as a physical.Span has them.
func sortConds(conds []physical.KeyCond) {
	rank := func(c *physical.KeyCond) int {
		switch {
		case !c.Op.Fixes():
			return 3
		case c.IsFed:
			return 1
		case c.Op == physical.KeyEqual || c.Op == physical.KeyNull:
			return 0
		}
		return 2
	}
	slices.SortStableFunc(conds, func(a, b physical.KeyCond) int { return cmp.Or(a.Key-b.Key, rank(&a)-rank(&b)) })
}

// appendConds appends what one conjunct says about a column.
func (c Conditions) appendConds(dst []physical.KeyCond, column Column, position int, cond expr.Expr, conjunct int) []physical.KeyCond {
	if k, ok := column.cond(cond); ok {
		k.Key, k.Cond, k.IsFed = position, conjunct, slices.ContainsFunc(k.Values, c.isFed)
		if k.Op.IsPattern() {
			k.Cond = -1 // it says more than its prefix
		}
		// A Feed supplies whole values. It cannot be mixed with other values in a list.
		if c.Probe == nil || !slices.ContainsFunc(k.Values, func(v expr.Expr) bool { return k.IsFed != c.isFed(v) || !k.IsFed && expr.Any(v, c.isFed) }) {
			return append(dst, k)
		}
		return dst
	}
	for _, bound := range NetworkBounds(cond) {
		dst = c.appendConds(dst, column, position, bound, -1)
	}
	id, isPlain := column.Expr.(expr.Column)
	if t := column.Type.ID; !isPlain || !Instants(t) && t != types.Date && !logical.IsInteger(t) || c.Probe != nil && expr.Any(cond, c.isFed) {
		return dst
	}
	for _, b := range (&bounder{id: id.Index, t: column.Type.ID}).of(cond) {
		// The end of a bucket may be infinity, which does not exclude itself.
		b.Key, b.Op = position, max(b.Op, physical.KeyAtMost)
		dst = append(dst, b)
	}
	return dst
}

// is reports whether e is the column, apart from a cast that keeps the order of its values and keeps them
// distinct. The binder adds such a cast to compare a column with a list of a wider type.
func (k Column) is(e expr.Expr) bool {
	if expr.Equal(e, k.Expr) {
		return true
	}
	call, ok := e.(expr.Call)
	if !ok || len(call.Args) != 1 {
		return false
	}
	from := call.Args[0].Type().ID
	sig := function.ByID(call.Func)
	isWidening := logical.WidensInteger(call) || sig != nil && sig.Kind == function.Cast && call.T.Mod < 0 &&
		(from == types.Float4 && call.T.ID == types.Float8 || from == types.Date && call.T.ID == types.Timestamp ||
			from == types.Cidr && call.T.ID == types.Inet)
	return isWidening && k.is(call.Args[0])
}

// isFor is like is, for an operand that is compared with a value. A local time that is cast to an instant
// compares with another instant just as it does without the cast.
func (k Column) isFor(e, value expr.Expr) bool {
	if call, ok := e.(expr.Call); ok && len(call.Args) == 1 && call.T.ID == types.Timestamptz && call.T.Mod < 0 && value.Type().ID == types.Timestamptz {
		sig, from := function.ByID(call.Func), call.Args[0].Type().ID
		if sig != nil && sig.Kind == function.Cast && (from == types.Date || from == types.Timestamp) && expr.Equal(call.Args[0], k.Expr) {
			return true
		}
	}
	return k.is(e)
}

// accepts reports whether the column can be searched for the value of e.
func (k Column) accepts(e expr.Expr) bool {
	return expr.IsConstant(e) && keytype.Comparable(k.Type.ID, e.Type().ID)
}

// cond returns the condition that says the same about the column as a conjunct, or for a pattern a little less.
func (k Column) cond(e expr.Expr) (c physical.KeyCond, ok bool) {
	switch e := e.(type) {
	case expr.Call:
		if c, ok = k.call(e); ok {
			return c, true
		}
	case expr.In:
		if !e.Not && len(e.List) > 0 && k.isFor(e.X, e.List[0]) && !slices.ContainsFunc(e.List, func(v expr.Expr) bool { return !k.accepts(v) }) {
			return physical.KeyCond{Op: physical.KeyIn, Values: e.List}, true
		}
	case expr.Or:
		return k.anyOf(e.Args)
	case expr.IsNull:
		if c.Op = physical.KeyNull; e.Not {
			c.Op = physical.KeyNotNull
		}
		// A row value IS NULL if all its fields are, although it is stored as a value.
		return c, k.is(e.X) && k.Type.ID != types.Record
	case expr.IsTruth:
		return truth(e.Want), !e.Not && k.is(e.X)
	case expr.Not:
		return truth(false), k.is(e.X)
	}
	if k.Type.ID == types.Bool && k.is(e) {
		return truth(true), true
	}
	return c, false
}

func truth(v bool) physical.KeyCond {
	return physical.KeyCond{Op: physical.KeyEqual, Values: []expr.Expr{expr.Const{Value: vector.BoolDatum(v), T: expr.Bool}}}
}

// anyOf is cond for a disjunction of equalities, which is a list.
func (k Column) anyOf(arms []expr.Expr) (list physical.KeyCond, ok bool) {
	list.Op = physical.KeyIn
	for _, arm := range arms {
		c, ok := k.cond(arm)
		if !ok || c.Op != physical.KeyEqual && c.Op != physical.KeyIn {
			return list, false
		}
		list.Values = append(list.Values, c.Values...)
	}
	return list, true
}

// comparisons has the operators of the KeyOps from KeyLess to KeyGreater.
var comparisons = []string{"<", "<=", "=", ">=", ">"}

// call is cond for an operator or a function.
func (k Column) call(e expr.Call) (c physical.KeyCond, ok bool) {
	sig := function.ByID(e.Func)
	if sig == nil || sig.Routine != 0 || len(e.Args) < 2 {
		return c, false
	}
	if op := slices.Index(comparisons, sig.Name); op >= 0 && len(e.Args) == 2 {
		if k.isFor(e.Args[0], e.Args[1]) {
			return k.compare(physical.KeyOp(op), e.Args[1])
		}
		if k.isFor(e.Args[1], e.Args[0]) {
			return k.compare(physical.KeyGreater-physical.KeyOp(op), e.Args[0])
		}
		return c, false
	}
	switch sig.Name {
	case "fasti_any":
		name, isKnown := e.Args[0].(expr.Const)
		eq, array := function.ByID(function.ID(name.Value.S)), e.Args[len(e.Args)-1]
		t := array.Type().ID
		return physical.KeyCond{Op: physical.KeyAny, Values: e.Args[2:]}, isKnown && eq != nil && eq.Name == "=" && k.is(e.Args[1]) &&
			expr.IsConstant(array) && t.IsArray() && keytype.Comparable(k.Type.ID, t.Elem())
	case "~~":
		c.Op = physical.KeyLike
	case "^@", "starts_with":
		c.Op = physical.KeyPrefix
	case "~":
		c.Op = physical.KeyRegex
	default:
		return c, false
	}
	pattern, isKnown := e.Args[1].(expr.Const)
	c.Values = e.Args[1:]
	return c, len(e.Args) == 2 && logical.IsText(k.Type.ID) && k.is(e.Args[0]) && k.accepts(e.Args[1]) && (!isKnown || c.Op.Prefix(pattern.Value.S) != "")
}

// compare is cond for column op value.
func (k Column) compare(op physical.KeyOp, value expr.Expr) (c physical.KeyCond, ok bool) {
	if op == physical.KeyEqual && value.Type().ID == types.Timestamptz && k.Type.ID != types.Timestamptz {
		op = physical.KeyIn // two local times can be the same instant
	}
	return physical.KeyCond{Op: op, Values: []expr.Expr{value}, IsInexact: !keytype.IsExact(k.Type.ID, value.Type().ID)}, k.accepts(value)
}

// Terms returns the conditions that an inverted index can look up for one of its keys.
func (c Conditions) Terms(column Column, position int) (all []physical.KeyCond) {
	c.each(func(cond expr.Expr, conjunct int) {
		if k, ok := column.termCond(cond); ok {
			// The terms of a search must all be in a row, so a Feed can give them only if it has one row.
			if k.Key, k.Cond, k.IsFed = position, conjunct, c.isFed(k.Values[0]); conjunct >= 0 || k.IsFed && c.Probe.IsSingle {
				all = append(all, k)
			}
		}
	})
	return all
}

// termCond returns what one conjunct asks of a key of an inverted index.
func (k Column) termCond(f expr.Expr) (c physical.KeyCond, ok bool) {
	call, ok := f.(expr.Call)
	if !ok || len(call.Args) != 2 {
		return c, false
	}
	sig := function.ByID(call.Func)
	if sig == nil || sig.Routine != 0 {
		return c, false
	}
	key, value := call.Args[0], call.Args[1]
	switch sig.Name {
	case "@>":
		c.Op = physical.KeyContains
	case "<@":
		c.Op, key, value = physical.KeyContains, value, key
	case "&&":
		if c.Op = physical.KeyOverlaps; !k.is(key) {
			key, value = value, key
		}
	case "@?":
		c.Op = physical.KeyHasPath
	case "@@":
		if c.Op = physical.KeyMatchesPath; k.Type.ID == types.JSONB {
			break
		}
		if key.Type().ID == types.TSQuery {
			key, value = value, key
		}
		c.Op, c.Values = physical.KeyMatches, []expr.Expr{value}
		return c, k.Type.ID == types.TSVector && k.is(key) && expr.IsConstant(value)
	case "?":
		c.Op = physical.KeyHasKey
	case "?|":
		c.Op = physical.KeyHasAnyKey
	case "?&":
		c.Op = physical.KeyHasAllKeys
	default:
		return c, false
	}
	// Elements of another type would be encoded differently, and so have other terms.
	sameType := k.Type.ID == types.JSONB || value.Type().ID == k.Type.ID
	c.Values = []expr.Expr{value}
	return c, k.is(key) && sameType && expr.IsConstant(value)
}
