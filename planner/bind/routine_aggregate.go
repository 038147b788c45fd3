package bind

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// This file binds user-defined aggregates. The operators compute only the last state (physical.Fold).
// The final function is an ordinary call over that column.

// userAggregate is a call of a user-defined aggregate.
type userAggregate struct {
	object *schema.Object
	match  *function.Match
	// aggregateSignature sets the rest. args are cast, and state has no polymorphic type.
	args     []expr.Expr
	argTypes []types.Type
	state    types.Type
	fold     *physical.Fold
	// rows is the count of the group's rows, and nil for a call with a window.
	rows expr.Expr
}

// aggregateValue binds the call of a user-defined aggregate, with or without a window.
func (b *Binder) aggregateValue(u *userAggregate, e *ast.FuncCall, sc *scope) (expr.Expr, error) {
	name, bindState := u.object.Name, b.aggregate
	switch {
	case e.WithinGroup:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP", name).At(e.Pos)
	case e.Over != nil:
		bindState = b.windowCall
	}
	state, err := bindState(name, u, e, sc)
	if err != nil {
		return nil, err
	}
	b.noteRoutine(u.object, e, sc)
	b.noteRoutineCall()
	a := u.object.Function.Aggregate
	if a.Final == (schema.SupportFunction{}) {
		return state, nil
	}
	args := []expr.Expr{state}
	for _, t := range u.argTypes {
		if a.FinalExtra {
			args = append(args, expr.Const{Value: vector.NullDatum, T: t})
		}
	}
	result, _, err := b.callSupport(u.object, a.Final, args)
	if err != nil || u.rows == nil {
		return result, resolve.WithPosition(err, e.Pos)
	}
	// A row that time_bucket_gapfill has added is no group, so its count and all its aggregates are NULL.
	isGroup := expr.IsNull{X: u.rows, Not: true}
	return expr.Case{Whens: []expr.When{{Cond: isGroup, Then: result}}, Else: expr.Const{Value: vector.NullDatum, T: result.Type()}, T: result.Type()}, nil
}

// aggregateSignature returns the signature of an aggregate or window function. If u is not nil, it completes u.
func (b *Binder) aggregateSignature(name string, u *userAggregate, e *ast.FuncCall, args []expr.Expr, names []string, sc *scope) (*function.Signature, error) {
	if u == nil {
		sig, _, err := signature(name, e, args, names)
		return sig, err
	}
	// The state's type follows from the arguments as that of a result does.
	o, a := u.object, u.object.Function.Aggregate
	c := &routineCall{object: &schema.Object{Function: &schema.Function{Params: o.Function.Params, Result: a.State}}}
	if err := b.bindRoutineArgs(c, o.Function.Params, u.match, args, e, sc); err != nil {
		return nil, err
	}
	u.args, u.argTypes, u.state = c.args, c.argTypes, c.result
	step, isStrict, err := b.callSupport(o, a.Transition, columnsOfTypes(append([]types.Type{u.state}, u.argTypes...)))
	if err != nil {
		return nil, resolve.WithPosition(err, e.Pos)
	}
	u.fold = &physical.Fold{Step: step, Initial: vector.NullDatum}
	if a.HasInitial {
		if u.fold.Initial, err = b.initialState(a, u.state); err != nil {
			return nil, err
		}
	}
	return function.ByID(function.RoutineID(uint32(o.ID), o.Name, expr.VolatilityOf(step), isStrict, function.Aggregate)), nil
}

func columnsOfTypes(list []types.Type) (columns []expr.Expr) {
	for i, t := range list {
		columns = append(columns, expr.Column{Index: i, T: t})
	}
	return columns
}

// aggregateArguments casts the arguments of a signature from aggregateSignature, and returns the type of its result.
func (b *Binder) aggregateArguments(sig *function.Signature, u *userAggregate, e *ast.FuncCall, args []expr.Expr) ([]expr.Expr, types.Type, *physical.Fold, error) {
	if u != nil {
		return u.args, u.state, u.fold, nil
	}
	b.showArguments(sig, args, e)
	args, t, err := b.arguments(sig, args, e.Pos)
	if err == nil && sig.Name == "heartbeat_agg" {
		err = b.measureHeartbeats(args, e.Pos)
	}
	return args, t, nil, err
}

func (b *Binder) initialState(a *schema.Aggregate, t types.Type) (vector.Datum, error) {
	x, err := b.literal(a.Initial, t, -1)
	if err != nil {
		return vector.NullDatum, err
	}
	c, ok := x.(expr.Const)
	if !ok {
		return vector.NullDatum, sqlerr.NotSupported("the initial state '%s' of type %s", a.Initial, t)
	}
	return c.Value, nil
}

// initialIfEmpty makes the state of a user-defined aggregate its initial one for a group without rows. The rules that turn
// subqueries into joins assume that every aggregate but count is NULL for such a group.
func (b *Binder) initialIfEmpty(state expr.Expr, u *userAggregate, sc, owner *scope) (expr.Expr, error) {
	if u == nil {
		return state, nil
	}
	bigint := types.Of(types.Int8)
	u.rows = b.addAggregate(sc, owner, "count", logical.Agg{Func: function.MakeID("count", nil, false), T: bigint}, nil)
	isEmpty, err := b.call("=", []expr.Expr{u.rows, expr.Const{Value: vector.IntDatum(0), T: bigint}}, -1)
	initial := expr.Const{Value: u.fold.Initial, T: state.Type()}
	return expr.Case{Whens: []expr.When{{Cond: isEmpty, Then: initial}}, Else: state, T: state.Type()}, err
}

// callSupport binds the call of a function of the aggregate o. As in PostgreSQL, the aggregate's owner needs
// the privilege to execute it, and not the caller.
func (b *Binder) callSupport(o *schema.Object, f schema.SupportFunction, args []expr.Expr) (x expr.Expr, isStrict bool, err error) {
	if f.ID == 0 {
		if x, isStrict, err := b.inlineSupport(f.Builtin, args); x != nil || err != nil {
			return x, isStrict, err
		}
		sig, err := function.Resolve(f.Builtin, expr.Types(args))
		if err != nil {
			return nil, false, err
		}
		x, err = b.apply(sig, args, -1)
		return x, sig.Strict, err
	}
	c, sc := &routineCall{object: b.View().ObjectByID(f.ID), pos: -1}, &scope{clause: inTransform}
	if c.object == nil {
		return nil, false, sqlerr.New(sqlerr.UndefinedFunction, "a function of aggregate %s does not exist", o.Name)
	}
	params, m := c.object.Function.Inputs(), &function.Match{}
	for i, p := range params {
		m.Params, m.Types = append(m.Params, i), append(m.Types, p.Type)
	}
	if err := b.bindRoutineArgs(c, params, m, args, &ast.FuncCall{}, sc); err != nil {
		return nil, false, err
	}
	b.Access = append(b.Access, &privilege.Access{Relation: f.ID, Kind: "function", Name: c.object.Name, As: cmp.Or(o.Owner, schema.BootstrapRole), Need: schema.Execute})
	x, err = b.scalarRoutine(c, sc)
	return x, c.object.Function.Strict, err
}

// DefineAggregate finds the functions of the new aggregate o, and sets its result and its dependencies.
// final has no parts if the aggregate has no final function.
func (b *Binder) DefineAggregate(o *schema.Object, transition, final ast.Name) (err error) {
	f, a := o.Function, o.Function.Aggregate
	inputs := []types.Type{a.State}
	for _, p := range f.Params {
		inputs = append(inputs, p.Type)
	}
	var isStrict bool
	if a.Transition, f.Result, isStrict, err = b.findSupport(o, transition, inputs); err != nil {
		return err
	}
	switch {
	case f.Result.OID() != a.State.OID():
		return sqlerr.New(sqlerr.DatatypeMismatch, "return type of transition function %s is not %s", resolve.JoinName(transition.Parts), a.State)
	case isStrict && !a.HasInitial && (len(inputs) < 2 || !passesAs(inputs[1], a.State)): // the first argument is then the first state
		return sqlerr.New(sqlerr.InvalidFunctionDefinition, "must not omit initial value when transition function is strict and transition type is not compatible with input type")
	case a.HasInitial && !a.State.ID.IsPolymorphic():
		if _, err := b.initialState(a, a.State.Base()); err != nil {
			return err
		}
	}
	if final.Parts == nil {
		return nil
	}
	if !a.FinalExtra {
		inputs = inputs[:1]
	}
	if a.Final, f.Result, isStrict, err = b.findSupport(o, final, inputs); err == nil && isStrict && len(inputs) > 1 {
		err = sqlerr.New(sqlerr.InvalidFunctionDefinition, "final function with extra arguments must not be declared STRICT")
	}
	return err
}

// passesAs reports whether a value of one type is also one of another, without a conversion.
func passesAs(from, to types.Type) bool {
	return from.OID() == to.OID() || from.Base().OID() == to.OID() || from.ID == types.Varchar && to.OID() == types.Of(types.Text).OID()
}

// findSupport looks up a function of the new aggregate o by the types of its arguments, and returns the type of its result.
func (b *Binder) findSupport(o *schema.Object, name ast.Name, inputs []types.Type) (f schema.SupportFunction, result types.Type, isStrict bool, err error) {
	if err := b.CheckSchemaUsage(name); err != nil {
		return f, result, false, err
	}
	found := b.FindFunction(name, inputs)
	for _, other := range b.VisibleFunctions(name) {
		takes := func(p schema.Param, t types.Type) bool { return p.Type.ID.IsPolymorphic() || passesAs(t, p.Type) }
		if found == nil && slices.EqualFunc(other.Function.Inputs(), inputs, takes) {
			found = other
		}
	}
	if found == nil {
		return b.findBuiltinSupport(name, inputs)
	}
	switch called := found.Function; {
	case called.Procedure, called.Aggregate != nil, called.Result.ID == types.Trigger:
		return f, result, false, function.NotFound(resolve.JoinName(name.Parts), inputs)
	case called.ReturnsSet:
		return f, result, false, sqlerr.New(sqlerr.DatatypeMismatch, "function %s returns a set", found.Name)
	case schema.TemporaryNamespace(found.Namespace) && !schema.TemporaryNamespace(o.Namespace):
		return f, result, false, sqlerr.NotSupported("a temporary function in an aggregate that is not temporary")
	}
	if d := (schema.Dependency{ID: found.ID}); !slices.Contains(o.Depends, d) {
		o.Depends = append(o.Depends, d)
	}
	b.Access = append(b.Access, &privilege.Access{Relation: found.ID, Kind: "function", Name: found.Name, Need: schema.Execute})
	sig := &function.Signature{Result: found.Function.Result.ID}
	for _, p := range found.Function.Inputs() {
		sig.Args = append(sig.Args, p.Type.ID)
	}
	if result = found.Function.Result; result.ID.IsPolymorphic() && !slices.ContainsFunc(inputs, isPolymorphic) {
		_, result, err = sig.Instantiate(inputs)
	}
	return schema.SupportFunction{ID: found.ID}, result, found.Function.Strict, err
}

func isPolymorphic(t types.Type) bool { return t.ID.IsPolymorphic() }

// findBuiltinSupport is findSupport for a name that no user-defined function fits.
func (b *Binder) findBuiltinSupport(name ast.Name, inputs []types.Type) (f schema.SupportFunction, result types.Type, isStrict bool, err error) {
	f.Builtin = name.Parts[len(name.Parts)-1]
	if len(name.Parts) > 1 && name.Parts[len(name.Parts)-2] != "pg_catalog" {
		return f, result, false, function.NotFound(resolve.JoinName(name.Parts), inputs)
	}
	if x, isStrict, err := b.inlineSupport(f.Builtin, columnsOfTypes(inputs)); err != nil {
		return f, result, false, err
	} else if x != nil {
		return f, x.Type().Plain(), isStrict, nil
	}
	// Polymorphic inputs are tried with an example, and the result is then expressed in their terms again.
	examples := slices.Clone(inputs)
	for i, t := range inputs {
		if t.ID == types.Anyarray || t.ID == types.Anycompatiblearray {
			examples[i] = types.Of(types.Text).Array()
		} else if isPolymorphic(t) {
			examples[i] = types.Of(types.Text)
		}
	}
	sig, err := function.Resolve(f.Builtin, examples)
	switch {
	case err != nil:
		return f, result, false, err
	case sig.Kind != function.Scalar || sig.OfExtension() && !sig.Recent || sig.Volatility == function.Volatile:
		return f, result, false, sqlerr.NotSupported("function %s in an aggregate", f.Builtin).WithHint("Call it from a function in SQL.")
	}
	_, result, err = sig.Instantiate(examples)
	if i := slices.Index(examples, result); i >= 0 && sig.Result.IsPolymorphic() {
		result = inputs[i]
	}
	return f, result, sig.Strict, err
}
