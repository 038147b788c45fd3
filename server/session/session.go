package session

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/session/internal/dump"
	"github.com/dejaq/fasti/server/session/internal/replication"
	"github.com/dejaq/fasti/server/session/maintenance"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/charset"
)

// portalsMax bounds the portals of one session.
const portalsMax = 1000

// DefaultDatabase is the database of a new cluster.
const DefaultDatabase = catalog.DefaultDatabase

// Engine is what all sessions of a node share.
type Engine struct {
	statement.Engine
	indexes maintenance.LeftIndexes
	guesses forwardGuesses
}

// FindIndexes leaves all half-built indexes to FinishIndexes. Call it when a coordinator has died.
func (e *Engine) FindIndexes() { e.indexes.Find(&e.Engine) }

// SettleDueIndexes is maintenance.SettleDueIndexes.
func (e *Engine) SettleDueIndexes(ctx context.Context) {
	maintenance.SettleDueIndexes(ctx, &e.Engine)
}

// FinishIndexes completes or drops the indexes that no statement looks after.
func (e *Engine) FinishIndexes(ctx context.Context) { e.indexes.Finish(ctx, &e.Engine) }

// Session is the state behind one connection.
type Session struct {
	// hasAdministered is set by auditCall, which any goroutine of the running statement may call.
	hasAdministered atomic.Bool

	runner  *statement.Runner
	catalog catalogSession
	portals map[string]*portal
	// current is the portal of the client's statement, and nil between statements.
	current *portal
	// taggedRows is how many rows the current run of a portal has reported to the client.
	taggedRows int64
	// cursors counts the cursors that have been declared, and unnamed the names made for them.
	cursors, unnamed int
	duePayloads      duePayloads
	// textRows receives the result of SHOW or EXPLAIN inside a function.
	textRows [][]string
	lastCopy *statement.Statement // see simpleStatement; nil for none
	// told has the reported settings as the client knows them. It was last compared with toldOf.
	// It is nil without a client.
	told   map[string]string
	toldOf *settings.Values

	// endCause is pgwire.Startup.EndCause.
	endCause func() error

	// guesses is nil for a session that forwards nothing. isWorker is set for one that runs what others forward.
	guesses  *forwardGuesses
	isWorker bool

	indexes *maintenance.LeftIndexes
	slots   *replication.Session
	dump    *dump.Session // nil until the first COPY of a backup or a dump
}

var _ pgwire.Handler = (*Session)(nil)

// Open makes the session of a connection; status tells the client a setting.
func (e *Engine) Open(ctx context.Context, st pgwire.Startup, status func(name, value string)) (pgwire.Handler, error) {
	database := e.Catalog.View().DatabaseNamed(st.Database)
	if database == nil {
		return nil, statement.ErrNoDatabase(st.Database)
	}
	var err error
	role := e.Catalog.View().Object(schema.RoleObject, "", st.User)
	if role == nil || !st.IsBackground {
		if role, err = e.admit(ctx, st.User); err == nil {
			err = e.checkMayConnect(ctx, database, role)
		}
	}
	if err != nil {
		return nil, err
	}
	if st.IsReplication && !replication.MayReplicate(role) {
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to start WAL sender").
			WithDetail("Only roles with the REPLICATION attribute may start a WAL sender process.")
	}
	s := &Session{portals: map[string]*portal{}, indexes: &e.indexes, endCause: st.EndCause}
	if s.runner, err = statement.NewRunner(&e.Engine, sessionHost{s}, st, database, role); err != nil {
		return nil, err
	}
	if status != nil && !st.IsReplication { // only the connection of a client can replay a worker's replies
		s.guesses = &e.guesses
	}
	s.catalog = newCatalogSession(s)
	s.slots = replication.NewSession(s.runner, role.ID)
	if s.runner.Slots = s.slots; status != nil {
		s.told = s.reported()
		for _, name := range slices.Sorted(maps.Keys(s.told)) {
			status(name, s.told[name])
		}
	}
	if values := s.runner.Vars.Values(); values.Audit.Connections {
		s.trail(values).Connected(st.Method)
	}
	return s, nil
}

// Close closes the portals and rolls back what is open.
func (s *Session) Close() {
	defer func() {
		if values := s.runner.Vars.Values(); values.Audit.Disconnections {
			s.trail(values).Disconnected(s.runner.Engine.Clock().Sub(s.runner.Backend.Start), s.endCause())
		}
	}()
	defer s.runner.Close()
	defer s.slots.Close()
	s.closeAllPortals()
}

// Sync ends the implicit transaction.
func (s *Session) Sync(ctx context.Context, failed bool, w *pgwire.Writer) error {
	defer s.tell(w)
	return s.runner.Tx.EndImplicit(ctx, failed)
}

// TxStatus is the byte of ReadyForQuery.
func (s *Session) TxStatus() byte {
	switch s.runner.Tx.Status() {
	case statement.Block:
		return 'T'
	case statement.Failed:
		return 'E'
	default:
		return 'I'
	}
}

// Patience is idle_in_transaction_session_timeout or idle_session_timeout.
func (s *Session) Patience() (time.Duration, error) {
	limits := s.runner.Vars.Values()
	timeout, code, text := limits.IdleSessionTimeout, sqlerr.IdleSessionTimeout, "idle-session"
	if s.runner.Tx.Status() == statement.Block || s.runner.Tx.Status() == statement.Failed {
		timeout, code, text = limits.IdleInTransactionTimeout, sqlerr.IdleInTransactionTimeout, "idle-in-transaction"
	}
	if timeout == 0 {
		return 0, nil
	}
	e := sqlerr.New(code, "terminating connection due to %s timeout", text)
	e.Severity = "FATAL"
	return timeout, e
}

// ExitsOnError is exit_on_error.
func (s *Session) ExitsOnError() bool { return s.runner.Vars.Values().ExitsOnError }

// reported returns the parameters that clients are told of, as SHOW names them.
func (s *Session) reported() map[string]string {
	r := map[string]string{}
	for _, def := range s.runner.Engine.Settings.All() {
		if def.Reported {
			r[def.Name], _ = s.runner.Identity.Setting(def.Name)
		}
	}
	return r
}

// Encoding returns client_encoding, or nil if the client's text needs no conversion.
func (s *Session) Encoding() *charset.Encoding { return s.runner.Vars.Values().ClientEncoding }

// complete sends notices and CommandComplete.
func (s *Session) complete(w *pgwire.Writer, tag string) {
	s.runner.SendNotices()
	w.Complete(tag)
}

// completeRows is complete for a command whose tag counts rows.
func (s *Session) completeRows(w *pgwire.Writer, tag string, rows int64) {
	s.taggedRows = rows
	if tag == "INSERT" {
		tag = "INSERT 0"
	}
	s.runner.SendNotices()
	w.CompleteRows(tag, rows)
}

// tell sends the reported settings that have changed since the last time.
func (s *Session) tell(w *pgwire.Writer) {
	if s.told == nil || s.toldOf == s.runner.Vars.Values() {
		return
	}
	s.toldOf = s.runner.Vars.Values()
	for _, def := range s.runner.Engine.Settings.All() {
		if !def.Reported {
			continue
		}
		if v, _ := s.runner.Identity.Setting(def.Name); s.told[def.Name] != v {
			s.told[def.Name] = v
			w.Status(def.Name, v)
		}
	}
}
