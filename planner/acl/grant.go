package acl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// privilegeNamed returns the bit of a privilege's name in lower case.
func privilegeNamed(name string) (schema.Privilege, bool) {
	p, ok := map[string]schema.Privilege{
		"insert": schema.Insert, "select": schema.Select, "update": schema.Update, "delete": schema.Delete, "truncate": schema.Truncate,
		"references": schema.References, "trigger": schema.CreateTrigger, "execute": schema.Execute, "usage": schema.Usage, "create": schema.Create,
		"temporary": schema.CreateTemp, "temp": schema.CreateTemp, "connect": schema.Connect, "maintain": schema.Maintain,
	}[name]
	return p, ok
}

func requireMaintain(r *resolve.Resolver) error {
	return r.RequireLevel(cluster.LevelMaintain, "the privilege MAINTAIN")
}

// storable returns a list as the cluster's level lets it be stored. ALL and the owner's entry would include MAINTAIN.
func storable(r *resolve.Resolver, list []schema.Grant) []schema.Grant {
	if requireMaintain(r) != nil {
		return privilege.WithoutMaintain(list)
	}
	return list
}

// grants is a GRANT or REVOKE on objects while it is bound.
type grants struct {
	*binder
	*ast.Grant
	change   *bound.Change
	st       *bound.Statement
	grantees []schema.ObjectID // 0: PUBLIC
	// whole are the privileges on whole objects, none with all; columns are those on
	// columns.
	whole   schema.Privilege
	all     bool
	columns []columnGrant
}

type columnGrant struct {
	p    schema.Privilege // 0: all
	cols []string
}

// grant binds GRANT and REVOKE.
func (b *binder) grant(s *ast.Grant) (*bound.Statement, error) {
	if s.Kind == "" {
		return b.grantRole(s)
	}
	c := bound.NewChange(b.View())
	g := &grants{binder: b, Grant: s, change: c, st: c.Statement(map[bool]string{false: "GRANT", true: "REVOKE"}[s.Revoke])}
	switch s.Kind {
	case "TABLE", "TABLES", "SEQUENCE", "SEQUENCES", "SCHEMA", "DATABASE", "TYPE", "DOMAIN", "FUNCTION", "PROCEDURE", "ROUTINE", "FUNCTIONS", "PROCEDURES", "ROUTINES", "LANGUAGE":
	default:
		return nil, sqlerr.NotSupported("%s ON %s", g.st.Tag, s.Kind).At(s.Pos)
	}
	if s.GrantedBy != "" {
		o, err := b.LookupRole(s.GrantedBy)
		if err != nil {
			return nil, err
		}
		if o.ID != b.User() {
			return nil, sqlerr.New(sqlerr.FeatureNotSupported, "grantor must be current user")
		}
	}
	if err := g.readGrantees(); err != nil {
		return nil, err
	}
	if err := g.split(); err != nil {
		return nil, err
	}
	return g.st, g.objects()
}

func (g *grants) readGrantees() error {
	for _, name := range g.Grantees {
		if name == "public" {
			g.grantees = append(g.grantees, 0)
			continue
		}
		o, err := g.LookupRole(name)
		if err != nil {
			return err
		}
		g.grantees = append(g.grantees, o.ID)
	}
	return nil
}

// split reads the list of privileges.
func (g *grants) split() error {
	of := map[string]privilege.Target{
		"TABLE": {Kind: "table"}, "TABLES": {Kind: "table"}, "SEQUENCE": {Kind: "sequence"}, "SEQUENCES": {Kind: "sequence"},
		"SCHEMA": {Kind: "schema"}, "SCHEMAS": {Kind: "schema"}, "TYPES": {Kind: "type"}, "FUNCTIONS": {Kind: "function"}, "DATABASE": {Kind: "database"}, "TYPE": {Kind: "type"}, "DOMAIN": {Kind: "type"},
		"FUNCTION": {Kind: "function"}, "PROCEDURE": {Kind: "function"}, "ROUTINE": {Kind: "function"}, "LANGUAGE": {Kind: "language"},
		"PROCEDURES": {Kind: "function"}, "ROUTINES": {Kind: "function"},
	}[g.Kind]
	possible := of.All()
	if g.Kind == "TABLE" {
		possible |= schema.SequencePrivileges // of a sequence that is named as a table
	}
	word := map[string]string{"table": "relation"}[of.Kind]
	if word == "" {
		word = of.Kind
	}
	if g.Privileges == nil {
		if g.Cols == nil {
			g.all = true
			return nil
		}
		g.columns = append(g.columns, columnGrant{cols: g.Cols})
	}
	for _, x := range g.Privileges {
		p, ok := privilegeNamed(x.Name)
		switch {
		case p == schema.Maintain && !g.Revoke && requireMaintain(g.Resolver) != nil:
			return requireMaintain(g.Resolver)
		case !ok:
			return sqlerr.New(sqlerr.SyntaxError, "unrecognized privilege type \"%s\"", x.Name)
		case x.Cols != nil && g.Kind != "TABLE":
			return sqlerr.New(sqlerr.InvalidGrantOperation, "column privileges are only valid for relations")
		case x.Cols != nil && p&^schema.ColumnPrivileges != 0:
			return sqlerr.New(sqlerr.InvalidGrantOperation, "invalid privilege type %s for column", strings.ToUpper(x.Name))
		case x.Cols != nil:
			g.columns = append(g.columns, columnGrant{p, x.Cols})
		case p&^possible != 0:
			return sqlerr.New(sqlerr.InvalidGrantOperation, "invalid privilege type %s for %s", strings.ToUpper(x.Name), word)
		default:
			g.whole |= p
		}
	}
	if len(g.columns) > 0 && g.Kind != "TABLE" {
		return sqlerr.New(sqlerr.InvalidGrantOperation, "column privileges are only valid for relations")
	}
	return nil
}

// objects applies the statement to each object that it names.
func (g *grants) objects() error {
	for i, n := range g.Names {
		name := n.Parts[len(n.Parts)-1]
		switch g.Kind {
		case "TABLE", "SEQUENCE":
			r, err := g.LookupRelation(n)
			if err != nil {
				return resolve.WithoutPosition(err)
			}
			if err := g.onRelation(r); err != nil {
				return err
			}
			continue
		case "TABLES", "SEQUENCES", "FUNCTIONS", "PROCEDURES", "ROUTINES":
			if err := g.inSchema(name); err != nil {
				return err
			}
			continue
		case "FUNCTION", "PROCEDURE", "ROUTINE":
			if err := g.onFunctionRef(g.Functions[i], name); err != nil {
				return resolve.WithoutPosition(err)
			}
			continue
		case "LANGUAGE":
			err := builtinLanguage(name)
			if err == nil {
				err = g.onBuiltin("language", name)
			}
			if err != nil {
				return err
			}
			continue
		}
		var o *schema.Object
		switch g.Kind {
		case "SCHEMA":
			var err error
			if o, err = g.LookupNamespace(name, -1); err != nil {
				return resolve.WithoutPosition(err)
			}
		case "DATABASE":
			if o = g.View().Object(schema.DatabaseObject, "", name); o == nil {
				return sqlerr.New(sqlerr.InvalidCatalogName, "database \"%s\" does not exist", name)
			}
		default:
			if err := g.CheckSchemaUsage(n); err != nil {
				return err
			}
			if o = g.FindObject(n, schema.TypeObject); o == nil {
				if id, ok := resolve.BuiltinTypeID(name); ok && !id.IsAnalytic() && len(n.Parts) == 1 {
					if g.Kind == "DOMAIN" {
						return sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a domain", name)
					}
					if err := g.onBuiltin("type", name); err != nil {
						return err
					}
					continue
				}
				return sqlerr.New(sqlerr.UndefinedObject, "type \"%s\" does not exist", resolve.JoinName(n.Parts))
			}
			if g.Kind == "DOMAIN" && o.Domain == nil {
				return sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a domain", name)
			}
		}
		acl := func() *[]schema.Grant { return &g.change.Object(o).ACL }
		if err := g.apply(privilege.Object(o), g.whole, g.all, nil, acl); err != nil {
			return err
		}
	}
	return nil
}

// inSchema is ALL … IN SCHEMA.
func (g *grants) inSchema(name string) error {
	if _, err := g.LookupNamespace(name, -1); err != nil {
		return resolve.WithoutPosition(err)
	}
	if err := g.CheckSchemaPrivilege(name, schema.Usage); err != nil {
		return err
	}
	if g.Kind != "TABLES" && g.Kind != "SEQUENCES" {
		return g.onFunctionsIn(name)
	}
	var list []resolve.Relation
	if g.Kind == "TABLES" {
		for _, t := range g.View().Tables() {
			if t.Namespace == name {
				list = append(list, resolve.Relation{Table: t})
			}
		}
	}
	kind := map[string]schema.ObjectKind{"TABLES": schema.ViewObject, "SEQUENCES": schema.SequenceObject}[g.Kind]
	for _, o := range g.View().Objects(kind) {
		if o.Namespace == name {
			list = append(list, resolve.Relation{Object: o})
		}
	}
	for _, r := range list {
		if err := g.onRelation(r); err != nil {
			return err
		}
	}
	return nil
}

// onRelation applies the statement to a table, view or sequence and its columns.
func (g *grants) onRelation(r resolve.Relation) error {
	if r.Virtual {
		return sqlerr.NotSupported("%s ON system table \"%s\"", g.st.Tag, r.Name())
	}
	isSequence := r.Object != nil && r.Object.Sequence != nil
	if g.Kind == "SEQUENCE" && !isSequence {
		return sqlerr.New(sqlerr.WrongObjectType, "\"%s\" is not a sequence", r.Name())
	}
	var target privilege.Target
	var acl func() *[]schema.Grant
	var columns func() []schema.Column
	if r.Object != nil {
		target = privilege.Object(r.Object)
		acl = func() *[]schema.Grant { return &g.change.Object(r.Object).ACL }
		columns = func() []schema.Column {
			if r.Object.View == nil {
				return nil
			}
			return g.change.Object(r.Object).View.Columns
		}
	} else {
		target = privilege.Table(r.Table)
		acl = func() *[]schema.Grant { return &g.change.Table(r.Table).ACL }
		columns = func() []schema.Column { return g.change.Table(r.Table).Columns }
	}
	whole := g.whole
	if isSequence && whole&^schema.SequencePrivileges != 0 {
		g.warn(sqlerr.InvalidGrantOperation, "sequence \"%s\" only supports USAGE, SELECT, and UPDATE privileges", r.Name())
		whole &= schema.SequencePrivileges
	}
	if !isSequence && whole&schema.Usage != 0 {
		return sqlerr.New(sqlerr.InvalidGrantOperation, "invalid privilege type USAGE for table")
	}
	if whole != 0 || g.all {
		if err := g.apply(target, whole, g.all, nil, acl); err != nil {
			return err
		}
	}
	if g.all {
		whole = target.All()
	}
	if lost := whole & schema.ColumnPrivileges; g.Revoke && lost != 0 && !isSequence {
		// What is revoked from the whole is revoked from each column.
		for i, c := range columns() {
			column := privilege.Column(&c, target.Owner)
			_, _, err := g.grantor(column, lost, &target)
			if len(c.ACL) > 0 {
				err = g.apply(column, lost, true, &target, func() *[]schema.Grant { return &columns()[i].ACL })
			}
			if err != nil {
				return err
			}
		}
	}
	for _, x := range g.columns {
		for _, name := range x.cols {
			list := columns()
			i := slices.IndexFunc(list, func(c schema.Column) bool { return c.Name == name })
			if i < 0 {
				return sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, r.Name())
			}
			if err := g.apply(privilege.Column(&list[i], target.Owner), x.p, x.p == 0, &target, func() *[]schema.Grant { return &list[i].ACL }); err != nil {
				return err
			}
		}
	}
	return nil
}

func (g *grants) warn(code, format string, args ...any) {
	w := sqlerr.New(code, format, args...)
	w.Severity = "WARNING"
	g.st.Notices = append(g.st.Notices, w)
}

// grantor returns on whose behalf the current role grants p on t, and which part of p it can grant.
// A role without any privilege on t is refused. For a column, the privileges on its relation count too.
func (g *grants) grantor(t privilege.Target, p schema.Privilege, relation *privilege.Target) (grantor schema.ObjectID, can schema.Privilege, err error) {
	merged := t
	if relation != nil {
		merged = *relation
		merged.ACL = slices.Concat(relation.List(), t.ACL)
	}
	grantor, can = privilege.Grantor(g.View(), g.User(), merged, p)
	if have, _ := privilege.Rights(g.View(), g.User(), merged); can != 0 || have&t.All() != 0 {
		return grantor, can, nil
	}
	if relation != nil {
		return 0, 0, resolve.PermissionError("permission denied for column \"%s\" of relation \"%s\"", t.Name, relation.Name)
	}
	return 0, 0, privilege.Denied(t.Kind, t.Name)
}

// apply changes one list: p, or with all every privilege of the target. relation is
// set for a column of it. See restrict_and_check_grant.
func (g *grants) apply(t privilege.Target, p schema.Privilege, all bool, relation *privilege.Target, acl func() *[]schema.Grant) error {
	if all && (p == 0 || t.Kind != "column") {
		p = t.All()
	}
	what := "\"" + t.Name + "\""
	if relation != nil {
		what = "column \"" + t.Name + "\" of relation \"" + relation.Name + "\""
	}
	grantor, can, err := g.grantor(t, p, relation)
	if err != nil {
		return err
	}
	code, verb := sqlerr.PrivilegeNotGranted, "granted"
	if g.Revoke {
		code, verb = sqlerr.PrivilegeNotRevoked, "revoked"
	}
	switch {
	case can == 0 && g.Revoke:
		g.warn(code, "no privileges could be revoked for %s", what)
	case can == 0:
		g.warn(code, "no privileges were granted for %s", what)
	case can != p && !all && g.Revoke:
		g.warn(code, "not all privileges could be revoked for %s", what)
	case can != p && !all:
		g.warn(code, "not all privileges were %s for %s", verb, what)
	}
	if can == 0 {
		return nil
	}
	list := acl()
	for _, grantee := range g.grantees {
		t.ACL = *list
		var err error
		if g.Revoke {
			*list, err = privilege.Revoked(t, grantor, grantee, can, g.Option, g.Cascade)
		} else {
			*list, err = privilege.Granted(t, grantor, grantee, can, g.Option)
		}
		if err != nil {
			return err
		}
	}
	*list = storable(g.Resolver, *list)
	return nil
}
