package acl

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// onFunctionRef applies the statement to the user-defined or built-in function that ref names. text
// is the source of ref.
func (g *grants) onFunctionRef(ref ast.FunctionRef, text string) error {
	o, err := g.LookupFunction(g.Kind, ref)
	if err == nil {
		return g.onFunction(o)
	}
	if sqlerr.Code(err) != sqlerr.UndefinedFunction && sqlerr.Code(err) != sqlerr.FeatureNotSupported || g.Kind == "PROCEDURE" {
		return err
	}
	name, builtinErr := g.builtinFunction(text)
	switch {
	case builtinErr == nil:
		return g.onBuiltin("function", name)
	case sqlerr.Code(builtinErr) == sqlerr.AmbiguousFunction:
		return builtinErr
	}
	return err
}

func (g *grants) onFunction(o *schema.Object) error {
	return g.apply(privilege.Object(o), g.whole, g.all, nil, func() *[]schema.Grant { return &g.change.Object(o).ACL })
}

// onFunctionsIn is ALL FUNCTIONS, PROCEDURES or ROUTINES IN SCHEMA.
func (g *grants) onFunctionsIn(namespace string) error {
	if namespace == "pg_catalog" {
		return g.onBuiltin("function", "all")
	}
	for _, o := range g.View().Objects(schema.FunctionObject) {
		if o.Namespace != namespace || g.Kind != "ROUTINES" && o.Function.Procedure != (g.Kind == "PROCEDURES") {
			continue
		}
		if err := g.onFunction(o); err != nil {
			return err
		}
	}
	return nil
}
