package bind

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/sql/expr"
)

// A function checks the domains that its definition names. The domain of a polymorphic result, or of
// a column definition list, is known only to the calling statement, so the binder adds those checks.

// polymorphicFamily returns anyelement or anycompatible for a type that belongs to one of them, and
// whether the type stands for an array of the family's type.
func polymorphicFamily(id types.ID) (family types.ID, isArray bool) {
	switch id {
	case types.Anyelement, types.Anynonarray, types.Anyarray:
		return types.Anyelement, id == types.Anyarray
	case types.Anycompatible, types.Anycompatiblenonarray, types.Anycompatiblearray:
		return types.Anycompatible, id == types.Anycompatiblearray
	default:
		return types.Invalid, false
	}
}

// polymorphicDomain returns the domain, or the array of one, that a polymorphic output type stands
// for in a call. That requires all typed arguments of its family to have the same domain. Otherwise
// it returns the zero Type. declared has the parameter type of each argument.
func (b *Binder) polymorphicDomain(output types.Type, declared []types.Type, args []expr.Expr) (domain types.Type) {
	family, wantsArray := polymorphicFamily(output.ID)
	for i, a := range args {
		other, isArray := polymorphicFamily(declared[i].ID)
		if family == types.Invalid || other != family || a.Type().ID == types.Unknown {
			continue
		}
		t := b.declared(a)
		if isArray {
			t = t.Elem()
		}
		if t.Domain == nil || domain.Domain != nil && domain.OID() != t.OID() {
			return types.Type{}
		}
		domain = t
	}
	if wantsArray && domain.Domain != nil {
		return domain.Array()
	}
	return domain
}

// resultTests returns the tests of c.domains, as domainTests does, for the values of c's result columns.
func (b *Binder) resultTests(c *routineCall, values []expr.Expr) (all []expr.Expr, err error) {
	for i, t := range c.domains {
		if t.Domain == nil {
			continue
		}
		tests, err := b.domainTests(values[i], b.View().LinkType(t), false)
		if err != nil {
			return nil, err
		}
		for _, test := range tests {
			if !c.checksNulls {
				test = unlessNull(values[i], test)
			}
			all = append(all, test)
		}
	}
	return all, nil
}

// unlessNull returns a test that is evaluated only if value is not NULL.
func unlessNull(value, test expr.Expr) expr.Expr {
	present := expr.When{Cond: expr.IsNull{X: value, Not: true}, Then: test}
	return expr.Case{Whens: []expr.When{present}, Else: expr.Const{Value: vector.NullDatum, T: expr.Bool}, T: expr.Bool}
}

// hasDomains reports whether the caller has to check c's result.
func (c *routineCall) hasDomains() bool {
	return slices.ContainsFunc(c.domains, func(t types.Type) bool { return t.Domain != nil })
}

// checkResult returns x, which is one result of c, with the checks of c.domains.
func (b *Binder) checkResult(c *routineCall, x expr.Expr) (expr.Expr, error) {
	if !c.hasDomains() {
		return x, nil
	}
	value, let := evaluateOnce(x)
	values := []expr.Expr{value}
	if c.domainsOfFields {
		values = make([]expr.Expr, len(c.domains))
		for i := range values {
			values[i] = fieldOf(value, i)
		}
	}
	tests, err := b.resultTests(c, values)
	if err != nil {
		return nil, err
	}
	if c.domainsOfFields {
		for i := range tests {
			tests[i] = unlessNull(value, tests[i])
		}
	}
	if len(tests) > 0 {
		x = let(guardedBy(value, tests))
	}
	if c.domainsOfFields {
		return x, nil
	}
	return withDomain(x, c.domains[0]), nil
}

// checkResultRows returns conditions that hold for the rows of the set-returning call c, or else
// raise the error of a domain. cols are the call's columns.
func (b *Binder) checkResultRows(c *routineCall, cols []logical.Col) ([]expr.Expr, error) {
	if !c.hasDomains() {
		return nil, nil
	}
	values := logical.Refs(cols)
	if !c.domainsOfFields && c.result.ID == types.Record { // a domain over a row type
		values = []expr.Expr{expr.Call{Func: rowConstructor, Args: values, T: c.result}}
	}
	tests, err := b.resultTests(c, values)
	for i, test := range tests {
		tests[i] = expr.IsTruth{X: test, Want: true, Not: true}
	}
	return tests, err
}
