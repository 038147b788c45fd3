package acl

import (
	"cmp"
	"slices"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// granting changes who belongs to a role.
type granting struct {
	*binder
	change  *bound.Change
	st      *bound.Statement
	grantor schema.ObjectID
	// namesGrantor says that the statement has GRANTED BY, as those of pg_dumpall do.
	namesGrantor bool
	cascades     bool
}

// grantRole binds GRANT and REVOKE of roles.
func (b *binder) grantRole(s *ast.Grant) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	st := c.Statement(map[bool]string{false: "GRANT ROLE", true: "REVOKE ROLE"}[s.Revoke])
	g := granting{binder: b, change: c, st: st, grantor: b.User(), cascades: s.Cascade}
	if s.GrantedBy != "" {
		o, err := b.LookupRole(s.GrantedBy)
		if err != nil {
			return nil, err
		}
		g.grantor, g.namesGrantor = o.ID, true
	}
	var members []*schema.Object
	for _, name := range s.Grantees {
		o, err := b.LookupRole(name)
		if err != nil {
			return nil, err
		}
		members = append(members, o)
	}
	for _, p := range s.Privileges {
		if p.Cols != nil {
			return nil, sqlerr.New(sqlerr.InvalidGrantOperation, "column names cannot be included in GRANT/REVOKE ROLE")
		}
		role, err := b.LookupRole(p.Name)
		if err != nil {
			return nil, err
		}
		verb, change := "grant", g.add
		if s.Revoke {
			verb, change = "revoke", g.remove
		}
		if err := g.may(verb, role); err != nil {
			return nil, err
		}
		for _, m := range members {
			if err := change(role, m, s.Membership); err != nil {
				return nil, err
			}
		}
	}
	return st, nil
}

// may checks that the current role may change who belongs to role. verb names the change in the error.
func (g granting) may(verb string, role *schema.Object) error {
	denied := sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to %s role \"%s\"", verb, role.Name)
	switch {
	case role.Role.Superuser && !g.IsSuperuser():
		return denied.WithDetail("Only roles with the SUPERUSER attribute may %s roles with the SUPERUSER attribute.", verb)
	case !role.Role.Superuser && !g.CanCreateRoles() && !privilege.Admin(g.View(), g.User(), role.ID):
		return denied.WithDetail("Only roles with the ADMIN option on role \"%s\" may %s this role.", role.Name, verb)
	case g.grantor != g.User() && !g.IsSuperuser():
		return denied.WithDetail("Only roles with the SUPERUSER attribute may name another grantor.")
	}
	return nil
}

// current is a role as the change leaves it.
func (g granting) current(id schema.ObjectID) *schema.Object {
	if o := g.change.Objects[id]; o != nil {
		return o
	}
	return g.View().ObjectByID(id)
}

// belongs reports whether the change makes member belong to role.
func (g granting) belongs(member, role schema.ObjectID) bool {
	list := []schema.ObjectID{member}
	for i := 0; i < len(list); i++ {
		if list[i] == role {
			return true
		}
		for _, m := range g.current(list[i]).Role.Members {
			if !slices.Contains(list, m.Role) {
				list = append(list, m.Role)
			}
		}
	}
	return false
}

// add makes member a member of role, or changes the options that are named if it is one already.
func (g granting) add(role, member *schema.Object, options ast.MembershipOptions) error {
	switch {
	case role.ID == schema.DatabaseOwner:
		return sqlerr.New(sqlerr.FeatureNotSupported, "role \"%s\" cannot have explicit members", role.Name)
	case g.belongs(role.ID, member.ID):
		return sqlerr.New(sqlerr.InvalidGrantOperation, "role \"%s\" is a member of role \"%s\"", role.Name, member.Name)
	}
	r := g.change.Object(member).Role
	i := slices.IndexFunc(r.Members, func(m schema.Member) bool { return m.Role == role.ID })
	if i < 0 {
		r.Members = append(r.Members, schema.Member{Role: role.ID, Grantor: g.grantorOf(role)})
		return g.setOptions(r, &r.Members[len(r.Members)-1], options)
	}
	m, before, namesAdmin := &r.Members[i], r.Members[i], options.Admin != nil
	if g.isSecondGrantor(before) {
		// PostgreSQL keeps both grants, and the member has each option that either one gives.
		options = ast.MembershipOptions{
			Admin:   new(m.Admin || *cmp.Or(options.Admin, new(false))),
			Inherit: new(r.Inherits(before) || *cmp.Or(options.Inherit, &r.Inherit)),
			Set:     new(!m.DeniesSet || *cmp.Or(options.Set, new(true))),
		}
	}
	// A superuser's grant depends on nobody. But it must not free an ADMIN option that only the earlier grantor has given.
	if privilege.Superuser(g.View(), g.grantor) && !privilege.Superuser(g.View(), m.Grantor) && (!m.Admin || namesAdmin) {
		m.Grantor = g.grantor
	}
	err := g.setOptions(r, m, options)
	if *m == before {
		g.st.Notice("role \"%s\" is already a member of role \"%s\"", member.Name, role.Name)
	} else if m.Admin && !before.Admin {
		m.Grantor = g.grantorOf(role)
	}
	return err
}

// isSecondGrantor reports whether the statement names another grantor than that of m. All superusers count as one.
func (g granting) isSecondGrantor(m schema.Member) bool {
	areSuperusers := privilege.Superuser(g.View(), g.grantor) && privilege.Superuser(g.View(), m.Grantor)
	return g.namesGrantor && g.grantor != m.Grantor && !areSuperusers
}

// remove ends a membership, or only turns off an option if one is named.
func (g granting) remove(role, member *schema.Object, options ast.MembershipOptions) error {
	i := slices.IndexFunc(g.current(member.ID).Role.Members, func(m schema.Member) bool { return m.Role == role.ID })
	if i < 0 {
		w := sqlerr.New(sqlerr.Warning, "role \"%s\" is not a member of role \"%s\"", member.Name, role.Name)
		w.Severity = "WARNING"
		g.st.Notices = append(g.st.Notices, w)
		return nil
	}
	r := g.change.Object(member).Role
	losesAdmin := r.Members[i].Admin && (options == ast.MembershipOptions{} || options.Admin != nil)
	if options == (ast.MembershipOptions{}) {
		r.Members = slices.Delete(r.Members, i, i+1)
	} else if err := g.setOptions(r, &r.Members[i], options); err != nil {
		return err
	}
	if !losesAdmin || r.Superuser { // a superuser's grants need no option
		return nil
	}
	return g.removeGrantsBy(role, member.ID)
}

// removeGrantsBy ends the memberships in role that a grantor has given, which needs CASCADE.
func (g granting) removeGrantsBy(role *schema.Object, grantor schema.ObjectID) error {
	isDependent := func(m schema.Member) bool { return m.Role == role.ID && m.Grantor == grantor }
	for _, o := range g.View().Objects(schema.RoleObject) {
		if o.ID == grantor || !slices.ContainsFunc(g.current(o.ID).Role.Members, isDependent) {
			continue
		}
		if !g.cascades {
			return sqlerr.New(sqlerr.DependentObjectsStillExist, "dependent privileges exist").WithHint("Use CASCADE to revoke them too.")
		}
		if err := g.remove(role, o, ast.MembershipOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// grantorOf returns the role that a grant of role depends on: the nearest one with the ADMIN option whose
// privileges the current role has.
func (g granting) grantorOf(role *schema.Object) schema.ObjectID {
	if g.namesGrantor || g.IsSuperuser() {
		return g.grantor
	}
	for _, id := range privilege.Inherited(g.View(), g.grantor) {
		if slices.ContainsFunc(g.current(id).Role.Members, func(m schema.Member) bool { return m.Role == role.ID && m.Admin }) {
			return id
		}
	}
	return g.grantor
}

// setOptions applies the options that are named to m, a membership of r.
func (g granting) setOptions(r *schema.Role, m *schema.Member, options ast.MembershipOptions) error {
	if options.Admin != nil {
		m.Admin = *options.Admin
	}
	if options.Inherit != nil {
		r.SetInherits(m, *options.Inherit)
	}
	if options.Set != nil {
		m.DeniesSet = !*options.Set
	}
	if m.DeniesSet || m.HasOwnInherit {
		return g.requireMembershipOptions()
	}
	return nil
}

func (b *binder) requireMembershipOptions() error {
	return b.RequireLevel(cluster.LevelMembershipOptions, "a membership with its own INHERIT or SET")
}
