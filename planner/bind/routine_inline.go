package bind

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// Inlining replaces the call of a simple SQL function by its body, so that the rules can use the
// body's conditions for pruning, pushdown and indexes. A function that exceeds one of these limits
// is called instead.
const (
	// maxInlinedNodes is the size of the largest expression that replaces a call.
	maxInlinedNodes = 2048
	// maxInlinedDepth limits the nesting of inlined functions.
	maxInlinedDepth = 32
	// maxInlinedQueries limits the set-returning functions that one statement inlines.
	maxInlinedQueries = 256
)

// routineBody is the function whose body is being bound.
type routineBody struct {
	object *schema.Object // nil for the default of a parameter
	// args has the value of each input parameter.
	args []expr.Expr
	// derived says that the body computes a stored value, such as an index key.
	derived bool
	outer   *routineBody
	// folder is set for a body in PL/pgSQL.
	folder *bodyFolder
}

// bodyColumn binds a name in a function's body. A column takes precedence over a parameter.
func (b *Binder) bodyColumn(e *ast.ColumnRef, sc *scope) (expr.Expr, error) {
	if f := b.body.folder; f != nil {
		return f.variable(e.Parts...)
	}
	x, err := b.column(e, sc)
	if code := sqlerr.Code(err); err == nil || b.body.object == nil || code != sqlerr.UndefinedColumn && code != sqlerr.UndefinedTable {
		return x, err
	}
	forms := [][]string{e.Parts}
	if len(e.Parts) > 1 && e.Parts[0] == b.body.object.Name {
		forms = [][]string{e.Parts[1:], e.Parts}
	}
	inputs := b.body.object.Function.Inputs()
	for _, parts := range forms {
		i := slices.IndexFunc(inputs, func(p schema.Param) bool { return p.Name == parts[0] })
		if i < 0 {
			continue
		}
		arg := b.body.args[i]
		if len(parts) == 1 {
			b.naming.noteParameter(e, stored.Parameter{N: i + 1})
			return arg, nil
		}
		if t := arg.Type(); len(parts) == 2 && t.ID == types.Record && t.Def != nil && b.fieldIndex(t.Def, parts[1]) >= 0 {
			b.naming.noteParameter(e, stored.Parameter{N: i + 1, IsField: true})
			b.naming.noteField(&parts[1], t.Def, b.fieldIndex(t.Def, parts[1]))
			return fieldOf(arg, b.fieldIndex(t.Def, parts[1])), nil
		}
	}
	return nil, err
}

// bodyParam binds $n in a function's body.
func (b *Binder) bodyParam(e *ast.Param) (expr.Expr, error) {
	if f := b.body.folder; f != nil {
		return f.variable("$" + strconv.Itoa(e.N))
	}
	if e.N < 1 || e.N > len(b.body.args) {
		return nil, sqlerr.New(sqlerr.UndefinedParameter, "there is no parameter $%d", e.N).At(e.Pos)
	}
	return b.body.args[e.N-1], nil
}

// mayInline reports whether the attributes of o and the functions around the call allow inlining it.
func (b *Binder) mayInline(o *schema.Object) bool {
	f := o.Function
	_, hasPath := resolve.DeclaredPath(f)
	if f.SecurityDefiner || len(f.Settings) > 1 || len(f.Settings) == 1 && !hasPath || b.onlyAnalyzing() {
		return false
	}
	depth := 0
	for body := b.body; body != nil; body = body.outer {
		if depth++; depth >= maxInlinedDepth || body.object != nil && body.object.ID == o.ID {
			return false
		}
	}
	return true
}

// inlinableQuery returns the one query that is the body of o, or nil if o must be called.
func (b *Binder) inlinableQuery(o *schema.Object) ast.Query {
	f := o.Function
	if f.Language != "sql" || !b.mayInline(o) {
		return nil
	}
	list, err := parse.FunctionBody(f.Body, f.Standard)
	if err != nil || len(list) != 1 {
		return nil
	}
	q, _ := list[0].(ast.Query)
	return q
}

// inlinedExpr is the bound body of a scalar function, over one placeholder column for each input.
type inlinedExpr struct {
	body   expr.Expr // nil if the function cannot be inlined
	params []logical.Col
}

// inlineScalar returns the expression that replaces a call, or nil.
func (b *Binder) inlineScalar(c *routineCall, sc *scope) expr.Expr {
	if b.onlyAnalyzing() || c.result.ID == types.Record || c.result.ID == types.Void {
		return nil
	}
	// Binding each function once keeps functions that call each other twice from taking exponential time.
	derived := sc.clause.isDerived() || b.inRollup || b.body != nil && b.body.derived
	indexed := !derived && isIndexed(b.View(), sc, c.object.ID)
	key := fmt.Sprint(c.object.ID, c.argTypes, derived, indexed, sc.clause == inGenerated, b.Options.SearchPath)
	in, ok := b.inlined[key]
	if !ok {
		if in = b.bindScalarBody(c, sc, derived); indexed && (in.body == nil || callsRoutine(in.body)) {
			in = b.bindScalarBody(c, sc, true)
		}
		if b.inlined == nil {
			b.inlined = map[string]inlinedExpr{}
		}
		b.inlined[key] = in
		if b.described != nil {
			b.describeBody(c.object, in)
		}
	}
	if in.body == nil {
		return nil
	}
	values, size := map[int]expr.Expr{}, expr.Size(in.body)
	for i, p := range in.params {
		uses, arg := countUses(in.body, p.ID), c.args[i]
		// An argument with effects, or an expensive one, must not be repeated. As in PostgreSQL, an
		// argument that the body ignores is not evaluated.
		if uses > 1 && (expr.VolatilityOf(arg) == function.Volatile || callsRoutine(arg)) {
			return nil
		}
		if uses > 1 {
			size += uses * expr.Size(arg)
		}
		values[p.ID] = arg
	}
	if size > maxInlinedNodes {
		return nil
	}
	x := logical.Substitute(in.body, values)
	if x.Type().ID != c.result.ID { // a varchar passes for text without a cast
		x, _, _ = b.Coerce(x, c.result, function.Explicit, c.pos)
	}
	return x
}

// bindScalarBody binds a body of the form SELECT expression. Whatever fails here is left to the
// call, which reports it at run time with the function's context.
func (b *Binder) bindScalarBody(c *routineCall, sc *scope, derived bool) (in inlinedExpr) {
	tree := loneExpression(b.inlinableQuery(c.object))
	f := c.object.Function
	// Only sessions compute a generated column, so it can call the function instead.
	trusted := derived && sc.clause != inGenerated && f.Volatility == 'i'
	if folds := trusted && f.Language == "plpgsql" && b.mayInline(c.object); tree == nil && !folds {
		return in
	}
	body := &routineBody{object: c.object, derived: derived}
	for _, t := range c.argTypes {
		in.params = append(in.params, b.col("", t))
		body.args = append(body.args, in.params[len(in.params)-1].Ref())
	}
	b = b.inBody(body)
	// This clause allows no aggregates, windows or sets. The clause of a stored value stays, because
	// it changes how calls are resolved and checked.
	inner := &scope{clause: inTransform}
	if sc.clause.isDerived() {
		inner.clause = sc.clause
	}
	declared := f.Result
	if declared.ID.IsPolymorphic() {
		declared = c.result
	}
	var x expr.Expr
	var err error
	if tree == nil {
		x = b.foldBody(inner, declared)
	} else {
		x, err = b.bind(tree, inner)
	}
	if x == nil || err != nil {
		return in
	}
	x, ok, err := b.Coerce(x, declared, function.Assignment, -1)
	if !ok || err != nil || expr.Any(x, changesTables) {
		return in
	}
	v := expr.VolatilityOf(x)
	if trusted && b.vouchFor(x) {
		v = function.Immutable
	}
	// A SET clause is not in force when the inlined body runs, so only an immutable body may lose it.
	if v > declaredVolatility(f) || len(f.Settings) > 0 && v != function.Immutable {
		return in
	}
	if f.Strict {
		x = nullOnNullInput(x, in.params)
	}
	in.body = x
	return in
}

// loneExpression returns x if q is SELECT x with no other clause and no subquery.
func loneExpression(q ast.Query) ast.Expr {
	s, ok := q.(*ast.Select)
	if !ok || len(s.Targets) != 1 || s.With != nil || s.Distinct || s.Into != nil || len(s.From) > 0 || s.AsOf != nil || s.Where != nil ||
		s.Latest != nil || len(s.GroupBy) > 0 || s.Having != nil || len(s.Windows) > 0 || !isZero(s.Tail) {
		return nil
	}
	_, found := s.Targets[0].Expr.(*ast.Star)
	ast.Walk(s.Targets[0].Expr, func(n any) bool {
		_, isQuery := n.(ast.Query)
		found = found || isQuery
		return !found
	})
	if found {
		return nil
	}
	return s.Targets[0].Expr
}

// nullOnNullInput makes the body of a STRICT function return NULL for NULL parameters. It adds a
// test only where the body does not propagate the NULL itself, because a CASE hides the body from
// the rules.
func nullOnNullInput(body expr.Expr, params []logical.Col) expr.Expr {
	guarded := expr.Case{Else: body, T: body.Type()}
	null := expr.Const{Value: vector.NullDatum, T: body.Type()}
	for _, p := range params {
		if !propagatesNull(body, p.ID) || expr.VolatilityOf(body) == function.Volatile {
			guarded.Whens = append(guarded.Whens, expr.When{Cond: expr.IsNull{X: p.Ref()}, Then: null})
		}
	}
	if len(guarded.Whens) == 0 {
		return body
	}
	return guarded
}

// propagatesNull reports whether e is certainly NULL when a column is.
func propagatesNull(e expr.Expr, id int) bool {
	switch e := e.(type) {
	case expr.Column:
		return e.Index == id
	case expr.Not:
		return propagatesNull(e.X, id)
	case expr.In:
		return propagatesNull(e.X, id)
	case expr.Call:
		sig := function.ByID(e.Func)
		return sig != nil && sig.Strict && slices.ContainsFunc(e.Args, func(a expr.Expr) bool { return propagatesNull(a, id) })
	}
	return false
}

func countUses(e expr.Expr, id int) (n int) {
	expr.Walk(e, func(x expr.Expr) bool {
		if c, ok := x.(expr.Column); ok && c.Index == id {
			n++
		}
		return true
	})
	return n
}

// callsRoutine reports whether e calls a user-defined function that has not been inlined.
func callsRoutine(e expr.Expr) bool {
	return expr.Any(e, func(x expr.Expr) bool {
		c, ok := x.(expr.Call)
		return ok && c.Func.IsRoutine()
	})
}

// inlineQuery returns the plan that replaces a set-returning call in FROM and produces the columns
// out, or nil. The arguments must be constant during the statement.
func (b *Binder) inlineQuery(c *routineCall, out []logical.Col, sc *scope) logical.Node {
	f := c.object.Function
	varies := func(a expr.Expr) bool {
		return len(expr.Columns(a)) > 0 || expr.VolatilityOf(a) == function.Volatile || callsRoutine(a) || expr.Larger(a, maxCopiedOperand)
	}
	if !f.ReturnsSet || f.Volatility == 'v' || f.Strict || len(f.Settings) > 0 || slices.ContainsFunc(c.args, varies) || b.inlinedQueries >= maxInlinedQueries {
		return nil
	}
	// A continuous aggregate tracks the changes of only the tables that its own text names.
	if b.inRollup {
		return nil
	}
	// c.result has only base types, so only a call checks the domains of the result.
	if c.hasDomains() || f.Result.Domain != nil || slices.ContainsFunc(f.Outputs(), func(p schema.Param) bool { return p.Type.Domain != nil }) {
		return nil
	}
	q := b.inlinableQuery(c.object)
	if q == nil || !onlyReads(q) {
		return nil
	}
	b.inlinedQueries++
	body := &routineBody{object: c.object}
	for i, a := range c.args {
		x, ok, err := b.Coerce(a, c.argTypes[i], function.Explicit, c.pos)
		if !ok || err != nil {
			return nil
		}
		body.args = append(body.args, x)
	}
	b = b.inBody(body)
	ctes, access := len(b.ctes), len(b.Access)
	r, err := b.query(q, &scope{level: sc.level})
	if err == nil {
		if values, err := b.resultValues(c.result, r.cols); err == nil && len(values) == len(out) {
			return &logical.Project{Input: r.node, Exprs: values, Out: out}
		}
	}
	b.ctes, b.Access = b.ctes[:ctes], b.Access[:access]
	return nil
}

// onlyReads reports whether q neither writes nor locks rows, and reads at the statement's time.
func onlyReads(q ast.Query) bool {
	reads := true
	ast.Walk(q, func(n any) bool {
		switch n := n.(type) {
		case *ast.Insert, *ast.Update, *ast.Delete, *ast.Merge:
			reads = false
		case *ast.Select:
			reads = reads && n.Into == nil && n.AsOf == nil && len(n.Tail.Locks) == 0
		}
		return reads
	})
	return reads
}

// changesTables reports whether e is a call of a function such as create_hypertable.
func changesTables(e expr.Expr) bool {
	c, ok := e.(expr.Call)
	sig := function.ByID(c.Func)
	return ok && sig != nil && sig.ChangesTables
}
