package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// comment binds COMMENT ON.
func (b *binder) comment(s *ast.Comment) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	text := ""
	if s.Text != nil {
		text = *s.Text
	}
	st := c.Statement("COMMENT")
	name := s.Name.Parts[len(s.Name.Parts)-1]
	global := map[string]schema.ObjectKind{"SCHEMA": schema.NamespaceObject, "ROLE": schema.RoleObject, "DATABASE": schema.DatabaseObject, "PUBLICATION": schema.PublicationObject}
	if kind, ok := global[s.Kind]; ok {
		o := b.View().Object(kind, "", name)
		if o == nil && kind == schema.DatabaseObject {
			st.Notices = append(st.Notices, &sqlerr.Error{Severity: "WARNING", Code: sqlerr.InvalidCatalogName, Message: "database \"" + name + "\" does not exist"})
			return st, nil
		}
		if o == nil {
			code := map[string]string{"SCHEMA": sqlerr.InvalidSchemaName, "ROLE": sqlerr.UndefinedObject, "PUBLICATION": sqlerr.UndefinedObject}[s.Kind]
			return nil, sqlerr.New(code, "%s \"%s\" does not exist", kind, name)
		}
		if kind == schema.RoleObject {
			switch {
			case o.Role.Superuser && !b.IsSuperuser():
				return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied").WithDetail("The current user must have the SUPERUSER attribute.")
			case !b.CanCreateRoles():
				return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied").WithDetail("The current user must have the CREATEROLE attribute.")
			}
		} else if err := b.CheckOwner(kind.String(), o.Name, o.Owner); err != nil {
			return nil, err
		}
		c.Object(o).Comment = text
		return st, nil
	}
	switch s.Kind {
	case "COLUMN":
		return st, b.commentColumn(c, s, text)
	case "CONSTRAINT":
		return st, b.commentConstraint(c, s, text)
	case "TYPE", "DOMAIN":
		o := b.FindObject(s.Name, schema.TypeObject)
		if o == nil {
			return nil, sqlerr.New(sqlerr.UndefinedObject, "type \"%s\" does not exist", resolve.JoinName(s.Name.Parts))
		}
		if err := b.CheckOwner("type", o.Name, o.Owner); err != nil {
			return nil, err
		}
		switch {
		case s.Kind == "DOMAIN" && o.Domain == nil:
			return nil, notDomain("\"" + o.Name + "\"")
		case s.Constraint != "":
			return st, b.commentOnDomainConstraint(c, o, s.Constraint, text)
		}
		c.Object(o).Comment = text
		return st, nil
	case "INDEX":
		return st, b.commentIndex(c, s, text)
	}
	r, err := b.LookupRelation(s.Name)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	want := strings.ToLower(s.Kind)
	switch {
	case r.Virtual:
		return nil, resolve.SystemTableError(r.Name())
	case b.CheckRelationOwner(r) != nil:
		return nil, b.CheckRelationOwner(r)
	case !r.Is(want):
		return nil, sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a %s", r.Name(), want)
	case r.Object != nil:
		c.Object(r.Object).Comment = text
	default:
		c.Table(r.Table).Comment = text
	}
	return st, nil
}

func (b *binder) commentColumn(c *bound.Change, s *ast.Comment, text string) error {
	parts := s.Name.Parts
	if len(parts) < 2 {
		return sqlerr.New(sqlerr.SyntaxError, "column name must be qualified")
	}
	name := parts[len(parts)-1]
	relation := ast.Name{Pos: s.Name.Pos, Parts: parts[:len(parts)-1]}
	r, err := b.LookupRelation(relation)
	if o := b.FindObject(relation, schema.TypeObject); err != nil && o != nil && o.Composite != nil {
		r, err = resolve.Relation{Object: o}, nil
	}
	if err != nil {
		return resolve.WithoutPosition(err)
	}
	if r.Virtual {
		return resolve.SystemTableError(r.Name())
	}
	if b.CheckRelationOwner(r) != nil {
		return resolve.PermissionError("must be owner of relation %s", r.Name())
	}
	var cols []schema.Column
	if r.Table != nil {
		cols = c.Table(r.Table).Columns
	} else if r.Object.Sequence == nil {
		cols = c.Object(r.Object).TypedColumns()
	} else {
		return sqlerr.New(sqlerr.WrongObjectType, "cannot set comment on relation \"%s\"", r.Name()).
			WithDetail("This operation is not supported for sequences.")
	}
	i := slices.IndexFunc(cols, func(c schema.Column) bool { return c.Name == name })
	if i < 0 {
		return sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, r.Name())
	}
	cols[i].Comment = text
	return nil
}

func (b *binder) commentIndex(c *bound.Change, s *ast.Comment, text string) error {
	t, x, err := b.lookupIndex(s.Name)
	switch {
	case err != nil:
		return err
	case t == nil:
		return sqlerr.New(sqlerr.UndefinedTable, "relation \"%s\" does not exist", resolve.JoinName(s.Name.Parts))
	}
	if b.CheckOwner("table", t.Name, t.Owner) != nil {
		return resolve.PermissionError("must be owner of index %s", s.Name.Parts[len(s.Name.Parts)-1])
	}
	if x == nil {
		c.Table(t).KeyIndexComment = text
		return nil
	}
	c.Table(t).Index(x.ID).Comment = text
	return nil
}

func (b *binder) commentConstraint(c *bound.Change, s *ast.Comment, text string) error {
	r, err := b.LookupRelation(s.Name)
	switch {
	case err != nil:
		return resolve.WithoutPosition(err)
	case r.Virtual:
		return resolve.SystemTableError(r.Name())
	case b.CheckRelationOwner(r) != nil:
		return b.CheckRelationOwner(r)
	}
	if r.Table != nil {
		t := c.Table(r.Table)
		if len(t.PrimaryKey()) > 0 && t.KeyName == s.Constraint {
			t.KeyComment = text
			return nil
		}
		if x := t.IndexNamed(s.Constraint); x != nil && x.Constraint {
			x.ConstraintComment = text
			return nil
		}
		for i := range t.Checks {
			if t.Checks[i].Name == s.Constraint {
				t.Checks[i].Comment = text
				return nil
			}
		}
		for i := range t.ForeignKeys {
			if t.ForeignKeys[i].Name == s.Constraint {
				t.ForeignKeys[i].Comment = text
				return nil
			}
		}
	}
	return sqlerr.New(sqlerr.UndefinedObject, "constraint \"%s\" for table \"%s\" does not exist", s.Constraint, r.Name())
}
