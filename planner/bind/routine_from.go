package bind

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// outputColumnName returns the name of the column for output parameter i of several.
func outputColumnName(p schema.Param, i int) string {
	return cmp.Or(p.Name, "column"+strconv.Itoa(i+1))
}

// routineColumns returns new columns for the result of c: one for each field of a row, or else one.
func (b *Binder) routineColumns(c *routineCall) (cols []logical.Col) {
	if c.result.ID == types.Record {
		for _, f := range c.result.Def.Fields {
			cols = append(cols, b.col(f.Name, f.Type.Base()))
		}
		return cols
	}
	name := c.object.Name
	if outputs := c.object.Function.Outputs(); len(outputs) == 1 {
		name = cmp.Or(outputs[0].Name, name)
	}
	return []logical.Col{b.col(name, c.result)}
}

// rangeRoutine binds a user-defined function as the call f of the FROM item t.
func (b *Binder) rangeRoutine(c *routineCall, f *ast.FuncCall, t *ast.FuncRef, sc *scope) (call logical.SetCall, err error) {
	defs := t.ColDefs
	if i := slices.Index(t.Funcs, f); i >= 0 && t.FuncDefs != nil {
		defs = t.FuncDefs[i]
	}
	if err := b.applyColumnDefinitions(c, defs); err != nil {
		return call, err
	}
	call.Out = b.routineColumns(c)
	if c.object.Function.ReturnsSet {
		call.Func, call.Args = c.id(), c.args
		return call, nil
	}
	x, err := b.scalarRoutine(c, sc)
	if err != nil {
		return call, err
	}
	call.Args = []expr.Expr{x}
	if c.result.ID == types.Record {
		// Selecting each field from the call would run the function once for each column.
		call.Func, call.Args = "fasti_unnest_fields(anyarray)", []expr.Expr{makeArray(call.Args, c.result.Array())}
	}
	return call, nil
}

// applyColumnDefinitions gives a function that returns record the row type that the query declares.
func (b *Binder) applyColumnDefinitions(c *routineCall, defs []ast.ColDef) error {
	untyped := c.result.ID == types.Record && c.result.Def == nil
	switch {
	case untyped && len(defs) == 0:
		return sqlerr.New(sqlerr.SyntaxError, "a column definition list is required for functions returning \"record\"").At(c.pos)
	case len(defs) == 0:
		return nil
	case c.result.ID != types.Record:
		return errNoRecord(c.pos)
	case !untyped && c.result.Def.Name == "":
		return sqlerr.New(sqlerr.SyntaxError, "a column definition list is redundant for a function with OUT parameters").At(c.pos)
	case !untyped:
		return sqlerr.New(sqlerr.SyntaxError, "a column definition list is redundant for a function returning a named composite type").At(c.pos)
	}
	cols, err := b.definedColumns(defs)
	if err != nil {
		return err
	}
	names, fields := make([]string, len(cols)), make([]expr.Expr, len(cols))
	for i, col := range cols {
		names[i], fields[i] = col.Name, expr.Const{Value: vector.NullDatum, T: col.T}
		c.domains = append(c.domains, b.DeclaredType(col))
	}
	c.domainsOfFields, c.checksNulls = true, true
	c.result = b.record("", names, fields).Type()
	return nil
}
