package statement

import (
	"errors"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// Authority is whose rights a session's statements have, in one catalog view.
type Authority struct {
	View *catalog.View
	key  lookupKey
	// session and current are the roles behind SESSION_USER and CURRENT_USER.
	session, Current *schema.Object
	IsSuperuser      bool
	path             []string // of configuredPath; nil before it was asked for
}

// Authority returns whose rights the next statement has. It returns an error when
// the role has been dropped meanwhile.
func (r *Runner) Authority() (*Authority, error) {
	view := r.View()
	key := r.lookupKeyOf(view)
	if r.rights.key == key {
		return &r.rights, nil
	}
	if view.Database() == nil {
		return nil, ErrNoDatabase(r.database)
	}
	a := Authority{View: view, key: key}
	find := func(name string) (*schema.Object, error) {
		if o := r.known(view, name); o != nil {
			return o, nil
		}
		return nil, sqlerr.New(sqlerr.UndefinedObject, "role \"%s\" does not exist", name)
	}
	var err error
	if a.session, err = find(r.Vars.Values().SessionUser); err != nil {
		return nil, err
	}
	a.Current = a.session
	if name := r.Vars.Values().Role; name != "" {
		if a.Current, err = find(name); err != nil {
			return nil, err
		}
	}
	a.IsSuperuser = a.Current.Role.Superuser
	r.rights = a
	return &r.rights, nil
}

// HidesCounts reports whether the current role must not learn how many rows the operators of a plan have handled.
func (r *Runner) HidesCounts(p *planner.Prepared) bool {
	if !p.HidesRows {
		return false
	}
	a, err := r.Authority()
	// A session of a superuser can read all rows anyway, after RESET ROLE.
	return err != nil || !a.IsSuperuser && (!a.session.Role.Superuser || !r.Vars.Values().CountHiddenRows)
}

// mayRead reports whether the current role may select columns of t, in all rows.
func (r *Runner) mayRead(t *schema.Table, columns []schema.ColumnID) bool {
	a, err := r.Authority()
	need := &privilege.Access{Relation: schema.ObjectID(t.ID), Need: schema.Select, Read: columns}
	return err == nil && privilege.Check(a.View, a.Current.ID, []*privilege.Access{need}) == nil &&
		!privilege.RowSecurityApplies(a.View, a.Current.ID, t)
}

// known returns the role of that name which the session has been, nil when it has been
// dropped.
func (r *Runner) known(view *catalog.View, name string) *schema.Object {
	if o := view.Object(schema.RoleObject, "", name); o != nil && o.ID == r.assumed[name] {
		return o
	}
	return nil
}

// UserName is the name of the current role.
func (r *Runner) UserName() string { return r.Vars.Values().CurrentUser() }

// assume checks SET ROLE and SET SESSION AUTHORIZATION, and stores the role's name.
func (r *Runner) assume(scope settings.Scope, name, role string) error {
	if r.Routines.KeepsRole() {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "cannot set parameter \"%s\" within security-definer function", name)
	}
	view := r.View()
	login := r.known(view, r.user)
	o := view.Object(schema.RoleObject, "", role)
	if role == r.user {
		o = login
	}
	if o == nil && (name != "role" || role != "none") {
		return sqlerr.New(sqlerr.InvalidParameterValue, "role \"%s\" does not exist", role)
	}
	if name == "role" {
		session := r.known(view, r.Vars.Values().SessionUser)
		if o != nil && (session == nil || !privilege.Member(view, session.ID, o.ID)) {
			return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to set role \"%s\"", role)
		}
		if o != nil {
			r.assumed[role] = o.ID
		}
		return r.Vars.Set(scope, name, role)
	}
	if role != r.user && (login == nil || !login.Role.Superuser) {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to set session authorization \"%s\"", role)
	}
	r.assumed[role] = o.ID
	return errors.Join(r.Vars.Set(scope, name, role), r.Vars.Set(scope, "role", "none"))
}

// Authorize checks that the current role may do what a plan does, and the owners of
// its views what the views do.
func (r *Runner) Authorize(plan *planner.Prepared) error {
	a, err := r.Authority()
	if err != nil {
		return err
	}
	return privilege.Check(a.View, a.Current.ID, plan.Access)
}

// configuredPath returns the schemas in which unqualified names are looked for: those of
// search_path, "$user" being the current role's, that the role may use. The caller must
// not change the slice.
func (r *Runner) configuredPath() []string {
	a, err := r.Authority()
	if err != nil {
		return nil
	}
	if a.path != nil {
		return a.path
	}
	path := r.Vars.Values().SearchPath(a.Current.Name)
	kept := make([]string, 0, len(path))
	for _, name := range path {
		if name == a.Current.Name && a.View.Object(schema.NamespaceObject, "", name) == nil && name != "public" {
			continue
		}
		if o := a.View.Object(schema.NamespaceObject, "", name); o != nil && !a.IsSuperuser {
			if have, _ := privilege.Rights(a.View, a.Current.ID, privilege.Object(o)); have&schema.Usage == 0 {
				continue
			}
		}
		kept = append(kept, name)
	}
	a.path = kept
	return kept
}

// accounts serves the planner of CREATE and ALTER ROLE.
type accounts struct{ runner *Runner }

var _ resolve.Accounts = accounts{}

// Verifier is resolve.Accounts'.
func (a accounts) Verifier(password string) (string, error) {
	if v, ok := auth.Parse(password); ok {
		return v.String(), nil
	}
	v, err := auth.New(password)
	if err != nil {
		return "", err
	}
	return v.String(), nil
}

// Setting is resolve.Accounts': the value is checked as SET does.
func (a accounts) Setting(st *ast.SetVar) (name, text string, err error) {
	name = strings.ToLower(st.Name)
	if def := a.runner.Engine.Settings.Lookup(name); def != nil {
		name = def.Name
	}
	if err := a.runner.checkMaySet(name); err != nil {
		return name, "", err
	}
	switch {
	case settings.IsRole(name):
		return name, "", sqlerr.NotSupported("ALTER ROLE … SET %s", name)
	case st.Default:
		return name, "", a.runner.Vars.Reset(settings.DryRun, name)
	}
	if text, err = a.runner.SettingText(st); err != nil {
		return name, "", err
	}
	if err := a.runner.Vars.Set(settings.DryRun, name, text); err != nil {
		return name, "", err
	}
	return name, text, a.runner.checkLevel(settings.StorableFrom(name), "a stored value of "+name)
}
