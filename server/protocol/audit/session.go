package audit

import (
	"log/slog"
	"time"
)

// Session writes the lines of one session. It belongs to that session's goroutine.
type Session struct {
	log   *Log
	actor Actor
	pid   uint32
	// handler has formatted the attributes that all lines share, for this role and application. It is
	// nil until the first line.
	handler           slog.Handler
	role, application string
}

// Session returns the trail of a session. It costs nothing until a line is written.
func (l *Log) Session(a Actor, pid uint32) Session { return Session{log: l, actor: a, pid: pid} }

// ActAs sets the current role and the application_name for the following lines.
func (s *Session) ActAs(role, application string) {
	if role != s.role || application != s.application {
		s.handler, s.role, s.application = nil, role, application
	}
}

func (s *Session) write(r *slog.Record) {
	if s.handler == nil {
		attrs := s.actor.attrs()
		if s.role != "" && s.role != s.actor.User {
			attrs = append(attrs, slog.String("role", s.role))
		}
		s.handler = s.log.handler.WithAttrs(append(attrs, slog.String("application", Shorten(s.application, maxNameBytes)), slog.Uint64("pid", uint64(s.pid))))
	}
	write(s.handler, r)
}

// Connected records the start of the session. method is how the client has authenticated, or "" if it
// has not done so for this session.
func (s *Session) Connected(method string) {
	r := slog.NewRecord(time.Now(), slog.LevelInfo, "connection authorized", 0)
	addOutcome(&r, nil)
	if method != "" {
		r.AddAttrs(slog.String("auth", method))
	}
	s.write(&r)
}

// Disconnected records the end of the session. cause is nil if the client has ended it in good order.
func (s *Session) Disconnected(lasted time.Duration, cause error) {
	r := slog.NewRecord(time.Now(), slog.LevelInfo, "disconnection", 0)
	addOutcome(&r, cause)
	r.AddAttrs(milliseconds(lasted))
	s.write(&r)
}

// Statement is a statement that has ended.
type Statement struct {
	// Text has no secrets, and neither has Prepared, which is the statement that an EXECUTE has run.
	Text, Prepared string
	Fingerprint    uint64
	Duration       time.Duration
	Rows           int64
	Err            error
	// IsSlow says that it took at least log_min_duration_statement.
	IsSlow bool
}

// Statement records a statement. The usual line has five attributes, which a slog.Record holds without allocating.
func (s *Session) Statement(st *Statement) {
	r := slog.NewRecord(time.Now(), slog.LevelInfo, "statement", 0)
	if st.IsSlow {
		r.Level, r.Message = slog.LevelWarn, "slow statement"
	}
	addOutcome(&r, st.Err)
	r.AddAttrs(milliseconds(st.Duration), slog.Int64("rows", st.Rows), slog.Int64("queryid", int64(st.Fingerprint)), slog.String("statement", st.Text))
	if st.Prepared != "" {
		r.AddAttrs(slog.String("prepared", st.Prepared))
	}
	s.write(&r)
}

// RolledBack records that statements which were logged as successful have been undone.
func (s *Session) RolledBack() {
	r := slog.NewRecord(time.Now(), slog.LevelInfo, "transaction rolled back", 0)
	r.AddAttrs(slog.String("outcome", "rollback"))
	s.write(&r)
}

// Restored records that a restore has dropped or stored an object in the current transaction.
func (s *Session) Restored(action, object string) {
	r := slog.NewRecord(time.Now(), slog.LevelInfo, "restore", 0)
	addOutcome(&r, nil)
	r.AddAttrs(slog.String("action", action), slog.String("object", object))
	s.write(&r)
}
