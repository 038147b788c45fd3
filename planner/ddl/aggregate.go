package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// tuningAttributes offer other ways to compute the same result: in parallel, over a moving frame or from an index.
var tuningAttributes = []string{
	"combinefunc", "msfunc", "minvfunc", "mstype", "msspace", "mfinalfunc", "mfinalfunc_extra", "mfinalfunc_modify", "minitcond", "sortop",
}

// createAggregate binds CREATE AGGREGATE.
func (b *binder) createAggregate(s *ast.CreateAggregate) (*bound.Statement, error) {
	if err := b.RequireLevel(cluster.LevelAggregates, "CREATE AGGREGATE"); err != nil {
		return nil, err
	}
	// The attributes are those that PostgreSQL shows. A call is as volatile as the functions that it runs.
	f := &schema.Function{Language: "internal", Volatility: 'i', Parallel: 'u', Cost: 1, Aggregate: &schema.Aggregate{}}
	o, err := b.newFunction(s.Name, f)
	if err != nil {
		return nil, err
	}
	c := bound.NewChange(b.View())
	st := c.Statement("CREATE AGGREGATE")
	if err := b.setParams(o, s.Params, st); err != nil {
		return nil, err
	}
	var transition, final ast.Name
	for _, option := range s.Options {
		switch name := strings.TrimSuffix(option.Name, "1"); name {
		case "sfunc":
			transition = attributeName(option)
		case "finalfunc":
			final = attributeName(option)
		default:
			if err := b.setAggregateAttribute(st, f, name, option); err != nil {
				return nil, err
			}
		}
	}
	if err := checkAggregate(f, transition); err != nil {
		return nil, err
	}
	if err := b.DefineAggregate(o, transition, final); err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	b.temporary(st, o.Namespace, "", ast.NoOnCommit, false)
	_, _, err = b.addFunction(c, o, s.Replace)
	return st, err
}

// attributeName returns the value of an attribute as a name, which may have been written as a string.
func attributeName(o ast.AggregateOption) ast.Name {
	switch {
	case o.Type != nil:
		return o.Type.Name
	case o.Text != nil:
		return ast.Name{Pos: o.Pos, Parts: []string{*o.Text}}
	}
	return ast.Name{}
}

func (b *binder) setAggregateAttribute(st *bound.Statement, f *schema.Function, name string, o ast.AggregateOption) (err error) {
	a, value := f.Aggregate, attributeName(o)
	text := resolve.JoinName(value.Parts)
	switch {
	case slices.Contains(tuningAttributes, name):
		st.Notice("aggregate attribute \"%s\" has no effect", name)
	case name == "finalfunc_extra":
		a.FinalExtra = !slices.Contains([]string{"false", "off", "0"}, strings.ToLower(text))
	case name == "hypothetical", name == "serialfunc", name == "deserialfunc", name == "stype" && text == "internal":
		return sqlerr.NotSupported("an aggregate with %s", strings.TrimSpace(strings.ToUpper(name)+" "+text)).At(o.Pos)
	case value.Parts == nil:
		return sqlerr.New(sqlerr.SyntaxError, "%s requires a parameter", o.Name)
	case name == "stype" && o.Type != nil:
		a.State, err = b.declaredType(*o.Type)
	case name == "stype":
		a.State, err = b.declaredType(ast.FunctionType{Name: value})
	case name == "initcond":
		a.HasInitial, a.Initial = true, text
	case name == "parallel":
		return b.setFunctionOption(f, ast.FunctionOption{Kind: "PARALLEL", Text: text})
	case name == "sspace", name == "finalfunc_modify": // a state is never changed in place, and its true size is counted
	default:
		w := sqlerr.New(sqlerr.SyntaxError, "aggregate attribute \"%s\" not recognized", o.Name)
		w.Severity = "WARNING"
		st.Notices = append(st.Notices, w)
	}
	return err
}

// checkAggregate checks the attributes that every aggregate needs.
func checkAggregate(f *schema.Function, transition ast.Name) error {
	state := f.Aggregate.State
	family := polymorphicFamily(state)
	switch {
	case state.ID == types.Invalid:
		return invalidFunction("aggregate stype must be specified")
	case transition.Parts == nil:
		return invalidFunction("aggregate sfunc must be specified")
	case state.IsPseudo() && family == "":
		return invalidFunction("aggregate transition data type cannot be %s", state)
	case family != "" && !slices.ContainsFunc(f.Params, func(p schema.Param) bool { return polymorphicFamily(p.Type) == family }):
		return invalidFunction("cannot determine transition data type").
			WithDetail("A result of type %s requires at least one input of type %s.", state, family)
	}
	return nil
}
