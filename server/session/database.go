package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/monitor"
	"github.com/dejaq/fasti/sql/ast"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// A statement that needs a database to be unused waits for vacateTimeout, as PostgreSQL does,
// because a client that has just disconnected may still have its session.
const (
	vacateTimeout  = 5 * time.Second
	vacateInterval = 20 * time.Millisecond
)

func errNoDatabase(name string) *sqlerr.Error {
	return sqlerr.New(sqlerr.InvalidCatalogName, "database \"%s\" does not exist", name)
}

// findDatabase returns the database for a connection.
func (e *Engine) findDatabase(name, user string) (*schema.Object, error) {
	view := e.Catalog.View()
	o := view.DatabaseNamed(name)
	// Nodes of an earlier release would mix the tables of all databases.
	isTooEarly := o != nil && o.ID != schema.FirstDatabase && e.Cluster.View().Level() < cluster.LevelDatabases
	// Clients send the user's name if they are given no database, and tools connect to postgres.
	if (o == nil || isTooEarly) && (name == user || name == catalog.PostgresDatabase) {
		o, isTooEarly = view.DatabaseNamed(DefaultDatabase), false
	}
	switch {
	case o == nil:
		return nil, errNoDatabase(name)
	case isTooEarly:
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "database \"%s\" is not supported until every node of the cluster has been upgraded", name)
	}
	return o, nil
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

// visitDatabase makes the session resolve names in another database until leave is called. Backups
// use it, because they cover all databases in one transaction.
func (s *Session) visitDatabase(id schema.ObjectID) (leave func()) {
	home := s.databaseID
	s.databaseID = cmp.Or(id, schema.FirstDatabase)
	return func() {
		s.databaseID = home
	}
}

// checkNestable refuses to let a function create or drop a database.
func checkNestable(stmt ast.Stmt) error {
	if _, ok := stmt.(*ast.CreateDatabase); ok {
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "CREATE DATABASE cannot be executed from a function")
	}
	if drop, ok := stmt.(*ast.Drop); ok && drop.Kind == "DATABASE" {
		return sqlerr.New(sqlerr.ActiveSQLTransaction, "DROP DATABASE cannot be executed from a function")
	}
	return nil
}

// vacateDatabase returns when the database that a planned statement drops or renames has no
// sessions. It does nothing for other statements.
func (s *Session) vacateDatabase(ctx context.Context, stmt ast.Stmt) error {
	var database *schema.Object
	force := false
	if drop, ok := stmt.(*ast.Drop); ok && drop.Kind == "DATABASE" {
		database, force = s.view().DatabaseNamed(drop.Names[0].Parts[0]), drop.Force
		s.droppedDatabase = database
	} else if alter, ok := stmt.(*ast.Alter); ok && alter.Kind == "DATABASE" && alter.Actions[0].Kind == "RENAME" {
		database = s.view().DatabaseNamed(alter.Name.Parts[0])
	}
	if database == nil {
		return nil
	}
	for deadline := time.Now().Add(vacateTimeout); ; {
		sessions, silent := s.engine.Monitor.SessionsIn(ctx, database.ID)
		if len(sessions)+len(silent) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return errDatabaseInUse(database.Name, len(sessions), silent)
		}
		if force {
			if err := s.checkMayTerminate(sessions); err != nil {
				return err
			}
			s.terminate(ctx, sessions)
		}
		select {
		case <-time.After(vacateInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func errDatabaseInUse(name string, sessions int, silent []*monitor.NodeError) error {
	err := sqlerr.New(sqlerr.ObjectInUse, "database \"%s\" is being accessed by other users", name)
	switch sessions {
	case 0:
		err.Detail = fmt.Sprintf("Node %d does not answer, and may have sessions using the database.", silent[0].Node)
	case 1:
		err.Detail = "There is 1 other session using the database."
	default:
		err.Detail = fmt.Sprintf("There are %d other sessions using the database.", sessions)
	}
	return err
}

// checkMayTerminate applies the rules of pg_terminate_backend to all of the sessions.
func (s *Session) checkMayTerminate(sessions []monitor.Session) error {
	a, err := s.authority()
	if err != nil || a.superuser {
		return err
	}
	for _, other := range sessions {
		role := a.view.Object(schema.RoleObject, "", other.User)
		switch {
		case role != nil && role.Role.Superuser:
			return sqlerr.New(sqlerr.InsufficientPrivilege, "must be a superuser to terminate superuser process")
		case role != nil && privilege.Inherits(a.view, a.current.ID, role.ID), privilege.Inherits(a.view, a.current.ID, schema.SignalBackend):
		default:
			return sqlerr.New(sqlerr.InsufficientPrivilege, "must be a member of the role whose process is being terminated or member of pg_signal_backend")
		}
	}
	return nil
}

// terminate asks sessions to end. A session whose node does not answer stays.
func (s *Session) terminate(ctx context.Context, sessions []monitor.Session) {
	for i := range sessions {
		_ = s.engine.Monitor.Interrupt(ctx, &sessions[i].Identity, true)
	}
}

// purgeDroppedDatabase follows each commit of a catalog change, and removes the contents of a
// database that it has dropped. The manager's janitor finishes the work after a failure.
func (s *Session) purgeDroppedDatabase() {
	database := s.droppedDatabase
	s.droppedDatabase = nil
	if database == nil || s.engine.Catalog.View().ObjectByID(database.ID) != nil {
		return
	}
	ctx, cancel := s.aside(endTimeout)
	defer cancel()
	// These sessions have connected between the check and the commit.
	late, _ := s.engine.Monitor.SessionsIn(ctx, database.ID)
	s.terminate(ctx, late)
	storages, err := s.engine.Catalog.PurgeDatabases(ctx)
	s.engine.DB.Retire(storages...)
	if err != nil && !errors.Is(err, context.Canceled) {
		s.engine.Logger.Warn("failed to remove the contents of a dropped database; the manager will remove them",
			slog.String("database", database.Name), slog.Any("error", err))
	}
	s.remove(storages)
}
