package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/prom/store"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/point"
	"github.com/dejaq/fasti/server/session"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// MaxTables is the number of tables in the database at which no more are created on demand.
	MaxTables = 10000
	// maxAttempts bounds how often a step is repeated after conflicts with other sessions.
	maxAttempts = 20
)

// Database is the node that a batch is written to.
type Database interface {
	// RunDirect is session.RunDirect.
	RunDirect(context.Context, pgwire.Startup, func(context.Context, *session.Direct) error) error
	// View returns the node's current copy of the catalog.
	View() *catalog.View
	// CatchUp returns when that copy has all changes that any node has acknowledged.
	CatchUp(context.Context) error
}

// Result says what became of a batch. The batch itself counts the rejected points.
type Result struct {
	// Stored counts the points that are durable.
	Stored int
	// Denied counts the points that were rejected because the role lacks a privilege.
	Denied int
	// IgnoredNamespace says that no schema or database had the requested name.
	IgnoredNamespace bool
}

// Namespace is the schema that Locate has found for a request.
type Namespace struct {
	// Name may be empty.
	Name string
	// Origin is the InfluxDB database that the request names, and Policy its retention policy unless that is the default.
	Origin, Policy string
	// MustExist makes Write return ErrUnknownNamespace for an unknown name, instead of ignoring it.
	MustExist bool
}

// ErrUnknownNamespace says that nothing was stored, because no schema or database has the name.
var ErrUnknownNamespace = errors.New("no such schema or database")

// errTableChanged says that a table was altered or dropped after it was planned.
var errTableChanged = errors.New("a table was changed concurrently")

// loader writes one batch.
type loader struct {
	writers   *Writers
	db        Database
	session   *session.Direct
	batch     *point.Batch
	database  *schema.Object
	namespace string
	// origin is what new tables record as their sender's database and policy. mayRedirect says that the request
	// has not named the place of its tables.
	origin      string
	mayRedirect bool
	role        schema.ObjectID
	login       store.Login
	// isAtomic means that all points are stored or none.
	isAtomic bool
	// admitted has the tables whose quotas have been checked.
	admitted map[schema.TableID]bool
	// mayDouble says that a retry might give some points a second row. isSerial then allows only one
	// transaction at a time, so that none commits after another has found a table full.
	mayDouble, isSerial bool
	// rowSplits counts the transactions that were split in order to find a bad row.
	rowSplits atomic.Int64

	// mu guards result and the rejections of batch.
	mu     sync.Mutex
	result Result
}

// Write stores a batch for a client whom the caller has authenticated. The tables are in the schema
// namespace, or in the role's current schema if there is no such schema.
//
// Points that cannot be stored are added to the rejections of the batch. After an error, any part of
// the batch may be stored. An error of the SQL session, such as a refused login, is a *sqlerr.Error.
func (w *Writers) Write(ctx context.Context, db Database, login store.Login, namespace Namespace, batch *point.Batch) (Result, error) {
	return (&loader{writers: w, db: db, login: login, batch: batch}).run(ctx, namespace)
}

// WriteAll is Write in one transaction, which stores nothing if any point is rejected. It may still
// create tables and columns.
func (w *Writers) WriteAll(ctx context.Context, db Database, login store.Login, namespace Namespace, batch *point.Batch) (Result, error) {
	if batch.Rejected > 0 {
		return Result{}, nil
	}
	return (&loader{writers: w, db: db, login: login, batch: batch, isAtomic: true}).run(ctx, namespace)
}

func (l *loader) run(ctx context.Context, namespace Namespace) (Result, error) {
	l.database, l.namespace = l.db.View().DatabaseNamed(l.login.Database), namespace.Name
	if l.origin, l.mayRedirect = namespace.Origin, namespace.Policy != ""; l.mayRedirect {
		l.origin += "/" + namespace.Policy
	}
	if l.database == nil {
		return Result{}, sqlerr.New(sqlerr.InvalidCatalogName, "database \"%s\" does not exist", l.login.Database)
	}
	err := l.db.RunDirect(ctx, l.startup(), func(ctx context.Context, s *session.Direct) error {
		l.session = s
		return l.load(ctx, namespace.MustExist)
	})
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return l.result, err
}

// startup overrides the role's defaults, on which the statements must not depend.
func (l *loader) startup() pgwire.Startup {
	return pgwire.Startup{User: l.login.User, Database: l.login.Database, Client: l.login.Client, Parameters: map[string]string{
		"application_name": "fasti ingest", "client_min_messages": "error", "default_transaction_isolation": "read committed", "lock_timeout": "10s",
	}}
}

// Locate returns the database and the schema that a request means by a name, which may be empty. A schema
// of the default database takes precedence over a database, so that creating a database does not redirect
// the senders that have been naming the schema.
func Locate(ctx context.Context, db Database, name string) (database, namespace string, err error) {
	if name == "" {
		return catalog.DefaultDatabase, "", nil
	}
	if err := db.CatchUp(ctx); err != nil {
		return "", "", err
	}
	view := db.View()
	standard := view.DatabaseNamed(catalog.DefaultDatabase)
	if view.DatabaseNamed(name) != nil && (standard == nil || !isDestination(view.In(standard.ID), name)) {
		return name, "", nil
	}
	return catalog.DefaultDatabase, name, nil
}

// isDestination reports whether a request can name a schema. Senders often call their database
// "metrics" or "prometheus", and must not be redirected when package store creates those schemas.
func isDestination(view *catalog.View, name string) bool {
	return view.HoldsTables(name) && !store.HasCreated(view, name)
}

// view returns the node's current copy of the database's catalog.
func (l *loader) view() *catalog.View { return l.db.View().In(l.database.ID) }

func (l *loader) load(ctx context.Context, needsNamespace bool) error {
	current, err := l.session.Rows(ctx, "SELECT current_user, pg_catalog.current_schemas(false)")
	if err != nil {
		return err
	}
	view := l.view()
	if role := view.Object(schema.RoleObject, "", current[0][0].S); role != nil {
		l.role = role.ID
	}
	if !isDestination(view, l.namespace) || strings.HasPrefix(l.namespace, "pg_") {
		if l.namespace != "" && needsNamespace {
			return ErrUnknownNamespace
		}
		l.result.IgnoredNamespace = l.namespace != ""
		l.mayRedirect = l.mayRedirect || l.result.IgnoredNamespace
		path, err := nested.OpenArray([]byte(current[0][1].S))
		if err != nil {
			return err
		}
		// For a role named prometheus, "$user" in the search path is a schema of package store.
		l.namespace = ""
		for i := 0; i < path.Len() && l.namespace == ""; i++ {
			if name := string(path.Bytes(i)); !store.HasCreated(view, name) {
				l.namespace = name
			}
		}
	}
	if l.namespace == "" {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "the role may use no schema of its search_path")
	}
	tables := slices.DeleteFunc(slices.Clone(l.batch.Tables), func(t *point.Table) bool { return len(t.Points) == 0 })
	slices.SortFunc(tables, func(a, b *point.Table) int { return strings.Compare(a.Name, b.Name) })
	plans, err := l.prepareTables(ctx, tables)
	if err != nil || l.isAtomic && l.batch.Rejected > 0 {
		return err
	}
	return l.writeTables(ctx, plans)
}

// reject counts points of a table that are not stored.
func (l *loader) reject(table string, points int, reason error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e, ok := errors.AsType[*sqlerr.Error](reason); ok && e.Code == sqlerr.InsufficientPrivilege {
		l.result.Denied += points
	}
	l.batch.Reject(points, "table %q: %v", table, describe(reason))
}

// describe returns the reason for a rejection as the sender gets it.
func describe(reason error) error {
	if e, ok := errors.AsType[*sqlerr.Error](reason); ok {
		return fmt.Errorf("%s (SQLSTATE %s)", e.Message, e.Code)
	}
	return reason
}

// errorClass returns the first two characters of the SQLSTATE of a failed statement, or "" if err
// is anything else.
func errorClass(err error) string {
	if e, ok := errors.AsType[*sqlerr.Error](err); ok && e.Severity != "FATAL" && len(e.Code) == 5 {
		return e.Code[:2]
	}
	return ""
}

// isConflict reports whether a transaction lost against a concurrent one.
func isConflict(err error) bool {
	code := sqlerr.Code(err)
	return code == sqlerr.SerializationFailure || code == sqlerr.DeadlockDetected
}

// IsRowError reports whether single rows may have caused err: a bad value, a violated constraint,
// two rows with one key, a row that is too large, or one that a policy or a function refuses.
func IsRowError(err error) bool {
	class := errorClass(err)
	e, _ := errors.AsType[*sqlerr.Error](err)
	switch class {
	case "21", "22", "23", "27", "54", "P0":
		return true
	case "", "08", "25", "40", "53", "57", "58", "72", "XX":
		// These describe the state of the session or the cluster, also if a trigger has met them.
		return false
	}
	// A function can raise any code, including one of its own.
	isFromFunction := strings.Contains(e.Context, "PL/pgSQL function ") || strings.Contains(e.Context, `SQL function "`)
	return isFromFunction && e.Code != sqlerr.LockNotAvailable && e.Code != sqlerr.ObjectInUse ||
		e.Code == sqlerr.InsufficientPrivilege && strings.Contains(e.Message, "violates row-level security policy")
}

// isPermanent reports whether the same statement would fail again. An error that is not known to be
// permanent counts as temporary, because the sender then keeps its points.
func isPermanent(err error) bool {
	return IsRowError(err) || slices.Contains([]string{"0A", "42"}, errorClass(err))
}

// backOff waits for a random time before the next attempt, at most 128 ms.
func backOff(ctx context.Context, attempt int) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(rand.N(time.Millisecond << min(attempt, 7))):
		return nil
	}
}

// quote returns a name as a quoted SQL identifier. Names have no zero bytes.
func quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

// literal returns a text as an SQL string, whatever standard_conforming_strings is.
func literal(text string) string {
	return "E'" + strings.NewReplacer(`\`, `\\`, "'", "''").Replace(text) + "'"
}

func (l *loader) qualified(table string) string { return quote(l.namespace) + "." + quote(table) }
