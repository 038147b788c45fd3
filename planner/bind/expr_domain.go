package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// An expression has the base type of a domain, so operators, indexes and pruning treat a domain
// like its base type. The binder checks the domain's constraints wherever a value becomes one of the
// domain. It remembers the domain of a column, field or cast only for pg_typeof and for the columns
// of new views and tables.

// DomainTable returns a table whose only column, "value", holds the values of a domain. The domain's
// default and constraints are bound against it.
func DomainTable(o *schema.Object) *schema.Table {
	value := o.Domain.Value
	value.ID, value.Name = 1, "value"
	return &schema.Table{Namespace: o.Namespace, Name: o.Name, Time: -1, Columns: []schema.Column{value}, Checks: slices.Clone(o.Domain.Checks)}
}

// DeclaredType returns the type of a column that b has bound, with its domain if it has one.
func (b *Binder) DeclaredType(c logical.Col) types.Type {
	if t, ok := b.domains[c.ID]; ok && t.Base() == c.T {
		return t
	}
	return c.T
}

// declare notes the domain of the column with the id, if t has one.
func (b *Binder) declare(id int, t types.Type) {
	if t.Domain == nil {
		return
	}
	if b.domains == nil {
		b.domains = map[int]types.Type{}
	}
	b.domains[id] = t
}

// declared returns the type of e, with the domain of the column, field or cast that it is.
func (b *Binder) declared(e expr.Expr) types.Type {
	switch e := e.(type) {
	case expr.Column:
		if id, _, _ := untag(e.Index); e.T.Domain == nil {
			return b.DeclaredType(logical.Col{ID: id, T: e.T})
		}
		return e.T
	case expr.Const:
		return e.T
	case expr.Call:
		return e.T
	case expr.Case:
		return e.T
	}
	return e.Type()
}

// withDomain marks e, whose type is the base of t, as a value of t for declared.
func withDomain(e expr.Expr, t types.Type) expr.Expr {
	if t.Domain == nil {
		return e
	}
	switch e := e.(type) {
	case expr.Const:
		e.T = t
		return e
	case expr.Case:
		e.T = t
		return e
	}
	return expr.Call{Func: function.AsDomain, Args: []expr.Expr{e}, T: t}
}

// withoutDomain undoes withDomain. A column keeps its domain, because wrapping it would hide it from
// indexes and pruning.
func withoutDomain(e expr.Expr) expr.Expr {
	switch e := e.(type) {
	case expr.Const:
		e.T = e.Type()
		return e
	case expr.Case:
		e.T = e.Type()
		return e
	case expr.Call:
		e.T = e.Type()
		return e
	}
	return e
}

// hasDomain reports whether values of t can contain values of a domain. fields says whether the
// fields of a row count.
func hasDomain(t types.Type, fields bool) bool {
	return t.Domain != nil || fields && t.Def != nil && t.Def.OID != 0 &&
		slices.ContainsFunc(t.Def.Fields, func(f types.Field) bool { return hasDomain(f.Type, true) })
}

// CheckDomains returns e, a value of t's base type, with checks of the domains in t: of t itself, of
// its elements and of its fields. It is for values that have been read from text or from a client.
func (b *Binder) CheckDomains(e expr.Expr, t types.Type) (expr.Expr, error) {
	return b.checkDomains(e, t, true)
}

// checkDomains is CheckDomains, but checks the fields of a row only if fields is set.
func (b *Binder) checkDomains(e expr.Expr, t types.Type, fields bool) (expr.Expr, error) {
	if !hasDomain(t, fields) {
		return e, nil
	}
	value, let := evaluateOnce(e)
	tests, err := b.domainTests(value, b.View().LinkType(t), fields)
	if err != nil || len(tests) == 0 {
		return e, err
	}
	return let(guardedBy(value, tests)), nil
}

// guardedBy returns value after the tests of domainTests. A test raises its error or is false, so the
// result is always the value. CASE keeps the tests in order, and copies nothing.
func guardedBy(value expr.Expr, tests []expr.Expr) expr.Expr {
	checked := expr.Case{Else: value, T: value.Type()}
	for _, test := range tests {
		checked.Whens = append(checked.Whens, expr.When{Cond: test, Then: expr.Const{Value: vector.NullDatum, T: checked.T}})
	}
	return checked
}

// domainTests returns conditions that raise an error if value violates a domain in t, and are not
// true otherwise.
func (b *Binder) domainTests(value expr.Expr, t types.Type, fields bool) (tests []expr.Expr, err error) {
	if err := b.enter(); err != nil {
		return nil, err
	}
	defer b.leave()
	var domains []*schema.Object // from the innermost to t itself
	for ; t.IsDomain(); t = t.Domain.Base {
		o := b.View().ObjectByID(schema.ObjectID(t.Domain.OID))
		if o == nil {
			return nil, sqlerr.New(sqlerr.UndefinedObject, "type \"%s\" does not exist", t.Domain.Name)
		}
		domains = slices.Insert(domains, 0, o)
	}
	switch {
	case !hasDomain(t, fields):
	case t.ID.IsArray():
		element, _ := newLet(expr.Const{T: t.Elem()})
		inner, err := b.domainTests(element, t.Elem(), fields)
		if err != nil {
			return nil, err
		}
		for i, test := range inner {
			// The compiler shares calls with equal arguments and does not look at the test.
			key := textConst(t.Qualified(func(s string) string { return s }) + strings.Repeat("+", i))
			tests = append(tests, expr.Call{Func: function.AnyElement, Args: []expr.Expr{test, value, key}, T: expr.Bool})
		}
	default:
		for i, f := range t.Def.Fields {
			inner, err := b.domainTests(fieldOf(value, i), f.Type, fields)
			if err != nil {
				return nil, err
			}
			for _, test := range inner {
				tests = append(tests, unlessNull(value, test))
			}
		}
	}
	own, err := b.constraintTests(value, domains)
	return append(tests, own...), err
}

// constraintTests returns the tests for a domain, which is the last of domains, and for the domains
// that it is based on. Errors name the last one.
func (b *Binder) constraintTests(value expr.Expr, domains []*schema.Object) (tests []expr.Expr, err error) {
	if b.described != nil {
		return nil, nil // a constraint changes no value
	}
	test := func(holds expr.Expr, constraint string) {
		o := domains[len(domains)-1]
		args := []expr.Expr{holds, textConst(o.Namespace), textConst(o.Name), textConst(b.DisplayName(o.Namespace, o.Name)), textConst(constraint)}
		tests = append(tests, expr.Call{Func: function.ViolatesDomain, Args: args, T: expr.Bool})
	}
	if slices.ContainsFunc(domains, func(o *schema.Object) bool { return o.Domain.Value.NotNull }) {
		test(expr.IsNull{X: value, Not: true}, "")
	}
	for _, o := range domains {
		checks, err := b.checksOf(o)
		if err != nil {
			return nil, err
		}
		for _, k := range checks {
			// A refresh cannot call a function that was not inlined. A new continuous aggregate is
			// refused for that, but a later constraint must not stop an existing one and its source's retention.
			if b.inRollup && (!b.analyzingRollup || b.dumpedRollup) && callsRoutine(k.Cond) {
				continue
			}
			cond, err := WithValue(k.Cond, value)
			if err != nil {
				return nil, err
			}
			b.countCopies(cond, 1)
			test(cond, k.Name)
		}
	}
	return tests, nil
}

// WithValue replaces VALUE in a bound constraint of a domain by an expression.
func WithValue(cond, value expr.Expr) (expr.Expr, error) {
	calls := func(e expr.Expr, id function.ID) bool {
		return expr.Any(e, func(x expr.Expr) bool { c, ok := x.(expr.Call); return ok && c.Func == id })
	}
	if calls(value, function.Operand) && (calls(cond, function.Let) || calls(cond, function.AnyElement)) {
		// An operand refers to the nearest Let, which could now be the constraint's own.
		return nil, sqlerr.NotSupported("checking a volatile or very large expression against a domain constraint of this complexity")
	}
	return logical.Rewrite(cond, func(x expr.Expr) (expr.Expr, bool) {
		_, isColumn := x.(expr.Column)
		return value, isColumn
	}), nil
}

// checksOf returns the CHECK constraints of a domain, which it binds once for each statement.
func (b *Binder) checksOf(o *schema.Object) ([]physical.Check, error) {
	if checks, ok := b.domainChecks[o.ID]; ok {
		return checks, nil
	}
	checks, err := b.TableChecks(DomainTable(o))
	if err != nil {
		return nil, err
	}
	if b.domainChecks == nil {
		b.domainChecks = map[schema.ObjectID][]physical.Check{}
	}
	b.domainChecks[o.ID] = checks
	return checks, nil
}

// TypeDefault binds the value of column i of t when neither the statement nor the column gives one:
// the default of the column's domain, or NULL. The domain may refuse either.
func (b *Binder) TypeDefault(t *schema.Table, i int) (expr.Expr, error) {
	typ := t.Columns[i].Type
	if !typ.IsDomain() {
		return expr.Const{Value: vector.NullDatum, T: typ.Base()}, nil
	}
	o := b.View().ObjectByID(schema.ObjectID(typ.Domain.OID))
	if o == nil || o.Domain.Value.Default == "" {
		return b.checkDomains(expr.Const{Value: vector.NullDatum, T: typ.Base()}, typ, false)
	}
	return b.readExpr(stored.OfDomainDefault(o), func(b *Binder, tree ast.Expr) (expr.Expr, error) { return b.DefaultExpr(tree, t, i) })
}

// userDef returns the definition that names t: that of its domain, enum or row type. It is nil for
// a built-in type.
func userDef(t types.Type) *types.Def { return cmp.Or(t.Domain, t.Def) }

func textConst(s string) expr.Expr {
	return expr.Const{Value: vector.StringDatum(s), T: types.Of(types.Text)}
}
