package acl

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// holding is one object, or column of one, with its list.
type holding struct {
	id, owner schema.ObjectID
	column    schema.ColumnID
	what      string
	acl       []schema.Grant
	set       func(owner schema.ObjectID, acl []schema.Grant)
}

// holdings lists everything that has an owner or a list.
func (b *binder) holdings(c *bound.Change) []holding {
	var list []holding
	columns := func(id schema.ObjectID, what string, cols []schema.Column, copied func() []schema.Column) {
		for i := range cols {
			if len(cols[i].ACL) > 0 {
				list = append(list, holding{
					id: id, column: cols[i].ID, what: "column " + cols[i].Name + " of " + what, acl: cols[i].ACL,
					set: func(_ schema.ObjectID, acl []schema.Grant) { copied()[i].ACL = acl },
				})
			}
		}
	}
	for _, t := range b.View().Tables() {
		what := b.DescribeTable(t)
		list = append(list, holding{id: schema.ObjectID(t.ID), owner: cmp.Or(t.Owner, schema.BootstrapRole), what: what, acl: t.ACL, set: func(owner schema.ObjectID, acl []schema.Grant) {
			n := c.Table(t)
			n.Owner, n.ACL = owner, acl
		}})
		columns(schema.ObjectID(t.ID), what, t.Columns, func() []schema.Column { return c.Table(t).Columns })
	}
	for _, kind := range []schema.ObjectKind{schema.ViewObject, schema.SequenceObject, schema.TypeObject, schema.FunctionObject, schema.JobObject, schema.PublicationObject, schema.NamespaceObject, schema.DatabaseObject} {
		for _, o := range b.View().Objects(kind) {
			what := b.DescribeObject(o)
			list = append(list, holding{id: o.ID, owner: cmp.Or(o.Owner, schema.BootstrapRole), what: what, acl: o.ACL, set: func(owner schema.ObjectID, acl []schema.Grant) {
				n := c.Object(o)
				n.Owner, n.ACL = owner, acl
			}})
			if o.View != nil {
				columns(o.ID, what, o.View.Columns, func() []schema.Column { return c.Object(o).View.Columns })
			}
		}
	}
	for _, o := range b.View().Objects(schema.DefaultsObject) {
		list = append(list, holding{id: o.ID, owner: o.Owner, what: b.describeDefaults(o), acl: o.ACL, set: func(_ schema.ObjectID, acl []schema.Grant) {
			c.Object(o).ACL = acl // of its role for ever
		}})
	}
	slices.SortStableFunc(list, func(x, y holding) int {
		return cmp.Or(cmp.Compare(y.id, x.id), cmp.Compare(x.column, y.column))
	})
	return list
}

func names(list []schema.Grant, role schema.ObjectID) bool {
	return slices.ContainsFunc(list, func(g schema.Grant) bool { return g.Grantee == role || g.Grantor == role })
}

// dependentOnRole describes what a role owns or has rights on, the newest first as
// PostgreSQL does.
func (b *binder) dependentOnRole(id schema.ObjectID) []string {
	var lines []string
	for _, h := range b.holdings(bound.NewChange(b.View())) {
		switch {
		case h.owner == id:
			lines = append(lines, "owner of "+h.what)
		case names(h.acl, id):
			lines = append(lines, "privileges for "+h.what)
		}
	}
	return slices.Concat(lines, b.policiesForRole(id), b.dependentInOtherDatabases(id))
}

// ownedRoles resolves the roles of DROP OWNED or REASSIGN OWNED and checks that the current role
// may act for them.
func (b *binder) ownedRoles(s *ast.Owned) ([]schema.ObjectID, error) {
	var roles []schema.ObjectID
	for _, name := range s.Roles {
		o, err := b.LookupRole(name)
		if err != nil {
			return nil, err
		}
		verb := map[bool]string{false: "drop", true: "reassign"}[s.To != ""]
		if !privilege.Inherits(b.View(), b.User(), o.ID) {
			return nil, resolve.PermissionError("permission denied to %s objects", verb)
		}
		if o.ID == schema.BootstrapRole {
			return nil, sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot %s objects owned by role %s because they are required by the database system",
				verb, o.Name)
		}
		roles = append(roles, o.ID)
	}
	return roles, nil
}

// reassignOwned binds REASSIGN OWNED.
func (b *binder) reassignOwned(s *ast.Owned) (*bound.Statement, error) {
	roles, err := b.ownedRoles(s)
	if err != nil {
		return nil, err
	}
	to, err := b.LookupRole(s.To)
	if err != nil {
		return nil, err
	}
	if !privilege.Inherits(b.View(), b.User(), to.ID) {
		return nil, resolve.PermissionError("permission denied to reassign objects")
	}
	c := bound.NewChange(b.View())
	st := c.Statement("REASSIGN OWNED")
	var owner schema.ObjectID // of a relation, whose columns follow it
	for _, h := range b.holdings(c) {
		if o := b.View().ObjectByID(h.id); o != nil && o.Kind == schema.DefaultsObject {
			continue // DROP OWNED's
		}
		if h.column == 0 {
			owner = h.owner
		}
		if !slices.Contains(roles, owner) || owner == to.ID {
			continue
		}
		if err := b.checkReassign(b.View().ObjectByID(h.id), s.To); err != nil {
			return nil, err
		}
		h.set(to.ID, privilege.Reowned(h.acl, owner, to.ID))
		// Otherwise the code of the old owner would start by itself, with the privileges of the new one.
		if o := b.View().ObjectByID(h.id); o != nil && o.Job != nil && !o.Job.Paused {
			c.Object(o).Job.Paused = true
			warning := sqlerr.New(sqlerr.Warning, "%s is paused, because it would now run as \"%s\"", h.what, to.Name).
				WithHint("Check what it does, and resume it with alter_job.")
			warning.Severity = "WARNING"
			st.Notices = append(st.Notices, warning)
		}
	}
	// The right to bring a dropped table back passes on too.
	for _, t := range b.View().KeptTables() {
		if slices.Contains(roles, t.Kept.Owner) {
			reassigned := *t.Kept
			reassigned.Owner = to.ID
			c.Table(t).Kept = &reassigned
		}
	}
	return st, nil
}

// checkReassign applies the rules of OWNER TO to a schema or a function. Like PostgreSQL, it exempts
// relations and types. o is nil for a table.
func (b *binder) checkReassign(o *schema.Object, to string) (err error) {
	switch {
	case o == nil:
	case o.Kind == schema.NamespaceObject:
		err = b.CheckCreateSchema()
	case o.Kind == schema.FunctionObject:
		_, err = b.NewOwner(to, o.Namespace)
	}
	return err
}

// OwnedObject is a table or another object that a role owns.
type OwnedObject struct {
	ID          schema.ObjectID
	Description string // as in "table app.users"
}

// RevokeOwned does the first half of DROP OWNED: it runs REVOKE ALL … CASCADE, in c, wherever the
// roles have privileges. It returns the objects that they own, which the caller must drop, and the
// warnings about privileges that the current role cannot revoke.
func RevokeOwned(r *resolve.Resolver, c *bound.Change, s *ast.Owned) (owned []OwnedObject, warnings []*sqlerr.Error, err error) {
	b := &binder{r}
	roles, err := b.ownedRoles(s)
	if err != nil {
		return nil, nil, err
	}
	g := &grants{binder: b, Grant: &ast.Grant{Revoke: true, Cascade: true}, change: c, st: &bound.Statement{}, grantees: roles, all: true}
	var done schema.ObjectID
	for _, h := range b.holdings(c) {
		o := b.View().ObjectByID(h.id)
		switch {
		case h.id == done:
			// This is a column of a relation that has been handled as a whole.
		case slices.Contains(roles, h.owner) && o != nil && o.Kind == schema.DatabaseObject:
			// As in PostgreSQL, DROP OWNED drops no databases.
		case slices.Contains(roles, h.owner):
			owned, done = append(owned, OwnedObject{h.id, h.what}), h.id
		case slices.ContainsFunc(roles, func(r schema.ObjectID) bool { return names(h.acl, r) }):
			if err := g.onID(h.id); err != nil {
				return nil, nil, err
			}
			done = h.id
		}
	}
	b.removeFromPolicies(c, roles)
	return owned, g.st.Notices, nil
}

// onID applies the statement to a table or to an object of any kind.
func (g *grants) onID(id schema.ObjectID) error {
	o := g.View().ObjectByID(id)
	switch {
	case o == nil:
		return g.onRelation(resolve.Relation{Table: g.View().TableByID(schema.TableID(id))})
	case o.View != nil:
		return g.onRelation(resolve.Relation{Object: o})
	case o.Kind == schema.DefaultsObject:
		role, space, letter := schema.DefaultsOf(o)
		return g.setDefault(role, space, defaultKindOf(letter))
	}
	return g.apply(privilege.Object(o), g.whole, g.all, nil, func() *[]schema.Grant { return &g.change.Object(o).ACL })
}
