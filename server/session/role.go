package session

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/server/auth"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// authority is whose rights a session's statements have, in one catalog view.
type authority struct {
	view *catalog.View
	key  lookupKey
	// session and current are the roles behind SESSION_USER and CURRENT_USER.
	session, current *schema.Object
	superuser        bool
	path             []string // of searchPath; nil before it was asked for
}

// authority returns whose rights the next statement has. It returns an error when
// the role has been dropped meanwhile.
func (s *Session) authority() (*authority, error) {
	view := s.view()
	key := lookupKeyOf(s, view)
	if s.rights.key == key {
		return &s.rights, nil
	}
	if view.Database() == nil {
		return nil, errNoDatabase(s.database)
	}
	a := authority{view: view, key: key}
	find := func(name string) (*schema.Object, error) {
		if o := s.known(view, name); o != nil {
			return o, nil
		}
		return nil, sqlerr.New(sqlerr.UndefinedObject, "role \"%s\" does not exist", name)
	}
	var err error
	if a.session, err = find(s.vars.Values().SessionUser); err != nil {
		return nil, err
	}
	a.current = a.session
	if name := s.vars.Values().Role; name != "" {
		if a.current, err = find(name); err != nil {
			return nil, err
		}
	}
	a.superuser = a.current.Role.Superuser
	s.rights = a
	return &s.rights, nil
}

// mayRead reports whether the current role may select columns of t, in all rows.
func (s *Session) mayRead(t *schema.Table, columns []schema.ColumnID) bool {
	a, err := s.authority()
	need := &privilege.Access{Relation: schema.ObjectID(t.ID), Need: schema.Select, Read: columns}
	return err == nil && privilege.Check(a.view, a.current.ID, []*privilege.Access{need}) == nil &&
		!privilege.RowSecurityApplies(a.view, a.current.ID, t)
}

// known returns the role of that name which the session has been, nil when it has been
// dropped.
func (s *Session) known(view *catalog.View, name string) *schema.Object {
	if o := view.Object(schema.RoleObject, "", name); o != nil && o.ID == s.assumed[name] {
		return o
	}
	return nil
}

// userName is the name of the current role.
func (s *Session) userName() string { return s.vars.Values().CurrentUser() }

// assume checks SET ROLE and SET SESSION AUTHORIZATION, and stores the role's name.
func (s *Session) assume(scope settings.Scope, name, role string) error {
	if s.routines.KeepsRole() {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "cannot set parameter \"%s\" within security-definer function", name)
	}
	view := s.view()
	login := s.known(view, s.user)
	o := view.Object(schema.RoleObject, "", role)
	if role == s.user {
		o = login
	}
	if o == nil && !(name == "role" && role == "none") {
		return sqlerr.New(sqlerr.InvalidParameterValue, "role \"%s\" does not exist", role)
	}
	if name == "role" {
		session := s.known(view, s.vars.Values().SessionUser)
		if o != nil && (session == nil || !privilege.Member(view, session.ID, o.ID)) {
			return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to set role \"%s\"", role)
		}
		if o != nil {
			s.assumed[role] = o.ID
		}
		return s.vars.Set(scope, name, role)
	}
	if role != s.user && (login == nil || !login.Role.Superuser) {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to set session authorization \"%s\"", role)
	}
	s.assumed[role] = o.ID
	return errors.Join(s.vars.Set(scope, name, role), s.vars.Set(scope, "role", "none"))
}

// permitted checks that the current role may do what a plan does, and the owners of
// its views what the views do.
func (s *Session) permitted(plan *planner.Prepared) error {
	a, err := s.authority()
	if err != nil {
		return err
	}
	return privilege.Check(a.view, a.current.ID, plan.Access)
}

// replicationRole is the parameter whose value "replica" turns foreign keys off.
const replicationRole = "session_replication_role"

// checkMaySet refuses to let an ordinary role change a parameter that is reserved for superusers.
func (s *Session) checkMaySet(name string) error {
	if !strings.EqualFold(name, replicationRole) && !strings.EqualFold(name, settings.LogMinDurationName) {
		return nil
	}
	a, err := s.authority()
	if err == nil && !a.superuser {
		err = sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to set parameter \"%s\"", name)
	}
	return err
}

// assign gives a parameter a value, if the current role may.
func (s *Session) assign(scope settings.Scope, name, text string) error {
	if settings.IsRole(name) {
		return s.assume(scope, strings.ToLower(name), text)
	}
	if err := s.checkMaySet(name); err != nil {
		return err
	}
	// The value is charged before it is stored. Afterwards the charge is corrected, because the value
	// may have been refused or have replaced another.
	if err := s.memory.resize(&s.memory.settings, s.vars.Values().Bytes()+settings.Size(name, text), "settings"); err != nil {
		return err
	}
	err := s.vars.Set(scope, name, text)
	s.memory.revert(&s.memory.settings, s.vars.Values().Bytes())
	return err
}

// unassign gives a parameter the value that it had at the start.
func (s *Session) unassign(scope settings.Scope, name string) error {
	if err := s.checkMaySet(name); err != nil {
		return err
	}
	if !settings.IsRole(name) {
		return s.vars.Reset(scope, name)
	}
	role, _ := s.vars.ResetValue(name)
	return s.assume(scope, strings.ToLower(name), role)
}

// searchPath returns the schemas in which unqualified names are looked for: those of
// search_path, "$user" being the current role's, that the role may use. The caller must
// not change the slice.
func (s *Session) searchPath() []string {
	a, err := s.authority()
	if err != nil {
		return nil
	}
	if a.path != nil {
		return a.path
	}
	path := s.vars.Values().SearchPath(a.current.Name)
	kept := make([]string, 0, len(path))
	for _, name := range path {
		if name == a.current.Name && a.view.Object(schema.NamespaceObject, "", name) == nil && name != "public" {
			continue
		}
		if o := a.view.Object(schema.NamespaceObject, "", name); o != nil && !a.superuser {
			if have, _ := privilege.Rights(a.view, a.current.ID, privilege.Object(o)); have&schema.Usage == 0 {
				continue
			}
		}
		kept = append(kept, name)
	}
	a.path = kept
	return kept
}

// Account returns what a login needs to know about a role.
func (e *Engine) Account(user string) auth.Account {
	o := e.Catalog.View().Object(schema.RoleObject, "", user)
	if o == nil {
		return auth.Account{}
	}
	// A superuser that may not log in gets neither a reserved connection nor profiles.
	a := auth.Account{Exists: true, Superuser: o.Role.Superuser && o.Role.Login}
	if o.Role.Password != "" {
		var ok bool
		if a.Password, ok = auth.Parse(o.Role.Password); !ok {
			a.Password = auth.Unknown()
		}
		a.Expired = e.expired(o.Role.ValidUntil)
	}
	return a
}

// expired reports whether a time of VALID UNTIL is over.
func (e *Engine) expired(until string) bool {
	if until == "" {
		return false
	}
	d, err := value.Parse(types.Of(types.Timestamptz), until, value.Default())
	return err != nil || d.I <= e.Clock().UnixMicro()-time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()
}

// admit returns the role of a user who connects.
func (e *Engine) admit(ctx context.Context, user string) (*schema.Object, error) {
	view := e.Catalog.View()
	o := view.Object(schema.RoleObject, "", user)
	switch {
	case o == nil:
		return nil, sqlerr.New(sqlerr.InvalidAuthorization, "role \"%s\" does not exist", user)
	case !o.Role.Login:
		return nil, sqlerr.New(sqlerr.InvalidAuthorization, "role \"%s\" is not permitted to log in", user)
	case o.Role.Limit >= 0 && !o.Role.Superuser && e.Monitor.CountSessions(ctx, user) >= o.Role.Limit:
		return nil, sqlerr.New(sqlerr.TooManyConnections, "too many connections for role \"%s\"", user)
	}
	return o, nil
}

// settingsOf returns the settings, name=value each, with which sessions of a role begin;
// the last of a name counts, as in process_settings of PostgreSQL.
func settingsOf(database, role *schema.Object) []string {
	var all, own []string
	for _, s := range database.Settings {
		switch s.Role {
		case 0:
			all = append(all, s.Text)
		case role.ID:
			own = append(own, s.Text)
		default: // for another role
		}
	}
	return slices.Concat(all, role.Role.Settings, own)
}

// accounts serves the planner of CREATE and ALTER ROLE.
type accounts struct{ s *Session }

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
	if def := a.s.engine.Settings.Lookup(name); def != nil {
		name = def.Name
	}
	if err := a.s.checkMaySet(name); err != nil {
		return name, "", err
	}
	switch {
	case settings.IsRole(name):
		return name, "", sqlerr.NotSupported("ALTER ROLE … SET %s", name)
	case st.Default:
		return name, "", a.s.vars.Reset(settings.DryRun, name)
	}
	if text, err = a.s.settingText(st); err != nil {
		return name, "", err
	}
	return name, text, a.s.vars.Set(settings.DryRun, name, text)
}
