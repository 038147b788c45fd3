package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// orderedSet binds a call with WITHIN GROUP and returns the column that the
// Aggregate node will give for it.
func (b *Binder) orderedSet(name string, e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	dsc := *sc // direct arguments are evaluated below the aggregation, too
	var subs []attachment
	dsc.scalars, dsc.guard = &subs, nil
	direct, _, err := b.callArgs(e, &dsc)
	if err != nil {
		return nil, err
	}
	inner := *sc
	inner.inAggregate = true
	inner.scalars, inner.guard = &subs, nil
	directSubs := len(subs)
	all := slices.Clone(direct)
	var keys []physical.SortKey
	for _, o := range e.OrderBy {
		x, err := b.bind(o.Expr, &inner)
		if err != nil {
			return nil, err
		}
		keys = append(keys, physical.SortKey{Desc: o.Desc != (o.Using == ">"), NullsFirst: o.NullsFirst})
		all = append(all, x)
	}
	sig, err := b.orderedSignature(name, expr.Types(all), len(direct), len(keys), e.Pos)
	if err != nil {
		return nil, err
	}
	filter, err := b.aggregateFilter(e, &inner)
	if err != nil {
		return nil, err
	}
	// The direct arguments have no say in which query the aggregate belongs to.
	owner, err := sc.aggregateOwner(logical.Agg{Args: all[len(direct):], Filter: filter}, subs[directSubs:], e.Pos)
	if err != nil {
		return nil, err
	}
	for i, d := range direct {
		if ReadsAny(d, owner.group.cols) {
			return nil, sqlerr.New(sqlerr.GroupingError, "aggregate function calls cannot be nested").At(loc(e.Args[i].Expr))
		}
		read := logical.Set{}
		addUntagged(read, d)
		for _, sub := range subs[:directSubs] {
			sub.reads(read)
		}
		for s := sc; s != owner; s = s.parent {
			if s.hasAny(read) {
				return nil, sqlerr.New(sqlerr.GroupingError, "outer-level aggregate cannot contain a lower-level variable in its direct arguments").At(loc(e.Args[i].Expr))
			}
		}
	}
	b.showArguments(sig, all, e)
	t := types.Of(sig.Result)
	if sig.Variadic {
		for i := range keys {
			pair, _, err := b.unify([]expr.Expr{all[len(direct)+i], all[i]}, "WITHIN GROUP", func(int) int { return loc(e.Args[i].Expr) })
			if err != nil {
				return nil, err
			}
			all[len(direct)+i], all[i] = pair[0], pair[1]
		}
	} else if all, t, err = b.arguments(sig, all, e.Pos); err != nil {
		return nil, err
	}
	agg := logical.Agg{Func: sig.ID, Args: all[len(direct):], Filter: filter, T: t}
	for i := range keys {
		keys[i].Expr = agg.Args[i]
	}
	agg.Order = keys
	for _, d := range all[:len(direct)] {
		owner.group.direct = append(owner.group.direct, d)
		agg.Direct = append(agg.Direct, clean(d, owner.level))
	}
	return b.addAggregate(sc, owner, name, agg, subs), nil
}

// orderedSignature resolves a call with so many direct and ordered arguments.
func (b *Binder) orderedSignature(name string, ts []types.Type, direct, ordered, pos int) (*function.Signature, error) {
	sig, err := function.Resolve(name, ts)
	if err != nil {
		return nil, resolve.WithPosition(err, pos)
	}
	switch sig.Kind {
	case function.Aggregate:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP", name).At(pos)
	case function.Window:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "window function %s cannot have WITHIN GROUP", name).At(pos)
	case function.OrderedSet:
	default:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "WITHIN GROUP specified, but %s is not an aggregate function", name).At(pos)
	}
	switch {
	case sig.Variadic && direct != ordered:
		return nil, function.NotFound(name, ts).WithHint("To use the hypothetical-set aggregate %s, the number of hypothetical direct arguments (here %d) must match the number of ordering columns (here %d).", name, direct, ordered).At(pos)
	case !sig.Variadic && direct != len(sig.Args)-1:
		return nil, function.NotFound(name, ts).WithHint("There is an ordered-set aggregate %s, but it requires %d direct arguments, not %d.", name, len(sig.Args)-1, direct).At(pos)
	}
	return sig, nil
}

// aggregateFilter binds FILTER; sc is the scope of the arguments.
func (b *Binder) aggregateFilter(e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	if e.Filter == nil {
		return nil, nil
	}
	fsc := *sc
	fsc.clause = inFilter
	return b.condition(e.Filter, &fsc, "FILTER")
}

// noAggregate refuses an aggregate call where none may stand.
func noAggregate(sc *scope, pos int) error {
	switch {
	case sc.clause == inFilter:
		return sqlerr.New(sqlerr.GroupingError, "%s", inFilter.noAggregates()).At(pos)
	case sc.inAggregate:
		return sqlerr.New(sqlerr.GroupingError, "aggregate function calls cannot be nested").At(pos)
	case sc.group == nil:
		return sqlerr.New(sqlerr.GroupingError, "%s", sc.clause.noAggregates()).At(pos)
	case slices.ContainsFunc(sc.items, func(it *item) bool { return it.self }):
		return sqlerr.New(sqlerr.InvalidRecursion, "aggregate functions are not allowed in a recursive query's recursive term").At(pos)
	}
	return nil
}

// addAggregate adds a call written in sc, and its subqueries, to the query owner, unless the query
// has an equal call. It returns the column of the result.
func (b *Binder) addAggregate(sc, owner *scope, name string, agg logical.Agg, subs []attachment) expr.Expr {
	if owner != sc {
		agg = cleanAgg(agg, owner.level)
	}
	g := owner.group
	g.before = append(g.before, subs...)
	key, stable := aggKey(agg)
	if i, ok := g.byKey[key]; ok && stable {
		return g.cols[i].Ref()
	}
	if g.byKey == nil {
		g.byKey = map[string]int{}
	}
	g.byKey[key] = len(g.aggs)
	g.aggs = append(g.aggs, agg)
	g.cols = append(g.cols, b.col(name, agg.T))
	return g.cols[len(g.cols)-1].Ref()
}

// checkDirect refuses direct arguments of columns that are not grouped.
func (g *groupCheck) checkDirect(direct []expr.Expr) error {
	for _, d := range direct {
		if _, err := g.fix(d); err != nil {
			if x, ok := err.(*sqlerr.Error); ok && x.Code == sqlerr.GroupingError {
				return x.WithDetail("Direct arguments of an ordered-set aggregate must use only grouped columns.")
			}
			return err
		}
	}
	return nil
}
