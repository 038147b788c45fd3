package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/syntax/plsyntax"
)

// The entries of indexes and the rows of continuous aggregates are also computed outside sessions,
// where no function can be called. This file therefore turns the body of a PL/pgSQL function into one
// expression: a variable becomes the value that was last assigned to it, and IF becomes CASE.

// maxFoldedStatements bounds the work on one body, in which each IF repeats the statements after it.
const maxFoldedStatements = 512

// bodyFolder folds one body. Its methods return nil or false for what is not an expression.
type bodyFolder struct {
	b      *Binder
	sc     *scope
	result types.Type
	// declared and values have the type and the current value of each variable. The value is nil if
	// it is not known.
	declared []types.Type
	values   []expr.Expr
	// names are those of the expression that is being bound.
	names      *plsyntax.Scope
	statements int
}

// foldBody returns the expression that the function in b.body computes, or nil.
func (b *Binder) foldBody(sc *scope, result types.Type) expr.Expr {
	o := b.body.object
	sig := plsyntax.Signature{Name: o.Name}
	for _, p := range o.Function.Params {
		if p.Mode.IsOutput() {
			return nil
		}
		sig.Params = append(sig.Params, plsyntax.Param{Name: p.Name, In: true})
	}
	program, err := plsyntax.Parse(o.Function.Body, sig)
	if err != nil {
		return nil
	}
	f := &bodyFolder{b: b, sc: sc, result: result, declared: make([]types.Type, len(program.Vars)), values: make([]expr.Expr, len(program.Vars))}
	copy(f.declared, expr.Types(b.body.args))
	copy(f.values, b.body.args)
	b.body.folder = f
	return f.fold([]plsyntax.Stmt{program.Body})
}

// fold returns the value that the statements return.
func (f *bodyFolder) fold(list []plsyntax.Stmt) expr.Expr {
	if f.statements++; len(list) == 0 || f.statements > maxFoldedStatements {
		return nil
	}
	rest, ok := list[1:], false
	switch s := list[0].(type) {
	case *plsyntax.Return:
		return f.valueAs(s.Value, f.result)
	case *plsyntax.If:
		return f.foldIf(s, rest)
	case *plsyntax.Block:
		ok = len(s.Handlers) == 0 && !slices.ContainsFunc(s.Vars, func(v *plsyntax.Var) bool { return !f.declare(v) })
		rest = slices.Concat(s.Body, rest)
	case *plsyntax.Assign:
		ok = f.assign(s.Target, s.Value)
	case *plsyntax.Exec:
		// INTO spreads the columns over the fields of a row variable, unlike an assignment.
		ok = s.Into != nil && len(s.Into.Targets) == 1 && f.declared[s.Into.Targets[0].Var.Index].ID != types.Record &&
			f.assign(s.Into.Targets[0], s.Query.Static)
	}
	if !ok {
		return nil
	}
	return f.fold(rest)
}

func (f *bodyFolder) foldIf(s *plsyntax.If, rest []plsyntax.Stmt) expr.Expr {
	if s.MustMatch {
		return nil
	}
	if s.Subject != nil {
		f.values[s.SubjectVar.Index] = f.value(s.Subject)
	}
	before, choice := slices.Clone(f.values), expr.Case{T: f.result.Base()}
	for _, branch := range s.Branches {
		when := expr.When{Cond: f.valueAs(branch.Cond, expr.Bool), Then: f.fold(slices.Concat(branch.Body, rest))}
		if when.Cond == nil || when.Then == nil {
			return nil
		}
		choice.Whens = append(choice.Whens, when)
		copy(f.values, before)
	}
	if choice.Else = f.fold(slices.Concat(s.Else, rest)); choice.Else == nil || expr.Larger(choice, maxInlinedNodes) {
		return nil
	}
	return choice
}

func (f *bodyFolder) declare(v *plsyntax.Var) bool {
	tree, _ := parse.Expr("CAST(NULL AS " + v.Type.Name + "\n)") // it fails for %TYPE, which has no name
	cast, ok := tree.(*ast.Cast)
	if !ok || v.NotNull || v.Cursor != nil {
		return false
	}
	t, err := f.b.LookupType(cast.Type, nil)
	f.declared[v.Index], f.values[v.Index] = t, expr.Const{Value: vector.NullDatum, T: t.Base()}
	return err == nil && (v.Default == nil || f.assign(plsyntax.Target{Var: v}, v.Default))
}

func (f *bodyFolder) assign(to plsyntax.Target, s *plsyntax.SQL) bool {
	i := to.Var.Index
	if len(to.Path) > 0 || f.values[i] == nil {
		return false
	}
	f.values[i] = f.valueAs(s, f.declared[i])
	return f.values[i] != nil
}

// value binds an embedded expression over the current values of the variables.
func (f *bodyFolder) value(s *plsyntax.SQL) expr.Expr {
	if s == nil {
		return nil
	}
	list, err := parse.FunctionBody(s.Text, false)
	if err != nil || len(list) != 1 {
		return nil
	}
	query, _ := list[0].(ast.Query)
	tree := loneExpression(query)
	if tree == nil {
		return nil
	}
	f.names = s.Scope
	x, err := f.b.bind(tree, f.sc)
	if err != nil || expr.Larger(x, maxInlinedNodes) {
		return nil
	}
	return x
}

func (f *bodyFolder) valueAs(s *plsyntax.SQL, t types.Type) expr.Expr {
	if x := f.value(s); x != nil {
		if x, err := f.b.AssignmentCast(x, t); err == nil {
			return x
		}
	}
	return nil
}

// variable returns the current value of the variable with that name.
func (f *bodyFolder) variable(name ...string) (expr.Expr, error) {
	if v, _ := f.names.Lookup(name, func(*plsyntax.Var) bool { return false }); v != nil && f.values[v.Index] != nil {
		return f.values[v.Index], nil
	}
	return nil, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" does not exist", resolve.JoinName(name))
}

// isIndexed reports whether an index of a table in scope calls the function. A query must then
// inline the function as that index does, or it could not use the index.
func isIndexed(view *catalog.View, sc *scope, id schema.ObjectID) bool {
	calls := func(x schema.Index) bool {
		return x.Unbuilt == "" && slices.Contains(x.Depends, schema.Dependency{ID: id})
	}
	for ; sc != nil; sc = sc.parent {
		for _, it := range sc.entries {
			if t := view.TableByID(schema.TableID(it.relation)); t != nil && slices.ContainsFunc(t.Indexes, calls) {
				return true
			}
		}
	}
	return false
}
