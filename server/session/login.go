package session

import (
	"context"
	"time"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// CatchUp returns when this node knows all changes of the catalog that were acknowledged before.
func (e *Engine) CatchUp(ctx context.Context) error {
	if err := e.DB.Sync(ctx); err != nil {
		refusal := sqlerr.New(sqlerr.CannotConnectNow, "this node cannot reach a majority of the cluster").
			WithDetail("%v", err).WithHint("A majority of the nodes must be running and able to reach each other.")
		refusal.Cause = err
		return refusal
	}
	return nil
}

// Account returns what a login needs to know about a role.
func (e *Engine) Account(user string) auth.Account {
	o := e.Catalog.View().Object(schema.RoleObject, "", user)
	if o == nil {
		return auth.Account{}
	}
	// A superuser that may not log in gets neither a reserved connection nor profiles.
	a := auth.Account{Exists: true, Superuser: o.Role.Superuser && o.Role.Login, NoLogin: !o.Role.Login, IsLocked: o.Role.Password == schema.LockedPassword}
	if o.Role.Password != "" && !a.IsLocked {
		var ok bool
		if a.Password, ok = auth.Parse(o.Role.Password); !ok {
			a.Password = auth.Unknown()
		}
		a.Expired = e.expired(o.Role.ValidUntil)
	}
	return a
}

// IsMember is pgwire.Options.IsMember.
func (e *Engine) IsMember(user, role string) bool {
	view := e.Catalog.View()
	member, group := view.Object(schema.RoleObject, "", user), view.Object(schema.RoleObject, "", role)
	return member != nil && group != nil && privilege.Belongs(view, member.ID, group.ID)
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

// ResolveDatabase is pgwire.Options.ResolveDatabase.
func (e *Engine) ResolveDatabase(name string) string {
	// A store of an early release has no database postgres, and the clients that name it have their tables in the default one.
	if view := e.Catalog.View(); name == catalog.PostgresDatabase && view.DatabaseNamed(name) == nil && view.DatabaseNamed(DefaultDatabase) != nil {
		return DefaultDatabase
	}
	return name
}

// checkMayConnect applies the options and the privileges of a database to a role that logs in.
func (e *Engine) checkMayConnect(ctx context.Context, database, role *schema.Object) error {
	if database.Options.RefusesConnections {
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "database \"%s\" is not currently accepting connections", database.Name)
	}
	if have, _ := privilege.Rights(e.Catalog.View().In(database.ID), role.ID, privilege.Object(database)); have&schema.Connect == 0 {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied for database \"%s\"", database.Name).
			WithDetail("User does not have CONNECT privilege.")
	}
	if limit := database.Options.ConnectionLimit(); limit >= 0 && !role.Role.Superuser {
		if sessions, _ := e.Monitor.SessionsIn(ctx, database.ID); len(sessions) >= limit {
			return sqlerr.New(sqlerr.TooManyConnections, "too many connections for database \"%s\"", database.Name)
		}
	}
	return nil
}
