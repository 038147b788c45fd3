package bind

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// lateral returns a scope that sees what stands before an item of FROM, and what
// the query around sees.
func (sc *scope) lateral() *scope {
	return &scope{level: sc.level, parent: sc.parent, items: sc.items, barred: sc.barred, entries: sc.entries, ctes: sc.ctes, clause: inFrom}
}

// funcRef binds functions in FROM: one, or several in lockstep (ROWS FROM), each
// set-returning or the one row of a scalar. They see what stands before them,
// LATERAL or not: see transformRangeFunction.
func (b *Binder) funcRef(t *ast.FuncRef, sc *scope) (logical.Node, []*item, error) {
	fsc := sc.lateral()
	var subs []attachment
	fsc.scalars = &subs
	set := &logical.ProjectSet{}
	name := ""
	var inlined logical.Node
	var checks []expr.Expr // of the domains in the rows of user-defined functions
	funcs, scalar := severalArrays(t), false
	for _, f := range funcs {
		fname := f.Name.Parts[len(f.Name.Parts)-1]
		if name == "" {
			name = fname
		}
		c, err := b.resolveRoutine(f, fsc, false)
		if err != nil {
			return nil, nil, err
		}
		if c != nil && c.aggregate != nil {
			return nil, nil, sqlerr.New(sqlerr.GroupingError, "%s", inFrom.noAggregates()).At(f.Pos)
		}
		var call logical.SetCall
		if c != nil {
			call, err = b.rangeRoutine(c, f, t, fsc)
			scalar = c.result.ID != types.Record
		} else if f.JSON != nil && f.JSON.Result.Columns != nil {
			call, err = b.bindJSONTable(f, fsc)
		} else if _, err = b.functionName(f, fsc); err == nil {
			call, scalar, err = b.rangeFunction(fname, f, t, fsc)
		}
		if err != nil {
			return nil, nil, err
		}
		if c != nil && c.object.Function.ReturnsSet {
			c.checksNulls = c.checksNulls && len(funcs) == 1 // ROWS FROM pads the shorter sets with NULL
			conds, err := b.checkResultRows(c, call.Out)
			if err != nil {
				return nil, nil, err
			}
			checks = append(checks, conds...)
		}
		if scalar && len(funcs) == 1 && t.Alias.Name != "" && call.Out[0].Name == fname {
			call.Out[0].Name = t.Alias.Name
		}
		if c != nil && len(funcs) == 1 && !t.Ordinality {
			inlined = b.inlineQuery(c, call.Out, sc)
		}
		if call.Func.IsRoutine() && inlined == nil {
			b.noteRoutineCall()
		}
		if len(set.Calls) == 0 {
			b.naming.noteFunctionInFrom(t, c, call)
		}
		set.Calls = append(set.Calls, call)
	}
	if t.Ordinality {
		if len(t.ColDefs) > 0 {
			return nil, nil, sqlerr.New(sqlerr.SyntaxError, "WITH ORDINALITY cannot be used with a column definition list").
				WithHint("Put the column definition list inside ROWS FROM().").At(t.Pos)
		}
		set.Ordinality = b.col("ordinality", types.Of(types.Int8))
	}
	var err error
	if set.Input, err = attach(oneRow(), subs, fsc, nil); err != nil {
		return nil, nil, err
	}
	it := resultItem(name, set.Made())
	it.scalar = scalar && len(funcs) == 1 && !t.Ordinality
	if err := it.rename(t.Alias, "function", t.Pos); err != nil {
		return nil, nil, err
	}
	sc.entries = append(sc.entries, it)
	if inlined != nil {
		return inlined, []*item{it}, nil
	}
	if c := set.Calls[0]; len(set.Calls) == 1 && c.Func == "" && !t.Ordinality && len(logical.Free(set)) == 0 {
		c.Out[0].IsFromFunction = true
		return &logical.Project{Input: set.Input, Exprs: c.Args, Out: c.Out}, []*item{it}, nil
	}
	node, err := b.checkPopulated(set)
	if len(checks) > 0 {
		node = &logical.Filter{Input: node, Conds: checks}
	}
	return node, []*item{it}, err
}

// severalArrays makes of unnest(a, b) two calls, as PostgreSQL does in FROM.
func severalArrays(t *ast.FuncRef) []*ast.FuncCall {
	var out []*ast.FuncCall
	for i, f := range t.Funcs {
		defined := t.FuncDefs != nil && t.FuncDefs[i] != nil
		if n := f.Name.Parts; len(f.Args) < 2 || defined || n[len(n)-1] != "unnest" || f.Distinct || f.Variadic || f.Star {
			out = append(out, f)
			continue
		}
		for _, a := range f.Args {
			one := *f
			one.Args = []ast.Arg{a}
			out = append(out, &one)
		}
	}
	return out
}

// rangeFunction binds one function of t; scalar says that its rows are single values.
func (b *Binder) rangeFunction(name string, f *ast.FuncCall, t *ast.FuncRef, sc *scope) (call logical.SetCall, scalar bool, err error) {
	defs := t.ColDefs
	if i := slices.Index(t.Funcs, f); i >= 0 && t.FuncDefs != nil {
		defs = t.FuncDefs[i]
	}
	sets, record := function.Sets(name)
	switch {
	case len(t.ColDefs) > 0 && len(t.Funcs) == 1 && t.FuncDefs != nil:
		return call, false, sqlerr.New(sqlerr.SyntaxError, "multiple column definition lists are not allowed for the same function").At(t.Pos)
	case len(t.ColDefs) > 0 && len(t.Funcs) == 1 && name == "unnest" && len(t.Funcs[0].Args) > 1:
		return call, false, sqlerr.New(sqlerr.SyntaxError, "UNNEST() with multiple arguments cannot have a column definition list").
			WithHint("Use separate UNNEST() calls inside ROWS FROM(), and attach a column definition list to each one.").At(t.Pos)
	case len(t.ColDefs) > 0 && len(t.Funcs) > 1:
		return call, false, sqlerr.New(sqlerr.SyntaxError, "ROWS FROM() with multiple functions cannot have a column definition list").
			WithHint("Put a separate column definition list for each function inside ROWS FROM().").At(t.Pos)
	case len(defs) > 0 && !record && name != "unnest":
		return call, false, errNoRecord(t.Pos)
	case record && len(defs) == 0:
		return call, false, sqlerr.New(sqlerr.SyntaxError, "a column definition list is required for functions returning \"record\"").At(f.Pos)
	}
	switch {
	case sets:
		sig, args, err := b.resolve(name, f, sc)
		if err != nil {
			return call, false, err
		}
		if call, err = b.setCall(sig, args, defs, f.Pos); err != nil {
			return call, false, err
		}
		if name == "unnest" && (len(defs) > 0 || call.Out[0].T.ID == types.Record) {
			call.Func = "fasti_unnest_fields(anyarray)"
			call.Out, err = b.fieldColumns(call.Out[0].T, defs, f.Pos)
			return call, false, err
		}
		row := sig.Untyped() || len(sig.Outs) > 1 || sig.Result.IsPolymorphic() && args[0].Type().ID == types.Record
		return call, !row, nil
	default:
		e, err := b.bind(f, sc)
		if err != nil {
			return call, false, err
		}
		if e.Type().ID == types.Unknown {
			if e, err = b.known(e, types.Of(types.Text), f.Pos); err != nil {
				return call, false, err
			}
		}
		if e.Type().ID == types.Record {
			if call.Out, err = b.rowColumns(e.Type(), f.Pos); err != nil {
				return call, false, err
			}
			for i := range call.Out {
				call.Args = append(call.Args, fieldOf(e, i))
			}
			return call, false, nil
		}
		call = logical.SetCall{Args: []expr.Expr{e}, Out: []logical.Col{b.col(name, e.Type())}}
	}
	return call, true, nil
}

// fieldColumns makes the columns for the fields of values of type t; defs is the column
// definition list.
func (b *Binder) fieldColumns(t types.Type, defs []ast.ColDef, pos int) ([]logical.Col, error) {
	switch {
	case t.ID != types.Record:
		return nil, errNoRecord(pos)
	case len(defs) == 0:
		return b.rowColumns(t, pos)
	case t.Def != nil && t.Def.Name != "":
		return nil, sqlerr.New(sqlerr.SyntaxError, "a column definition list is redundant for a function returning a named composite type").At(pos)
	}
	return b.definedColumns(defs)
}

func errNoRecord(pos int) error {
	return sqlerr.New(sqlerr.SyntaxError, "a column definition list is only allowed for functions returning \"record\"").At(pos)
}

// beside joins what an item of FROM gives to what stands before it, which it may
// use columns of.
func beside(kind physical.JoinKind, left, right logical.Node, on []expr.Expr) *logical.Join {
	free := logical.Free(right)
	return &logical.Join{Kind: kind, Left: left, Right: right, On: on, Lateral: len(free) > 0 && free.Meets(logical.Columns(left))}
}
