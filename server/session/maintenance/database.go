package maintenance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// A statement that needs a database to be unused waits for vacateTimeout, as PostgreSQL does,
// because a client that has just disconnected may still have its session.
const (
	vacateTimeout  = 5 * time.Second
	vacateInterval = 20 * time.Millisecond
)

// VacateDatabase returns when the database that a planned statement drops or renames has no
// sessions. It does nothing for other statements.
func VacateDatabase(ctx context.Context, r Session, stmt ast.Stmt) error {
	var database *schema.Object
	force := false
	if drop, ok := stmt.(*ast.Drop); ok && drop.Kind == "DATABASE" {
		database, force = r.Tx.View().DatabaseNamed(drop.Names[0].Parts[0]), drop.Force
		r.Tx.AfterNextCatalogCommit(func() { purgeDroppedDatabase(r, database) })
	} else if alter, ok := stmt.(*ast.Alter); ok && alter.Kind == "DATABASE" && alter.Actions[0].Kind == "RENAME" {
		database = r.Tx.View().DatabaseNamed(alter.Name.Parts[0])
	}
	if database == nil {
		return nil
	}
	for deadline := time.Now().Add(vacateTimeout); ; {
		sessions, silent := r.Engine.Monitor.SessionsIn(ctx, database.ID)
		if len(sessions)+len(silent) == 0 {
			return nil
		}
		if time.Now().After(deadline) {
			return errDatabaseInUse(database.Name, len(sessions), silent)
		}
		if force {
			if err := checkMayTerminate(r, sessions); err != nil {
				return err
			}
			terminate(ctx, r, sessions)
		}
		if err := tick.Sleep(ctx, vacateInterval); err != nil {
			return err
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
func checkMayTerminate(r Session, sessions []monitor.Session) error {
	a, err := r.Identity.Authority()
	if err != nil || a.IsSuperuser {
		return err
	}
	for _, other := range sessions {
		role := a.View.Object(schema.RoleObject, "", other.User)
		switch {
		case role != nil && role.Role.Superuser:
			return sqlerr.New(sqlerr.InsufficientPrivilege, "must be a superuser to terminate superuser process")
		case role != nil && privilege.Inherits(a.View, a.Current.ID, role.ID), privilege.Inherits(a.View, a.Current.ID, schema.SignalBackend):
		default:
			return sqlerr.New(sqlerr.InsufficientPrivilege, "must be a member of the role whose process is being terminated or member of pg_signal_backend")
		}
	}
	return nil
}

// terminate asks sessions to end. A session whose node does not answer stays.
func terminate(ctx context.Context, r Session, sessions []monitor.Session) {
	for i := range sessions {
		_ = r.Engine.Monitor.Interrupt(ctx, &sessions[i].Identity, true)
	}
}

// purgeDroppedDatabase follows a commit of a catalog change, and removes the contents of the database if
// that has dropped it. The manager's janitor finishes the work after a failure.
func purgeDroppedDatabase(r Session, database *schema.Object) {
	if database == nil || r.Engine.Catalog.View().ObjectByID(database.ID) != nil {
		return
	}
	ctx, cancel := r.DetachedContext(statement.EndTimeout)
	defer cancel()
	// These sessions have connected between the check and the commit.
	late, _ := r.Engine.Monitor.SessionsIn(ctx, database.ID)
	terminate(ctx, r, late)
	storages, err := r.Engine.Catalog.PurgeDatabases(ctx)
	r.Engine.DB.Shards.Retire(storages...)
	if err != nil && !errors.Is(err, context.Canceled) {
		r.Engine.Logger.Warn("failed to remove the contents of a dropped database; the manager will remove them",
			slog.String("database", database.Name), slog.Any("error", err))
	}
	r.RemoveStorages(storages)
}
