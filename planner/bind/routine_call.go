package bind

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// routineCall is a resolved call of a user-defined function or procedure.
type routineCall struct {
	object *schema.Object
	// args has one value for each input parameter, and argTypes has its resolved declared type.
	args     []expr.Expr
	argTypes []types.Type
	// result is the type of the result or of one row of it, with polymorphic types resolved.
	result types.Type
	// domains has the domain that the caller must check for the result or, with domainsOfFields, for
	// each of its fields. checksNulls says whether that includes NULL. A polymorphic function may
	// return the NULL that an outer join has put into its argument, even if the domain is NOT NULL.
	domains                      []types.Type
	domainsOfFields, checksNulls bool
	// written has, for each parameter of a procedure, the position of its argument, or -1.
	written []int
	pos     int
	// aggregate is set if the call means an aggregate. Its arguments are then not bound yet.
	aggregate *userAggregate
}

// id returns the ID that stands for the function in a plan.
func (c *routineCall) id() function.ID {
	f, kind := c.object.Function, function.Scalar
	if f.ReturnsSet {
		kind = function.SetReturning
	}
	return function.RoutineID(uint32(c.object.ID), c.object.Name, declaredVolatility(f), f.Strict, kind)
}

func declaredVolatility(f *schema.Function) function.Volatility {
	switch f.Volatility {
	case 'i':
		return function.Immutable
	case 's':
		return function.Stable
	}
	return function.Volatile
}

// routinesNamed returns the user-defined functions that a call may mean.
func (b *Binder) routinesNamed(e *ast.FuncCall) (list []*schema.Object) {
	if b.defining == nil && !b.View().HasObjects(schema.FunctionObject) || len(e.Words) > 0 {
		return nil
	}
	if b.viewing != nil && !b.viewing.record {
		// A stored view keeps calling the function that it was created with.
		if ref := b.viewing.find(e.Name.Pos); ref != nil {
			if o := b.View().ObjectByID(ref.ID); o != nil && o.Function != nil {
				return []*schema.Object{b.asDefined(o)}
			}
		}
		return nil
	}
	name := e.Name.Parts[len(e.Name.Parts)-1]
	spaces := b.FunctionNamespaces(e.Name)
	if b.Stored != nil {
		if len(e.Name.Parts) == 1 {
			return nil // stored SQL qualifies its user-defined functions
		}
		return b.Stored.Callable(b.View().Functions(spaces[0], name))
	}
	for i, ns := range spaces {
		if slices.Index(spaces, ns) < i {
			continue // the path names the schema twice
		}
		for _, o := range b.View().Functions(ns, name) {
			list = append(list, b.asDefined(o))
		}
		if d := b.defining; d != nil && d.Namespace == ns && d.Name == name && !slices.Contains(list, d) {
			list = append(list, d)
		}
	}
	// PostgreSQL binds a RETURN or BEGIN ATOMIC body before its function exists. A new function must
	// therefore not take a call away from an older namesake.
	if d := b.defining; d != nil && d.Function.Standard && b.View().ObjectByID(d.ID) == nil {
		isRival := func(o *schema.Object) bool { return o != d && len(o.Function.Inputs()) == len(e.Args) }
		if slices.ContainsFunc(list, isRival) {
			list = slices.DeleteFunc(list, func(o *schema.Object) bool { return o == d })
		}
	}
	return list
}

// asDefined returns the new definition of o if the statement replaces it, and otherwise o.
func (b *Binder) asDefined(o *schema.Object) *schema.Object {
	if b.defining != nil && b.defining.ID == o.ID {
		return b.defining
	}
	return o
}

// builtinRank returns the position of the built-in functions among the schemas that a call
// searches, or -1 if the call cannot mean one of them.
func (b *Binder) builtinRank(e *ast.FuncCall, spaces []string) int {
	switch {
	case b.viewing != nil && !b.viewing.record, len(e.Name.Parts) > 1:
		return -1
	case slices.Contains(spaces, "pg_catalog"):
		return 2*slices.Index(spaces, "pg_catalog") + 1
	}
	return 0
}

// isStored reports whether expressions of the clause are stored in a table's descriptor.
func (c clause) isStored() bool {
	return c == inDefault || c == inCheck || c.isDerived()
}

// isDerived reports whether the values of the clause's expressions are stored, so that they must
// be the same in every session.
func (c clause) isDerived() bool { return c == inGenerated || c == inIndex || c == inPredicate }

// resolveRoutine resolves a call among the user-defined and the built-in functions. It returns nil
// if the call does not mean a user-defined one. The caller must then bind it as a built-in.
func (b *Binder) resolveRoutine(e *ast.FuncCall, sc *scope, inCall bool) (*routineCall, error) {
	list := b.routinesNamed(e)
	if len(list) == 0 || e.JSON != nil {
		return nil, nil
	}
	undo, entered := sc.checkpoint(), b.entered
	args, names, err := b.callArgs(e, sc)
	if err != nil {
		return nil, err
	}
	spaces := b.FunctionNamespaces(e.Name)
	overloads := make([]function.Overload, len(list))
	for i, o := range list {
		overloads[i] = overloadOf(suppliedParams(o.Function, inCall))
		overloads[i].Rank = 2*slices.Index(spaces, o.Namespace) + 1 // odd, so that 0 precedes all
	}
	name := e.Name.Parts[len(e.Name.Parts)-1]
	call := function.Call{Name: name, Args: expr.Types(args), Names: names, Variadic: e.Variadic, BuiltinRank: b.builtinRank(e, spaces)}
	m, err := function.ChooseOverload(call, overloads)
	if sc.clause.isStored() && len(e.Name.Parts) == 1 {
		// The quoted body of a function in an index must keep calling built-in functions, whatever
		// has been created since. New expressions of tables follow the same rule.
		if sig, _, notBuiltin := signature(name, e, args, names); notBuiltin == nil && !sig.YieldsToUsers(call.Args) {
			m, err = nil, nil
		}
	}
	if err != nil {
		return nil, resolve.WithPosition(qualifiedName(err, e.Name), e.Pos)
	}
	if m == nil {
		undo()
		b.copiedNodes += b.entered - entered // the caller binds the arguments again
		return nil, nil
	}
	o := list[m.Index]
	if o.Function.Aggregate != nil && !inCall {
		undo() // the arguments of an aggregate have a scope of their own
		b.copiedNodes += b.entered - entered
		u := &userAggregate{object: o, match: m}
		return &routineCall{object: o, aggregate: u}, resolve.WithPosition(b.CheckSchemaUsage(e.Name), e.Pos)
	}
	if err := checkCallForm(o, e, args, inCall); err != nil {
		return nil, err
	}
	if err := b.CheckSchemaUsage(e.Name); err != nil {
		return nil, resolve.WithPosition(err, e.Pos)
	}
	c := &routineCall{object: o, pos: e.Pos}
	if err := b.bindRoutineArgs(c, suppliedParams(o.Function, inCall), m, args, e, sc); err != nil {
		return nil, err
	}
	b.noteRoutine(o, e, sc)
	return c, nil
}

// suppliedParams returns the parameters that have arguments. CALL has some for OUT parameters too.
func suppliedParams(f *schema.Function, inCall bool) []schema.Param {
	if f.Procedure && inCall {
		return f.Params
	}
	return f.Inputs()
}

func overloadOf(params []schema.Param) (o function.Overload) {
	for _, p := range params {
		o.Params, o.Names = append(o.Params, p.Type), append(o.Names, p.Name)
		o.Variadic = p.Mode == schema.ParamVariadic
		if p.Default != "" {
			o.Defaults++
		}
	}
	return o
}

// checkCallForm refuses the syntax of aggregates, and a procedure in place of a function or the reverse.
func checkCallForm(o *schema.Object, e *ast.FuncCall, args []expr.Expr, inCall bool) error {
	name := resolve.JoinName(e.Name.Parts)
	if o.Function.Procedure != inCall {
		var list []string
		for _, a := range args {
			list = append(list, a.Type().Plain().String())
		}
		if inCall {
			return sqlerr.New(sqlerr.WrongObjectType, "%s(%s) is not a procedure", name, strings.Join(list, ", ")).
				WithHint("To call a function, use SELECT.").At(e.Pos)
		}
		return sqlerr.New(sqlerr.WrongObjectType, "%s(%s) is a procedure", name, strings.Join(list, ", ")).
			WithHint("To call a procedure, use CALL.").At(e.Pos)
	}
	if e.Over != nil {
		return sqlerr.New(sqlerr.WrongObjectType, "OVER specified, but %s is not a window function nor an aggregate function", name).At(e.Pos)
	}
	if o.Function.Result.ID == types.Trigger {
		return sqlerr.New(sqlerr.FeatureNotSupported, "trigger functions can only be called as triggers")
	}
	return refuseAggregateSyntax(name, e)
}

// bindRoutineArgs fills in c's arguments and result: it adds the defaults, resolves polymorphic
// types, casts the arguments and packs those of a VARIADIC parameter.
func (b *Binder) bindRoutineArgs(c *routineCall, params []schema.Param, m *function.Match, args []expr.Expr, e *ast.FuncCall, sc *scope) error {
	places, declared := m.Params, m.Types
	for i, p := range params {
		c.written = append(c.written, slices.Index(m.Params, i))
		if c.written[i] >= 0 {
			continue
		}
		x, err := b.parameterDefault(c.object, p, sc)
		if err != nil {
			return err
		}
		args, places, declared = append(args, x), append(places, i), append(declared, p.Type)
	}
	sig, given := &function.Signature{}, expr.Types(args)
	for _, t := range declared {
		sig.Args = append(sig.Args, t.ID)
	}
	instantiate := func(t types.Type) (_ types.Type, err error) {
		if sig.Result = t.ID; t.ID.IsPolymorphic() {
			_, t, err = sig.Instantiate(given)
		}
		return t, resolve.WithPosition(err, e.Pos)
	}
	values := make([][]expr.Expr, len(params))
	for i, a := range args {
		t, err := instantiate(declared[i])
		if err != nil {
			return err
		}
		if i < len(e.Args) && !declared[i].ID.IsPolymorphic() {
			b.showCast(&e.Args[i].Expr, a.Type(), t)
		}
		x, ok, err := b.Coerce(a, t, function.Implicit, e.Pos)
		if err != nil {
			return err
		}
		if !ok {
			return sqlerr.New(sqlerr.CannotCoerce, "cannot cast type %s to %s", a.Type(), t).At(e.Pos)
		}
		values[places[i]] = append(values[places[i]], x)
	}
	for i, p := range params {
		if !p.Mode.IsInput() {
			continue
		}
		t, err := instantiate(p.Type)
		if err != nil {
			return err
		}
		x := values[i][0]
		if m.Expanded && i == len(params)-1 {
			x = makeArray(values[i], t.Base())
		}
		c.args, c.argTypes = append(c.args, x), append(c.argTypes, t.Base())
	}
	if outputs := c.object.Function.Outputs(); len(outputs) > 1 {
		for _, p := range outputs {
			c.domains = append(c.domains, b.polymorphicDomain(p.Type, declared, args))
		}
		c.domainsOfFields = true
	} else if t := b.polymorphicDomain(c.object.Function.Result, declared, args); t.Domain != nil {
		c.domains = []types.Type{t}
	}
	var err error
	c.result, err = b.resultType(c.object.Function, instantiate)
	return err
}

// resultType returns the type of a function's result, which is a row if it has several output
// parameters. instantiate resolves polymorphic types.
func (b *Binder) resultType(f *schema.Function, instantiate func(types.Type) (types.Type, error)) (types.Type, error) {
	outputs := f.Outputs()
	if len(outputs) == 0 || len(outputs) == 1 && !f.Procedure {
		t, err := instantiate(f.Result)
		return t.Base(), err
	}
	names, fields := make([]string, len(outputs)), make([]expr.Expr, len(outputs))
	for i, p := range outputs {
		t, err := instantiate(p.Type)
		if err != nil {
			return t, err
		}
		names[i], fields[i] = outputColumnName(p, i), expr.Const{Value: vector.NullDatum, T: t.Base()}
	}
	return b.record("", names, fields).Type(), nil
}

// parameterDefault binds the default of a parameter that a call leaves out.
func (b *Binder) parameterDefault(o *schema.Object, p schema.Param, sc *scope) (expr.Expr, error) {
	b = b.inBody(&routineBody{derived: sc.clause.isDerived()})
	x, err := b.readExpr(stored.OfParameter(o, &p), func(b *Binder, tree ast.Expr) (expr.Expr, error) { return b.bind(tree, &scope{clause: inDefault}) })
	if err == nil && !p.Type.ID.IsPolymorphic() {
		x, err = b.assignDefault(x, p.Type)
	}
	return x, resolve.WithoutPosition(err)
}

func (b *Binder) assignDefault(x expr.Expr, t types.Type) (expr.Expr, error) {
	r, ok, err := b.Coerce(x, t, function.Assignment, -1)
	if err == nil && !ok {
		err = sqlerr.New(sqlerr.DatatypeMismatch, "argument of DEFAULT must be type %s, not type %s", t, x.Type().Plain())
	}
	return r, err
}

// noteRoutine records that the statement names a function: for the check of EXECUTE, and for the
// dependencies of what the statement defines.
func (b *Binder) noteRoutine(o *schema.Object, e *ast.FuncCall, sc *scope) {
	// Every reader of a table binds the expressions of its indexes, and needs no privilege for that.
	// In a continuous aggregate it is the owner who needs one; see rollupPart.
	implicit := sc.clause == inIndex || sc.clause == inPredicate || b.inRollup
	if !implicit && !slices.ContainsFunc(b.Access, func(a *privilege.Access) bool { return a.Relation == o.ID && a.As == 0 }) {
		kind := "function"
		if o.Function.Procedure {
			kind = "procedure"
		} else if o.Function.Aggregate != nil {
			kind = "aggregate"
		}
		b.Access = append(b.Access, &privilege.Access{Relation: o.ID, Kind: kind, Name: o.Name, Need: schema.Execute})
	}
	if b.naming != nil {
		b.naming.Objects[&e.Name] = namedObject(o)
	}
	if b.viewing.records() {
		b.viewing.note(e.Name.Pos, o.ID, o.Namespace, nil)
	}
	if b.reached != nil {
		*b.reached = append(*b.reached, UsedFunction{Object: o, Indirect: b.body != nil && b.Stored == nil})
	}
}

// onlyAnalyzing reports whether a text is being bound in order to store it, and not to run it.
func (b *Binder) onlyAnalyzing() bool { return b.viewing.records() || b.naming != nil }

// routineValue binds a resolved call in an expression.
func (b *Binder) routineValue(c *routineCall, e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	if !c.object.Function.ReturnsSet {
		return b.scalarRoutine(c, sc)
	}
	if err := sc.checkSetAllowed(e.Pos); err != nil {
		return nil, err
	}
	if c.result.ID == types.Record && c.result.Def == nil {
		return nil, noRowType(c.object.Name)
	}
	b.noteRoutineCall()
	cols := sc.addSetCall(logical.SetCall{Func: c.id(), Args: c.args, Out: b.routineColumns(c)})
	values := make([]expr.Expr, len(cols))
	for i, col := range cols {
		values[i] = b.reference(sc, itemCol{name: col.Name, id: col.ID, t: col.T}, -1)
	}
	if c.result.ID != types.Record {
		return b.checkResult(c, values[0])
	}
	return b.checkResult(c, expr.Call{Func: "fasti_row(any...)", Args: values, T: c.result})
}

// scalarRoutine returns the inlined body of a function that returns one value, or else a call.
func (b *Binder) scalarRoutine(c *routineCall, sc *scope) (expr.Expr, error) {
	x := b.inlineScalar(c, sc)
	if x == nil {
		b.noteRoutineCall()
		x = expr.Call{Func: c.id(), Args: c.args, T: c.result}
	}
	return b.checkResult(c, x)
}

// noteRoutineCall records that the plan needs the session in order to run a function.
func (b *Binder) noteRoutineCall() {
	b.callsRoutines = b.callsRoutines || !b.onlyAnalyzing()
}

// Procedure binds the call in CALL. It returns a nil object unless the call means a user-defined
// procedure. inputs has a value for each input parameter, and result is the row of the output
// parameters, or void. written has, for each parameter, the position of its argument in e, or -1.
func (b *Binder) Procedure(e *ast.FuncCall) (o *schema.Object, inputs []expr.Expr, result types.Type, written []int, err error) {
	c, err := b.resolveRoutine(e, &scope{clause: inCallArgs}, true)
	if c == nil {
		return nil, nil, types.Type{}, nil, err
	}
	return c.object, c.args, c.result, c.written, nil
}
