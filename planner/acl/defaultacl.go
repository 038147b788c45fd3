package acl

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// defaultKind is a kind of objects that default privileges speak of.
type defaultKind struct {
	letter byte   // defaclobjtype
	target string // privilege.Target.Kind
	plural string
}

var defaultKinds = map[string]defaultKind{
	"TABLES":    {'r', "table", "relations"},
	"SEQUENCES": {'S', "sequence", "sequences"},
	"FUNCTIONS": {'f', "function", "functions"},
	"TYPES":     {'T', "type", "types"},
	"SCHEMAS":   {'n', "schema", "schemas"},
}

func defaultKindOf(letter byte) defaultKind {
	for _, k := range defaultKinds {
		if k.letter == letter {
			return k
		}
	}
	return defaultKind{}
}

// defaultPrivileges binds ALTER DEFAULT PRIVILEGES: lists that objects get when a role
// makes them, anywhere or in one schema.
func (b *binder) defaultPrivileges(s *ast.DefaultPrivileges) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	g := &grants{binder: b, Grant: &s.Grant, change: c, st: c.Statement("ALTER DEFAULT PRIVILEGES")}
	roles := []schema.ObjectID{b.User()}
	if len(s.Roles) > 0 {
		roles = nil
	}
	for _, name := range s.Roles {
		o, err := b.LookupRole(name)
		if err != nil {
			return nil, err
		}
		if !privilege.Inherits(b.View(), b.User(), o.ID) {
			return nil, resolve.PermissionError("permission denied to change default privileges")
		}
		roles = append(roles, o.ID)
	}
	if err := g.readGrantees(); err != nil {
		return nil, err
	}
	for _, x := range s.Grant.Privileges {
		if x.Cols != nil {
			return nil, sqlerr.New(sqlerr.InvalidGrantOperation, "default privileges cannot be set for columns")
		}
	}
	if err := g.split(); err != nil {
		return nil, err
	}
	kind := defaultKinds[s.Grant.Kind]
	if len(s.Schemas) > 0 && kind.letter == 'n' {
		return nil, sqlerr.New(sqlerr.InvalidGrantOperation, "cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS")
	}
	spaces := []schema.ObjectID{0}
	if len(s.Schemas) > 0 {
		spaces = nil
	}
	for _, name := range s.Schemas {
		o, err := b.LookupNamespace(name, -1)
		if err != nil {
			return nil, resolve.WithoutPosition(err)
		}
		spaces = append(spaces, o.ID)
	}
	// A role or schema that is named twice must not create its list twice.
	slices.Sort(roles)
	slices.Sort(spaces)
	roles, spaces = slices.Compact(roles), slices.Compact(spaces)
	for _, role := range roles {
		for _, space := range spaces {
			if err := g.setDefault(role, space, kind); err != nil {
				return nil, err
			}
		}
	}
	return g.st, nil
}

// setDefault changes one list of default privileges. That of a schema is added to the
// others, so that it begins empty.
func (g *grants) setDefault(role, space schema.ObjectID, kind defaultKind) error {
	t := privilege.Target{Kind: kind.target, Owner: role}
	plain := t.List()
	if space != 0 {
		t.Kind, plain = "column", nil // a list that is empty means it
	}
	p := g.whole
	if g.all {
		p = privilege.Target{Kind: kind.target}.All()
	}
	name := schema.DefaultsName(role, space, kind.letter)
	old := g.View().Object(schema.DefaultsObject, "", name)
	if old != nil {
		t.ACL = old.ACL
	}
	for _, grantee := range g.grantees {
		var err error
		if g.Revoke {
			t.ACL, err = privilege.Revoked(t, role, grantee, p, g.Option, g.Cascade)
		} else {
			t.ACL, err = privilege.Granted(t, role, grantee, p, g.Option)
		}
		if err != nil {
			return err
		}
	}
	t.ACL = storable(g.Resolver, t.ACL)
	privilege.Sort(t.ACL)
	privilege.Sort(plain)
	// An owner has MAINTAIN even if its entry lacks it.
	switch same := slices.Equal(privilege.WithoutMaintain(t.ACL), privilege.WithoutMaintain(plain)); {
	case same && old != nil:
		g.change.Plan.Change.Drop = append(g.change.Plan.Change.Drop, old.ID)
	case same:
	case old != nil:
		g.change.Object(old).ACL = t.ACL
	default:
		o := &schema.Object{Kind: schema.DefaultsObject, Name: name, Owner: role, ACL: t.ACL}
		if space != 0 {
			o.Depends = []schema.Dependency{{ID: space}}
		}
		g.change.AddObject(o)
	}
	return nil
}

// describeDefaults names a list of default privileges as PostgreSQL's getObjectDescription
// does.
func (b *binder) describeDefaults(o *schema.Object) string {
	role, space, letter := schema.DefaultsOf(o)
	text := fmt.Sprintf("default privileges on new %s belonging to role %s", defaultKindOf(letter).plural, b.RoleName(role))
	if ns := b.View().ObjectByID(space); ns != nil && space != 0 {
		text += " in schema " + ns.Name
	}
	return text
}

// Default returns the access control list that ALTER DEFAULT PRIVILEGES gives a new object. kind
// is "TABLES", "SEQUENCES", "TYPES" or "SCHEMAS"; namespace is "" for a schema.
func Default(r *resolve.Resolver, kind string, owner schema.ObjectID, namespace string) []schema.Grant {
	k := defaultKinds[kind]
	owner = cmp.Or(owner, schema.BootstrapRole)
	list := func(space schema.ObjectID) []schema.Grant {
		if o := r.View().Object(schema.DefaultsObject, "", schema.DefaultsName(owner, space, k.letter)); o != nil {
			return o.ACL
		}
		return nil
	}
	t := privilege.Target{Kind: k.target, Owner: owner, ACL: list(0)}
	var local []schema.Grant
	if ns := r.View().Object(schema.NamespaceObject, "", namespace); ns != nil {
		local = list(ns.ID)
	}
	if len(t.ACL)+len(local) == 0 {
		return nil
	}
	return storable(r, privilege.Merged(t, local))
}
