package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/format"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/plsyntax"
	"github.com/dejaq/fasti/sql/routine"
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
	calls, err := b.CheckSQLBody(o, list)
	if err != nil {
		return routine.AddContext(resolve.WithoutPosition(err), "SQL function \"%s\"", o.Name)
	}
	if f.Standard {
		b.storeStandardBody(o, list, calls)
	}
	return nil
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

// storeStandardBody qualifies the relations, functions and types in a body, so that it means the
// same under every search path, and makes o depend on them.
func (b *binder) storeStandardBody(o *schema.Object, list []ast.Stmt, calls map[*ast.FuncCall]*schema.Object) {
	qualify := func(n *ast.Name, id schema.ObjectID, namespace string) {
		n.Parts = []string{namespace, n.Parts[len(n.Parts)-1]}
		if d := (schema.Dependency{ID: id}); id != o.ID && !slices.Contains(o.Depends, d) {
			o.Depends = append(o.Depends, d)
		}
	}
	var withNames []string
	relation := func(n *ast.Name) {
		r, err := b.LookupRelation(*n)
		switch {
		case err != nil, r.Virtual, len(n.Parts) == 1 && slices.Contains(withNames, n.Parts[0]):
		case r.Table != nil:
			qualify(n, schema.ObjectID(r.Table.ID), r.Table.Namespace)
		default:
			qualify(n, r.Object.ID, r.Object.Namespace)
		}
	}
	ast.Walk(list, func(n any) bool {
		if with, ok := n.(*ast.With); ok {
			for _, c := range with.CTEs {
				withNames = append(withNames, c.Name)
			}
		}
		return true
	})
	ast.Walk(list, func(n any) bool {
		switch n := n.(type) {
		case *ast.TableRef:
			relation(&n.Name)
		case *ast.FuncCall:
			if f := calls[n]; f != nil {
				qualify(&n.Name, f.ID, f.Namespace)
			}
		case *ast.Cast:
			if t, err := b.LookupType(n.Type, nil); err == nil {
				schema.NeedsOfType(t, func(d schema.Dependency) {
					if def := b.View().TypeDefByID(d.ID); def != nil && def.Name == n.Type.Name.Parts[len(n.Type.Name.Parts)-1] {
						qualify(&n.Type.Name, d.ID, def.Namespace)
					}
				})
			}
		}
		return true
	})
	f := o.Function
	if s, ok := onlySelect(list); ok && strings.EqualFold(f.Body[:len("return")], "return") {
		f.Body = "RETURN " + format.Expr(s.Targets[0].Expr)
		return
	}
	f.Body = "BEGIN ATOMIC\n"
	for _, s := range list {
		f.Body += " " + format.Stmt(s) + ";\n"
	}
	f.Body += "END"
}

func onlySelect(list []ast.Stmt) (*ast.Select, bool) {
	if len(list) != 1 {
		return nil, false
	}
	s, ok := list[0].(*ast.Select)
	return s, ok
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
