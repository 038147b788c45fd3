package udf

import (
	"context"
	"runtime"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/builtin/system"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

const (
	// maxCallDepth bounds the nesting of calls. maxStackFrames bounds the Go stack, because each
	// call may be inside deeply nested blocks and operators. It is checked at every
	// stackCheckInterval-th level.
	maxCallDepth       = 1000
	maxStackFrames     = 200_000
	stackCheckInterval = 16
)

// Call calls a function from an expression or from FROM. emit takes the rows of a set-returning function.
func (r *Runtime) Call(q *op.Context, site *system.RoutineSite, args []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	return r.callFunction(&Frame{ctx: q.Go, q: q}, site, args, emit)
}

// CallRestricted is Call for REFRESH MATERIALIZED VIEW; see IsRestricted.
func (r *Runtime) CallRestricted(q *op.Context, site *system.RoutineSite, args []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	return r.callFunction(&Frame{ctx: q.Go, q: q, keepsRole: true, rules: Rules{Restricted: true}}, site, args, emit)
}

func (r *Runtime) callFunction(f *Frame, site *system.RoutineSite, inputs []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	// The frame borrows the caller's context. Its expressions must see its own writes, and not the caller's remembered calls.
	defer func(q *op.Context, calls *op.CallMemo) { q.Calls = calls }(f.q, f.q.Calls)
	f.q.Calls = nil
	c, err := r.findCallee(site.Function, site.Args, site.Results, nil)
	if err != nil {
		return vector.Datum{}, err
	}
	if c.function.IsTrigger {
		return vector.Datum{}, sqlerr.New(sqlerr.FeatureNotSupported, "trigger functions can only be called as triggers")
	}
	call := &routine.Call{}
	if call.Args, err = c.arguments(inputs); err != nil {
		return vector.Datum{}, err
	}
	if emit != nil {
		call.Emit = func(d vector.Datum) error {
			if !c.returnsRows {
				return emit([]vector.Datum{d})
			}
			_, row, err := routine.Fields(routine.Value{Datum: d, Type: c.function.Result})
			if err == nil && len(row) != len(site.Results) {
				err = sqlerr.New(sqlerr.DatatypeMismatch, "function return row and query-specified return row do not match")
			}
			if err != nil {
				return err
			}
			return emit(row)
		}
	}
	result, err := r.invoke(f, c, call)
	if c.function.Result.ID == types.Void && c.definition.Language != "sql" {
		result = vector.StringDatum("") // PostgreSQL's void is NULL only for SQL functions
	}
	return result, err
}

// CallTrigger calls a trigger function, and returns NULL or a row of the table.
func (r *Runtime) CallTrigger(ctx context.Context, id schema.ObjectID, t *routine.Trigger) (vector.Datum, error) {
	var relations []string
	for _, r := range t.Relations {
		relations = append(relations, r.Name)
	}
	c, err := r.findCallee(id, nil, []types.Type{t.New.Type}, relations)
	if err != nil {
		return vector.Datum{}, err
	}
	return r.invoke(&Frame{ctx: ctx, relations: t.Relations}, c, &routine.Call{Trigger: t})
}

// CallProcedure runs the procedure of a CALL, and returns the values of its output parameters.
func (r *Runtime) CallProcedure(ctx context.Context, p *planner.Prepared, inputs []vector.Datum, mayCommit bool) ([]vector.Datum, error) {
	result := routine.RecordType(ResultFields(p))
	c, err := r.findCallee(p.Procedure.ID, p.Procedure.Args, []types.Type{result}, nil)
	if err != nil {
		return nil, err
	}
	call := &routine.Call{}
	if call.Args, err = c.arguments(inputs); err != nil {
		return nil, err
	}
	d, err := r.invoke(&Frame{ctx: ctx, mayCommit: mayCommit && c.definition.Language != "sql"}, c, call)
	if err != nil || p.Fields == nil {
		return nil, err
	}
	_, row, err := routine.Fields(routine.Value{Datum: d, Type: result})
	return row, err
}

// RunBlock compiles and runs the body of DO.
func (r *Runtime) RunBlock(ctx context.Context, st *ast.Do, mayCommit bool) error {
	switch st.Language {
	case "", "plpgsql":
	case "sql", "c", "internal":
		return sqlerr.New(sqlerr.FeatureNotSupported, "language \"%s\" does not support inline code execution", st.Language)
	default:
		return sqlerr.New(sqlerr.UndefinedObject, "language \"%s\" does not exist", st.Language)
	}
	const name = "inline_code_block"
	c := &callee{
		function:   routine.Function{Name: name, Signature: name, Body: st.Body, Result: types.Of(types.Void)},
		definition: &schema.Function{Language: "plpgsql", Volatility: 'v'},
		kind:       quota.Block,
	}
	defer r.plans.RemoveAll(quota.Block)
	_, err := r.invoke(&Frame{ctx: ctx, mayCommit: mayCommit}, c, &routine.Call{})
	return err
}

// invoke runs a callee in the new frame f.
func (r *Runtime) invoke(f *Frame, c *callee, call *routine.Call) (result vector.Datum, err error) {
	if r.session.Status().MustRestart {
		return result, txn.ErrConflict // the statement will restart, so the call would be wasted
	}
	d, caller := c.definition, r.frame
	if err := r.initFrame(f, d); err != nil {
		return result, err
	}
	leave := r.session.EnterCall(f.ctx)
	r.frame = f
	defer func() {
		f.close()
		r.frame = caller
		leave()
	}()
	outer, err := r.stack.enter(r)
	if err != nil {
		return result, err
	}
	defer r.stack.leave(outer)
	if caller != nil { // the values of the outermost call belong to the client's statement
		r.stack.holdCall(call)
	}
	if d.SecurityDefiner || len(d.Settings) > 0 {
		f.mayCommit, f.keepsRole = false, f.keepsRole || d.SecurityDefiner
		restore, err := r.applySettings(c.clauses)
		if err != nil {
			return result, err
		}
		defer restore()
	}
	f.kind = c.kind
	isInUse := c.calls > 0 && c.program != nil // the calls of a recursion share their program
	program, err := c.load(f)
	if err != nil {
		return result, err
	}
	if !isInUse {
		r.stack.held += c.programBytes
	}
	c.calls++
	defer func() { c.calls-- }()
	// A stable function reads at its caller's snapshot, but a simple expression has not taken one.
	if caller != nil && caller.evaluating && caller.rules.Fresh && !f.rules.Fresh {
		if d.Volatility == 's' {
			return f.callAtNewSnapshot(program, call)
		}
		f.rules.Fresh = true // an immutable function rarely reads a table, so it pays only if it does
	}
	return program.Call(f, call)
}

// callAtNewSnapshot runs a program as if it were one statement of its caller.
func (f *Frame) callAtNewSnapshot(program routine.Program, call *routine.Call) (result vector.Datum, err error) {
	err = f.r.session.WithSnapshot(f.ctx, func() (err error) {
		result, err = program.Call(f, call)
		return err
	})
	return result, err
}

// initFrame derives the rules of f from its function and its caller, and checks the depth of calls.
func (r *Runtime) initFrame(f *Frame, d *schema.Function) error {
	caller := r.frame
	f.r, f.view, f.rules.IsSQL = r, r.session.View(), d.Language == "sql"
	f.rules.ReadOnly = d.Volatility == 'i' || d.Volatility == 's'
	f.rules.Fresh = !f.rules.ReadOnly
	if caller != nil {
		f.depth, f.keepsRole = caller.depth+1, f.keepsRole || caller.keepsRole
		f.rules.Restricted = f.rules.Restricted || caller.rules.Restricted
	}
	if f.depth >= maxCallDepth || f.depth%stackCheckInterval == stackCheckInterval-1 && runtime.Callers(maxStackFrames, make([]uintptr, 1)) > 0 {
		return sqlerr.New(sqlerr.StatementTooComplex, "stack depth limit exceeded").
			WithHint("Calls of functions can be nested at most %d deep.", maxCallDepth)
	}
	if n := len(r.spareArgs); n > 0 {
		f.args, r.spareArgs = r.spareArgs[n-1], r.spareArgs[:n-1]
	}
	if caller == nil {
		if f.q != nil {
			r.memory, r.clock = f.q.Memory, f.q.Clock
		} else {
			r.memory, r.clock = r.session.NewBudget()
		}
	}
	return f.Check()
}
