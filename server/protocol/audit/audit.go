// Package audit writes the lines of the log that say who did what: logins, statements and HTTP
// requests. docs/system-views.md lists them.
//
// Every line has the keys user, client, database and outcome. Text that a client has chosen is only
// ever the value of an attribute, which slog's handlers quote, so it cannot begin a line of its own.
// Callers remove the secrets from statements (package redact). The values of parameters and the
// messages of failed statements are never logged, because they can hold anything.
//
// The lines are written synchronously and whatever the logger's level, because the parameters that ask
// for them would otherwise have no effect. A Log is safe for concurrent use.
package audit

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Level is a value of log_statement, or the lowest such value at which a statement is logged.
type Level uint8

// The levels. Each includes those before it.
const (
	None Level = iota
	DDL
	Mod
	All
)

// LevelNames returns the values of log_statement, indexed by Level.
func LevelNames() []string { return []string{"none", "ddl", "mod", "all"} }

// LevelNamed returns the level with one of LevelNames, and None for any other text.
func LevelNamed(name string) Level { return Level(max(0, slices.Index(LevelNames(), name))) }

// Policy has the values of log_connections, log_disconnections and log_statement.
type Policy struct {
	Connections, Disconnections bool
	Statements                  Level
}

// Actor is who a line is about.
type Actor struct {
	// User is the role that has logged in, or tried to.
	User, Database string
	// Client is HOST:PORT, or one of the constants below.
	Client string
}

// The clients that have no address.
const (
	UnixSocket = "local"
	InProcess  = "in-process"
	Background = "background"
)

// These bound the texts that a client can put into the log without logging in.
const (
	maxNameBytes = 63
	maxTextBytes = 200
)

func (a Actor) attrs() []slog.Attr {
	return []slog.Attr{slog.String("user", Shorten(a.User, maxNameBytes)), slog.String("client", a.Client), slog.String("database", Shorten(a.Database, maxNameBytes))}
}

// Shorten returns at most limit bytes of a text, followed by "..." if it has more.
func Shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}

// Log is the audit trail of a node.
type Log struct{ handler slog.Handler }

// New returns a Log that writes to logger.
func New(logger *slog.Logger) *Log {
	return &Log{logger.With(slog.String("component", "audit")).Handler()}
}

// LoginFailed records a refused login. reason may say more than the client is told.
func (l *Log) LoginFailed(a Actor, refusal error, reason string) {
	r := slog.NewRecord(time.Now(), slog.LevelWarn, "login failed", 0)
	r.AddAttrs(a.attrs()...)
	addOutcome(&r, refusal)
	r.AddAttrs(slog.String("reason", Shorten(reason, 2*maxTextBytes)))
	write(l.handler, &r)
}

func addOutcome(r *slog.Record, err error) {
	if err == nil {
		r.AddAttrs(slog.String("outcome", "ok"))
	} else {
		r.AddAttrs(slog.String("outcome", "error"), slog.String("sqlstate", sqlerr.Code(err)))
	}
}

func milliseconds(d time.Duration) slog.Attr {
	return slog.Float64("duration_ms", float64(d.Microseconds())/1000)
}

func write(h slog.Handler, r *slog.Record) {
	_ = h.Handle(context.Background(), *r) // there is no other place to report a failure of the log
}
