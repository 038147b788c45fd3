package ddl

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/syntax/plsyntax"
)

// checkBody validates the body of a new function, unless check_function_bodies is off. A body in
// the standard's form is always analyzed, because the function depends on what it names.
func (b *binder) checkBody(o *schema.Object) error {
	f := o.Function
	if b.Options.Setting != nil && !f.Standard {
		if v, _ := b.Options.Setting("check_function_bodies"); v == "off" {
			return nil
		}
	}
	if f.Language != "sql" {
		return resolve.WithoutPosition(checkPLpgSQL(o))
	}
	list, err := parse.FunctionBody(f.Body, f.Standard)
	if err != nil || isPolymorphic(f) || !f.Standard && expandsParameter(f, list) {
		return resolve.WithoutPosition(err)
	}
	if err := b.CheckSQLBody(o, list); err != nil {
		return routine.AddContext(resolve.WithoutPosition(err), "SQL function \"%s\"", o.Name)
	}
	if f.Standard {
		_, err = bind.Analyzer{Options: b.Options, IsNew: true}.Fix(stored.OfBody(o))
	}
	return err
}

// expandsParameter reports whether a body has parameter.*, which only the run time can bind.
func expandsParameter(f *schema.Function, list []ast.Stmt) (found bool) {
	ast.Walk(list, func(n any) bool {
		if star, ok := n.(*ast.Star); ok && len(star.Qualifier) > 0 {
			name := star.Qualifier[len(star.Qualifier)-1]
			found = found || slices.ContainsFunc(f.Params, func(p schema.Param) bool { return p.Name == name })
		}
		return !found
	})
	return found
}

// checkPLpgSQL checks the syntax of a PL/pgSQL function.
func checkPLpgSQL(o *schema.Object) error {
	f := o.Function
	sig := plsyntax.Signature{
		Name: o.Name, ReturnsSet: f.ReturnsSet, Procedure: f.Procedure,
		ReturnsVoid: f.Result.ID == types.Void, Trigger: f.Result.ID == types.Trigger,
	}
	for _, p := range f.Params {
		sig.Params = append(sig.Params, plsyntax.Param{Name: p.Name, In: p.Mode.IsInput(), Out: p.Mode.IsOutput()})
	}
	_, err := plsyntax.Parse(f.Body, sig)
	return plsyntax.WithLine(err, sig.Name, f.Body)
}

// sameStatements reports whether two functions have the same body, apart from its layout.
func sameStatements(x, y *schema.Function) bool {
	if x.Body == y.Body {
		return true
	}
	first, err1 := parse.FunctionBody(x.Body, x.Standard)
	second, err2 := parse.FunctionBody(y.Body, y.Standard)
	return err1 == nil && err2 == nil && slices.EqualFunc(first, second, func(a, b ast.Stmt) bool { return format.Stmt(a) == format.Stmt(b) })
}
