package plpgsql

import (
	"fmt"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/plsyntax"
)

// jump is a transfer of control that is under way. The zero value goes on to the next statement.
type jump struct {
	exit    *plsyntax.Exit
	returns bool
}

func (c *call) statementList(list []plsyntax.Stmt) (jump, error) {
	for _, s := range list {
		j, err := c.execute(s)
		if err != nil {
			return j, c.locate(err, s.Header().Line, "at "+s.Header().Kind)
		}
		if j != (jump{}) {
			return j, nil
		}
	}
	return jump{}, nil
}

// locate adds this call's line to the context of an error, unless an inner statement has done so.
func (c *call) locate(err error, line int, where string) error {
	if c.located {
		return err
	}
	c.located = true
	return routine.AddContext(err, "%s", c.contextLine(line, where))
}

func (c *call) contextLine(line int, where string) string {
	return fmt.Sprintf("PL/pgSQL function %s line %d %s", c.function.Signature, line, where)
}

func (c *call) execute(s plsyntax.Stmt) (j jump, err error) {
	if err := c.charge(0); err != nil { // for what define and appendElement have added
		return j, err
	}
	switch s := s.(type) {
	case *plsyntax.Block:
		return c.block(s)
	case *plsyntax.If:
		return c.choose(s)
	case *plsyntax.Loop:
		return c.loop(s)
	case *plsyntax.ForRange:
		return c.forRange(s)
	case *plsyntax.ForQuery:
		return c.forQuery(s)
	case *plsyntax.ForCursor:
		return c.forCursor(s)
	case *plsyntax.ForEach:
		return c.forEach(s)
	case *plsyntax.Exit:
		if s.When != nil {
			if leaves, err := c.isTrue(s.When); !leaves {
				return j, err
			}
		}
		j.exit = s
	case *plsyntax.Return:
		if s.Value != nil {
			c.result, err = c.eval(s.Value, types.Type{})
		}
		if j.returns = !s.Next; s.Next && err == nil {
			err = c.returnNext()
		}
	case *plsyntax.Assign:
		err = c.assignExpression(s.Target, s.Value)
	case *plsyntax.ReturnQuery:
		err = c.returnQuery(s)
	case *plsyntax.Raise:
		err = c.raise(s)
	case *plsyntax.Assert:
		err = c.assert(s)
	case *plsyntax.Exec:
		err = c.exec(s)
	case *plsyntax.Perform:
		err = c.perform(s)
	case *plsyntax.Call:
		err = c.callProcedure(s)
	case *plsyntax.Diagnostics:
		err = c.diagnostics(s)
	case *plsyntax.Open:
		err = c.open(s)
	case *plsyntax.Fetch:
		err = c.fetch(s)
	case *plsyntax.Close:
		_, err = c.runOnCursor("CLOSE", s.Cursor, nil)
	case *plsyntax.EndTransaction:
		err = c.rt.EndTransaction(s.Commit, s.Chain)
	default:
		err = sqlerr.New(sqlerr.InternalError, "unknown PL/pgSQL statement %T", s)
	}
	return j, err
}

func (c *call) block(b *plsyntax.Block) (j jump, err error) {
	for _, v := range b.Vars {
		if err := c.declare(v); err != nil {
			return j, c.locate(err, v.Line, "during statement block local variable initialization")
		}
	}
	if b.Handlers == nil {
		j, err = c.statementList(b.Body)
	} else {
		j, err = c.tryBlock(b)
	}
	if j.exit != nil && j.exit.Of == b {
		j = jump{}
	}
	return j, err
}

// choose runs IF or CASE.
func (c *call) choose(s *plsyntax.If) (jump, error) {
	if s.Subject != nil {
		v, err := c.eval(s.Subject, types.Type{})
		if err != nil {
			return jump{}, err
		}
		c.define(s.SubjectVar, v.Type, v.Datum)
	}
	for _, b := range s.Branches {
		switch chosen, err := c.isTrue(b.Cond); {
		case err != nil:
			return jump{}, err
		case chosen:
			return c.statementList(b.Body)
		}
	}
	if s.MustMatch {
		return jump{}, sqlerr.New(caseNotFound, "case not found").WithHint("CASE statement is missing ELSE part.")
	}
	return c.statementList(s.Else)
}

// round runs the body of a loop once, and reports whether the loop goes on. If it does not, j is the
// jump that is still under way outside the loop.
func (c *call) round(loop plsyntax.Stmt, body []plsyntax.Stmt) (more bool, j jump, err error) {
	if err := c.rt.Check(); err != nil {
		return false, j, err
	}
	if j, err = c.statementList(body); j.exit != nil && j.exit.Of == loop {
		return j.exit.Continue && err == nil, jump{}, err
	}
	return err == nil && j == jump{}, j, err
}

func (c *call) loop(s *plsyntax.Loop) (j jump, err error) {
	for more := true; more; {
		if s.While != nil {
			if more, err = c.isTrue(s.While); !more {
				break
			}
		}
		more, j, err = c.round(s, s.Body)
	}
	return j, err
}

func (c *call) forRange(s *plsyntax.ForRange) (j jump, err error) {
	integer := types.Of(types.Int4)
	values := [...]int64{0, 0, 1}
	for i, e := range [...]*plsyntax.SQL{s.From, s.To, s.By} {
		if e == nil {
			continue
		}
		v, err := c.eval(e, integer)
		if err != nil {
			return j, err
		}
		if values[i] = v.Datum.I; v.Datum.Null {
			return j, sqlerr.New(sqlerr.NullValueNotAllowed, "%s of FOR loop cannot be null", [...]string{"lower bound", "upper bound", "BY value"}[i])
		}
	}
	from, to, step := values[0], values[1], values[2]
	if step <= 0 {
		return j, sqlerr.New(sqlerr.InvalidParameterValue, "BY value of FOR loop must be greater than zero")
	}
	sign, found := int64(1), false
	if s.Reverse {
		sign = -1
	}
	for i, more := from, true; more && sign*i <= sign*to; i += sign * step {
		found = true
		c.define(s.Var, integer, vector.IntDatum(i))
		more, j, err = c.round(s, s.Body)
	}
	if err == nil {
		c.setFound(found)
	}
	return j, err
}

func (c *call) forEach(s *plsyntax.ForEach) (j jump, err error) {
	v, err := c.eval(s.Array, types.Type{})
	switch {
	case err != nil:
		return j, err
	case v.Datum.Null:
		return j, sqlerr.New(sqlerr.NullValueNotAllowed, "FOREACH expression must not be null")
	case !v.Type.ID.IsArray():
		return j, sqlerr.New(sqlerr.DatatypeMismatch, "FOREACH expression must yield an array, not type %s", v.Type.Plain())
	}
	array, err := nested.OpenArray([]byte(v.Datum.S))
	if err != nil {
		return j, err
	}
	// The loop keeps the value and a copy of it.
	held := 2 * v.Size()
	c.uncharged += held
	defer func() { c.uncharged -= held }()
	dims, first := array.Dims(), s.Targets[0]
	switch isArray := c.declared[first.Var.Index].ID.IsArray(); {
	case s.Slice > len(dims):
		return j, sqlerr.New(sqlerr.ArraySubscriptError, "slice dimension (%d) is out of the valid range 0..%d", s.Slice, len(dims))
	case len(first.Path) > 0:
	case s.Slice > 0 && !isArray:
		return j, sqlerr.New(sqlerr.DatatypeMismatch, "FOREACH ... SLICE loop variable must be of an array type")
	case s.Slice == 0 && isArray:
		return j, sqlerr.New(sqlerr.DatatypeMismatch, "FOREACH loop variable must not be of an array type")
	}
	dims, step := dims[len(dims)-s.Slice:], 1
	for _, d := range dims {
		step *= int(d.Len)
	}
	var slice nested.Builder
	for i, more := 0, true; more && i < array.Len(); i += step {
		x := routine.Value{Datum: array.Datum(i), Type: v.Type.Base().Elem()}
		if s.Slice > 0 {
			slice.Reset(array.Kind)
			for k := range step {
				slice.AppendElement(&array, i+k)
			}
			x = routine.Value{Datum: vector.StringDatum(string(slice.AppendTo(nil, dims...))), Type: v.Type.Base()}
		}
		if err := c.assignElement(s.Targets, x); err != nil {
			return j, err
		}
		more, j, err = c.round(s, s.Body)
	}
	if err == nil {
		c.setFound(array.Len() > 0)
	}
	return j, err
}

// assignElement stores an element for FOREACH. Several targets take the fields of a row.
func (c *call) assignElement(targets []plsyntax.Target, x routine.Value) error {
	if len(targets) == 1 {
		return c.assign(targets[0], x)
	}
	if x.Type.ID != types.Record {
		return sqlerr.New(sqlerr.DatatypeMismatch, "cannot assign non-composite value to a row variable")
	}
	fields, values, err := routine.Fields(x)
	if err != nil {
		return err
	}
	return c.assignRow(targets, fields, values)
}
