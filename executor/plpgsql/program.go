package plpgsql

import (
	"errors"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/plsyntax"
)

// The SQLSTATEs that only PL/pgSQL raises.
const (
	stackedDiagnosticsWithoutHandler = "0Z002"
	caseNotFound                     = "20000"
	errorInAssignment                = "22005"
	noReturnStatement                = "2F005"
	raiseException                   = "P0001"
	noDataFound                      = "P0002"
	tooManyRows                      = "P0003"
	assertFailure                    = "P0004"
)

// program is a compiled function.
type program struct {
	*plsyntax.Program
	function *routine.Function
	// statements holds the plans of the embedded SQL, by its index.
	statements []routine.Statement
	// builtinTypes caches the types of variables, by slot. Users' types are not cached, because DDL
	// can change them between calls.
	builtinTypes []types.Type
	// subscripts holds the expressions that read and replace the subscripted parts of variables.
	subscripts map[*plsyntax.Step]*subscriptPlans
	// elementWrites holds the expressions of setElement, by their subscript.
	elementWrites map[*plsyntax.SQL]*routine.Statement
	// idle is a call that has ended, or nil.
	idle *call
}

// Compile is the routine.Language of PL/pgSQL.
func Compile(rt routine.Runtime, f *routine.Function) (routine.Program, error) {
	return CompileShared(rt, f, nil)
}

// CompileShared is Compile with a cache of parsed bodies, which may be nil.
func CompileShared(rt routine.Runtime, f *routine.Function, bodies *plsyntax.Cache) (routine.Program, error) {
	sig := plsyntax.Signature{
		Name: f.Name, ReturnsSet: f.ReturnsSet, ReturnsVoid: f.Result.ID == types.Void,
		Procedure: f.IsProcedure, Trigger: f.IsTrigger,
	}
	for _, p := range f.Params {
		sig.Params = append(sig.Params, plsyntax.Param{Name: p.Name, In: p.In, Out: p.Out})
	}
	tree, err := bodies.Parse(f.Body, sig, func() *sqlerr.Error {
		e, _ := errors.AsType[*sqlerr.Error](rt.Check())
		return e
	})
	if err != nil {
		return nil, plsyntax.WithLine(err, f.Name, f.Body)
	}
	return &program{
		Program: tree, function: f,
		statements:    make([]routine.Statement, tree.SQLCount),
		builtinTypes:  make([]types.Type, len(tree.Vars)),
		subscripts:    map[*plsyntax.Step]*subscriptPlans{},
		elementWrites: map[*plsyntax.SQL]*routine.Statement{},
	}, nil
}

// statement returns the runtime's form of embedded SQL.
func (p *program) statement(s *plsyntax.SQL) *routine.Statement {
	st := &p.statements[s.Index]
	if st.Scope == nil {
		st.Text, st.Scope = s.Text, scope{s.Scope, p.Conflict}
		if s.Role != plsyntax.Statement {
			st.Text = strings.TrimPrefix(s.Text, "SELECT ")
		}
	}
	return st
}

// scope implements routine.Scope. The slot of a variable is its index.
type scope struct {
	names    *plsyntax.Scope
	conflict plsyntax.Conflict
}

func (s scope) Variable(qualifier, name string) (slot int, ok bool) {
	names := []string{qualifier, name}
	if qualifier == "" {
		names = names[1:]
	}
	// The runtime resolves fields itself, so the qualifier can only be a label.
	if v, _ := s.names.Lookup(names, func(*plsyntax.Var) bool { return false }); v != nil {
		return v.Index, true
	}
	return 0, false
}

func (s scope) Positional(n int) (slot int, ok bool) { return s.Variable("", "$"+strconv.Itoa(n)) }

func (s scope) Conflict() routine.Conflict {
	switch s.conflict {
	case plsyntax.UseVariable:
		return routine.UseVariable
	case plsyntax.UseColumn:
		return routine.UseColumn
	default:
		return routine.ConflictError
	}
}

// call is one invocation of a program.
type call struct {
	*program
	rt   routine.Runtime
	emit func(vector.Datum) error
	// vars has the current values, and declared has the declared types. The two types differ for a
	// record variable, whose value has the type of the row that was last assigned.
	vars     []routine.Value
	declared []types.Type
	// uncharged is the change in the size of the variables that the runtime has not been told of.
	uncharged int64
	rowCount  int64
	result    routine.Value
	// handling is the error whose exception handler is running.
	handling *sqlerr.Error
	// located is set once the error that is being returned has this call's line in its context.
	located bool
}

// newCall returns a call whose variables are not defined yet.
func (p *program) newCall() *call {
	c := p.idle
	if p.idle = nil; c == nil {
		return &call{program: p, vars: make([]routine.Value, len(p.Vars)), declared: make([]types.Type, len(p.Vars))}
	}
	clear(c.vars)
	clear(c.declared)
	return c
}

// release leaves the memory of c to the next call. The variables lose their values, which may be large. They keep
// their types, because a statement that c shares with an outer call may be planned with them once more.
func (c *call) release() {
	for i := range c.vars {
		c.vars[i].Datum, c.vars[i].Growing = vector.NullDatum, nil
	}
	*c = call{program: c.program, vars: c.vars, declared: c.declared}
	c.idle = c
}

// Call implements routine.Program.
func (p *program) Call(rt routine.Runtime, in *routine.Call) (vector.Datum, error) {
	c := p.newCall()
	defer c.release()
	c.rt, c.emit = rt, in.Emit
	for i, param := range p.function.Params {
		c.define(p.Vars[i], param.Type, in.Args[i])
	}
	c.uncharged = int64(len(p.Vars)) * variableBytes // the runtime counts the arguments
	c.setFound(false)
	if in.Trigger != nil && p.TriggerVars != nil {
		c.defineTriggerVars(in.Trigger)
	}
	j, err := c.statementList([]plsyntax.Stmt{p.Body})
	if err != nil {
		return vector.Datum{}, err
	}
	f := p.function
	switch {
	case f.ReturnsSet:
		return vector.NullDatum, nil
	case len(p.Outputs) > 0:
		return c.outputs(), nil
	case f.Result.ID == types.Void:
		return vector.StringDatum(""), nil
	case !j.returns:
		what := "function"
		if f.IsTrigger {
			what = "trigger procedure"
		}
		return vector.Datum{}, sqlerr.New(noReturnStatement, "control reached end of %s without RETURN", what).
			WithContext("PL/pgSQL function %s", f.Signature)
	}
	d, err := c.convertResult(c.result)
	if err != nil {
		err = routine.AddContext(err, "PL/pgSQL function %s while casting return value to function's return type", f.Signature)
	}
	return d, err
}

func (c *call) defineTriggerVars(t *routine.Trigger) {
	for id, row := range [...]routine.Value{plsyntax.TriggerNew: t.New, plsyntax.TriggerOld: t.Old} {
		slot := c.TriggerVars[id].Index
		c.vars[slot], c.declared[slot] = row, types.Of(types.Record)
	}
	define := func(id plsyntax.TriggerVar, typ types.ID, d vector.Datum) {
		c.define(c.TriggerVars[id], types.Of(typ), d)
	}
	define(plsyntax.TriggerName, types.Name, vector.StringDatum(t.Name))
	define(plsyntax.TriggerWhen, types.Text, vector.StringDatum(t.When))
	define(plsyntax.TriggerLevel, types.Text, vector.StringDatum(t.Level))
	define(plsyntax.TriggerOp, types.Text, vector.StringDatum(t.Op))
	define(plsyntax.TriggerRelID, types.OID, vector.IntDatum(int64(int32(t.RelationID))))
	define(plsyntax.TriggerRelName, types.Name, vector.StringDatum(t.Table))
	define(plsyntax.TriggerTableName, types.Name, vector.StringDatum(t.Table))
	define(plsyntax.TriggerTableSchema, types.Name, vector.StringDatum(t.Schema))
	define(plsyntax.TriggerNArgs, types.Int4, vector.IntDatum(int64(len(t.Args))))
	argv := vector.NullDatum
	if len(t.Args) > 0 {
		var b nested.Builder
		b.Reset(vector.Bytes)
		for _, arg := range t.Args {
			b.Append(vector.StringDatum(arg))
		}
		// Unlike other arrays, TG_ARGV counts from 0.
		argv = vector.StringDatum(string(b.AppendTo(nil, nested.Dim{Len: int32(len(t.Args))})))
	}
	define(plsyntax.TriggerArgv, types.Text.Array(), argv)
}

// outputs returns the result that the OUT parameters make up.
func (c *call) outputs() vector.Datum {
	if len(c.Outputs) == 1 && !c.function.IsProcedure {
		return c.vars[c.Outputs[0].Index].Encoded().Datum
	}
	fields, values := make([]types.Field, len(c.Outputs)), make([]vector.Datum, len(c.Outputs))
	for i, v := range c.Outputs {
		fields[i].Type, values[i] = c.vars[v.Index].Type, c.vars[v.Index].Encoded().Datum
	}
	return routine.Row(fields, values)
}

// convertResult converts the value of RETURN or RETURN NEXT to the function's result type.
func (c *call) convertResult(v routine.Value) (vector.Datum, error) {
	to := c.function.Result
	switch {
	case to.ID != types.Record || v.Datum.Null:
		return c.rt.Cast(v, to)
	case v.Type.ID != types.Record:
		return vector.Datum{}, sqlerr.New(sqlerr.DatatypeMismatch, "cannot return non-composite value from function returning composite type")
	case to.Def == nil || to.Domain == nil && routine.SameType(v.Type, to):
		return v.Datum, nil
	}
	fields, _, err := routine.Fields(v)
	if err != nil {
		return vector.Datum{}, err
	}
	if len(fields) != len(to.Def.Fields) {
		message := "returned record type does not match expected record type"
		switch {
		case c.function.IsTrigger:
			message = "returned row structure does not match the structure of the triggering table"
		case c.function.ReturnsSet:
			message = "wrong record type supplied in RETURN NEXT"
		}
		return vector.Datum{}, checkColumns(fields, to.Def.Fields, message)
	}
	return c.rt.Cast(v, to)
}

// checkColumns returns an error with the message unless the columns have the wanted types.
func checkColumns(got, want []types.Field, message string) error {
	for i := range min(len(got), len(want)) {
		if g, w := got[i].Type.Base(), want[i].Type.Base(); g.OID() != w.OID() {
			return sqlerr.New(sqlerr.DatatypeMismatch, "%s", message).
				WithDetail("Returned type %s does not match expected type %s in column %d.", g, w, i+1)
		}
	}
	if len(got) != len(want) {
		return sqlerr.New(sqlerr.DatatypeMismatch, "%s", message).
			WithDetail("Number of returned columns (%d) does not match expected column count (%d).", len(got), len(want))
	}
	return nil
}
