package ddl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// indirectCall, as the Column of a dependency on a function, says that the call is in the inlined, quoted
// body of another function. That body names the function, and no rename can follow it there.
const indirectCall schema.ColumnID = 1

func dependsOn(list []schema.Dependency, id schema.ObjectID) bool {
	return slices.ContainsFunc(list, func(d schema.Dependency) bool { return d.ID == id })
}

// bindDerived runs bindExpr, which binds an index key, an index predicate or a generation expression.
// It adds the functions that the expression calls to depends. mutable is the error for a function
// that is not declared IMMUTABLE.
func (b *binder) bindDerived(depends *[]schema.Dependency, mutable error, bindExpr func(*bind.Binder) (expr.Expr, error)) (e expr.Expr, err error) {
	var used []bind.UsedFunction
	if e, err = bindExpr(b.CollectingFunctions(&used)); err != nil {
		return nil, err
	}
	*depends = withCalls(*depends, used)
	// As in PostgreSQL, an inlined function is judged by its body, and any other by its declaration.
	for _, sig := range calledRoutines(e) {
		if b.View().ObjectByID(schema.ObjectID(sig.Routine)).Function.Volatility != 'i' {
			return nil, mutable
		}
	}
	return e, nil
}

// calledRoutines returns the user-defined functions in the expressions that have not been inlined.
func calledRoutines(list ...expr.Expr) (called []*function.Signature) {
	for _, e := range list {
		expr.Walk(e, func(x expr.Expr) bool {
			if c, ok := x.(expr.Call); ok && c.Func.IsRoutine() {
				called = append(called, function.ByID(c.Func))
			}
			return true
		})
	}
	return called
}

// checkInlined refuses calls of functions in the expressions of an index with entries, because
// entries are also computed outside sessions.
func checkInlined(derived []expr.Expr) error {
	if called := calledRoutines(derived...); len(called) > 0 {
		return sqlerr.NotSupported("function %s in an index", called[0].DisplayName()).WithHint(bind.InlinedOnlyHint)
	}
	return nil
}

// withCalls adds the dependencies on the functions that compute a stored value to a list.
func withCalls(list []schema.Dependency, used []bind.UsedFunction) []schema.Dependency {
	for _, f := range used {
		d := schema.Dependency{ID: f.ID}
		if f.Indirect {
			d.Column = indirectCall
		}
		if !slices.Contains(list, d) {
			list = append(list, d)
		}
	}
	return list
}

// checkMayExecute checks the current role's EXECUTE on the functions among the dependencies of a new
// index. Later statements compute the index without that privilege.
func (b *binder) checkMayExecute(depends []schema.Dependency) error {
	for _, d := range depends {
		if o := b.View().ObjectByID(d.ID); o != nil && o.Function != nil && !b.IsSuperuser() {
			if have, _ := privilege.Rights(b.View(), b.User(), privilege.Object(o)); have&schema.Execute == 0 {
				return privilege.Denied("function", o.Name)
			}
		}
	}
	return nil
}

func mutableIndex(what string) error {
	return sqlerr.New(sqlerr.InvalidObjectDefinition, "functions in index %s must be marked IMMUTABLE", what)
}

// eachDerivedDependency calls visit with each function that an index, a generated column or a
// continuous aggregate calls. withUnbuilt includes the indexes that store nothing.
func (b *binder) eachDerivedDependency(withUnbuilt bool, visit func(d schema.Dependency, user string) error) error {
	for _, t := range b.View().TablesWithDerivedValues() {
		for i := range t.Indexes {
			if t.Indexes[i].Unbuilt != "" && !withUnbuilt {
				continue
			}
			for _, d := range t.Indexes[i].Depends {
				if err := visit(d, "index "+b.DisplayName(t.Namespace, t.Indexes[i].Name)); err != nil {
					return err
				}
			}
		}
		for _, c := range t.Columns {
			for _, d := range c.Depends {
				if !c.Generated {
					break
				}
				if err := visit(d, fmt.Sprintf("column %s of %s", format.Ident(c.Name), b.DescribeTable(t))); err != nil {
					return err
				}
			}
		}
	}
	for _, o := range b.View().Rollups() {
		for _, d := range o.Depends {
			if called := b.View().ObjectByID(d.ID); called == nil || called.Function == nil {
				continue
			}
			if err := visit(d, "continuous aggregate "+b.DisplayName(o.Namespace, o.Name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkKeepsStoredValues refuses a new definition that could change the values that an index, a
// generated column or a continuous aggregate has stored. PostgreSQL accepts it, and the index then
// returns wrong rows.
func (b *binder) checkKeepsStoredValues(old, o *schema.Object) error {
	was, f := bind.WithFixedBody(b.Options, old), bind.WithFixedBody(b.Options, o)
	sameDefault := func(x, y schema.Param) bool { return x.Default == y.Default || x.Default == "" }
	if sameStatements(was, f) && was.Language == f.Language && was.Strict == f.Strict && was.Volatility == f.Volatility &&
		was.SecurityDefiner == f.SecurityDefiner && slices.Equal(was.Settings, f.Settings) && slices.EqualFunc(was.Inputs(), f.Inputs(), sameDefault) {
		return nil
	}
	return b.eachDerivedDependency(f.Volatility != 'i', func(d schema.Dependency, user string) error {
		if d.ID != o.ID {
			return nil
		}
		return sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot change %s because %s depends on it", b.DescribeObject(old), user).
			WithHint("Drop %s, change the function, and create it again.", user)
	})
}

// checkKeepsIndexCalls refuses a new overload of a function that an index calls through the body of
// another function, because that body might resolve to the new one. For a built-in function that
// cannot happen, since the bodies that indexes use prefer those.
func (b *binder) checkKeepsIndexCalls(o *schema.Object) error {
	return b.eachDerivedDependency(true, func(d schema.Dependency, user string) error {
		called := b.View().ObjectByID(d.ID)
		if d.Column != indirectCall || called == nil || called.Name != o.Name || called.Namespace != o.Namespace && called.Namespace != "public" {
			return nil
		}
		return sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot overload %s because %s calls it through another function", b.DescribeObject(called), user)
	})
}

// checkMovable checks that old can get the name and schema of o.
func (b *binder) checkMovable(old, o *schema.Object) error {
	refuse := func(user string) error {
		return sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot rename or move %s because %s depends on its name", b.DescribeObject(old), user)
	}
	if err := b.checkKeepsIndexCalls(o); err != nil {
		return err
	}
	return b.eachDerivedDependency(true, func(d schema.Dependency, user string) error {
		// The function's own body is resolved in the function's schema.
		if d.ID == old.ID && (d.Column == indirectCall || old.Namespace != o.Namespace && !old.Function.Standard) {
			return refuse(user)
		}
		return nil
	})
}

// dropFunction binds DROP FUNCTION, PROCEDURE and ROUTINE.
func (b *binder) dropFunction(s *ast.DropFunction) (*bound.Statement, error) {
	d := b.dropper()
	var skipped []string
	for _, ref := range s.Functions {
		o, err := b.LookupFunction(s.Kind, ref)
		if err != nil {
			if !s.IfExists || !isMissing(err) && sqlerr.Code(err) != sqlerr.UndefinedFunction {
				return nil, err
			}
			skipped = append(skipped, skippedFunction(s.Kind, ref, err))
			continue
		}
		if s.Kind == "FUNCTION" && o.Function.Aggregate != nil {
			return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is an aggregate function", resolve.JoinName(ref.Name.Parts)).
				WithHint("Use DROP AGGREGATE to drop aggregate functions.")
		}
		if err := b.CheckDrop(strings.ToLower(s.Kind), resolve.JoinName(ref.Name.Parts), o.Namespace, o.Owner); err != nil {
			return nil, err
		}
		d.target(o.ID, b.DescribeObject(o))
	}
	return d.finish("DROP "+s.Kind, s.Cascade, skipped)
}

// skippedFunction returns the notice of DROP … IF EXISTS for a function that err says is missing.
func skippedFunction(kind string, ref ast.FunctionRef, err error) string {
	if e, ok := errors.AsType[*sqlerr.Error](err); ok && e.Code != sqlerr.UndefinedFunction {
		return e.Message + ", skipping"
	}
	var params []string
	for _, p := range ref.Params {
		params = append(params, format.Type(p.Type.TypeName))
	}
	return fmt.Sprintf("%s %s(%s) does not exist, skipping", strings.ToLower(kind), format.Name(ref.Name), strings.Join(params, ","))
}

// dependentFunctions takes along the functions that need the object id: for a type of their
// parameters or result, in a default, or in a body of the standard's form. It also takes the jobs of a function.
func (d *dropper) dependentFunctions(id schema.ObjectID) {
	for _, o := range slices.Concat(d.View.ObjectsNeeding(schema.FunctionObject, id), d.View.ObjectsNeeding(schema.JobObject, id)) {
		needed := false
		o.Needs(func(x schema.Dependency) { needed = needed || x.ID == id })
		if needed {
			d.blockedBy(o.ID, d.b.DescribeObject(o), d.gone[id])
		}
	}
}

// dependentExpressions removes the checks and indexes of t that name the object id.
func (d *dropper) dependentExpressions(t *schema.Table, id schema.ObjectID) {
	on := d.gone[id]
	for _, k := range slices.Clone(t.Checks) {
		// A constraint of a dropped column goes without a word.
		if dependsOn(k.Depends, id) && !slices.ContainsFunc(k.Columns, func(c schema.ColumnID) bool { return d.takesColumn(t, c) }) {
			d.blocked = append(d.blocked, dependent{fmt.Sprintf("constraint %s on %s", k.Name, d.b.DescribeTable(t)), on})
			n := d.Table(t)
			n.Checks = slices.DeleteFunc(n.Checks, func(x schema.Check) bool { return x.Name == k.Name })
		}
	}
	for _, x := range slices.Clone(t.Indexes) {
		if dependsOn(x.Depends, id) {
			d.blocked = append(d.blocked, dependent{"index " + d.b.DisplayName(t.Namespace, x.Name), on})
			n := d.Table(t)
			n.Indexes = slices.DeleteFunc(n.Indexes, func(y schema.Index) bool { return y.ID == x.ID })
		}
	}
}
