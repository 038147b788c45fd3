package session

import (
	"context"
	"runtime"
	"slices"
	"strings"

	"github.com/dejaq/fasti/executor/builtin/system"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/executor/plpgsql"
	"github.com/dejaq/fasti/executor/sqlfunc"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/sql/lex"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file calls user-defined functions: it finds and compiles them, and applies their attributes.

const (
	// maxCallDepth bounds the nesting of calls. maxStackFrames bounds the Go stack, because each
	// call may be inside deeply nested blocks and operators. It is checked at every
	// stackCheckInterval-th level.
	maxCallDepth       = 1000
	maxStackFrames     = 200_000
	stackCheckInterval = 16
	// maxCached bounds each kind of entry in a session's routineCache.
	maxCached = 256
)

// routineCache keeps what a session has compiled for one view of the catalog.
type routineCache struct {
	view      *catalog.View
	functions map[schema.ObjectID][]*callee
	count     int // of callees
	casts     map[[2]types.Type]*expressions
	dynamic   map[dynamicKey][]*statement
	// owners keeps the settings of actAsOwner for each role, so that triggers can reuse their plans.
	owners map[schema.ObjectID]*callee
}

// routines returns the cache, which is emptied when the catalog changes, because programs depend on
// the types and tables that their declarations name.
func (s *Session) routines() *routineCache {
	c := &s.nest.cache
	if view := s.view(); c.view == nil || c.view.Stamp() != view.Stamp() || c.view.DatabaseID() != view.DatabaseID() {
		s.plans.removeAll(cachedProgram, cachedFunction, cachedDynamic)
		*c = routineCache{view: view}
	}
	return c
}

// callee is a function for one list of argument and result types.
type callee struct {
	function   routine.Function
	definition *schema.Function
	owner      schema.ObjectID
	// args, results and relations are what the callee was made for.
	args, results []types.Type
	relations     []string
	// returnsRows says that the caller takes the fields of each result as columns.
	returnsRows  bool
	program      routine.Program // nil before the first call, and after its eviction
	programBytes int64
	kind         cacheKind // of its statements
	calls        int       // that are running
	// inside are the settings that the function had in its last call, which began with outside.
	// Reusing them keeps the function's plans valid.
	inside  settings.Snapshot
	outside *settings.Values
}

// findCallee returns the function with an ID, with its polymorphic types replaced by those of a call.
func (s *Session) findCallee(id schema.ObjectID, args, results []types.Type, relations []string) (*callee, error) {
	cache := s.routines()
	for _, c := range cache.functions[id] {
		if slices.EqualFunc(c.args, args, routine.SameType) && slices.EqualFunc(c.results, results, routine.SameType) && slices.Equal(c.relations, relations) {
			return c, nil
		}
	}
	o := cache.view.ObjectByID(id)
	if o == nil || o.Function == nil {
		return nil, sqlerr.New(sqlerr.UndefinedFunction, "function with OID %d does not exist", id)
	}
	c := &callee{definition: o.Function, owner: o.Owner, args: args, results: results, relations: relations, kind: cachedFunction}
	c.describe(o.Name, cache.view)
	c.function.OID = uint32(id)
	if cache.count++; cache.functions == nil || cache.count > maxCached {
		s.plans.removeAll(cachedProgram, cachedFunction)
		cache.functions, cache.count = map[schema.ObjectID][]*callee{}, 1
	}
	cache.functions[id] = append(cache.functions[id], c)
	return c, nil
}

// describe fills in c.function from the definition and the types of the call.
func (c *callee) describe(name string, view *catalog.View) {
	d := c.definition
	f := routine.Function{
		Name: name, Body: d.Body, Result: view.LinkType(d.Result), ReturnsSet: d.ReturnsSet, IsProcedure: d.Procedure,
		IsTrigger: d.Result.ID == types.Trigger,
	}
	actual := c.results[0]
	if c.returnsRows = d.ReturnsSet && (d.Result.ID == types.Record || len(c.results) > 1); c.returnsRows {
		fields := make([]types.Field, len(c.results))
		for i, t := range c.results {
			fields[i].Type = t
		}
		actual = routine.RecordType(fields)
	}
	outputs := len(d.Outputs())
	var declared []string
	var fields []types.Field
	for _, p := range d.Params {
		param := routine.Param{Name: p.Name, Type: view.LinkType(p.Type), In: p.Mode.IsInput(), Out: p.Mode.IsOutput()}
		switch open := p.Type.ID.IsPolymorphic() || p.Type.ID == types.Record && p.Type.Def == nil; {
		case !open:
		case param.In && len(declared) < len(c.args):
			param.Type = c.args[len(declared)]
		case outputs == 1 && !d.Procedure:
			param.Type = actual
		case actual.Def != nil && len(fields) < len(actual.Def.Fields):
			param.Type = actual.Def.Fields[len(fields)].Type
		}
		if param.In {
			declared = append(declared, view.LinkType(p.Type).String())
		}
		if param.Out {
			fields = append(fields, types.Field{Name: p.Name, Type: param.Type})
		}
		f.Params = append(f.Params, param)
	}
	switch {
	case outputs > 1 || outputs == 1 && d.Procedure:
		f.Result = routine.RecordType(fields)
	case f.IsTrigger, d.Result.ID.IsPolymorphic(), d.Result.ID == types.Record && d.Result.Def == nil:
		f.Result = actual
	}
	f.Signature = lex.QuoteIdent(name) + "(" + strings.Join(declared, ",") + ")"
	c.function = f
}

// arguments spreads the input arguments of a call over all parameters.
func (c *callee) arguments(inputs []vector.Datum) ([]vector.Datum, error) {
	params := c.function.Params
	if len(inputs) == len(params) {
		return inputs, nil
	}
	args := make([]vector.Datum, len(params))
	for i, p := range params {
		args[i] = vector.NullDatum
		if p.In && len(inputs) == 0 {
			return nil, sqlerr.New(sqlerr.InternalError, "too few arguments for %s", c.function.Signature)
		}
		if p.In {
			args[i], inputs = inputs[0], inputs[1:]
		}
	}
	return args, nil
}

// load returns the program, which it compiles unless it is cached.
func (c *callee) load(f *frame) (routine.Program, error) {
	if c.program != nil {
		return c.program, nil
	}
	program, err := c.compile(f)
	if err != nil {
		return nil, withoutPosition(err)
	}
	c.program, c.programBytes = program, sizeOf(program)
	if plans := &f.s.plans; c.kind == cachedFunction {
		plans.add(cachedProgram, c, c.programBytes, func() {
			c.program = nil
			plans.removeAll(cachedFunction) // cached statements refer to their programs
		})
	}
	return program, nil
}

func (c *callee) compile(rt routine.Runtime) (routine.Program, error) {
	if c.definition.Language == "sql" {
		body, err := parse.FunctionBody(c.definition.Body, c.definition.Standard)
		if err != nil {
			return nil, err
		}
		return sqlfunc.Compile(&c.function, body), nil
	}
	return plpgsql.Compile(rt, &c.function)
}

var _ system.RoutineCaller = functions{}

// CallRoutine implements system.RoutineCaller.
func (f functions) CallRoutine(q *op.Context, site *system.RoutineSite, args []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	return f.s.callFunction(&frame{ctx: q.Go, q: q}, site, args, emit)
}

// CallRoutine runs the function as the owner of the materialized view. Otherwise that owner could
// run any code as the role that refreshes the view.
func (f refreshFunctions) CallRoutine(q *op.Context, site *system.RoutineSite, args []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	s := f.s
	owner := s.view().Object(schema.RoleObject, "", q.Session.User)
	if owner == nil {
		return vector.Datum{}, sqlerr.New(sqlerr.UndefinedObject, "role \"%s\" does not exist", q.Session.User)
	}
	s.saveForRestart()
	defer s.vars.Restore(s.vars.Save())
	if err := s.becomeOwner(owner.ID); err != nil {
		return vector.Datum{}, err
	}
	return s.callFunction(&frame{ctx: q.Go, q: q, keepsRole: true, restricted: true}, site, args, emit)
}

// callFunction calls a function from an expression or from FROM.
func (s *Session) callFunction(f *frame, site *system.RoutineSite, inputs []vector.Datum, emit func([]vector.Datum) error) (vector.Datum, error) {
	c, err := s.findCallee(site.Function, site.Args, site.Results, nil)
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
	result, err := s.invoke(f, c, call)
	if c.function.Result.ID == types.Void && c.definition.Language != "sql" {
		result = vector.StringDatum("") // PostgreSQL's void is NULL only for SQL functions
	}
	return result, err
}

// callTrigger calls a trigger function, and returns NULL or a row of the table.
func (s *Session) callTrigger(ctx context.Context, id schema.ObjectID, t *routine.Trigger) (vector.Datum, error) {
	var relations []string
	for _, r := range t.Relations {
		relations = append(relations, r.Name)
	}
	c, err := s.findCallee(id, nil, []types.Type{t.New.Type}, relations)
	if err != nil {
		return vector.Datum{}, err
	}
	return s.invoke(&frame{ctx: ctx, relations: t.Relations}, c, &routine.Call{Trigger: t})
}

// invoke runs a callee in the new frame f.
func (s *Session) invoke(f *frame, c *callee, call *routine.Call) (result vector.Datum, err error) {
	if s.outdated() {
		return result, txn.ErrConflict // the statement will restart, so the call would be wasted
	}
	d, caller := c.definition, s.nest.frame
	leave, err := s.pushFrame(f, d)
	if err != nil {
		return result, err
	}
	defer leave()
	outer, err := s.nest.stack.enter(s)
	if err != nil {
		return result, err
	}
	defer s.nest.stack.leave(outer)
	if caller != nil { // the values of the outermost call belong to the client's statement
		s.nest.stack.holdCall(call)
	}
	if d.SecurityDefiner || len(d.Settings) > 0 {
		f.mayCommit, f.keepsRole = false, f.keepsRole || d.SecurityDefiner
		restore, err := s.applySettings(c)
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
		s.nest.stack.held += c.programBytes
	}
	c.calls++
	defer func() { c.calls-- }()
	// A stable function reads at its caller's snapshot, but a simple expression has not taken one.
	if caller != nil && caller.evaluating && caller.fresh && !f.fresh {
		if d.Volatility == 's' {
			err = s.nested(func() (err error) {
				if err = s.nextStatement(f.ctx, s.tx.txn); err == nil {
					result, err = program.Call(f, call)
				}
				return err
			})
			return result, err
		}
		f.fresh = true // an immutable function rarely reads a table, so it pays only if it does
	}
	return program.Call(f, call)
}

// pushFrame makes f the innermost frame until leave is called.
func (s *Session) pushFrame(f *frame, d *schema.Function) (leave func(), err error) {
	caller := s.nest.frame
	f.s, f.view, f.isSQL = s, s.view(), d.Language == "sql"
	f.readOnly = d.Volatility == 'i' || d.Volatility == 's'
	f.fresh = !f.readOnly
	if caller != nil {
		f.depth, f.keepsRole = caller.depth+1, f.keepsRole || caller.keepsRole
		f.restricted = f.restricted || caller.restricted
	}
	if f.depth >= maxCallDepth || f.depth%stackCheckInterval == stackCheckInterval-1 && runtime.Callers(maxStackFrames, make([]uintptr, 1)) > 0 {
		return nil, sqlerr.New(sqlerr.StatementTooComplex, "stack depth limit exceeded").
			WithHint("Calls of functions can be nested at most %d deep.", maxCallDepth)
	}
	if err := f.Check(); err != nil {
		return nil, err
	}
	s.saveForRestart()
	several, running := s.several, s.running
	if caller == nil {
		if f.q != nil {
			s.nest.memory, s.nest.clock = f.q.Memory, f.q.Clock
		} else {
			s.nest.memory, s.nest.clock = op.NewAccount(s.engine.Memory, s.vars.Values().MaxQueryMemory), s.statementTime()
		}
	}
	// The statements of a function behave as in a transaction block.
	s.nest.frame, s.several, s.running = f, true, f.ctx
	return func() {
		f.close()
		s.nest.frame, s.several, s.running = caller, several, running
	}, nil
}

// saveForRestart records the state to which a restart of the statement returns. It must precede
// any temporary change of the role, or the restart would make that change last.
func (s *Session) saveForRestart() {
	if s.nest.statement.undo == nil {
		s.nest.statement.undo = new(s.newSavepoint())
	}
	if s.tx.unconfigured == nil { // else a restart could return to the settings of a SET clause
		s.tx.unconfigured = new(s.vars.Save())
	}
}

// actAsOwner makes the owner of a table the current role until restore is called, as if a
// SECURITY DEFINER function were running.
func (s *Session) actAsOwner(t *schema.Table) (restore func(), err error) {
	cache := s.routines()
	c := cache.owners[t.Owner]
	if c == nil {
		if cache.owners == nil || len(cache.owners) >= maxCached {
			cache.owners = map[schema.ObjectID]*callee{}
		}
		c = &callee{definition: &schema.Function{SecurityDefiner: true}, owner: t.Owner}
		cache.owners[t.Owner] = c
	}
	s.saveForRestart()
	restoreSettings, err := s.applySettings(c)
	if err != nil {
		return nil, err
	}
	keptRole := s.nest.keepsRole
	s.nest.keepsRole = true
	return func() {
		s.nest.keepsRole = keptRole
		restoreSettings()
	}, nil
}

// applySettings applies SECURITY DEFINER and the SET clauses of a function until restore is called.
func (s *Session) applySettings(c *callee) (restore func(), err error) {
	outside, before := s.vars.Save(), s.vars.Values()
	if c.outside == before {
		s.vars.Restore(c.inside)
	} else {
		if err := s.assignSettings(c); err != nil {
			s.vars.Restore(outside)
			return nil, err
		}
		s.plans.remove(cachedFunction, c)
		c.inside, c.outside = s.vars.Save(), before
		s.plans.add(cachedFunction, c, s.vars.Values().Bytes(), func() { c.inside, c.outside = settings.Snapshot{}, nil })
	}
	inside := s.vars.Values()
	return func() {
		if s.vars.Values() == inside {
			s.vars.Restore(outside)
			return
		}
		// The body has changed parameters, and those changes stay.
		if c.definition.SecurityDefiner {
			s.vars.RestoreLocal(outside, "role")
		}
		for _, setting := range c.definition.Settings {
			name, _, _ := strings.Cut(setting, "=")
			s.vars.RestoreLocal(outside, name)
		}
	}, nil
}

func (s *Session) assignSettings(c *callee) error {
	if c.definition.SecurityDefiner {
		if err := s.becomeOwner(c.owner); err != nil {
			return err
		}
	}
	for _, setting := range c.definition.Settings {
		name, text, _ := strings.Cut(setting, "=")
		if err := s.assign(settings.Local, name, text); err != nil {
			return err
		}
	}
	return nil
}

// becomeOwner makes a role the current one without checking membership.
func (s *Session) becomeOwner(id schema.ObjectID) error {
	if id == 0 {
		id = schema.BootstrapRole
	}
	role := s.view().ObjectByID(id)
	if role == nil {
		return sqlerr.New(sqlerr.UndefinedObject, "role with OID %d does not exist", id)
	}
	s.assumed[role.Name] = role.ID
	return s.vars.Set(settings.Local, "role", role.Name)
}
