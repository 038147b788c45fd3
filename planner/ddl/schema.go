package ddl

import (
	"cmp"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/acl"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// createSchema binds CREATE SCHEMA.
func (b *binder) createSchema(s *ast.CreateSchema) (*bound.Statement, error) {
	name := cmp.Or(s.Name, s.Owner)
	c := bound.NewChange(b.View())
	o := &schema.Object{Kind: schema.NamespaceObject, Name: name}
	if s.Owner != "" {
		role, err := b.LookupRole(s.Owner)
		if err != nil {
			return nil, err
		}
		if o.Owner, err = b.NewOwner(s.Owner, ""); err != nil {
			return nil, err
		}
		o.Name = cmp.Or(s.Name, role.Name)
	} else {
		o.Owner = b.User()
	}
	if len(o.Name) > 3 && o.Name[:3] == "pg_" {
		return nil, sqlerr.New(sqlerr.ReservedName, "unacceptable schema name \"%s\"", o.Name).
			WithDetail("The prefix \"pg_\" is reserved for system schemas.")
	}
	st := c.Statement("CREATE SCHEMA")
	if b.View().Object(schema.NamespaceObject, "", o.Name) != nil {
		if !s.IfNotExists {
			return nil, sqlerr.New(sqlerr.DuplicateSchema, "schema \"%s\" already exists", o.Name)
		}
		st.Notice("schema \"%s\" already exists, skipping", o.Name)
		st.Notices[0].Code = sqlerr.DuplicateSchema
		return st, nil
	}
	if len(s.Elements) > 0 {
		return nil, sqlerr.NotSupported("CREATE SCHEMA with elements")
	}
	if err := b.CheckCreateSchema(); err != nil {
		return nil, err
	}
	o.ACL = acl.Default(b.Resolver, "SCHEMAS", o.Owner, "")
	c.AddObject(o)
	return st, nil
}

// alterSchema binds ALTER SCHEMA.
func (b *binder) alterSchema(s *ast.Alter) (*bound.Statement, error) {
	o, err := b.LookupNamespace(s.Name.Parts[0], 0)
	if err != nil {
		return nil, err
	}
	if virtual, _ := b.View().Namespace(o.Name); virtual {
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied for schema %s", o.Name)
	}
	c, a := bound.NewChange(b.View()), s.Actions[0]
	if a.Kind == "OWNER" && b.IsOwner(a.To, o.Owner) {
		return c.Statement("ALTER SCHEMA"), nil
	}
	if err := cmp.Or(b.CheckOwner("schema", o.Name, o.Owner), b.CheckCreateSchema()); err != nil {
		return nil, err
	}
	n := c.Object(o)
	if a.Kind == "OWNER" {
		if err := b.ChangeOwner(o.Owner, a.To, "", &n.Owner, &n.ACL, nil); err != nil {
			return nil, err
		}
		return c.Statement("ALTER SCHEMA"), nil
	}
	if b.View().Object(schema.NamespaceObject, "", a.To) != nil {
		return nil, sqlerr.New(sqlerr.DuplicateSchema, "schema \"%s\" already exists", a.To)
	}
	if len(a.To) > 3 && a.To[:3] == "pg_" {
		return nil, sqlerr.New(sqlerr.ReservedName, "unacceptable schema name \"%s\"", a.To).
			WithDetail("The prefix \"pg_\" is reserved for system schemas.")
	}
	n.Name = a.To
	for _, t := range c.View.Tables() {
		if t.Namespace == o.Name {
			c.Table(t).Namespace = a.To
		}
	}
	for _, kind := range []schema.ObjectKind{schema.ViewObject, schema.SequenceObject, schema.TypeObject, schema.FunctionObject} {
		for _, x := range c.View.Objects(kind) {
			if x.Namespace == o.Name {
				c.Object(x).Namespace = a.To
			}
		}
	}
	return c.Statement("ALTER SCHEMA"), nil
}
