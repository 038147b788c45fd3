package ingest

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/prom/store"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/clock"
	"github.com/dejaq/fasti/server/service/verdict"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// attempt is a request that has logged in.
type attempt struct {
	db    Database
	login store.Login
	// before is the catalog at the start of the request.
	before *catalog.View
}

// refusePermanent gives a status below 500 to an error that every repetition would meet again, until
// somebody changes the sender or the database. The sender would otherwise repeat the request forever.
func (a attempt) refusePermanent(ctx context.Context, err error) error {
	e, ok := errors.AsType[*sqlerr.Error](err)
	switch {
	case !ok, errors.Is(err, clock.ErrInDoubt):
	case e.Code == sqlerr.InvalidCatalogName:
		return refuse(http.StatusNotFound, "%.200s", e.Message)
	case e.Code == sqlerr.ProgramLimitExceeded:
		return refuse(http.StatusRequestEntityTooLarge, "%s", e.Message)
	case e.Code == sqlerr.UniqueViolation && strings.Contains(e.Message, "series_pkey"):
		// The request has lost its lock in a failover, and another node has taken its IDs.
	case verdict.Of(err) == verdict.BadRow:
		return refuse(http.StatusBadRequest, "%s (SQLSTATE %s)", e.Message, e.Code)
	case e.Code == sqlerr.ReadOnlySQLTransaction, e.Code == sqlerr.TooManyConnections && a.allowsNoSessions(e.Message):
		return refuse(http.StatusForbidden, "%s (SQLSTATE %s)", e.Message, e.Code)
	case e.Code == sqlerr.InsufficientPrivilege: // asRefusal knows it
	case e.Code == sqlerr.ObjectNotInPrerequisiteState, strings.HasPrefix(e.Code, "42"), strings.HasPrefix(e.Code, "22"):
		if a.isCatalogSettled(ctx) {
			return refuse(http.StatusConflict, "%s (SQLSTATE %s)", e.Message, e.Code)
		}
	}
	return err
}

// allowsNoSessions reports whether the role, or the database that a message names, has CONNECTION LIMIT 0.
func (a attempt) allowsNoSessions(message string) bool {
	if role := a.before.Object(schema.RoleObject, "", a.login.User); role != nil && role.Role.Limit == 0 && !role.Role.Superuser {
		return true
	}
	_, name, _ := strings.Cut(strings.TrimSuffix(message, `"`), `for database "`)
	database := a.before.DatabaseNamed(name)
	return database != nil && database.Options.ConnectionLimit() == 0
}

// isCatalogSettled reports whether neither concurrent DDL nor an unfinished restore can have caused an
// error. In doubt it returns false, because a sender drops its points after a permanent failure.
func (a attempt) isCatalogSettled(ctx context.Context) bool {
	if a.db.CatchUp(ctx) != nil || a.db.View().TablesRev() != a.before.TablesRev() {
		return false
	}
	for _, database := range a.before.Objects(schema.DatabaseObject) {
		if a.before.In(database.ID).HoldsTables(backup.IncompleteSchema) {
			return false
		}
	}
	return true
}
