package ddl

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// defineDomain gives the new type o its base type, default and constraints.
func (b *binder) defineDomain(o *schema.Object, d *ast.ColumnDef) error {
	value, err := b.valueDef(*d)
	if sqlerr.Code(err) == sqlerr.InvalidTableDefinition { // a pseudo-type
		return sqlerr.New(sqlerr.DatatypeMismatch, "\"%s\" is not a valid base type for a domain", resolve.JoinName(d.Type.Name.Parts))
	}
	if err != nil {
		return err
	}
	if value.Type.IsDomain() { // the default is copied, so later changes of the base do not affect it
		base := b.View().ObjectByID(schema.ObjectID(value.Type.Domain.OID)).Domain.Value
		value.Default, value.Depends = base.Default, slices.Clone(base.Depends)
	}
	value.NotNull, value.NotNullName = d.NotNull, d.NotNullName
	o.Domain = &schema.Domain{Value: value}
	if d.Default != nil {
		if err := b.setDomainDefault(o, d.Default); err != nil {
			return err
		}
	}
	for _, k := range d.Constraints {
		if _, err := b.addDomainCheck(o, k); err != nil {
			return err
		}
	}
	noteDomainDepends(o)
	return nil
}

// noteDomainDepends lists what the constraints of a domain name as the dependencies of its descriptor.
func noteDomainDepends(o *schema.Object) {
	o.Depends = nil
	for _, k := range o.Domain.Checks {
		o.Depends = append(o.Depends, k.Depends...)
	}
}

func (b *binder) setDomainDefault(o *schema.Object, tree ast.Expr) error {
	t := bind.DomainTable(o)
	t.Columns[0].Name = o.Name // for the errors
	if err := b.setDefault(t, 0, tree); err != nil {
		return resolve.WithoutPosition(err)
	}
	o.Domain.Value.Default, o.Domain.Value.Depends = t.Columns[0].Default, t.Columns[0].Depends
	return nil
}

// addDomainCheck adds a constraint to a domain and returns its bound condition.
func (b *binder) addDomainCheck(o *schema.Object, k ast.Constraint) (expr.Expr, error) {
	t := bind.DomainTable(o)
	switch {
	case k.Kind != "CHECK":
		return nil, sqlerr.New(sqlerr.SyntaxError, "%s constraints not possible for domains", strings.ToLower(k.Kind))
	case k.NoInherit:
		return nil, sqlerr.New(sqlerr.InvalidObjectDefinition, "check constraints for domains cannot be marked NO INHERIT")
	case k.Name == "":
		k.Name = freeName(objectName(o.Name, "check"), func(name string) bool { return HasConstraint(t, name) })
	case HasConstraint(t, k.Name):
		return nil, sqlerr.New(sqlerr.DuplicateObject, "constraint \"%s\" for domain \"%s\" already exists", k.Name, o.Name)
	}
	cond, err := b.addCheck(t, k)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	check := t.Checks[len(t.Checks)-1]
	if b.mentions(check.Depends, o.ID) {
		return nil, sqlerr.NotSupported("constraint that casts to its own domain")
	}
	check.NotValid = k.NotValid
	o.Domain.Checks = append(o.Domain.Checks, check)
	return cond, nil
}

// domainCheck returns the place of a domain's constraint.
func (b *binder) domainCheck(o *schema.Object, name string) (int, error) {
	i := slices.IndexFunc(o.Domain.Checks, func(k schema.Check) bool { return k.Name == name })
	if i < 0 {
		return i, sqlerr.New(sqlerr.UndefinedObject, "constraint \"%s\" of domain \"%s\" does not exist", name, o.Name)
	}
	return i, nil
}

// DomainNotNullName is NotNullName for a domain.
func DomainNotNullName(o *schema.Object) string {
	t := bind.DomainTable(o)
	return cmp.Or(o.Domain.Value.NotNullName, freeName(objectName(o.Name, "not_null"), func(name string) bool { return HasConstraint(t, name) }))
}

func nameDomainNotNull(o *schema.Object, name string) error {
	if HasConstraint(bind.DomainTable(o), name) {
		return sqlerr.New(sqlerr.DuplicateObject, "constraint \"%s\" for domain \"%s\" already exists", name, o.Name)
	}
	o.Domain.Value.NotNullName = name
	return nil
}

// alterDomain applies an action of ALTER DOMAIN to o, the copy that the change stores.
func (b *binder) alterDomain(c *bound.Change, st *bound.Statement, o *schema.Object, a *ast.AlterAction) error {
	defer noteDomainDepends(o)
	d := o.Domain
	const violated = "values that violate the new constraint"
	if d.Value.NotNull && a.Name == DomainNotNullName(o) {
		switch a.Kind {
		case "DROP CONSTRAINT":
			a = &ast.AlterAction{Kind: "DROP NOT NULL"}
		case "RENAME CONSTRAINT":
			return nameDomainNotNull(o, a.To)
		default:
			return sqlerr.New(sqlerr.WrongObjectType, "constraint \"%s\" of domain \"%s\" is not a check constraint", a.Name, o.Name)
		}
	}
	switch a.Kind {
	case "SET DEFAULT":
		return b.setDomainDefault(o, a.Expr)
	case "DROP DEFAULT":
		d.Value.Default, d.Value.Depends = "", nil
		return nil
	case "DROP NOT NULL":
		d.Value.NotNull, d.Value.NotNullName = false, ""
		return nil
	case "SET NOT NULL":
		if d.Value.NotNull {
			return nil
		}
		if err := nameDomainNotNull(o, a.To); err != nil {
			return err
		}
		d.Value.NotNull = true
		return b.validateDomain(c, o, expr.IsNull{X: expr.Column{T: d.Value.Type}, Not: true}, sqlerr.NotNullViolation, "null values")
	case "ADD CONSTRAINT":
		cond, err := b.addDomainCheck(o, *a.Constraint)
		if err != nil || a.Constraint.NotValid {
			return err
		}
		return b.validateDomain(c, o, cond, sqlerr.CheckViolation, violated)
	}
	i, err := b.domainCheck(o, a.Name)
	switch {
	case err != nil && a.IfExists:
		st.Notice("constraint \"%s\" of domain \"%s\" does not exist, skipping", a.Name, o.Name)
	case err != nil:
		return err
	case a.Kind == "DROP CONSTRAINT":
		d.Checks = slices.Delete(d.Checks, i, i+1)
	case a.Kind == "RENAME CONSTRAINT":
		if HasConstraint(bind.DomainTable(o), a.To) {
			return sqlerr.New(sqlerr.DuplicateObject, "constraint \"%s\" for domain %s already exists", a.To, o.Name)
		}
		d.Checks[i].Name = a.To
	default: // VALIDATE CONSTRAINT
		d.Checks[i].NotValid = false
		t := bind.DomainTable(o)
		t.Checks = t.Checks[i : i+1]
		checks, err := b.TableChecks(t)
		if err != nil {
			return err
		}
		return b.validateDomain(c, o, checks[0].Cond, sqlerr.CheckViolation, violated)
	}
	return nil
}

// validateDomain makes the change fail if a stored value of the domain makes cond false. The tables
// become part of the change, so that it locks them and their writers plan their statements again.
func (b *binder) validateDomain(c *bound.Change, o *schema.Object, cond expr.Expr, code, contains string) error {
	byID := func(a, b *schema.Table) int { return cmp.Compare(a.ID, b.ID) } // PostgreSQL's order
	for _, t := range slices.SortedFunc(slices.Values(c.View.Tables()), byID) {
		for i, col := range t.Columns {
			if !containsType(col.Type, o.ID) {
				continue
			}
			if !basedOn(col.Type, o.ID) {
				return sqlerr.New(sqlerr.FeatureNotSupported, "cannot alter type \"%s\" because column \"%s.%s\" uses it", o.Name, t.Name, col.Name)
			}
			holds, err := bind.WithValue(cond, expr.Column{Index: i, T: col.Type.Base()})
			if err != nil {
				return err
			}
			scan := scanAll(c.Table(t))
			scan.Filter = []expr.Expr{expr.Not{X: holds}}
			c.Plan.Checks = append(c.Plan.Checks, physical.RowCheck{Input: scan, RowError: physical.RowError{
				Code: code, Message: "column \"" + col.Name + "\" of table \"" + t.Name + "\" contains " + contains,
				Schema: t.Namespace, Table: t.Name, Column: col.Name,
			}})
		}
	}
	return nil
}

// basedOn reports whether t is the domain with the id, or a domain over it.
func basedOn(t types.Type, id schema.ObjectID) bool {
	return t.IsDomain() && (schema.ObjectID(t.Domain.OID) == id || basedOn(t.Domain.Base, id))
}

// commentOnDomainConstraint binds COMMENT ON CONSTRAINT … ON DOMAIN.
func (b *binder) commentOnDomainConstraint(c *bound.Change, o *schema.Object, name, text string) error {
	i, err := b.domainCheck(o, name)
	if err == nil {
		c.Object(o).Domain.Checks[i].Comment = text
	}
	return err
}
