package bind

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// functionName returns the unqualified name of a called function. The built-in functions are in
// pg_catalog and public, except the _pg_ helpers of information_schema and fasti.compact. Those of
// extensions are in every schema, because CREATE EXTENSION does not record which one it has named.
func (b *Binder) functionName(e *ast.FuncCall, sc *scope) (string, error) {
	n := e.Name
	name := n.Parts[len(n.Parts)-1]
	if len(n.Parts) == 1 {
		return name, nil
	}
	switch ns := n.Parts[len(n.Parts)-2]; {
	case ns == "pg_catalog", ns == "public",
		ns == "information_schema" && strings.HasPrefix(name, "_pg_"),
		ns == "fasti" && (name == "compact" || function.ManagesNodes(name) || function.IsOwnTableFunction(name)):
		return name, nil
	case !b.NamespaceExists(ns):
		return "", sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", ns).At(n.Pos)
	case function.IsRelocatable(name) && b.View().HoldsTables(ns):
		return name, resolve.WithPosition(b.CheckSchemaUsage(n), n.Pos)
	}
	args, _, err := b.callArgs(e, sc) // the message names their types
	if err = cmp.Or(err, resolve.WithPosition(b.CheckSchemaUsage(n), n.Pos)); err != nil {
		return "", err
	}
	return "", function.NotFound(resolve.JoinName(n.Parts), expr.Types(args)).
		WithHint("No function matches the given name and argument types. You might need to add explicit type casts.").At(n.Pos)
}

// missingOperator is the error of OPERATOR(namespace.op) outside pg_catalog, which has them all.
func (b *Binder) missingOperator(namespace, op string, operands []ast.Expr, pos int, sc *scope) error {
	if !b.NamespaceExists(namespace) {
		return sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", namespace).At(pos)
	}
	args, err := b.bindAll(operands, sc)
	if err != nil {
		return err
	}
	text := namespace + "." + op + " " + args[len(args)-1].Type().Plain().String()
	if len(args) == 2 {
		text = args[0].Type().Plain().String() + " " + text
	}
	return sqlerr.New(sqlerr.UndefinedFunction, "operator does not exist: %s", text).At(pos)
}

// qualifiedName puts the namespace that the user or the grammar gave before the
// function's name in an error.
func qualifiedName(err error, n ast.Name) error {
	e, ok := err.(*sqlerr.Error)
	if ok && len(n.Parts) > 1 && strings.HasPrefix(e.Message, "function ") {
		e.Message = "function " + resolve.JoinName(n.Parts[:len(n.Parts)-1]) + "." + e.Message[len("function "):]
	}
	return err
}

// function binds a call of any kind.
func (b *Binder) function(e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	if e.IgnoreNulls && (e.Over == nil || !slices.Contains([]string{"lag", "lead", "first_value", "last_value", "nth_value"}, calledName(e))) {
		return nil, sqlerr.NotSupported("IGNORE NULLS outside the window functions lag, lead, first_value, last_value and nth_value").At(e.Pos)
	}
	if c, err := b.resolveRoutine(e, sc, false); err != nil {
		return nil, err
	} else if c != nil && c.aggregate != nil {
		return b.aggregateValue(c.aggregate, e, sc)
	} else if c != nil {
		return b.routineValue(c, e, sc)
	}
	name, err := b.functionName(e, sc)
	if err != nil {
		return nil, err
	}
	if len(e.Name.Parts) == 1 {
		switch name {
		case "coalesce", "nullif", "greatest", "least":
			return b.keywordCall(name, e, sc)
		}
	}
	switch name {
	case "time_bucket_gapfill":
		return b.timeBucketGapfill(e, sc)
	case "interpolate":
		if x, ok, err := b.interpolatedHeartbeats(e, sc); ok || err != nil {
			return x, err
		}
		return b.fill(name, e, sc)
	case "locf":
		return b.fill(name, e, sc)
	case "_pg_truetypid":
		return b.trueType(e, "atttypid", "typbasetype", sc)
	case "_pg_truetypmod":
		return b.trueType(e, "atttypmod", "typtypmod", sc)
	case "pg_collation_for":
		if len(e.Args) == 1 && e.Over == nil && e.Filter == nil && !e.Distinct {
			return b.collationFor(e.Args[0].Expr, sc)
		}
	}
	if x, err := b.recentCall(name, e, sc); x != nil || err != nil {
		return x, err
	}
	if _, _, ok := sequenceArgs(name); ok {
		return b.sequenceCall(name, e, sc)
	}
	switch {
	case name == "grouping" && len(e.Name.Parts) == 1:
		return b.groupingValue(e, sc)
	case e.Over != nil:
		return b.windowCall(name, nil, e, sc)
	case e.WithinGroup:
		return b.orderedSet(name, e, sc)
	}
	if _, agg := function.Exists(name); agg {
		if x, ok, err := b.accessorOfAggregate(name, e, sc); ok || err != nil {
			return x, err
		}
		return b.aggregate(name, nil, e, sc)
	}
	args, names, err := b.callArgs(e, sc)
	if err != nil {
		return nil, err
	}
	if x, ok := b.fieldCall(name, e, args); ok {
		return x, nil
	}
	sig, args, err := b.resolveBound(name, e, args, names)
	if err != nil {
		return nil, err
	}
	if b.literals != nil && len(e.Words) == 1 && sig.Name == "substring" && sig.Arg(1) == types.Text {
		e.Words = nil // so PostgreSQL prints substring(x FROM pattern)
	}
	if sig.Kind != function.Cast && len(e.Words) == 0 { // it leaves the casts out beside words
		b.showArguments(sig, args, e)
	}
	if sig.Kind == function.SetReturning {
		return b.setValue(sig, args, e, sc)
	}
	return b.apply(sig, args, e.Pos)
}

// fieldCall binds name(row) as the row's field of that name, unless a function takes the
// row; a cast does not (manual 8.16.5).
func (b *Binder) fieldCall(name string, e *ast.FuncCall, args []expr.Expr) (x expr.Expr, ok bool) {
	if len(args) != 1 || args[0].Type().ID != types.Record || args[0].Type().Def == nil ||
		len(e.Name.Parts) > 1 || e.Args[0].Name != "" || e.Variadic || e.Distinct || len(e.OrderBy) > 0 || e.Filter != nil {
		return nil, false
	}
	i := b.fieldIndex(args[0].Type().Def, name)
	if sig, err := function.Resolve(name, expr.Types(args)); i < 0 || err == nil && sig.Kind != function.Cast {
		return nil, false
	}
	b.naming.noteField(&e.Name.Parts[0], args[0].Type().Def, i)
	return fieldOf(args[0], i), true
}

// showArguments is showCasts for the arguments of a call, and those that its ordered set has behind them.
func (b *Binder) showArguments(sig *function.Signature, args []expr.Expr, e *ast.FuncCall) {
	ordered := 0
	if e.WithinGroup {
		ordered = len(e.OrderBy)
	}
	if b.literals == nil || len(args) != len(e.Args)+ordered {
		return
	}
	if slices.ContainsFunc(e.Args, func(a ast.Arg) bool { return a.Name != "" }) { // args may be in another order
		return
	}
	want, _, err := sig.Instantiate(expr.Types(args))
	if err != nil {
		return // the caller finds it too
	}
	for i, a := range args {
		if i < len(e.Args) {
			b.showCast(&e.Args[i].Expr, a.Type(), want[i])
		} else {
			b.showCast(&e.OrderBy[i-len(e.Args)].Expr, a.Type(), want[i])
		}
	}
}

// resolve finds the signature of a call that is no aggregate and returns its
// arguments in the signature's order, not yet cast.
func (b *Binder) resolve(name string, e *ast.FuncCall, sc *scope) (*function.Signature, []expr.Expr, error) {
	args, names, err := b.callArgs(e, sc)
	if err != nil {
		return nil, nil, err
	}
	return b.resolveBound(name, e, args, names)
}

// resolveBound is resolve for what callArgs has given.
func (b *Binder) resolveBound(name string, e *ast.FuncCall, args []expr.Expr, names []string) (*function.Signature, []expr.Expr, error) {
	args, names, err := b.citextFlags(name, e, args, names)
	if err != nil {
		return nil, nil, err
	}
	sig, order, err := signature(name, e, args, names)
	if err != nil {
		return nil, nil, err
	}
	if sig.Kind == function.OrderedSet {
		return nil, nil, sqlerr.New(sqlerr.WrongObjectType, "WITHIN GROUP is required for ordered-set aggregate %s", name).At(e.Pos)
	}
	if sig.Kind == function.Window {
		return nil, nil, sqlerr.New(sqlerr.WrongObjectType, "window function %s requires an OVER clause", name).At(e.Pos)
	}
	if err := cmp.Or(refuseAggregateSyntax(name, e), b.checkPeriodUnits(sig, e, args, order)); err != nil {
		return nil, nil, err
	}
	b.changesTables = b.changesTables || sig.ChangesTables
	// The first two call the time partitioning function of a hypertable that has one, and undrop runs statements.
	// A logical message is a write in the session's transaction, as those of a user's function are.
	actsLikeRoutine := slices.Contains([]string{"show_chunks", "drop_chunks", "undrop", "pg_logical_emit_message"}, sig.Name)
	b.callsRoutines = b.callsRoutines || actsLikeRoutine && !b.onlyAnalyzing()
	args, err = b.order(sig, args, order, e.Pos)
	return sig, args, err
}

// refuseAggregateSyntax checks the call of a function that is not an aggregate.
func refuseAggregateSyntax(name string, e *ast.FuncCall) error {
	for _, s := range []struct {
		word string
		is   bool
	}{{"DISTINCT", e.Distinct}, {"ORDER BY", len(e.OrderBy) > 0}, {"FILTER", e.Filter != nil}} {
		if s.is {
			return sqlerr.New(sqlerr.WrongObjectType, "%s specified, but %s is not an aggregate function", s.word, name).At(e.Pos)
		}
	}
	if e.Star {
		return sqlerr.New(sqlerr.WrongObjectType, "%s(*) specified, but %s is not an aggregate function", name, name).At(e.Pos)
	}
	return nil
}

// signature finds the signature of a call.
func signature(name string, e *ast.FuncCall, args []expr.Expr, names []string) (sig *function.Signature, order []int, err error) {
	pos := e.Pos
	if e.Variadic {
		if sig, order, err = function.ResolveVariadic(name, expr.Types(args), names); sig != nil {
			pos = loc(e.Args[len(e.Args)-1].Expr)
		}
	} else if sig, order, err = function.ResolveNamed(name, expr.Types(args), names); sig != nil && sig.Kind == function.Cast {
		if p, ok := args[0].(expr.Param); ok && p.T.ID == types.Unknown {
			sig, err = function.ResolveParam(name)
		}
	}
	return sig, order, resolve.WithPosition(qualifiedName(err, e.Name), pos)
}

func (b *Binder) callArgs(e *ast.FuncCall, sc *scope) (args []expr.Expr, names []string, err error) {
	for _, a := range e.Args {
		x, err := b.bind(a.Expr, sc)
		if err != nil {
			return nil, nil, err
		}
		if a.Name != "" && slices.Contains(names, a.Name) {
			return nil, nil, sqlerr.New(sqlerr.SyntaxError, "argument name \"%s\" used more than once", a.Name).At(loc(a.Expr))
		}
		if a.Name == "" && len(names) > 0 && names[len(names)-1] != "" {
			return nil, nil, sqlerr.New(sqlerr.SyntaxError, "positional argument cannot follow named argument").At(loc(a.Expr))
		}
		args, names = append(args, x), append(names, a.Name)
	}
	return args, names, nil
}

// order puts the arguments of a call in the signature's order and fills in its
// defaults.
func (b *Binder) order(sig *function.Signature, args []expr.Expr, order []int, pos int) ([]expr.Expr, error) {
	if sig.Kind == function.Cast {
		return args, nil
	}
	out := make([]expr.Expr, 0, len(order))
	for i, a := range order {
		if a >= 0 {
			if a < len(args) {
				out = append(out, args[a])
			}
			continue
		}
		if sig.Variadic && i >= len(sig.Args)-1 {
			continue
		}
		text, null := sig.Default(i)
		t := types.Of(sig.Arg(i))
		if t.ID == function.Any {
			t = types.Of(types.Text)
		}
		if null {
			out = append(out, expr.Const{Value: vector.NullDatum, T: t})
			continue
		}
		x, err := b.literal(text, t, pos)
		if err != nil {
			return nil, err
		}
		out = append(out, x)
	}
	return out, nil
}

// keywordCall binds the calls that are syntax: no signature, special evaluation.
func (b *Binder) keywordCall(name string, e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	list := make([]ast.Expr, len(e.Args))
	for i, a := range e.Args {
		list[i] = a.Expr
	}
	if name == "coalesce" {
		inner := *sc
		inner.noSets, sc = "COALESCE", &inner
	}
	args := make([]expr.Expr, len(list))
	for i, x := range list {
		var err error
		if args[i], err = b.bind(x, sc); err != nil {
			return nil, err
		}
		if name == "coalesce" && args[i].Type().ID != types.Unknown {
			args[i] = b.pinVolatile(args[i], sc, list[i+1:]...)
			sc = sc.where(expr.IsNull{X: args[i]})
		}
	}
	pos := func(i int) int { return loc(list[i]) }
	switch name {
	case "coalesce":
		as, t, err := b.unify(args, "COALESCE", pos)
		if err != nil {
			return nil, err
		}
		b.showCommon(e, args, t)
		return expr.Coalesce{Args: as, T: t}, nil
	case "nullif":
		if len(args) == 2 {
			b.showCasts("=", args, &e.Args[0].Expr, &e.Args[1].Expr)
		}
		eq, err := b.call("=", args, e.Pos)
		if err != nil {
			return nil, err
		}
		c := eq.(expr.Call)
		t := c.Args[0].Type()
		if sig := function.ByID(c.Func); sig != nil && t.ID != sig.Args[0] && !sig.Args[0].IsPolymorphic() {
			t = types.Of(sig.Args[0])
		}
		null := expr.Const{Value: vector.NullDatum, T: t}
		x, let := evaluateOnce(c.Args[0])
		c.Args = []expr.Expr{x, c.Args[1]}
		return let(expr.Case{Whens: []expr.When{{Cond: c, Then: null}}, Else: x, T: t}), nil
	}
	what := map[string]string{"greatest": "GREATEST", "least": "LEAST"}[name]
	as, t, err := b.unify(args, what, pos)
	if err != nil {
		return nil, err
	}
	b.showCommon(e, args, t)
	sig, err := function.Resolve("<", []types.Type{t, t})
	if err != nil {
		return nil, sqlerr.New(sqlerr.UndefinedFunction, "could not identify a comparison function for type %s", t.Plain()).At(e.Pos)
	}
	return expr.Extreme{Max: name == "greatest", Args: as, Less: sig.ID, T: t}, nil
}

// showCommon is showCasts for arguments that all become t.
func (b *Binder) showCommon(e *ast.FuncCall, args []expr.Expr, t types.Type) {
	for i, a := range args {
		b.showCast(&e.Args[i].Expr, a.Type(), t)
	}
}

// grouping collects the aggregate calls of one query level.
type grouping struct {
	aggs  []logical.Agg
	cols  []logical.Col
	byKey map[string]int // number of an aggregate by its aggKey
	// direct are the direct arguments of ordered-set aggregates, tagged.
	direct []expr.Expr
	// groupings are the calls of GROUPING.
	groupings []groupingCall
	// before are the scalar subqueries in arguments of aggregates and in GROUP
	// BY: they are joined below the Aggregate node.
	before []attachment
}

// noAggregates words the refusal of an aggregate in a clause.
func (c clause) noAggregates() string {
	switch c {
	case inOn:
		return "aggregate functions are not allowed in JOIN conditions"
	case inFrom:
		return "aggregate functions are not allowed in functions in FROM"
	case inDefault:
		return "aggregate functions are not allowed in DEFAULT expressions"
	case inCopyWhere:
		return "aggregate functions are not allowed in COPY FROM WHERE conditions"
	}
	return "aggregate functions are not allowed in " + c.words()
}

// aggregate binds an aggregate call and returns the column that the Aggregate
// node will give for it. u is nil for a built-in aggregate.
func (b *Binder) aggregate(name string, u *userAggregate, e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	inner := *sc
	inner.inAggregate, inner.noSets, inner.guard = true, "", nil
	var subs []attachment // they go to the query that the aggregate turns out to belong to
	inner.scalars = &subs
	args, names, err := b.callArgs(e, &inner)
	if err != nil {
		return nil, err
	}
	if u == nil && len(args) > 0 && args[0].Type().ID.IsSummary() && function.IsAccessor(name) {
		// The call is an accessor with the name of an aggregate, as in sum(summary).
		for _, a := range subs {
			if err := b.scalar(a, sc, e.Pos); err != nil {
				return nil, err
			}
		}
		return b.accessor(name, e, args, names)
	}
	for _, n := range names {
		if n != "" {
			return nil, sqlerr.NotSupported("named argument of an aggregate").At(e.Pos)
		}
	}
	sig, err := b.aggregateSignature(name, u, e, args, names, &inner)
	if err != nil {
		return nil, err
	}
	if len(args) == 0 && !e.Star {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "%s(*) must be used to call a parameterless aggregate function", name).At(e.Pos)
	}
	if sig.Kind == function.OrderedSet {
		return nil, sqlerr.New(sqlerr.WrongObjectType, "WITHIN GROUP is required for ordered-set aggregate %s", name).At(e.Pos)
	}
	args, t, fold, err := b.aggregateArguments(sig, u, e, args)
	if err != nil {
		return nil, err
	}
	order, err := b.aggregateOrder(sig, e, args, &inner)
	if err != nil {
		return nil, err
	}
	filter, err := b.aggregateFilter(e, &inner)
	if err != nil {
		return nil, err
	}
	if e.Distinct {
		for i, a := range args {
			if err := groupable(a.Type(), loc(e.Args[min(i, len(e.Args)-1)].Expr)); err != nil {
				return nil, err
			}
		}
	}
	if args, err = b.jsonArguments(sig, args, e.Pos); err != nil {
		return nil, err
	}
	agg := logical.Agg{Func: sig.ID, Args: args, Distinct: e.Distinct, Filter: filter, T: t, Order: order, Fold: fold}
	rewriteMedian(sig, &agg)
	owner, err := sc.aggregateOwner(agg, subs, e.Pos)
	if err != nil {
		return nil, err
	}
	return b.initialIfEmpty(b.addAggregate(sc, owner, name, agg, subs), u, sc, owner)
}

// aggregateOrder binds ORDER BY in an aggregate call whose arguments are args. It
// is nil for aggregates whose result does not depend on it; of DISTINCT the others
// get the values in order, as from PostgreSQL, which sorts to find equal ones.
func (b *Binder) aggregateOrder(sig *function.Signature, e *ast.FuncCall, args []expr.Expr, sc *scope) ([]physical.SortKey, error) {
	var keys []physical.SortKey
	has := func(x expr.Expr) bool {
		return slices.ContainsFunc(keys, func(k physical.SortKey) bool { return expr.Equal(k.Expr, x) })
	}
	for _, o := range e.OrderBy {
		k, err := b.windowKey(o, sc)
		if err != nil {
			return nil, err
		}
		// As in PostgreSQL, a key that names an argument takes the cast that the aggregate has given to it.
		for i, a := range e.Args[:min(len(e.Args), len(args))] {
			_, isWritten := a.Expr.(*ast.Cast)
			if cast, ok := args[i].(expr.Call); ok && !isWritten && strings.HasPrefix(string(cast.Func), "cast(") && expr.Equal(cast.Args[0], k.Expr) {
				k.Expr = cast
			}
		}
		if e.Distinct && !slices.ContainsFunc(args, func(a expr.Expr) bool { return expr.Equal(a, k.Expr) }) {
			return nil, sqlerr.New(sqlerr.InvalidColumnReference, "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list").At(loc(o.Expr))
		}
		if !has(k.Expr) {
			keys = append(keys, k)
		}
	}
	if !sig.OrderMatters() {
		return nil, nil
	}
	if sig.SummarizesSeries() {
		return b.seriesOrder(args)
	}
	if sig.ByTime() && len(keys) == 0 {
		return []physical.SortKey{{Expr: args[1]}}, nil
	}
	for _, a := range args {
		if e.Distinct && !has(a) {
			keys = append(keys, physical.SortKey{Expr: a})
		}
	}
	return keys, nil
}

// aggKey returns what two calls with one result have in common; stable is false for a call
// that has no other result like it.
func aggKey(a logical.Agg) (key string, stable bool) {
	k := append(make([]byte, 0, 64), a.Func...)
	k = strconv.AppendBool(strconv.AppendBool(k, a.Distinct), a.Filter != nil)
	for _, n := range [...]int{len(a.Args), len(a.Order), len(a.Direct)} {
		k = append(strconv.AppendInt(k, int64(n), 10), ' ')
	}
	stable = true
	add := func(x expr.Expr) {
		k, stable = expr.AppendKey(k, x), stable && expr.VolatilityOf(x) != function.Volatile
	}
	for _, x := range a.Args {
		add(x)
	}
	for _, o := range a.Order {
		k = strconv.AppendBool(strconv.AppendBool(k, o.Desc), o.NullsFirst)
		add(o.Expr)
	}
	for _, x := range a.Direct {
		add(x)
	}
	if a.Filter != nil {
		add(a.Filter)
	}
	return string(k), stable
}
