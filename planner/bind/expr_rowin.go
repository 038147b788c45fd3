package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// rowInValue is (x, y) [NOT] IN (query) in an expression. It looks the row up among the distinct rows of the query.
// Only a NULL can make the answer unknown if the row is not there, so only then is it compared with all of them.
func (b *Binder) rowInValue(e *ast.In, row *ast.Row, sc *scope) (expr.Expr, error) {
	xs, err := b.bindAll(row.Elems, sc)
	if err != nil {
		return nil, err
	}
	before := b.entered
	r, err := b.subquery(e.Query, sc)
	if err != nil {
		return nil, err
	}
	test, err := b.compareRows("=", xs, r, e.Pos)
	if err != nil {
		return nil, err
	}
	// The query is bound three times, and the row is computed more than once.
	pairs, isAnd := test.(expr.And)
	mayRepeat := b.entered-before <= maxCopiedQuery && len(logical.Free(r.node)) == 0 && logical.EffectOf(r.node) < expr.Raises &&
		!logical.Volatile(r.node) && !readsWork(r.node, nil) && expr.VolatilityOf(test) != function.Volatile && expr.EffectOf(test) < expr.Raises
	isOneRow := !slices.ContainsFunc(xs, func(x expr.Expr) bool { return !expr.IsConstant(x) })
	if !isAnd || !mayRepeat || isOneRow || slices.ContainsFunc(pairs.Args, func(p expr.Expr) bool { return !isEquality(p) }) {
		return b.anyOf(xs, "=", false, e.Not, r, sc, e.Pos)
	}
	distinct := &logical.Aggregate{Input: r.node}
	values := attachment{node: distinct}
	for _, pair := range pairs.Args {
		equal, _ := pair.(expr.Call)
		key := b.col("key", equal.Args[1].Type())
		distinct.Keys, distinct.KeyCols = append(distinct.Keys, equal.Args[1]), append(distinct.KeyCols, key)
		equal.Args = []expr.Expr{equal.Args[0], key.Ref()}
		values.on = append(values.on, equal)
	}
	found := b.marked(&values)
	if err := b.scalar(values, sc, e.Pos); err != nil {
		return nil, err
	}
	hasNulls, err := b.hasNullRows(e.Query, sc, e.Pos)
	if err != nil {
		return nil, err
	}
	if r, err = b.subquery(e.Query, sc); err != nil {
		return nil, err
	}
	isDoubtful := expr.Or{Args: append(nullTests(xs), hasNulls)}
	compared, err := b.anyOf(xs, "=", false, e.Not, r, sc.unless(found, true).where(isDoubtful), e.Pos)
	return expr.Case{T: expr.Bool, Else: boolean(e.Not), Whens: []expr.When{
		{Cond: found, Then: boolean(!e.Not)}, {Cond: isDoubtful, Then: compared},
	}}, err
}

// hasNullRows returns whether an uncorrelated query has a NULL in some row.
func (b *Binder) hasNullRows(q ast.Query, sc *scope, pos int) (expr.Expr, error) {
	r, err := b.subquery(q, sc)
	if err != nil {
		return nil, err
	}
	count, err := function.Resolve("count", nil)
	if err != nil {
		return nil, err
	}
	columns := logical.Refs(r.cols)
	bigint := types.Of(types.Int8)
	rows := b.col("count", bigint)
	counted := *sc
	counted.guard = nil // the hash table has run the query anyway
	if err := b.scalar(attachment{node: &logical.Aggregate{
		Input: r.node, Aggs: []logical.Agg{{Func: count.ID, T: bigint, Filter: expr.Or{Args: nullTests(columns)}}}, AggCols: []logical.Col{rows},
	}}, &counted, pos); err != nil {
		return nil, err
	}
	return b.call(">", []expr.Expr{rows.Ref(), expr.Const{Value: vector.IntDatum(0), T: bigint}}, pos)
}

func nullTests(xs []expr.Expr) (tests []expr.Expr) {
	for _, x := range xs {
		tests = append(tests, expr.IsNull{X: x})
	}
	return tests
}

func isEquality(e expr.Expr) bool {
	call, ok := e.(expr.Call)
	return ok && len(call.Args) == 2 && function.ByID(call.Func).Name == "="
}
